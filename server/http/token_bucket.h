// TokenBucket: limits the rate of events, but permits bursts. The cost of an event is a duration.
// In the long run, the costs of all events must not exceed the time that passes.
#pragma once

#include <algorithm>

#include "quorate/time.h"

namespace quorate::http {

class TokenBucket {
 public:
  // `burst` is the total cost of the events that are permitted without a pause.
  explicit TokenBucket(Duration burst) : burst_(burst) {}

  // Counts an event, even if it exceeds the limit.
  void charge(Instant now, Duration cost) { full_at_ = std::max(full_at_, now) + cost; }
  // Returns the time from which the counted events are within the limit.
  [[nodiscard]] Instant within_limit_at() const { return full_at_ - burst_; }

 private:
  Duration burst_;
  Instant full_at_;
};

}  // namespace quorate::http
