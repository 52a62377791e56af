// MembershipFaults: changes the members of a simulated cluster at random. In some runs, it also
// retires removed nodes: it ends them, and they never run again.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "env/sim/faults.h"
#include "lab/sim/runtime/cluster.h"
#include "runtime/runtime.h"

namespace quorate::simenv {

class MembershipFaults {
 public:
  // Calls a function with each running node.
  using ForEachNode = std::function<void(const std::function<void(Runtime&)>&)>;

  MembershipFaults(World& world, const Members& members, RunReport& report, ForEachNode for_each)
      : world_(world), members_(members), report_(report), for_each_node_(std::move(for_each)) {}

  // `unreliable` is the node that may lose data, or kNoNode.
  void add_to(Faults& faults, const ClusterSetup& setup, NodeId unreliable);
  // Retires no further nodes.
  void stop() { retires_nodes_ = false; }
  // Adds the removed nodes again as learners, unless they are retired.
  void add_removed_nodes();
  // Returns whether the node must not be started again.
  [[nodiscard]] bool is_retired(NodeId id) const { return retired_.contains(id); }

 private:
  [[nodiscard]] std::optional<Configuration> draw_configuration(Random& random) const;
  void change_voters(Faults::Fault& fault);
  void retire_removed_nodes(const Configuration& configuration, std::uint64_t number);

  World& world_;
  const Members& members_;
  RunReport& report_;
  ForEachNode for_each_node_;
  NodeId unreliable_;
  bool retires_nodes_ = false;
  bool leaves_two_voters_ = false;
  std::vector<std::uint64_t> changes_;  // the fault number of each change that a node has begun
  std::set<NodeId> retired_;
};

}  // namespace quorate::simenv
