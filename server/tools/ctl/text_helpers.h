// Formats and parses values exactly as etcdctl does.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time.h"

namespace quorate::ctl {

// Returns the text in double quotes, with unprintable characters escaped: `"a\x00\n"`.
std::string in_quotes(std::string_view text);
// Reverses in_quotes(): replaces each escape with the original character. `text` must not include
// the surrounding quotes. Returns nullopt if `text` is malformed.
std::optional<std::string> out_of_quotes(std::string_view text);
// Returns each byte in hexadecimal, such as `\x61`.
std::string hex_bytes(std::string_view bytes);
// Returns a size such as `20 kB`. Each unit is a thousand times the previous one.
std::string human_bytes(std::uint64_t bytes);
// Returns a duration such as `1.5s`, `2.25ms` or `17µs`.
std::string human_duration(Duration time);

// Parses a number. An error has Go's text: `strconv.ParseInt: parsing "x": invalid syntax`.
Result<std::int64_t> parse_signed(std::string_view text, int base);
Result<std::uint64_t> parse_unsigned(std::string_view text, int base);

}  // namespace quorate::ctl
