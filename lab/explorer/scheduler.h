// Scheduler: lets a cluster run without faults. Operations are completed and messages arrive in
// order, and both take no time. A timer fires when its time has come. Disturbances cut links, and
// stop nodes.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "lab/explorer/core_cluster.h"
#include "lab/explorer/step.h"

namespace quorate::sim {

// Selects messages of a kind on a link. kNoNode matches all nodes, an empty kind all messages.
struct Filter {
  NodeId from;
  NodeId to;
  std::string kind;
  [[nodiscard]] bool matches(const Message& message) const;
};

struct Disturbances {
  std::vector<Filter> cuts;     // these messages are lost instead of delivered
  std::vector<Filter> holds;    // these messages stay in flight
  std::vector<NodeId> hanging;  // nodes that do not complete any operation
  std::vector<NodeId> paused;   // nodes that do nothing, with a stopped clock
};

class Scheduler {
 public:
  using OnTime = std::function<void(Duration passed)>;

  Scheduler(CoreCluster& cluster, const Disturbances& disturbances)
      : cluster_(cluster), disturbances_(disturbances) {}

  // Completes operations and delivers messages until none is left. No time passes. Returns false if
  // the nodes never stop sending messages.
  bool stabilize();
  // Lets this time pass at every node. Calls `on_time` before timers fire, with the time that has
  // passed so far. Returns false if the nodes never stop sending messages.
  bool run(Duration duration, const OnTime& on_time = {});

 private:
  // Complete one operation, or deliver one message. Return false if there was none.
  bool finish_one();
  bool deliver_one();
  [[nodiscard]] std::optional<Instant> time_of(NodeId node) const;

  CoreCluster& cluster_;
  const Disturbances& disturbances_;
  // Used only during run(): the time of each clock at the beginning, and the time that has passed.
  std::vector<Instant> began_;
  Duration passed_{};
};

// Returns a Pick that selects exactly this message.
Pick exactly(const InFlight& message);

// ---- Checks that the nodes agree after the last fault

// Returns the node among `nodes` that leads in the newest term, or kNoNode.
NodeId leader_of(const CoreCluster& cluster, const std::vector<NodeId>& nodes);

// Returns whether `nodes` contain a majority of every configuration that some node uses or may
// still receive.
bool contain_majority(const CoreCluster& cluster, const std::vector<NodeId>& nodes);

// Runs only `nodes`, without faults, for ten election timeouts. Returns nullopt if they agree in
// the end: they follow one leader, which has accepted a command, and have committed and applied the
// same entries. Otherwise, returns the missing condition, which begins with the kind of the problem
// and a colon. Without a majority, `nodes` need not agree, and the result is nullopt.
std::optional<std::string> check_agreement(CoreCluster cluster, const std::vector<NodeId>& nodes);

}  // namespace quorate::sim
