// AdminRequests: carries out the requests that inspect or manage a running group. runtime.h
// describes them. They are never forwarded to another member.
#pragma once

#include "runtime/driver/driver_context.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/request_gate.h"
#include "runtime/driver/retry_queue.h"

namespace quorate {

class AdminRequests {
 public:
  AdminRequests(const DriverContext& context, DriverTurn& turn, GroupTable& groups,
                const RequestGate& gate, RetryQueue& retries)
      : context_(context), turn_(turn), groups_(groups), gate_(gate), retries_(retries) {}

  void on_change_membership(ChangeMembershipTask& task);
  void on_transfer_leadership(TransferLeadershipTask& task);
  void on_skip_command(SkipCommandTask& task);
  void on_status(StatusTask& task);
  void on_all_statuses(AllStatusesTask& task);
  void on_request_snapshot(RequestSnapshotTask& task);
  // Changes the timeouts and intervals of a group's core (Raft::set_durations).
  Outcome set_durations(GroupId group, const Options& options);
  void confirm_leadership(GroupId group, Done done);
  // Pauses or resumes a state machine. Calls `done` when the applier has finished its earlier work.
  void set_paused(GroupId group, bool paused, Done done);

 private:
  const DriverContext& context_;
  DriverTurn& turn_;
  GroupTable& groups_;
  const RequestGate& gate_;
  RetryQueue& retries_;
};

}  // namespace quorate
