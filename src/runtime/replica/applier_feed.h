// ApplierFeed: passes the committed entries and the received snapshots of one group to the applier,
// in order. It also notices when the applier falls behind.
#pragma once

#include <atomic>
#include <memory>

#include "quorate/raft/raft.h"
#include "runtime/replica/apply_stall_detector.h"
#include "runtime/replica/driver_turn.h"
#include "runtime/replica/waiting_requests.h"

namespace quorate {

class ApplierFeed {
 public:
  explicit ApplierFeed(Index applied) : delivered_(applied) {}

  // Passes on the work in the turn's output, together with the requests that wait for it.
  void deliver(GroupId group, WaitingRequests& requests, DriverTurn& turn);
  // Returns the last entry that was passed to the applier.
  [[nodiscard]] Index delivered() const { return delivered_; }
  // Returns whether the applier has begun to restore the newest snapshot.
  [[nodiscard]] bool has_begun_restore() const { return has_begun_restore_ && *has_begun_restore_; }

  // Updates stall(). Must be called in each turn, and at next_stall_check(). A state machine
  // that has ended does not count as stalled.
  void check_stall(const BasicStatus& at, bool has_ended, Instant now) {
    const bool should_apply = !has_ended && !at.stopped;
    stall_detector_.check(should_apply ? at.committed : at.applied, at.applied, now);
  }
  [[nodiscard]] Stall stall() const { return stall_detector_.stall(); }
  [[nodiscard]] Instant next_stall_check() const { return stall_detector_.next_check(); }

 private:
  Index delivered_;
  std::shared_ptr<const std::atomic<bool>> has_begun_restore_;
  ApplyStallDetector stall_detector_;
};

}  // namespace quorate
