// ApplyStallDetector: detects that the store has applied nothing for a while, although committed
// entries are waiting. The usual cause is a disk that hangs without reporting an error.
#pragma once

#include <algorithm>
#include <utility>

#include "quorate/time.h"
#include "quorate/types.h"

namespace quorate::server {

class ApplyStallDetector {
 public:
  // Returns true when the store has made no progress for kTooLong, and then once in each kTooLong
  // until it makes progress. Must be called about once a second.
  bool is_stalled(Index committed, Index applied, Instant now) {
    constexpr Duration kTooLong = std::chrono::seconds{5};
    const bool is_waiting = std::exchange(applied_, applied) == applied && applied < committed;
    since_ = is_waiting ? std::min(since_, now) : kNever;
    if (!is_waiting || now - since_ < kTooLong) {
      return false;
    }
    since_ = now;
    return true;
  }

 private:
  Index applied_;
  Instant since_ = kNever;
};

}  // namespace quorate::server
