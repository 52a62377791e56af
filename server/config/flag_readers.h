// Functions that parse the value of a flag into a field of ServeOptions. Their errors describe the
// value, and the caller adds the name of the flag.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <string>
#include <type_traits>
#include <vector>

#include "base/result.h"
#include "base/text.h"
#include "server/backend/cluster_version.h"
#include "server/config/serve_options.h"

namespace quorate::server {

// Splits the text at commas. Removes spaces around the parts, and drops empty parts.
std::vector<std::string> split(const std::string& text);
Result<std::uint64_t> read_number(const std::string& text);
// Parses a boolean as Go does: 1, t, true, 0, f, false.
Result<bool> read_bool(const std::string& text);

namespace reader {

template <auto Field>
Result<void> text(ServeOptions& options, const std::string& value) {
  options.*Field = value;
  return {};
}

// Accepts a version such as 3.5 or 3.5.21.
template <auto Field>
Result<void> version(ServeOptions& options, const std::string& value) {
  if (!parse_version(value)) {
    return invalid("'" + value + "' is not a version such as 3.5.21");
  }
  return text<Field>(options, value);
}

template <auto Field>
Result<void> list(ServeOptions& options, const std::string& value) {
  options.*Field = split(value);
  return {};
}

// Parses a flag that describes the TLS connections of clients or of members.
template <auto Port, auto Field>
Result<void> tls_text(ServeOptions& options, const std::string& value) {
  (options.*Port).*Field = value;
  return {};
}
template <auto Port, auto Field>
Result<void> tls_list(ServeOptions& options, const std::string& value) {
  (options.*Port).*Field = split(value);
  return {};
}

template <auto Field>
Result<void> truth(ServeOptions& options, const std::string& value) {
  const auto read = read_bool(value);
  if (!read) {
    return read.error();
  }
  options.*Field = read.value();
  return {};
}

// Accepts a number from Least to Most.
template <auto Field, std::uint64_t Least = 1,
          std::uint64_t Most = std::numeric_limits<std::int64_t>::max()>
Result<void> number(ServeOptions& options, const std::string& value) {
  const auto read = read_number(value);
  if (!read) {
    return read.error();
  }
  if (read.value() < Least || read.value() > Most) {
    return invalid("'" + value + "' is not between " + std::to_string(Least) + " and " +
                   std::to_string(Most));
  }
  using FieldType = std::remove_reference_t<decltype(options.*Field)>;
  options.*Field = static_cast<FieldType>(read.value());
  return {};
}

template <auto Field>
Result<void> milliseconds(ServeOptions& options, const std::string& value) {
  const auto read = read_number(value);
  if (!read || read.value() == 0 || read.value() > 1'000'000'000) {
    return invalid("'" + value + "' is not a number of milliseconds");
  }
  options.*Field = std::chrono::milliseconds{read.value()};
  return {};
}

// What a duration of 0 means: an error, a duration like any other, or the default value.
enum class Zero : std::uint8_t { kRefused, kAccepted, kDefault };
template <auto Field, Zero Means = Zero::kRefused>
Result<void> duration(ServeOptions& options, const std::string& value) {
  const auto read = parse_duration(value);
  if (!read || (read->count() == 0 && Means == Zero::kRefused)) {
    return invalid("'" + value + "' is not a duration such as 10s or 1h30m");
  }
  if (read->count() > 0 || Means == Zero::kAccepted) {
    options.*Field = *read;
  }
  return {};
}

}  // namespace reader

}  // namespace quorate::server
