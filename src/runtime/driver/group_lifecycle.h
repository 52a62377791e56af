// GroupLifecycle: adds groups to the group table, and removes them. A new group runs only when the
// log durably contains it. A group is deleted from the log only when its tombstone is durable
// (RemoveGroupTask).
#pragma once

#include <map>
#include <memory>
#include <string>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/driver_state.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/peer_tracker.h"
#include "runtime/driver/repair_coordinator.h"
#include "runtime/driver/request_gate.h"

namespace quorate {

class GroupLifecycle {
 public:
  GroupLifecycle(const DriverContext& context, DriverTurn& turn, const DriverState& state,
                 GroupTable& groups, PeerTracker& peers, RepairCoordinator& repairs,
                 const RequestGate& gate)
      : context_(context),
        turn_(turn),
        state_(state),
        groups_(groups),
        peers_(peers),
        repairs_(repairs),
        gate_(gate) {}

  // Starts the replica of a group that the log contains.
  void start(std::shared_ptr<Replica> replica);
  void on_create_replica(CreateReplica& task);
  // Returns the outcome of a join if this node already has the group. It never changes the replica.
  [[nodiscard]] Outcome outcome_of_repeated_join(GroupId group) const;
  void on_remove_group(RemoveGroupTask& task);
  // Continues the creation or the removal of a group after a write has become durable. Requires:
  // the group is not running, or the driver has stopped.
  void on_persisted(GroupId group, WriteNumber number);
  // Destroys the replicas that on_remove_group() has stopped, and lets the log writer delete their
  // logs. Requires: no replica is scheduled.
  void drop_removed_replicas();
  // Completes all unfinished creations with an unknown outcome.
  void abandon_creations(const std::string& why);

 private:
  const DriverContext& context_;
  DriverTurn& turn_;
  const DriverState& state_;
  GroupTable& groups_;
  PeerTracker& peers_;
  RepairCoordinator& repairs_;
  const RequestGate& gate_;

  std::map<GroupId, CreateReplica> creating_;
  // The removals that wait until the deletion of the group's log is durable.
  std::map<GroupId, RemoveGroupTask> removing_;
};

}  // namespace quorate
