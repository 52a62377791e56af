#include "lab/explorer/scheduler.h"

#include <algorithm>
#include <variant>

namespace quorate::sim {
namespace {

constexpr int kMaxStepsToRest = 20'000;

bool any_matches(const std::vector<Filter>& filters, const Message& message) {
  return std::ranges::any_of(filters,
                             [&](const Filter& filter) { return filter.matches(message); });
}

}  // namespace

bool Filter::matches(const Message& message) const {
  return (from == kNoNode || from == message.from) && (to == kNoNode || to == message.to) &&
         (kind.empty() || kind == message_name(message.body));
}

Pick exactly(const InFlight& message) {
  return {message.message.from, message.message.to, std::string{message_name(message.message.body)},
          message.fingerprint};
}

bool Scheduler::stabilize() {
  for (int i = 0; i < kMaxStepsToRest; ++i) {
    if (cluster_.violation() || (!finish_one() && !deliver_one())) {
      return true;
    }
  }
  return false;
}

bool Scheduler::finish_one() {
  for (const NodeId node : cluster_.nodes()) {
    if (!cluster_.up(node) || std::ranges::contains(disturbances_.hanging, node) ||
        std::ranges::contains(disturbances_.paused, node)) {
      continue;
    }
    if (cluster_.outstanding_writes(node) > 0) {
      return cluster_.apply({time_of(node), FinishWrite{node}});
    }
    if (cluster_.outstanding_applies(node) > 0) {
      return cluster_.apply({time_of(node), FinishApply{node}});
    }
    if (cluster_.outstanding_reads(node) > 0) {
      return cluster_.apply({time_of(node), FinishRead{node, false}});
    }
  }
  return false;
}

// Delivers the oldest message in flight, or loses it if its link is cut or its receiver is down.
bool Scheduler::deliver_one() {
  for (const InFlight& message : cluster_.in_flight()) {
    const NodeId to = message.message.to;
    if (any_matches(disturbances_.holds, message.message) ||
        std::ranges::contains(disturbances_.paused, to)) {
      continue;
    }
    const bool lost = any_matches(disturbances_.cuts, message.message) || !cluster_.up(to);
    return cluster_.apply(lost ? Step{{}, Drop{exactly(message)}}
                               : Step{time_of(to), Deliver{exactly(message)}});
  }
  return false;
}

std::optional<Instant> Scheduler::time_of(NodeId node) const {
  if (began_.empty()) {
    return std::nullopt;
  }
  const auto& nodes = cluster_.nodes();
  const auto i = std::ranges::find(nodes, node) - nodes.begin();
  return began_[static_cast<std::size_t>(i)] + passed_;
}

bool Scheduler::run(Duration duration, const OnTime& on_time) {
  for (const NodeId node : cluster_.nodes()) {
    began_.push_back(cluster_.clock(node));
  }
  passed_ = Duration{0};
  bool rests = stabilize();
  for (int i = 0; i < kMaxStepsToRest && !cluster_.violation(); ++i) {
    NodeId next;
    Duration soonest = Duration::max();
    for (std::size_t n = 0; n < began_.size(); ++n) {
      const NodeId node = cluster_.nodes()[n];
      const Instant wake_at = cluster_.wake_at(node);
      if (!std::ranges::contains(disturbances_.paused, node) && wake_at != kNever &&
          wake_at - began_[n] < soonest) {
        soonest = wake_at - began_[n];
        next = node;
      }
    }
    if (next == kNoNode || soonest > duration) {
      break;
    }
    if (soonest > passed_ && on_time) {
      on_time(soonest);
    }
    passed_ = std::max(passed_, soonest);
    cluster_.apply({time_of(next), TickNode{next}});
    rests = stabilize() && rests;
  }
  for (std::size_t n = 0; n < began_.size() && !cluster_.violation(); ++n) {
    const NodeId node = cluster_.nodes()[n];
    const Duration behind = began_[n] + duration - cluster_.clock(node);
    if (cluster_.up(node) && !std::ranges::contains(disturbances_.paused, node) &&
        behind > Duration{0}) {
      cluster_.apply({{}, Advance{node, behind}});
    }
  }
  began_.clear();
  return rests;
}

namespace {

// The ids of check_agreement()'s requests begin here, above the ids of all clients.
constexpr std::uint64_t kFirstRequest = std::uint64_t{1} << 60U;

bool majority(const std::vector<NodeId>& voters, const std::vector<NodeId>& nodes) {
  const auto in = std::count_if(voters.begin(), voters.end(),
                                [&](NodeId node) { return std::ranges::contains(nodes, node); });
  return voters.empty() || 2 * static_cast<std::size_t>(in) > voters.size();
}

void add_entries(const std::vector<Entry>& entries, std::vector<Configuration>& into) {
  for (const Entry& entry : entries) {
    if (entry.kind == EntryKind::kConfiguration) {
      Result<Configuration> decoded = Configuration::decode(entry.payload);
      if (decoded.has_value()) {
        into.push_back(std::move(decoded.value()));
      }
    }
  }
}

// Returns all configurations in the memory of a node, on a disk, or in a message in flight.
std::vector<Configuration> known_configurations(const CoreCluster& cluster) {
  std::vector<Configuration> all;
  for (const NodeId node : cluster.nodes()) {
    const Disk& disk = cluster.disk(node);
    all.push_back(disk.snapshot.configuration);
    add_entries(disk.entries, all);
    if (cluster.up(node)) {
      all.push_back(cluster.raft(node).configuration());
    }
  }
  for (const InFlight& one : cluster.in_flight()) {
    if (const auto* append = std::get_if<Append>(&one.message.body)) {
      add_entries(append->entries, all);
    } else if (const auto* install = std::get_if<InstallSnapshot>(&one.message.body)) {
      all.push_back(install->snapshot.configuration);
    }
  }
  return all;
}

// Starts and wakes `nodes`, and stops all others.
void start_only(CoreCluster& cluster, const std::vector<NodeId>& nodes) {
  for (const NodeId node : cluster.nodes()) {
    if (!std::ranges::contains(nodes, node)) {
      cluster.apply({{}, Crash{node, 0}});
    } else if (!cluster.up(node)) {
      cluster.apply({{}, Restart{node}});
    } else if (cluster.at(node).quiescent) {
      cluster.apply({{}, WakeAt{node}});
    }
  }
}

bool appended(CoreCluster& cluster, RequestId request) {
  return std::ranges::any_of(cluster.take_answers(), [&](const Answered& answered) {
    return answered.answer.id == request &&
           std::holds_alternative<Appended>(answered.answer.outcome);
  });
}

// Returns the time in which the nodes must agree: ten times the longest election timeout, and a
// tenth more for slow clocks.
Duration time_to_agree(const Options& options) {
  return (options.election_timeout + options.election_jitter) * 11;
}

// Returns nullopt if `nodes` agree: they have one leader, have committed and applied the same
// entries, and have no unfinished membership change. Otherwise, returns the missing condition.
std::optional<std::string> what_is_missing(const CoreCluster& cluster,
                                           const std::vector<NodeId>& nodes) {
  const NodeId leader = leader_of(cluster, nodes);
  if (leader == kNoNode) {
    return "there is no leader";
  }
  const BasicStatus led = cluster.at(leader);
  if (led.joint) {
    return "the change of membership at " + std::to_string(led.configuration_index.value()) +
           " is not finished";
  }
  if (led.committed != led.last.index) {
    return "the leader has not committed all of its log: " + describe(led);
  }
  for (const NodeId node : cluster.raft(leader).configuration().members()) {
    if (!std::ranges::contains(nodes, node)) {
      continue;
    }
    if (!cluster.up(node)) {
      return "n" + std::to_string(node.value()) + " is down";
    }
    const BasicStatus at = cluster.at(node);
    if (at.term != led.term || at.leader != leader) {
      return "a member does not follow the leader: " + describe(at) + "; " + describe(led);
    }
    if (at.last != led.last || at.committed != led.committed || at.applied != led.applied) {
      return "a member has not caught up: " + describe(at) + "; " + describe(led);
    }
    if (!(cluster.machine(node) == cluster.machine(leader))) {
      return "the states of n" + std::to_string(node.value()) + " and n" +
             std::to_string(leader.value()) + " differ";
    }
  }
  return std::nullopt;
}

}  // namespace

bool contain_majority(const CoreCluster& cluster, const std::vector<NodeId>& nodes) {
  return std::ranges::all_of(known_configurations(cluster), [&](const Configuration& one) {
    return majority(one.voters, nodes) && majority(one.old_voters, nodes);
  });
}

NodeId leader_of(const CoreCluster& cluster, const std::vector<NodeId>& nodes) {
  NodeId leader;
  for (const NodeId node : nodes) {
    if (cluster.up(node) && cluster.at(node).role == Role::kLeader &&
        (leader == kNoNode || cluster.at(node).term > cluster.at(leader).term)) {
      leader = node;
    }
  }
  return leader;
}

std::optional<std::string> check_agreement(CoreCluster cluster, const std::vector<NodeId>& nodes) {
  if (!contain_majority(cluster, nodes)) {
    return std::nullopt;
  }
  start_only(cluster, nodes);
  // Loses all messages of the other nodes. Otherwise, a late message could make one of `nodes`
  // quiescent, and no other node would wake it.
  Disturbances others;
  for (const NodeId node : cluster.nodes()) {
    if (!std::ranges::contains(nodes, node)) {
      others.cuts.push_back({node, kNoNode, {}});
    }
  }
  Scheduler scheduler{cluster, others};
  const Duration look = cluster.setup().options.heartbeat_interval;
  const Duration bound = time_to_agree(cluster.setup().options);
  std::uint64_t request = kFirstRequest;
  Term written;  // the last term in which a leader accepted a command
  std::optional<std::string> missing;
  for (Duration passed{0}; passed < bound && !cluster.violation(); passed += look) {
    scheduler.run(look);
    const NodeId leader = leader_of(cluster, nodes);
    if (leader != kNoNode && cluster.at(leader).term != written) {
      const RequestId id{++request};
      cluster.apply({{}, ProposeAt{leader, id, "left alone"}});
      written = appended(cluster, id) ? cluster.at(leader).term : Term{};
      scheduler.stabilize();
    }
    missing = what_is_missing(cluster, nodes);
    if (!missing && written == Term{}) {
      missing = "the leader accepts no command";
    }
    if (!missing) {
      break;
    }
  }
  return cluster.violation() ? cluster.violation() : missing;
}

}  // namespace quorate::sim
