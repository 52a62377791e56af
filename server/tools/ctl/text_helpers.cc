#include "server/tools/ctl/text_helpers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

#include "base/text.h"

namespace quorate::ctl {
namespace {

std::string hex_byte(char byte) { return "\\x" + hex_of_bytes({&byte, 1}); }

// Decodes the UTF-8 character at the front of the text. Returns its length, or 0 if it is
// malformed.
std::size_t take_character(std::string_view text, std::uint32_t& character) {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned first = byte(0);
  const std::size_t length = first < 0x80U              ? 1
                             : (first & 0xE0U) == 0xC0U ? 2
                             : (first & 0xF0U) == 0xE0U ? 3
                             : (first & 0xF8U) == 0xF0U ? 4
                                                        : 0;
  if (length == 0 || length > text.size()) {
    return 0;
  }
  character = length == 1 ? first : first & (0x7FU >> length);
  for (std::size_t i = 1; i < length; ++i) {
    if ((byte(i) & 0xC0U) != 0x80U) {
      return 0;
    }
    character = character << 6U | (byte(i) & 0x3FU);
  }
  constexpr std::array<std::uint32_t, 5> kMinCharacter{0, 0, 0x80, 0x800, 0x10000};
  const bool is_surrogate = character >= 0xD800 && character < 0xE000;
  return character < kMinCharacter.at(length) || character > 0x10FFFF || is_surrogate ? 0 : length;
}

bool is_printable(std::uint32_t character) {
  const bool is_control = character < 0x20 || (character >= 0x7F && character <= 0xA0);
  const bool is_format = character == 0xAD || (character >= 0x2000 && character <= 0x200F) ||
                         (character >= 0x2028 && character <= 0x202F) ||
                         (character >= 0x205F && character <= 0x206F) || character == 0x3000 ||
                         (character >= 0xE000 && character <= 0xF8FF) || character == 0xFEFF ||
                         character >= 0xE0000;
  return !is_control && !is_format;
}

std::string_view short_escape(char c) {
  constexpr std::string_view kEscaped = "\a\b\f\n\r\t\v\"\\";
  constexpr std::string_view kWritten = "\\a\\b\\f\\n\\r\\t\\v\\\"\\\\";
  const std::size_t at = kEscaped.find(c);
  return at == std::string_view::npos ? std::string_view{} : kWritten.substr(2 * at, 2);
}

std::string escaped_character(std::uint32_t character) {
  std::array<char, 16> text{};
  std::snprintf(text.data(), text.size(), character > 0xFFFF ? "\\U%08x" : "\\u%04x", character);
  return text.data();
}

Error number_error(std::string_view function, std::string_view text, std::errc why) {
  return invalid(fmt::format(
      "strconv.{}: parsing {}{}", function, in_quotes(text),
      why == std::errc::result_out_of_range ? ": value out of range" : ": invalid syntax"));
}

template <class Number>
Result<Number> parse_number(std::string_view function, std::string_view text, int base) {
  std::string_view digits = text;
  if (digits.starts_with('+')) {
    digits.remove_prefix(1);
  }
  Number number = 0;
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), number, base);
  const bool is_whole = end == digits.data() + digits.size();
  if (error != std::errc{} || !is_whole || (digits.size() < text.size() && digits[0] == '-')) {
    return number_error(function, text, is_whole ? error : std::errc::invalid_argument);
  }
  return number;
}

}  // namespace

std::string in_quotes(std::string_view text) {
  std::string out{'"'};
  while (!text.empty()) {
    std::uint32_t character = 0;
    const std::size_t length = take_character(text, character);
    if (const auto escape = short_escape(text[0]); !escape.empty()) {
      out += escape;
    } else if (length == 0 || character < 0x20 || character == 0x7F) {
      out += hex_byte(text[0]);
    } else if (is_printable(character)) {
      out += text.substr(0, length);
    } else {
      out += escaped_character(character);
    }
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return out + '"';
}

std::optional<std::string> out_of_quotes(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') {
      return std::nullopt;
    }
    if (text[i] != '\\') {
      out += text[i];
      continue;
    }
    if (++i == text.size()) {
      return std::nullopt;
    }
    constexpr std::string_view kWritten = "abfnrtv\"\\";
    constexpr std::string_view kMeant = "\a\b\f\n\r\t\v\"\\";
    if (const std::size_t at = kWritten.find(text[i]); at != std::string_view::npos) {
      out += kMeant[at];
      continue;
    }
    unsigned value = 0;
    const char* begin = text.data() + i + 1;
    if (text[i] != 'x' || i + 2 >= text.size() ||
        std::from_chars(begin, begin + 2, value, 16).ptr != begin + 2) {
      return std::nullopt;
    }
    out += static_cast<char>(value);
    i += 2;
  }
  return out;
}

std::string hex_bytes(std::string_view bytes) {
  std::string out;
  for (const char byte : bytes) {
    out += hex_byte(byte);
  }
  return out;
}

std::string human_bytes(std::uint64_t bytes) {
  constexpr std::array<const char*, 7> kUnits{"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) {
    return fmt::format("{} B", bytes);
  }
  std::size_t unit = 0;
  auto value = static_cast<double>(bytes);
  while (value >= 1000) {
    value /= 1000;
    ++unit;
  }
  value = std::floor(value * 10 + 0.5) / 10;
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), value < 10 ? "%.1f %s" : "%.0f %s", value,
                kUnits.at(unit));
  return text.data();
}

std::string human_duration(Duration time) {
  const auto micros = static_cast<double>(time.count());
  std::array<char, 32> text{};
  if (micros >= 1e6) {
    std::snprintf(text.data(), text.size(), "%.9gs", micros / 1e6);
  } else if (micros >= 1e3) {
    std::snprintf(text.data(), text.size(), "%.9gms", micros / 1e3);
  } else {
    std::snprintf(text.data(), text.size(), "%.9gµs", micros);
  }
  return text.data();
}

Result<std::int64_t> parse_signed(std::string_view text, int base) {
  return parse_number<std::int64_t>("ParseInt", text, base);
}

Result<std::uint64_t> parse_unsigned(std::string_view text, int base) {
  return parse_number<std::uint64_t>("ParseUint", text, base);
}

}  // namespace quorate::ctl
