// GroupFaults: the operations on whole groups that a simulated cluster performs under faults. Nodes
// create and end temporary groups, and leave the main group and join it again with an empty log,
// also after their state machine has failed.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <utility>

#include "env/sim/faults.h"
#include "lab/sim/runtime/checked_machines.h"
#include "lab/sim/runtime/cluster_observer.h"
#include "runtime/runtime.h"

namespace quorate::simenv {

class GroupFaults {
 public:
  // Returns the node of a machine, or null if it is down.
  using NodeOf = std::function<Runtime*(std::size_t machine)>;

  GroupFaults(World& world, const Members& members, CheckedMachines& machines, RunReport& report,
              NodeOf node)
      : world_(world),
        members_(members),
        machines_(machines),
        report_(report),
        node_(std::move(node)) {}

  // Adds these operations to `faults`. Requires: if `with_rejoins` is true, the state machines have
  // no files of their own, because nothing deletes such files before a node joins again.
  void add_to(Faults& faults, bool with_rejoins);
  // Begins no further changes of the main group.
  void stop() { is_stopped_ = true; }
  // Returns whether this is a temporary group that was removed.
  [[nodiscard]] bool has_ended(GroupId group) const { return ended_.contains(group); }

 private:
  void use_temporary_group(Faults::Fault& fault);
  void end_group(Runtime& node, GroupId group);
  void break_replica(Faults::Fault& fault);
  void leave(std::size_t i, int attempts);
  void join_again(std::size_t i, Term term_before);
  void set_voter(NodeId id, bool is_voter);

  World& world_;
  const Members& members_;
  CheckedMachines& machines_;
  RunReport& report_;
  NodeOf node_;
  GroupId last_group_ = kSimulatedGroup;
  std::set<GroupId> ended_;
  bool is_stopped_ = false;
};

}  // namespace quorate::simenv
