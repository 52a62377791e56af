// LivenessCheck: checks that a write succeeds whenever a majority has been healthy for a given
// time, even while faults affect the other machines.
//
// A majority is healthy if its nodes run, their disks work, and the links between them are
// neither cut nor slowed down. A black hole counts as a cut that ends at once. On slow disks, the
// clients can overload the state machines, so a growing commit index counts as a write there.
//
// A witness counts, with one exception: it may have entries that all other nodes of the majority
// lack, because a leader outside of the majority has sent them. It then cannot vote for these
// nodes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "env/sim/delays.h"
#include "env/sim/faults.h"
#include "quorate/raft/options.h"
#include "quorate/raft/status.h"
#include "raft/using_raft.h"

namespace quorate::simenv {

// Returns the time in which connected nodes must elect a leader and apply a write: ten times the
// sum of the longest election timeout, a round trip and a disk sync.
Duration time_to_elect(const raft::Options& options, const Delays& delays);
// Returns the time limit of LivenessCheck: time_to_elect(), plus the time to detect and replace a
// broken connection.
Duration time_to_recover(const raft::Options& options, const Delays& delays);
// Returns whether a round trip on the network can take longer than the election timeout. Such a
// cluster has to make progress only after the faults have ended (docs/library/guarantees.md).
inline bool is_timeout_too_short(const raft::Options& options, const Delays& delays) {
  return 2 * delays.latency > options.election_timeout;
}
// Returns the time to add to a long fault, so that the fault lasts longer than `limit`. Returns 0
// for a short run, in which a long fault would leave no time for other faults.
inline Duration fault_extension(Duration limit, Duration run) {
  return run >= 2 * limit ? limit * 5 / 4 : Duration{0};
}
// Returns for how long a sickness outlasts its end. Data that has entered a narrow link stays slow.
inline Duration time_to_drain(Sickness sickness) {
  constexpr auto kBytes = static_cast<Duration::rep>(Network::kWindow);
  return sickness == Sickness::kNarrowLink ? kBytes * kNarrowByteTime : Duration{0};
}
// Returns whether a peer of this leader lacks entries that are committed, or that the leader has
// sent to the witness.
bool has_lagging_peer(const Status& leader, NodeId witness);

class LivenessCheck {
 public:
  using OnStatus = std::function<void(const Result<Status>&)>;
  struct Cluster {
    std::function<std::vector<Machine*>()> machines;
    // Sends a write to the node on a running machine, and calls the function if it succeeds.
    std::function<void(Machine&, const std::function<void()>&)> write;
    // Asks the node on a running machine for the status of its replica.
    std::function<void(Machine&, const OnStatus&)> request_status;
    // The index of a machine that never counts as healthy, because it may lack committed entries.
    std::optional<std::size_t> unreliable;
    // The index of the machine whose node is a witness.
    std::optional<std::size_t> witness = {};
    // Returns the leader of a term. Only a cluster with a witness needs this function.
    std::function<NodeId(Term)> leader_of = {};
    bool has_slow_disks = false;
  };

  // Records a violation in `report` if no write succeeds within `limit`.
  LivenessCheck(World& world, Duration limit, Cluster cluster, RunReport& report)
      : world_(world), limit_(limit), cluster_(std::move(cluster)), report_(report) {}

  // Runs the check in the background for `length`.
  void start(Duration length);

 private:
  // The last known state of the node on one machine.
  struct Node {
    std::uint64_t life = 0;
    NodeId id;
    Configuration configuration;  // without voters if the node has no working replica
    Term term;
    LogPosition last;
    // When the node last lacked an entry that another leader had sent to the witness.
    Instant behind_witness_at = Instant::min();
  };

  void tick();
  void record_faults(const std::vector<Machine*>& machines);
  void compare_logs(const Node& witness);
  [[nodiscard]] bool is_only_sender(NodeId id, const Node& witness) const;
  void probe(Machine& machine);
  [[nodiscard]] bool has_candidate(const std::vector<Machine*>& machines) const;
  [[nodiscard]] bool is_healthy_majority(const std::vector<Machine*>& machines,
                                         Duration period) const;
  void check(const std::vector<Machine*>& machines);

  World& world_;
  Duration limit_;
  Cluster cluster_;
  RunReport& report_;
  Instant end_;
  Instant written_at_;  // when the last write succeeded
  Instant probed_at_;
  Index committed_;  // the highest commit index that a probe has found
  std::map<const Machine*, Node> nodes_;
  // When a fault last affected each link. For a fault of a machine, the key has this machine twice.
  std::map<std::pair<const Machine*, const Machine*>, Instant> disturbed_at_;
};

// Calls `attempt`, which must let simulated time pass, until `is_reached` returns true. Returns
// false if that takes longer than `bound`.
bool repeat_until(World& world, Duration bound, const std::function<void()>& attempt,
                  const std::function<bool()>& is_reached);

}  // namespace quorate::simenv
