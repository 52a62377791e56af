// Helpers for several subcommands: error output, ranges of numbers, and text files.
#pragma once

#include <cstdint>
#include <fstream>
#include <optional>
#include <string>
#include <utility>

#include "base/result.h"

namespace quorate::cli {

// Prints `<command>: <message>` to standard error, and returns the exit code: 2 for kNotFound, and
// 1 for all other errors.
int print_error(const char* command, const Error& error);

// The largest seed or count that an option accepts. CLI11 reads a number that is too large for 64
// bits as UINT64_MAX, so this limit refuses it.
constexpr std::uint64_t kMaxNumber = INT64_MAX;

// Parses an inclusive range of seeds such as `3..20`. Returns nullopt if the text is not a range.
std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_range(const std::string& text);

// Opens a text file for reading. If that fails, the returned stream is in the failed state.
std::ifstream open_text(const std::string& path);

}  // namespace quorate::cli
