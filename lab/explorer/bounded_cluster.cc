#include "lab/explorer/bounded_cluster.h"

#include <algorithm>
#include <utility>

#include "base/fingerprint.h"
#include "lab/explorer/transcript.h"

namespace quorate::sim {
namespace {

bool names(const Action& action, NodeId node) {
  return std::visit(
      [node](const auto& what) {
        if constexpr (requires { what.pick; }) {
          return what.pick.from == node || what.pick.to == node;
        } else {
          return what.node == node;
        }
      },
      action);
}

const Pick* pick_of(const Action& action) {
  return std::visit(
      [](const auto& what) -> const Pick* {
        if constexpr (requires { what.pick; }) {
          return &what.pick;
        } else {
          return nullptr;
        }
      },
      action);
}

bool same_link(const Message& a, const Message& b) { return a.from == b.from && a.to == b.to; }

bool leads(const CoreCluster& cluster, NodeId node) {
  return cluster.at(node).role == Role::kLeader;
}

}  // namespace

bool BoundedCluster::may(EventKind event_kind, const std::vector<NodeId>& among,
                         NodeId node) const {
  return budget_.allows(event_kind) && (among.empty() || std::ranges::contains(among, node));
}

// Returns an id that depends only on the kind of the request and on the remaining budget. So the
// search recognizes equal states.
RequestId BoundedCluster::next_request(EventKind event_kind) const {
  return RequestId{8 * (static_cast<std::uint64_t>(event_kind) -
                        static_cast<std::uint64_t>(EventKind::kProposal)) +
                   std::min<std::uint64_t>(budget_.left(event_kind), 7)};
}

void BoundedCluster::moves(std::vector<Move>& out) const {
  const std::size_t first = out.size();
  messages(out);
  for (const NodeId node : cluster_.nodes()) {
    if (cluster_.up(node)) {
      disk(out, node);
      clients(out, node);
      timers(out, node);
      crashes(out, node);
    } else {
      out.push_back({{{}, Restart{node}}});
    }
  }
  if (!moved_ && bound_->first_mover != kNoNode) {
    const auto others = [this](const Move& move) {
      return !names(move.step.action, bound_->first_mover);
    };
    out.erase(std::remove_if(out.begin() + static_cast<std::ptrdiff_t>(first), out.end(), others),
              out.end());
  }
}

void BoundedCluster::messages(std::vector<Move>& out) const {
  const auto& in_flight = cluster_.in_flight();
  for (std::size_t i = 0; i < in_flight.size(); ++i) {
    const auto& message = in_flight[i].message;
    if (!cluster_.up(message.to)) {
      continue;
    }
    std::size_t older = 0;
    bool seen = false;  // an equal message is in flight on the same link
    for (std::size_t j = 0; j < i; ++j) {
      const auto& other = in_flight[j].message;
      const bool before = same_link(other, message);
      older += before ? 1 : 0;
      seen = seen || (before && in_flight[j].fingerprint == in_flight[i].fingerprint);
    }
    if (seen) {
      continue;
    }
    const Pick pick{message.from, message.to, {}, in_flight[i].fingerprint};
    if (older == 0) {
      out.push_back({{{}, Deliver{pick}}});
    } else {
      if (budget_.allows(EventKind::kLoss, older)) {
        out.push_back({{{}, Deliver{pick}}, EventKind::kLoss, true});
      }
      if (budget_.allows(EventKind::kOvertake)) {
        out.push_back({{{}, Deliver{pick}}, EventKind::kOvertake});
      }
    }
    if (older == 0 && budget_.allows(EventKind::kDuplicate)) {
      out.push_back({{{}, Duplicate{pick}}, EventKind::kDuplicate});
    }
  }
}

void BoundedCluster::disk(std::vector<Move>& out, NodeId node) const {
  if (cluster_.outstanding_writes(node) > 0) {
    out.push_back({{{}, FinishWrite{node}}});
  }
  if (cluster_.outstanding_applies(node) > 0) {
    out.push_back({{{}, FinishApply{node}}});
  }
  if (cluster_.outstanding_reads(node) > 0) {
    out.push_back({{{}, FinishRead{node, false}}});
    if (budget_.allows(EventKind::kFailedRead)) {
      out.push_back({{{}, FinishRead{node, true}}, EventKind::kFailedRead});
    }
  }
}

void BoundedCluster::clients(std::vector<Move>& out, NodeId node) const {
  if (may(EventKind::kRead, bound_->readers, node)) {
    out.push_back({{{}, ReadAt{node, next_request(EventKind::kRead), false}}, EventKind::kRead});
  }
  const BasicStatus at = cluster_.at(node);
  if (may(EventKind::kSnapshot, bound_->snapshot_nodes, node) && at.applied > at.snapshot &&
      !at.restoring) {
    out.push_back({{{}, SnapshotAt{node}}, EventKind::kSnapshot});
  }
  if (budget_.allows(EventKind::kWake) && at.quiescent) {
    out.push_back({{{}, WakeAt{node}}, EventKind::kWake});
  }
  if (at.role == Role::kLeader) {
    requests_to_leader(out, node);
  }
}

void BoundedCluster::requests_to_leader(std::vector<Move>& out, NodeId node) const {
  if (budget_.allows(EventKind::kProposal)) {
    const std::string payload(1, static_cast<char>('z' - budget_.left(EventKind::kProposal)));
    out.push_back(
        {{{}, ProposeAt{node, next_request(EventKind::kProposal), payload}}, EventKind::kProposal});
  }
  if (budget_.allows(EventKind::kChange)) {
    for (const Configuration& target : bound_->targets) {
      out.push_back(
          {{{}, ChangeAt{node, next_request(EventKind::kChange), target}}, EventKind::kChange});
    }
  }
  if (budget_.allows(EventKind::kTransfer)) {
    for (const NodeId successor : bound_->transfer_targets) {
      if (successor != node) {
        out.push_back({{{}, TransferAt{node, next_request(EventKind::kTransfer), successor}},
                       EventKind::kTransfer});
      }
    }
  }
  if (budget_.allows(EventKind::kUnreachable)) {
    for (const NodeId peer : cluster_.nodes()) {
      if (peer != node) {
        out.push_back({{{}, UnreachableAt{node, peer}}, EventKind::kUnreachable});
      }
    }
  }
}

void BoundedCluster::timers(std::vector<Move>& out, NodeId node) const {
  const EventKind event_kind = leads(cluster_, node) ? EventKind::kBeat : EventKind::kTimeout;
  if (cluster_.wake_at(node) != kNever && may(event_kind, bound_->clocks, node)) {
    out.push_back({{{}, TickNode{node}}, event_kind});
  }
}

void BoundedCluster::crashes(std::vector<Move>& out, NodeId node) const {
  if (!may(EventKind::kCrash, bound_->crashing_nodes, node)) {
    return;
  }
  for (std::uint32_t kept = 0; kept <= cluster_.outstanding_writes(node); ++kept) {
    out.push_back({{{}, Crash{node, kept}}, EventKind::kCrash});
  }
}

// Returns steps that lose all messages on this link that are older than `pick`.
std::vector<Step> BoundedCluster::lost_by(const Pick& pick) const {
  std::vector<Step> drops;
  for (const auto& in_flight : cluster_.in_flight()) {
    if (in_flight.message.from != pick.from || in_flight.message.to != pick.to) {
      continue;
    }
    if (in_flight.fingerprint == pick.fingerprint) {
      break;
    }
    drops.push_back({{}, Drop{{pick.from, pick.to, {}, in_flight.fingerprint}}});
  }
  return drops;
}

bool BoundedCluster::make(const Move& move) {
  std::size_t cost = 1;
  if (move.loses_older) {
    const std::vector<Step> drops = lost_by(*pick_of(move.step.action));
    cost = drops.size();
    for (const Step& drop : drops) {
      cluster_.apply(drop);
    }
  }
  if (!cluster_.apply(move.step)) {
    return false;
  }
  moved_ = true;
  budget_.spend(move.event_kind, cost);
  cluster_.take_answers();
  return true;
}

std::uint64_t BoundedCluster::fingerprint() const {
  Fingerprint print;
  print.add(cluster_.fingerprint());
  print.add(order_in_flight());
  budget_.fingerprint(print);
  return print.value();
}

// Returns a fingerprint of the order of the messages on each link. CoreCluster::fingerprint()
// ignores this order, but the cost of a delivery depends on it.
std::uint64_t BoundedCluster::order_in_flight() const {
  const auto& in_flight = cluster_.in_flight();
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < in_flight.size(); ++i) {
    std::uint64_t older = 0;
    for (std::size_t j = 0; j < i; ++j) {
      older += same_link(in_flight[i].message, in_flight[j].message) ? 1 : 0;
    }
    if (older > 0) {
      Fingerprint one;
      one.add(in_flight[i].fingerprint);
      one.add(older);
      sum += one.value();
    }
  }
  return sum;
}

