// ApplyStallDetector: detects that a state machine has applied nothing for a while, although
// committed entries are waiting. The usual causes are a disk that hangs without reporting an error,
// and a command, a query or a callback that blocks.
#pragma once

#include <cstdint>
#include <utility>

#include "quorate/time.h"
#include "quorate/types.h"

namespace quorate {

class ApplyStallDetector {
 public:
  enum class Stall : std::uint8_t { kNone, kNew, kContinues };

  // Returns kNew when the state machine has made no progress for kTooLong, and then kContinues once
  // in each kTooLong. Must be called when an index changes, and at next_check().
  Stall check(Index committed, Index applied, Instant now) {
    constexpr Duration kTooLong = std::chrono::seconds{5};
    const bool has_progressed = std::exchange(applied_, applied) != applied;
    if (has_progressed || applied >= committed || next_check_ == kNever) {
      next_check_ = applied < committed ? now + kTooLong : kNever;
      is_stalled_ = false;
    }
    if (now < next_check_) {
      return Stall::kNone;
    }
    next_check_ = now + kTooLong;
    return std::exchange(is_stalled_, true) ? Stall::kContinues : Stall::kNew;
  }
  [[nodiscard]] Instant next_check() const { return next_check_; }

 private:
  Index applied_;
  Instant next_check_ = kNever;
  bool is_stalled_ = false;
};

}  // namespace quorate
