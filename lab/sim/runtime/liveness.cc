#include "lab/sim/runtime/liveness.h"

#include <algorithm>
#include <string>

#include "lab/explorer/step.h"
#include "raft/quorum.h"
#include "transport/transport.h"

namespace quorate::simenv {
namespace {

constexpr Duration kTick = std::chrono::milliseconds{50};  // shorter than any fault of a link
constexpr int kProbesWithinLimit = 20;

bool is_majority_of(const std::vector<NodeId>& nodes, const std::vector<NodeId>& voters) {
  const auto is_voter = [&voters](NodeId id) { return std::ranges::contains(voters, id); };
  return std::cmp_greater_equal(std::ranges::count_if(nodes, is_voter),
                                quorum::majority(voters.size()));
}

// Returns the first subset of the machines that meets the condition, or no machines.
std::vector<Machine*> find_subset(const std::vector<Machine*>& machines, auto condition) {
  std::vector<Machine*> subset;
  for (std::size_t bits = 1; bits < std::size_t{1} << machines.size(); ++bits) {
    subset.clear();
    for (std::size_t i = 0; i < machines.size(); ++i) {
      if ((bits >> i & 1U) != 0) {
        subset.push_back(machines[i]);
      }
    }
    if (condition(subset)) {
      return subset;
    }
  }
  return {};
}

}  // namespace

Duration time_to_elect(const raft::Options& options, const Delays& delays) {
  return 10 * (options.election_timeout + options.election_jitter + delays.round_trip());
}

Duration time_to_recover(const raft::Options& options, const Delays& delays) {
  const net::TransportOptions links;
  return time_to_elect(options, delays) + (links.max_unanswered + 1) * links.ping_interval +
         links.max_retry_delay;
}

bool has_lagging_peer(const Status& leader, NodeId witness) {
  Index needed = leader.at.committed;
  for (const PeerStatus& peer : leader.peers) {
    needed = peer.id == witness ? std::max(needed, peer.next.previous()) : needed;
  }
  return std::ranges::any_of(leader.peers, [needed](const PeerStatus& peer) {
    return peer.pace != ProgressState::kReplicate || peer.match < needed;
  });
}

void LivenessCheck::start(Duration length) {
  written_at_ = world_.now();
  end_ = world_.now() + length;
  tick();
}

void LivenessCheck::tick() {
  if (world_.now() >= end_) {
    return;
  }
  const std::vector<Machine*> machines = cluster_.machines();
  record_faults(machines);
  const auto is_healthy_now = [this](const auto& some) { return is_healthy_majority(some, kTick); };
  if (find_subset(machines, is_healthy_now).empty()) {
    report_.without_majority += kTick;
  }
  if (cluster_.witness) {
    compare_logs(nodes_.at(machines[*cluster_.witness]));
  }
  if (world_.now() >= written_at_ + limit_) {
    check(machines);
  }
  if (world_.now() >= std::max(written_at_, probed_at_) + limit_ / kProbesWithinLimit) {
    probed_at_ = world_.now();
    for (Machine* machine : machines) {
      if (machine->up()) {
        probe(*machine);
      }
    }
  }
  world_.after(kTick, [this] { tick(); });
}

void LivenessCheck::record_faults(const std::vector<Machine*>& machines) {
  for (const Machine* from : machines) {
    const bool has_restarted = std::exchange(nodes_[from].life, from->life()) != from->life();
    if (has_restarted || !from->is_healthy() || from->index() == cluster_.unreliable) {
      disturbed_at_[{from, from}] = world_.now();
    }
    for (const Machine* to : machines) {
      const Link& link = world_.network().link(*from, *to);
      // The limit allows for one broken connection, so each black hole restarts the limit.
      const bool has_new_black_hole = link.black_hole_at + kTick >= world_.now();
      if (link.cuts > 0 || link.delay > Duration{0} || has_new_black_hole) {
        disturbed_at_[{from, to}] = world_.now();
      }
    }
  }
}

// Records which nodes cannot expect the vote of the witness. The leader that has sent the last
// entry of the witness can always expect it, even after a crash.
void LivenessCheck::compare_logs(const Node& witness) {
  for (auto& [machine, node] : nodes_) {
    if (!at_least_as_up_to_date(node.last, witness.last) && !is_only_sender(node.id, witness)) {
      node.behind_witness_at = world_.now();
    }
  }
}

// Returns whether no other node can have sent the last entry of the witness. A later leader also
// sends the entries of its predecessor, who may have lost them in a crash.
bool LivenessCheck::is_only_sender(NodeId id, const Node& witness) const {
  for (Term term = witness.term; term > witness.last.term; term = Term{term.value() - 1}) {
    if (const NodeId leader = cluster_.leader_of(term); leader != kNoNode && leader != id) {
      return false;
    }
  }
  return id == cluster_.leader_of(witness.last.term);
}

// Sends a write to the node, and records the configuration that the node reports. The time limit
// begins again for this node if its configuration has changed, because other nodes may then be
// needed for a majority.
void LivenessCheck::probe(Machine& machine) {
  cluster_.write(machine, [this] { written_at_ = world_.now(); });
  cluster_.request_status(machine, [this, &machine](const Result<Status>& status) {
    const bool works = status && !status->at.stopped;
    const Configuration configuration = works ? status->configuration : Configuration{};
    Node& node = nodes_[&machine];
    node.id = works ? status->at.id : kNoNode;
    node.term = works ? status->at.term : Term{};
    node.last = works ? status->at.last : LogPosition{};
    if (std::exchange(node.configuration, configuration) != configuration) {
      disturbed_at_[{&machine, &machine}] = world_.now();
    }
    if (works && cluster_.has_slow_disks && status->at.committed > committed_) {
      committed_ = status->at.committed;
      written_at_ = world_.now();
    }
  });
}

// Returns false if the machines include the witness, but no voter that could expect its vote for
// the whole time limit.
bool LivenessCheck::has_candidate(const std::vector<Machine*>& machines) const {
  const auto is_witness = [this](const Machine* each) { return each->index() == cluster_.witness; };
  const auto is_candidate = [&](const Machine* each) {
    const Node& node = nodes_.at(each);
    return !is_witness(each) && node.configuration.is_voter(node.id) &&
           node.behind_witness_at + limit_ <= world_.now();
  };
  return std::ranges::none_of(machines, is_witness) || std::ranges::any_of(machines, is_candidate);
}

// Returns whether the machines have been healthy for the last `period`, and are a majority in
// the configuration of each of them.
bool LivenessCheck::is_healthy_majority(const std::vector<Machine*>& machines,
                                        Duration period) const {
  std::vector<NodeId> ids;
  for (const Machine* from : machines) {
    ids.push_back(nodes_.at(from).id);
    for (const Machine* to : machines) {
      const auto found = disturbed_at_.find({from, to});
      if (found != disturbed_at_.end() && found->second + period > world_.now()) {
        return false;
      }
    }
  }
  return std::ranges::all_of(machines, [&](const Machine* machine) {
    const Configuration& configuration = nodes_.at(machine).configuration;
    return is_majority_of(ids, configuration.voters) &&
           (!configuration.joint() || is_majority_of(ids, configuration.old_voters));
  });
}

// Records a violation if any subset of the machines is a healthy majority.
void LivenessCheck::check(const std::vector<Machine*>& machines) {
  const std::vector<Machine*> majority = find_subset(machines, [this](const auto& some) {
    return is_healthy_majority(some, limit_) && has_candidate(some);
  });
  if (majority.empty()) {
    return;
  }
  std::string names;
  for (const Machine* machine : majority) {
    names += (names.empty() ? "" : ", ") + machine->name();
  }
  report_.note("no write succeeds in the " + sim::to_text(limit_) + " before " +
               sim::to_text(world_.now() - Instant{}) +
               ", although a majority is healthy: " + names);
}

bool repeat_until(World& world, Duration bound, const std::function<void()>& attempt,
                  const std::function<bool()>& is_reached) {
  const Instant end = world.now() + bound;
  while (!is_reached() && world.now() < end && world.violations().empty()) {
    attempt();
  }
  return is_reached();
}

}  // namespace quorate::simenv
