// Times and revisions, as the commands of `quorate backup` read and print them.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::backup {

using Time = std::chrono::sys_time<std::chrono::milliseconds>;

// The end of the year 9999. A file with a later time is damaged.
inline constexpr std::int64_t kMaxMilliseconds = 253'402'300'799'999;

// The time of a change that is known only from the history in a snapshot.
inline constexpr Time kUnknownTime{};

inline Time time_of(std::int64_t milliseconds) {
  return Time{std::chrono::milliseconds{milliseconds}};
}
inline std::int64_t milliseconds_of(Time time) { return time.time_since_epoch().count(); }

// Returns a text such as 2026-12-30T18:23:22.123Z, or `unknown`.
std::string describe(Time time);
// Returns a text such as 20261230T182322.123Z, which file names can contain.
std::string name_of(Time time);
std::optional<Time> time_in_name(std::string_view text);

// A revision or a time. A moment with neither sets no limit.
struct Moment {
  std::optional<std::int64_t> revision = {};
  std::optional<Time> time = {};

  // Each returns whether this moment lies before or after a change.
  [[nodiscard]] bool is_before(std::int64_t other_revision, Time other_time) const {
    return (revision && *revision < other_revision) || (time && *time < other_time);
  }
  [[nodiscard]] bool is_after(std::int64_t other_revision, Time other_time) const {
    return (revision && *revision > other_revision) ||
           (time && other_time != kUnknownTime && *time > other_time);
  }
};

// Returns a text such as `revision 12`.
std::string describe(const Moment& moment);
// Parses a revision, a time with its zone, or a duration before `now`. An empty text sets no limit.
Result<Moment> parse_moment(std::string_view text, Time now);

}  // namespace quorate::backup
