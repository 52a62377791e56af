// Sickness: a lasting fault that slows a simulated machine down, although its heartbeats still
// arrive in time.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace quorate::simenv {

enum class Sickness : std::uint8_t {
  kNone,
  kSlowDisk,           // each sync takes kSickSync longer
  kStarved,            // the process runs for kStarvedRun, and is then paused for kStarvedPause
  kLosesPackets,       // its links lose one packet in five, which TCP repeats after a timeout
  kLosesLargePackets,  // a stream stalls at the first data that exceeds kPacketBytes
  kReceivesNoLargePackets,  // the same, but only for the data that the machine receives
  kNarrowLink,              // each stream carries one byte in kNarrowByteTime, or 20 KB/s
};
inline constexpr std::array kSicknesses{Sickness::kSlowDisk,
                                        Sickness::kStarved,
                                        Sickness::kLosesPackets,
                                        Sickness::kLosesLargePackets,
                                        Sickness::kReceivesNoLargePackets,
                                        Sickness::kNarrowLink};

inline constexpr Duration kSickSync = std::chrono::milliseconds{200};
inline constexpr Duration kStarvedRun = std::chrono::milliseconds{20};
inline constexpr Duration kStarvedPause = std::chrono::milliseconds{180};
inline constexpr std::size_t kPacketBytes = 1400;
inline constexpr Duration kNarrowByteTime{50};

// Returns a name such as `sick disk`, for traces and statistics.
constexpr const char* describe(Sickness sickness) {
  constexpr std::array kNames{"no sickness", "sick disk",          "starved process",
                              "lossy links", "lost large packets", "lost large incoming packets",
                              "narrow links"};
  return kNames.at(static_cast<std::size_t>(sickness));
}

}  // namespace quorate::simenv
