// FlushSchedule: decides when a member flushes its store. A quiet store would otherwise keep its
// writes in the log alone for months, and one damaged entry would cost all later ones.
#pragma once

#include <algorithm>
#include <chrono>

#include "base/time.h"
#include "quorate/types.h"

namespace quorate::server {

class FlushSchedule {
 public:
  static constexpr Duration kDelay = std::chrono::minutes{5};

  // Returns true once if an entry was applied kDelay ago, and the disk has room for a flush.
  bool take_due(Index applied, bool has_room, Instant now) {
    if (applied > flushed_) {
      due_ = std::min<Instant>(due_, now + kDelay);
    }
    if (now < due_ || !has_room) {
      return false;
    }
    flushed_ = applied;
    due_ = kNever;
    return true;
  }

 private:
  Index flushed_;
  Instant due_ = kNever;
};

}  // namespace quorate::server
