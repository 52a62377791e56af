// ApplyStallDetector: detects that a state machine has applied nothing for a while, although
// committed entries are waiting. The usual causes are a disk that hangs without reporting an error,
// and a command, a query or a callback that blocks.
#pragma once

#include <utility>

#include "quorate/time.h"
#include "quorate/types.h"

namespace quorate {

class ApplyStallDetector {
 public:
  // Updates is_stalled(). Must be called when an index changes, and at next_check().
  void check(Index committed, Index applied, Instant now) {
    constexpr Duration kTooLong = std::chrono::seconds{5};
    const bool has_progressed = std::exchange(applied_, applied) != applied;
    if (has_progressed || applied >= committed || (next_check_ == kNever && !is_stalled_)) {
      next_check_ = applied < committed ? now + kTooLong : kNever;
      is_stalled_ = false;
    }
    if (next_check_ <= now) {
      next_check_ = kNever;
      is_stalled_ = true;
    }
  }
  [[nodiscard]] bool is_stalled() const { return is_stalled_; }
  [[nodiscard]] Instant next_check() const { return next_check_; }

 private:
  Index applied_;
  Instant next_check_ = kNever;
  bool is_stalled_ = false;
};

}  // namespace quorate
