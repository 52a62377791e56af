// LogBudget: makes the groups give up the oldest segments of the log before it exceeds its budget.
// Until then, all entries stay, so that a member that was absent needs no snapshot.
//
// Each group with entries in these segments compacts them as far as its snapshot permits. If it has
// many more entries, it also takes a snapshot or flushes its state machine. The budget itself never
// deletes an entry. If a group has few entries or cannot take a snapshot, the log copies its
// entries to the newest segment (wal.h), so that this group keeps no space of other groups in use.
//
// A replica cannot give up an entry before it has applied it. So when its unapplied entries reach
// the oldest segments, it accepts no more until it has applied these (ADR 44).
#pragma once

#include <cstddef>
#include <set>
#include <vector>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/request_gate.h"

namespace quorate {

class LogBudget {
 public:
  LogBudget(const DriverContext& context, DriverTurn& turn, GroupTable& groups,
            const RequestGate& gate)
      : context_(context), turn_(turn), groups_(groups), gate_(gate) {}

  void on_old_entries_found(OldEntriesFound& found);
  // Compacts all entries that a snapshot covers, because the disk is almost full.
  void on_disk_space_needed();

 private:
  void end_dead_transfers(Replica& replica);
  void pause_stuck_replicas();
  void request_snapshots();
  void request_snapshot(const wal::OldEntries& old);

  const DriverContext& context_;
  DriverTurn& turn_;
  GroupTable& groups_;
  const RequestGate& gate_;

  std::vector<wal::OldEntries> waiting_;  // the group with the most bytes is the last one
  std::set<GroupId> unfinished_;          // the groups whose snapshot or flush has not ended
  // Those of them that were requested since the last report. Only these delay further requests, so
  // that a hanging state machine does not stop the snapshots of other groups.
  std::set<GroupId> recent_;
};

}  // namespace quorate
