// ClientRequests: routes the proposals and reads of callers on this node. A request first goes to
// this member's replica. If the replica refuses it temporarily, and its route is kThroughLeader, a
// command is forwarded to the known leader. Reads, and commands without a known leader, wait in the
// retry queue, and then begin again.
#pragma once

#include <optional>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/request_forwarder.h"
#include "runtime/driver/request_gate.h"
#include "runtime/driver/retry_queue.h"

namespace quorate {

class ClientRequests {
 public:
  ClientRequests(const DriverContext& context, DriverTurn& turn, GroupTable& groups,
                 const RequestGate& gate, RetryQueue& retries, RequestForwarder& forwarder)
      : context_(context),
        turn_(turn),
        groups_(groups),
        gate_(gate),
        retries_(retries),
        forwarder_(forwarder) {}

  // These functions may also be called between two turns. Then they never call the callback of the
  // request themselves.
  void on_propose(ProposeTask& task);
  void on_read(ReadTask& task);

 private:
  template <class Task>
  [[nodiscard]] std::optional<Outcome> final_rejection_for(const Task& task);
  template <class Task>
  void add_request(Replica& replica, Event&& event, Task&& task);
  template <class Task>
  ResultCallback retry_callback(Task task);
  bool may_retry(GroupId group, RequestRoute route, Outcome& refusal);
  void retry(ProposeTask task, Outcome refusal);
  void retry(ReadTask task, Outcome refusal);
  void forward(NodeId leader, ProposeTask task);
  void on_leader_response(ProposeTask& task, const Outcome& outcome);
  void end(ResultCallback callback, Outcome outcome);

  const DriverContext& context_;
  DriverTurn& turn_;
  GroupTable& groups_;
  const RequestGate& gate_;
  RetryQueue& retries_;
  RequestForwarder& forwarder_;
};

}  // namespace quorate
