// RetryQueue: holds the reads and the requests to other members that wait for a leader, and the
// responses that wait for a connection, until the Raft driver tries them again.
#pragma once

#include <cstddef>
#include <vector>

#include "runtime/driver/driver_context.h"

namespace quorate {

class RetryQueue {
 public:
  RetryQueue(const DriverContext& context, const DriverTurn& turn)
      : context_(context), turn_(turn) {}

  void add(DriverTask task);
  // Makes the waiting tasks due, because a leader may accept them now.
  void expedite() {
    retry_at_ = turn_.now;
    left_in_round_ = 0;
  }
  // Removes and returns the oldest tasks, as many as one turn may repeat.
  std::vector<DriverTask> take_batch();

  // Returns the time at which the next batch is due.
  [[nodiscard]] Instant due_at() const { return waiting_.empty() ? kNever : retry_at_; }
  [[nodiscard]] bool is_full() const { return waiting_.size() >= context_.limits.max_requests; }

 private:
  const DriverContext& context_;
  const DriverTurn& turn_;

  std::vector<DriverTask> waiting_;
  // A round repeats each task once, in several turns. This many tasks have not had their turn yet.
  std::size_t left_in_round_ = 0;
  Instant retry_at_;
};

}  // namespace quorate
