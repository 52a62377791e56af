// Functions that parse the value of a flag into a field of ServeOptions. Their errors describe the
// value, and the caller adds the name of the flag.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <type_traits>
#include <vector>

#include "base/result.h"
#include "base/text.h"
#include "server/cluster/cluster_version.h"
#include "server/config/serve_options.h"

namespace quorate::server {

// Splits the text at commas. Removes spaces around the parts, and drops empty parts.
std::vector<std::string> split(const std::string& text);
Result<std::uint64_t> read_number(const std::string& text);
// Parses a boolean as Go does: 1, t, true, 0, f, false.
Result<bool> read_bool(const std::string& text);

// Returns a duration in the largest unit that divides it, such as 100ms or 5m.
std::string show_duration(Duration duration);

// Connects a flag with its field of ServeOptions.
struct FlagValue {
  using Read = Result<void> (*)(ServeOptions& options, const std::string& value);
  using Show = std::string (*)(const ServeOptions& options);

  // NOLINTNEXTLINE(google-explicit-constructor): the table of flags also names plain functions
  constexpr FlagValue(Read read_value, Show show_value = nullptr)
      : read(read_value), show(show_value) {}

  Read read;
  // Returns the value as a user writes it, from which the help takes the default. If this is null,
  // the help text of the flag states the default.
  Show show;
};

namespace reader {

// In the templates below, `Field` points to a member of ServeOptions, or is a NestedField.
template <auto Outer, auto Inner>
struct NestedField {
  auto& operator()(auto& options) const { return (options.*Outer).*Inner; }
};

template <auto Field>
Result<void> set_text(ServeOptions& options, const std::string& value) {
  std::invoke(Field, options) = value;
  return {};
}

// Accepts a version such as 3.5 or 3.5.21.
template <auto Field>
Result<void> set_version(ServeOptions& options, const std::string& value) {
  if (!parse_version(value)) {
    return invalid(fmt::format("'{}' is not a version such as 3.5.21", value));
  }
  return set_text<Field>(options, value);
}

template <auto Field>
Result<void> set_list(ServeOptions& options, const std::string& value) {
  std::invoke(Field, options) = split(value);
  return {};
}

template <auto Field>
Result<void> set_truth(ServeOptions& options, const std::string& value) {
  const auto read = read_bool(value);
  QUORATE_RETURN_IF_ERROR(read);
  std::invoke(Field, options) = read.value();
  return {};
}

// Accepts a number from Min to Max.
template <auto Field, std::uint64_t Min, std::uint64_t Max>
Result<void> set_number(ServeOptions& options, const std::string& value) {
  const auto read = read_number(value);
  QUORATE_RETURN_IF_ERROR(read);
  if (read.value() < Min || read.value() > Max) {
    return invalid(fmt::format("'{}' is not between {} and {}", value, Min, Max));
  }
  using FieldType = std::remove_reference_t<decltype(std::invoke(Field, options))>;
  std::invoke(Field, options) = static_cast<FieldType>(read.value());
  return {};
}

template <auto Field>
Result<void> set_milliseconds(ServeOptions& options, const std::string& value) {
  const auto read = read_number(value);
  if (!read || read.value() == 0 || read.value() > 1'000'000'000) {
    return invalid(fmt::format("'{}' is not a number of milliseconds", value));
  }
  std::invoke(Field, options) = std::chrono::milliseconds{read.value()};
  return {};
}

// The meaning of a duration of 0: an error, a duration like any other, or the default value.
enum class Zero : std::uint8_t { kRefused, kAccepted, kDefault };
template <auto Field, Zero Means>
Result<void> set_duration(ServeOptions& options, const std::string& value) {
  const auto read = parse_duration(value);
  if (!read || (read->count() == 0 && Means == Zero::kRefused)) {
    return invalid(fmt::format("'{}' is not a duration such as 10s or 1h30m", value));
  }
  if (read->count() > 0 || Means == Zero::kAccepted) {
    std::invoke(Field, options) = *read;
  }
  return {};
}

// Returns the value of a field as text. A switch that is off has no text.
template <auto Field>
std::string show(const ServeOptions& options) {
  const auto& value = std::invoke(Field, options);
  using FieldType = std::remove_cvref_t<decltype(value)>;
  if constexpr (std::is_same_v<FieldType, bool>) {
    return value ? "true" : "";
  } else if constexpr (std::is_convertible_v<FieldType, Duration>) {
    return show_duration(value);
  } else if constexpr (std::is_same_v<FieldType, std::vector<std::string>>) {
    return fmt::format("{}", fmt::join(value, ","));
  } else {
    return fmt::format("{}", value);
  }
}

template <auto Field>
std::string show_milliseconds(const ServeOptions& options) {
  return std::to_string(std::invoke(Field, options).count());
}

// The kinds of values whose defaults the help shows by itself. In the table of flags, they stand
// beside functions, so they are named like functions.
// NOLINTBEGIN(readability-identifier-naming)
template <auto Field>
constexpr FlagValue text{set_text<Field>, show<Field>};
template <auto Field>
constexpr FlagValue version{set_version<Field>, show<Field>};
template <auto Field>
constexpr FlagValue list{set_list<Field>, show<Field>};
template <auto Field>
constexpr FlagValue truth{set_truth<Field>, show<Field>};
template <auto Field, std::uint64_t Min = 1,
          std::uint64_t Max = std::numeric_limits<std::int64_t>::max()>
constexpr FlagValue number{set_number<Field, Min, Max>, show<Field>};
template <auto Field, Zero Means = Zero::kRefused>
constexpr FlagValue duration{set_duration<Field, Means>, show<Field>};
template <auto Field>
constexpr FlagValue milliseconds{set_milliseconds<Field>, show_milliseconds<Field>};
template <auto Outer, auto Inner>
constexpr NestedField<Outer, Inner> nested;
// NOLINTEND(readability-identifier-naming)

}  // namespace reader

}  // namespace quorate::server
