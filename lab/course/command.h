// A command of the MIT labs: a number as decimal text, padded to a certain size. The struct is
// trivially copyable, so that coroutines can take it as a parameter (task.h).
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quorate/raft/bytes.h"

namespace quorate::lab {

struct Command {
  std::uint64_t number = 0;
  std::uint32_t size = 0;  // the size of the payload in bytes; 0: no padding

  Command() = default;
  // Converts a number implicitly, so that a scenario can write `one(101, 3)`.
  template <std::integral Number>
  Command(Number value)  // NOLINT(google-explicit-constructor)
      : number(static_cast<std::uint64_t>(value)) {}
  Command(std::uint64_t value, std::uint32_t bytes) : number(value), size(bytes) {}

  friend bool operator==(const Command&, const Command&) = default;
};

// Returns the payload of the entry: the digits, and dots as padding.
Bytes payload_of(const Command& command);
// Parses a payload. Returns nullopt if it is not that of a command.
std::optional<Command> parse_command(std::string_view payload);
// Returns a text such as `103` or `7 (5000 bytes)`.
std::string describe(const Command& command);

}  // namespace quorate::lab
