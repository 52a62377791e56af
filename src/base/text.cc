#include "base/text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "base/assert.h"

namespace quorate {
namespace {

constexpr std::string_view kDigits = "0123456789abcdef";

}  // namespace

std::string hex_of_number(std::uint64_t number) {
  std::string text;
  for (; number != 0 || text.empty(); number >>= 4U) {
    text.insert(text.begin(), kDigits[number & 15U]);
  }
  return text;
}

std::string hex_of_bytes(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    text += kDigits[static_cast<unsigned char>(byte) >> 4U];
    text += kDigits[static_cast<unsigned char>(byte) & 15U];
  }
  return text;
}

std::optional<std::string> bytes_of_hex(std::string_view hex) {
  std::string bytes;
  for (std::size_t i = 0; i + 1 < hex.size(); i += 2) {
    const std::size_t high = kDigits.find(hex[i]);
    const std::size_t low = kDigits.find(hex[i + 1]);
    if (high == std::string_view::npos || low == std::string_view::npos) {
      return std::nullopt;
    }
    bytes += static_cast<char>(high << 4U | low);
  }
  return hex.size() % 2 == 0 ? std::optional{bytes} : std::nullopt;
}

std::string node_label(NodeId node) {
  const std::uint64_t id = node.value();
  return id >> 32U == 0 ? "n" + std::to_string(id) : hex_of_number(id);
}

std::string json_quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (static_cast<unsigned char>(c) < ' ') {
      out += "\\u00" + hex_of_bytes({&c, 1});
    } else if (c == '"' || c == '\\') {
      out += {'\\', c};
    } else {
      out += c;
    }
  }
  out += '"';
  return out;
}

std::optional<bool> parse_bool(std::string_view text) {
  constexpr std::array<std::string_view, 6> kTrue{"1", "t", "T", "true", "TRUE", "True"};
  constexpr std::array<std::string_view, 6> kFalse{"0", "f", "F", "false", "FALSE", "False"};
  if (std::ranges::contains(kTrue, text)) {
    return true;
  }
  return std::ranges::contains(kFalse, text) ? std::optional{false} : std::nullopt;
}

std::string end_of_prefix(std::string prefix) {
  while (!prefix.empty()) {
    const auto last = static_cast<unsigned char>(prefix.back());
    if (last < 0xff) {
      prefix.back() = static_cast<char>(last + 1);
      return prefix;
    }
    prefix.pop_back();
  }
  return std::string(1, '\0');
}

#ifndef __wasm__  // libc++ 19 cannot parse a double, and the playground does not need this function
namespace {

// A hundred years in microseconds. A longer duration would overflow an Instant.
constexpr double kMaxMicros = 1e6 * 3600 * 24 * 365 * 100;
constexpr std::array<std::pair<std::string_view, double>, 8> kMicrosecondsIn{{{"ns", 1e-3},
                                                                              {"us", 1},
                                                                              {"µs", 1},
                                                                              {"ms", 1e3},
                                                                              {"s", 1e6},
                                                                              {"m", 6e7},
                                                                              {"h", 3.6e9},
                                                                              {"d", 8.64e10}}};

}  // namespace

std::optional<Duration> parse_duration(std::string_view text) {
  if (text == "0") {
    return Duration{0};
  }
  double all = 0;
  const bool has_text = !text.empty();
  while (!text.empty()) {
    double number = 0;
    const auto [end, error] =
        std::from_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    const std::string_view name = text.substr(0, text.find_first_of("0123456789.+-"));
    const auto* const unit =
        std::ranges::find(kMicrosecondsIn, name, &std::pair<std::string_view, double>::first);
    if (error != std::errc{} || unit == kMicrosecondsIn.end() || !(number >= 0)) {
      return std::nullopt;
    }
    all += number * unit->second;
    text.remove_prefix(name.size());
  }
  return has_text && all <= kMaxMicros ? std::optional{Duration{std::llround(all)}} : std::nullopt;
}
#endif

std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) {
    row[j] = j;
  }
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = row[0];
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t changed = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({row[j] + 1, row[j - 1] + 1, changed});
    }
  }
  return row.back();
}

std::string_view nearest(std::string_view typed, const std::vector<std::string_view>& names) {
  QUORATE_ASSERT(!names.empty());
  return *std::ranges::min_element(
      names, {}, [&](std::string_view name) { return edit_distance(typed, name); });
}

std::string no_such_flag(std::string_view typed, const std::vector<std::string_view>& flags) {
  return "there is no flag --" + std::string{typed} + "; the nearest is --" +
         std::string{nearest(typed, flags)};
}

}  // namespace quorate
