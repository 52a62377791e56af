// Time as a value. The core never reads a clock: the application passes the time to it.
#pragma once

#include <chrono>
#include <cstdint>

#include "quorate/time.h"

namespace quorate::raft {

// The clock of the type Instant. It has no now(), because the application may use any clock that
// does not go back.
struct LogicalClock {
  // The members that std::chrono requires of a clock.
  using duration = Duration;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<LogicalClock, duration>;
  static constexpr bool is_steady = true;
};

// A point in time on the clock of the application.
using Instant = LogicalClock::time_point;
// Later than every other point in time.
inline constexpr Instant kNever = Instant::max();

// Converts between a point in time and the microseconds since the origin of the application's
// clock.
constexpr std::int64_t micros(Instant at) { return at.time_since_epoch().count(); }
constexpr Instant instant(std::int64_t micros) { return Instant{Duration{micros}}; }

}  // namespace quorate::raft
