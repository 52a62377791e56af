// BoundedCluster: the cluster that the explorer searches, with a budget that limits events such as
// timeouts, crashes and lost messages.
//
// Time is abstract: a clock advances only when the timer of its node fires, and any timer can fire
// at any moment. A message can stay in flight forever, which has the same effect as a loss. A
// message can also overtake older ones on the same link. The older ones are then lost, or arrive
// later. The budget limits both cases.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/explorer/bounds.h"
#include "lab/explorer/core_cluster.h"
#include "lab/explorer/search.h"
#include "lab/explorer/step.h"

namespace quorate::sim {

class BoundedCluster {
 public:
  struct Move {
    Step step;
    EventKind event_kind = EventKind::kFree;
    bool loses_older = false;  // for a delivery: the older messages on the same link are lost
  };

  BoundedCluster(const Bound& bound, CoreCluster cluster, const Budget& budget)
      : bound_(&bound), cluster_(std::move(cluster)), budget_(budget) {}

  void moves(std::vector<Move>& out) const;
  bool make(const Move& move);
  [[nodiscard]] std::uint64_t fingerprint() const;
  [[nodiscard]] std::optional<std::string> violation() const;

  // Returns the move as steps for a transcript, with the kinds of the messages.
  [[nodiscard]] std::vector<Step> steps_of(const Move& move) const;
  [[nodiscard]] const CoreCluster& cluster() const { return cluster_; }

 private:
  [[nodiscard]] bool may(EventKind event_kind, const std::vector<NodeId>& among, NodeId node) const;
  [[nodiscard]] RequestId next_request(EventKind event_kind) const;
  [[nodiscard]] std::vector<Step> lost_by(const Pick& pick) const;
  void messages(std::vector<Move>& out) const;
  void disk(std::vector<Move>& out, NodeId node) const;
  void clients(std::vector<Move>& out, NodeId node) const;
  void requests_to_leader(std::vector<Move>& out, NodeId node) const;
  void timers(std::vector<Move>& out, NodeId node) const;
  void crashes(std::vector<Move>& out, NodeId node) const;
  [[nodiscard]] std::uint64_t order_in_flight() const;

  const Bound* bound_;
  CoreCluster cluster_;
  Budget budget_;
  bool moved_ = false;
};

// Returns all moves of a path that begins in `world`, as steps for a transcript.
std::vector<Step> steps_of(BoundedCluster world, const std::vector<BoundedCluster::Move>& path);

// The result of the search of a bound.
struct Verdict {
  std::uint64_t states = 0;
  std::uint64_t transitions = 0;
  std::uint32_t depth = 0;
  std::uint64_t widest = 0;
  bool exhausted = false;
  std::optional<std::string> violation;
  std::vector<Step> steps;  // all steps from a new cluster to the violation, including the prelude
  std::string transcript;   // the steps as a transcript; empty if there is no violation
};

// Visits the states of a bound until it finds a violation. Returns an error if a step of
// Bound::prelude is impossible.
Result<Verdict> check_bound(const Bound& bound, Size size, SearchLimits limits = {},
                            SearchHeartbeat* heartbeat = nullptr);

}  // namespace quorate::sim
