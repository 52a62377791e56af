// ReadRequests: passes the reads of callers on this node to their replicas. If a replica refuses a
// read temporarily, and its route is kThroughLeader, the read waits in the retry queue, and then
// begins again.
#pragma once

#include <optional>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/request_gate.h"
#include "runtime/driver/retry_queue.h"

namespace quorate {

class ReadRequests {
 public:
  ReadRequests(const DriverContext& context, DriverTurn& turn, GroupTable& groups,
               const RequestGate& gate, RetryQueue& retries)
      : context_(context), turn_(turn), groups_(groups), gate_(gate), retries_(retries) {}

  // May also be called between two turns. Then it never calls the callback of the read itself.
  void on_read(ReadTask& task);

 private:
  [[nodiscard]] std::optional<Outcome> final_rejection_for(const ReadTask& task) const;
  void add_request(Replica& replica, ReadTask task);
  void retry(ReadTask task, Outcome refusal);
  void end(ResultCallback callback, Outcome outcome);

  const DriverContext& context_;
  DriverTurn& turn_;
  GroupTable& groups_;
  const RequestGate& gate_;
  RetryQueue& retries_;
};

}  // namespace quorate
