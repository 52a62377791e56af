// The memory that the benchmark shares with libquorate-read-delay.so in each member.
#pragma once

#include <atomic>
#include <cstdint>

namespace quorate::bench {

// This environment variable has the path of a file that contains a SharedReadDelay.
inline constexpr const char* kReadDelayVariable = "QUORATE_LAB_READ_DELAY";

struct SharedReadDelay {
  std::int64_t delay_us = 0;
  std::atomic<std::uint64_t> checked_reads = 0;  // reads of files
  std::atomic<std::uint64_t> delayed_reads = 0;  // a read counts when its delay begins
};

}  // namespace quorate::bench
