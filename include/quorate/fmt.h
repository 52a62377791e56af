// Lets the {fmt} library print ids, terms and indexes. No other header of Quorate needs {fmt}.
#pragma once

#include <fmt/format.h>

#include <cstdint>

#include "quorate/types.h"

// Formats the number like any other integer.
template <class Tag>
struct fmt::formatter<quorate::Ordinal<Tag>> : fmt::formatter<std::uint64_t> {
  auto format(quorate::Ordinal<Tag> number, fmt::format_context& context) const {
    return fmt::formatter<std::uint64_t>::format(number.value(), context);
  }
};
// Formats the id like any other integer.
template <class Tag>
struct fmt::formatter<quorate::Identifier<Tag>> : fmt::formatter<std::uint64_t> {
  auto format(quorate::Identifier<Tag> id, fmt::format_context& context) const {
    return fmt::formatter<std::uint64_t>::format(id.value(), context);
  }
};
