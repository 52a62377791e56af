// ApplyStallDetector: detects that a state machine does not keep up with the committed entries.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "base/time.h"
#include "quorate/types.h"

namespace quorate {

// How far a state machine is behind, from the best to the worst case.
enum class Stall : std::uint8_t {
  kNone,
  // It has a backlog of several seconds, because it is slow or replays its log after a restart.
  // That is routine, so it only makes a leader look for a successor.
  kBehind,
  // Its disk hangs without reporting an error, or a command, a query or a callback blocks.
  kAppliesNothing,
  // Its backlog fills the log, so the replica accepts no more entries (LogBudget decides this).
  kPaused,
};

class ApplyStallDetector {
 public:
  static constexpr Duration kBehindAfter = std::chrono::seconds{3};
  static constexpr Duration kStalledAfter = std::chrono::seconds{5};

  // Updates stall(). Must be called when an index changes, and at next_check().
  void check(Index committed, Index applied, Instant now) {
    const bool was_idle = stalled_at_ == kNever;
    const bool is_idle = applied >= committed;
    if (std::exchange(applied_, applied) != applied || was_idle || is_idle) {
      stalled_at_ = is_idle ? kNever : now + kStalledAfter;
    }
    if (applied >= awaited_ || was_idle || is_idle) {
      was_late_ = !is_idle && behind_at_ <= now;
      awaited_ = committed;
      behind_at_ = is_idle ? kNever : now + kBehindAfter;
    }
    stall_ = stalled_at_ <= now               ? Stall::kAppliesNothing
             : was_late_ || behind_at_ <= now ? Stall::kBehind
                                              : Stall::kNone;
  }
  [[nodiscard]] Stall stall() const { return stall_; }
  [[nodiscard]] Instant next_check() const {
    return stall_ == Stall::kNone ? behind_at_ : stall_ == Stall::kBehind ? stalled_at_ : kNever;
  }

 private:
  Index applied_;
  Index awaited_;                // an earlier commit index
  Instant behind_at_ = kNever;   // the deadline for applying `awaited_`
  Instant stalled_at_ = kNever;  // the deadline for applying any entry
  bool was_late_ = false;        // it has missed the previous deadline for `awaited_`
  Stall stall_ = Stall::kNone;
};

}  // namespace quorate