std::optional<std::string> BoundedCluster::violation() const {
  if (cluster_.violation()) {
    return cluster_.violation();
  }
  if (cluster_.has_lost_request()) {
    return "a request will never be answered";
  }
  return bound_->extra_check != nullptr ? bound_->extra_check(cluster_) : std::nullopt;
}

std::vector<Step> BoundedCluster::steps_of(const Move& move) const {
  std::vector<Step> steps;
  if (move.loses_older) {
    steps = lost_by(*pick_of(move.step.action));
  }
  steps.push_back(move.step);
  for (Step& step : steps) {
    std::visit(
        [this](auto& what) {
          if constexpr (requires { what.pick; }) {
            for (const auto& in_flight : cluster_.in_flight()) {
              if (in_flight.fingerprint == what.pick.fingerprint) {
                what.pick.kind = message_name(in_flight.message.body);
              }
            }
          }
        },
        step.action);
  }
  return steps;
}

// Executes all moves again, because the kind of a message is known only while it is in flight.
std::vector<Step> steps_of(BoundedCluster world, const std::vector<BoundedCluster::Move>& path) {
  std::vector<Step> steps;
  for (const BoundedCluster::Move& move : path) {
    for (Step& step : world.steps_of(move)) {
      steps.push_back(std::move(step));
    }
    world.make(move);
  }
  return steps;
}

Result<Verdict> check_bound(const Bound& bound, Size size, SearchLimits limits,
                            SearchHeartbeat* heartbeat) {
  auto prepared = prepare(bound);
  if (!prepared) {
    return prepared.error();
  }
  const BoundedCluster world{bound, prepared.value().cluster,
                             size == Size::kSmall ? bound.small : bound.large};
  auto explored = explore(world, limits, heartbeat);
  Verdict verdict{.states = explored.states,
                  .transitions = explored.transitions,
                  .depth = explored.depth,
                  .widest = explored.widest,
                  .exhausted = explored.exhausted,
                  .violation = std::move(explored.violation),
                  .steps = {},
                  .transcript = {}};
  if (verdict.violation) {
    verdict.steps = std::move(prepared.value().steps);
    for (Step& step : steps_of(world, explored.path)) {
      verdict.steps.push_back(std::move(step));
    }
    const std::string comment = "Bound " + std::string{bound.name} + ": " + *verdict.violation;
    verdict.transcript = transcript_of(bound.setup, verdict.steps, comment);
  }
  return verdict;
}

}  // namespace quorate::sim
