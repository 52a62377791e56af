// Lets the {fmt} library print ids, terms, indexes, errors, outcomes and responses. No other header
// of Quorate needs {fmt}.
#pragma once

#include <fmt/format.h>
#include <fmt/ostream.h>

#include <cstdint>

#include "quorate/future.h"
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
// Formats these types as operator<< does.
template <>
struct fmt::formatter<quorate::Error> : fmt::ostream_formatter {};
template <>
struct fmt::formatter<quorate::Outcome> : fmt::ostream_formatter {};
template <class T>
struct fmt::formatter<quorate::Response<T>> : fmt::ostream_formatter {};
