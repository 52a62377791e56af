// The types for durations and for the timestamps of commands.
#pragma once

#include <chrono>

namespace quorate {

// All durations are in microseconds.
using Duration = std::chrono::microseconds;

// A date and a time of day, in microseconds since 1970. The leader writes it into typed commands.
using Timestamp = std::chrono::sys_time<Duration>;

}  // namespace quorate
