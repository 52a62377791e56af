// Converts numbers, bytes and durations to text and back, and suggests corrections for misspelled
// names.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "quorate/types.h"

namespace quorate {

// Returns the hexadecimal digits without leading zeros.
std::string hex_of_number(std::uint64_t number);
// Returns two hexadecimal digits for each byte.
std::string hex_of_bytes(std::string_view bytes);
// Returns the bytes that `hex` encodes, or nullopt if it contains anything but pairs of lower-case
// digits.
std::optional<std::string> bytes_of_hex(std::string_view hex);

// Returns the name of a node for errors and events, such as `n3`. An id with more than 32 bits is
// usually a hash, and is shown in hexadecimal digits, as etcd's tools show it.
std::string node_label(NodeId node);

// Returns the text as a JSON string, with quotes and escapes.
std::string json_quoted(std::string_view text);

// Returns the number that fills the whole text, or nullopt if there is none or it does not fit.
template <class Integer>
std::optional<Integer> parse_integer(std::string_view text, int base = 10) {
  Integer number = 0;
  const char* const end = text.data() + text.size();
  const auto [last, error] = std::from_chars(text.data(), end, number, base);
  return error == std::errc{} && last == end ? std::optional{number} : std::nullopt;
}

// Parses a value of one of etcd's boolean flags, such as `true`, `T` or `0`.
std::optional<bool> parse_bool(std::string_view text);

// Returns the end of the key range that contains all keys with this prefix. In etcd's API, a single
// zero byte means that the range has no end.
std::string end_of_prefix(std::string prefix);

// Parses a duration in the format of etcd's flags, such as 1h30m or 1.5s, or in days (7d), and
// rounds it to microseconds. Only `0` may have no unit. Returns nullopt if the text is invalid or
// the duration exceeds a hundred years.
std::optional<Duration> parse_duration(std::string_view text);

// Returns the Levenshtein distance: how many characters must be inserted, deleted or replaced to
// turn one text into the other.
std::size_t edit_distance(std::string_view a, std::string_view b);

// Returns the name with the smallest edit distance. Requires: `names` is not empty.
std::string_view nearest(std::string_view typed, const std::vector<std::string_view>& names);

// Returns the error message `there is no flag --nmae; the nearest is --name`.
std::string no_such_flag(std::string_view typed, const std::vector<std::string_view>& flags);

}  // namespace quorate
