#include "server/tools/backup/moment.h"

#include <absl/time/time.h>
#include <fmt/format.h>

#include "base/text.h"

namespace quorate::backup {
namespace {

constexpr const char* kNameFormat = "%Y%m%dT%H%M%E3SZ";

std::string format_time(const char* format, Time time) {
  return absl::FormatTime(format, absl::FromUnixMillis(milliseconds_of(time)), absl::UTCTimeZone());
}

std::optional<Time> parse_time(const char* format, std::string_view text) {
  absl::Time time;
  if (!absl::ParseTime(format, std::string{text}, &time, nullptr)) {
    return std::nullopt;
  }
  const std::int64_t milliseconds = absl::ToUnixMillis(time);
  if (milliseconds < 0 || milliseconds > kMaxMilliseconds) {
    return std::nullopt;
  }
  return time_of(milliseconds);
}

}  // namespace

std::string describe(Time time) {
  return time == kUnknownTime ? "unknown" : format_time("%Y-%m-%dT%H:%M:%E3SZ", time);
}

std::string name_of(Time time) { return format_time(kNameFormat, time); }

std::optional<Time> time_in_name(std::string_view text) {
  // Without separators, the parser would take all digits for the year.
  constexpr std::size_t kYearDigits = 4;
  if (text.size() < kYearDigits) {
    return std::nullopt;
  }
  const auto time = parse_time("%Y-%m%dT%H%M%E*SZ", std::string{text}.insert(kYearDigits, 1, '-'));
  return time && name_of(*time) == text ? time : std::nullopt;
}

std::string describe(const Moment& moment) {
  if (moment.revision) {
    return fmt::format("revision {}", *moment.revision);
  }
  return moment.time ? describe(*moment.time) : "the latest state";
}

Result<Moment> parse_moment(std::string_view text, Time now) {
  if (text.empty()) {
    return Moment{};
  }
  if (const auto revision = parse_integer<std::int64_t>(text); revision && *revision > 0) {
    return Moment{.revision = revision};
  }
  if (const auto time = parse_time("%Y-%m-%dT%H:%M:%E*S%Ez", text)) {
    return Moment{.time = time};
  }
  if (const auto age = parse_duration(text); age && *age > Duration{0}) {
    return Moment{.time = std::chrono::floor<Time::duration>(now - *age)};
  }
  return invalid(
      fmt::format("'{}' is not a revision (1234), a timestamp with a time zone ({}) or a duration "
                  "before now (10m)",
                  text, format_time("%Y-%m-%dT%H:%M:%SZ", now)));
}

}  // namespace quorate::backup
