// Time as a value. The core never reads a clock: the program passes the time to it.
#pragma once

#include <chrono>
#include <cstdint>

namespace quorate {

// All durations are in microseconds.
using Duration = std::chrono::microseconds;

// The clock of the type Instant. It has no now(), because the program may use any clock that does
// not go back.
struct LogicalClock {
  // The members that std::chrono requires of a clock.
  using duration = Duration;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<LogicalClock, duration>;
  static constexpr bool is_steady = true;
};

// A point in time on the clock of the program.
using Instant = LogicalClock::time_point;
// Later than every other point in time.
inline constexpr Instant kNever = Instant::max();

// A date and a time of day, in microseconds since 1970. The leader writes it into typed commands.
using Timestamp = std::chrono::sys_time<Duration>;

// Converts between a point in time and the microseconds since the origin of the program's clock.
constexpr std::int64_t micros(Instant at) { return at.time_since_epoch().count(); }
constexpr Instant instant(std::int64_t micros) { return Instant{Duration{micros}}; }

}  // namespace quorate
