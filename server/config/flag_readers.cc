#include "server/config/flag_readers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace quorate::server {

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> parts;
  std::size_t from = 0;
  while (from <= text.size()) {
    const std::size_t to = std::min(text.find(',', from), text.size());
    while (from < to && text[from] == ' ') {
      ++from;
    }
    std::string part = text.substr(from, to - from);
    while (part.ends_with(' ')) {
      part.pop_back();
    }
    if (!part.empty()) {
      parts.push_back(std::move(part));
    }
    from = to + 1;
  }
  return parts;
}

Result<std::uint64_t> read_number(const std::string& text) {
  const auto number = parse_integer<std::uint64_t>(text);
  if (!number) {
    return invalid(fmt::format("'{}' is not a number", text));
  }
  return *number;
}

Result<bool> read_bool(const std::string& text) {
  const auto value = parse_bool(text);
  if (!value) {
    return invalid(fmt::format("'{}' is neither true nor false", text));
  }
  return *value;
}

std::string show_duration(Duration duration) {
  using namespace std::chrono_literals;
  if (duration == 0s) {
    return "0s";
  }
  constexpr std::array<std::pair<Duration, const char*>, 4> kUnits{
      {{1h, "h"}, {1min, "m"}, {1s, "s"}, {1ms, "ms"}}};
  for (const auto& [unit, name] : kUnits) {
    if (duration % unit == 0s) {
      return fmt::format("{}{}", duration / unit, name);
    }
  }
  return fmt::format("{}us", duration / 1us);
}

}  // namespace quorate::server
