// Internal: prints the commands, results and states of typed state machines, for the reports of
// testing.h. A struct is printed like its initializer, such as `Hold{3, "ann", 500ms}`.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "quorate/detail/encoding.h"
#include "quorate/time.h"

namespace quorate::detail {

// Returns the bytes in quotes, with escapes for all but the printable ASCII characters.
std::string print_bytes(std::string_view bytes);
// Returns the shortest text that identifies the number.
std::string print_real(double number);
// Returns the duration in seconds, or in the largest smaller unit that shows it as a whole number.
std::string print_duration(std::chrono::duration<double, std::micro> duration);

// Returns the name of a type without its namespaces.
template <class T>
std::string short_name() {
  const std::string_view name = type_name<T>();
  return std::string{name.substr(name.rfind(':', name.find('<')) + 1)};
}

// Returns the value as a text. Requires: can_be_encoded<T>().
template <class T>
std::string print_value(const T& value) {
  if constexpr (std::is_enum_v<T>) {
    return short_name<T>() + "{" + print_value(std::to_underlying(value)) + "}";
  } else if constexpr (std::is_same_v<T, bool>) {
    return value ? "true" : "false";
  } else if constexpr (std::is_floating_point_v<T>) {
    return print_real(value);
  } else if constexpr (std::is_integral_v<T>) {
    return std::to_string(value);
  } else if constexpr (IsId<T>) {
    return std::to_string(value.value());
  } else if constexpr (IsDuration<T>) {
    return print_duration(value);
  } else if constexpr (IsTimePoint<T>) {
    return print_duration(value.time_since_epoch());
  } else if constexpr (std::is_same_v<T, std::string>) {
    return print_bytes(value);
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    return "nothing";
  } else if constexpr (IsContainer<T>) {
    std::string text;
    for (const auto& element : value) {
      text.append(text.empty() ? "" : ", ").append(print_value<typename T::value_type>(element));
    }
    return "{" + text + "}";
  } else if constexpr (IsOptional<T>) {
    return value ? print_value(*value) : "nullopt";
  } else if constexpr (IsVariant<T>) {
    return std::visit([](const auto& alternative) { return print_value(alternative); }, value);
  } else if constexpr (IsTuple<T>) {
    std::string text;
    std::apply(
        [&](const auto&... each) {
          (text.append(text.empty() ? "" : ", ").append(print_value(each)), ...);
        },
        value);
    return "{" + text + "}";
  } else {
    return short_name<T>() + print_value(fields_to_read(value));
  }
}

}  // namespace quorate::detail
