// ReplicaStatuses: asks the nodes of a simulated cluster for the status of their main group. Each
// question lets some simulated time pass.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "lab/sim/runtime/cluster_observer.h"
#include "lab/sim/runtime/liveness.h"
#include "runtime/runtime.h"

namespace quorate::simenv {

class ReplicaStatuses {
 public:
  // `node` returns the node on the machine with an index, or nullptr if it is down.
  ReplicaStatuses(World& world, std::function<Runtime*(std::size_t)> node)
      : world_(world), node_(std::move(node)) {}

  // Returns nullopt if the node is down, or has no replica of the group.
  std::optional<Status> of(std::size_t i) {
    const auto found = std::make_shared<std::optional<Status>>();
    if (Runtime* one = node_(i)) {
      one->status(kSimulatedGroup, [found](const Result<Status>& status) {
        *found = status ? std::optional{status.value()} : std::nullopt;
      });
      world_.run_for(kAnswerTime);
    }
    return *found;
  }

  // Returns whether a voter lags, or the leader does not report its status. Only the leader and the
  // witness may then have the newest entries, so that no other node can win an election. Returns
  // immediately after the leader's answer, because a voter can begin to lag at any time.
  bool voter_may_lag(NodeId leader, NodeId witness) {
    const auto lags = std::make_shared<std::optional<bool>>();
    if (Runtime* leads = node_(leader.value() - 1)) {
      leads->status(kSimulatedGroup, [witness, lags](const Result<Status>& status) {
        *lags = !status || has_lagging_peer(status.value(), witness);
      });
    }
    world_.run_until([&] { return lags->has_value(); }, kAnswerTime);
    return lags->value_or(true);
  }

  // Returns whether the log of node `i` is more up to date than another node's log.
  bool is_ahead_of_another(std::size_t i) {
    const auto end_of_log = [this](std::size_t node) {
      const LogPosition last = of(node).value_or(Status{}).at.last;
      return std::pair{last.term, last.index};
    };
    const auto own = end_of_log(i);
    return std::ranges::any_of(world_.machines(),
                               [&](const auto& other) { return end_of_log(other->index()) < own; });
  }

 private:
  static constexpr Duration kAnswerTime = std::chrono::milliseconds{10};

  World& world_;
  std::function<Runtime*(std::size_t)> node_;
};

}  // namespace quorate::simenv
