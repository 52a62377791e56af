// Recovers a replica from its log, its snapshot and its state machine.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "base/result.h"
#include "quorate/raft/options.h"
#include "quorate/state_machine.h"
#include "runtime/workers/applier.h"
#include "wal/snapshot_store.h"
#include "wal/wal.h"

namespace quorate {

struct RecoveredReplica {
  InitialState core;
  Applier::OpenMachine open_machine;
  // Describes the problem if the state machine needs the newest snapshot, but this snapshot is
  // corrupt. Then all other fields are empty, and the replica cannot start yet.
  std::string snapshot_error;
};

// Opens the state machine. Restores it from the newest snapshot if it has applied fewer entries
// than the snapshot contains. An error concerns only this group.
Result<RecoveredReplica> recover(GroupId group, std::unique_ptr<StateMachine> machine,
                                 const wal::RecoveredGroup& recovered,
                                 wal::SnapshotStore& snapshots);
// Returns a replica without a state machine, for a group whose recover() has failed.
RecoveredReplica recover_without_machine(const wal::RecoveredGroup& recovered);
// Prepares a replica of a new group. Returns an error if the state machine has a state.
Result<RecoveredReplica> begin_new_replica(std::unique_ptr<StateMachine> machine,
                                           Configuration members);

// The existing data from which a new group starts.
struct InitialSnapshot {
  std::string folder;                            // empty if the group starts without data
  const std::atomic<bool>* cancelled = nullptr;  // ends the copy early; required with a folder
};
// Prepares a replica of a new group that starts from `initial`: copies the files to a snapshot, and
// restores this snapshot. The group exists only when the caller has recorded the snapshot in the
// log. Until then, the call can be repeated, also with other files.
Result<RecoveredReplica> begin_replica_from(const InitialSnapshot& initial, GroupId group,
                                            std::unique_ptr<StateMachine> machine,
                                            const Configuration& members, bool is_witness,
                                            wal::SnapshotStore& snapshots);

}  // namespace quorate
