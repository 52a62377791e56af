// ReplicaStarter: opens the state machine of a group, creates its replica, and passes them to the
// applier and the Raft driver. It does this at the start of the node, after a repair, and for a new
// group. The functions wait for the disk and for the state machine.
#pragma once

#include <functional>
#include <memory>
#include <unordered_set>
#include <vector>

#include "env/mutex.h"
#include "runtime/fence_planner.h"
#include "runtime/node_storage.h"
#include "runtime/replica/replica.h"
#include "runtime/replica/replica_recovery.h"
#include "runtime/runtime_options.h"
#include "runtime/workers/applier.h"

namespace quorate {

class ReplicaStarter {
 public:
  using MachineFactory = std::function<std::unique_ptr<StateMachine>(GroupId)>;

  // All arguments must outlive the starter. `observer` may be null.
  ReplicaStarter(env::Env& env, const RuntimeOptions& options, const MachineFactory& machines,
                 NodeStorage& storage, Applier& applier, DriverMailbox& driver,
                 RuntimeObserver* observer);

  // Starts or fences each group in the log. A group whose state machine or snapshot fails gets a
  // stopped replica, unless all groups fail. After an error, the driver receives no group.
  // Requires: the log writer has not started.
  Result<void> start_all();
  // Starts the replica of a group after its repair. Returns false if the disk reader must try
  // again.
  bool restart_replica(GroupId group);

  // ---- Thread-safe

  // Starts a group that is new on this node. `members` is empty if the node joins the group.
  void create(GroupId group, const Configuration& members, Done done,
              const InitialSnapshot& initial_snapshot = {});
  // Permits create() for a group again. Requires: the group has no state machine any more.
  void release_group(GroupId group);
  // Returns whether the node has the group, also while it is created, repaired or removed.
  [[nodiscard]] bool has_group(GroupId group);

 private:
  using DriverTasks = std::vector<DriverTask>;

  Result<RecoveredReplica> open_replica(GroupId group, const wal::RecoveredGroup& recovered);
  Result<void> start_group(GroupId group, Result<RecoveredReplica> replica, DriverTasks& tasks);
  void start_stopped(GroupId group, const wal::RecoveredGroup& recovered, const Error& why,
                     DriverTasks& tasks);
  std::shared_ptr<Replica> make_replica(GroupId id, RecoveredReplica replica);
  bool reserve_group(GroupId group);

  env::Env& env_;
  const RuntimeOptions& options_;
  const MachineFactory& machines_;
  NodeStorage& storage_;
  Applier& applier_;
  DriverMailbox& driver_;
  RuntimeObserver* observer_;
  FencePlanner fences_;
  // Records the last events of all groups for bug reports.
  std::shared_ptr<FlightRecorder> history_;
  Mutex mutex_;
  // The groups that are running or starting. None of them may get a second state machine.
  std::unordered_set<GroupId> reserved_groups_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate
