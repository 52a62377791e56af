// Writes the JSON that the playground's page reads.
#pragma once

#include <concepts>
#include <string>
#include <string_view>

#include "base/text.h"
#include "base/time.h"

namespace quorate::playground {

// The text of a JSON array, to which elements can be added.
class JsonArray {
 public:
  void add(std::string_view json) {
    elements_ += elements_.empty() ? "" : ",";
    elements_ += json;
  }
  [[nodiscard]] std::string text() const { return "[" + elements_ + "]"; }

 private:
  std::string elements_;
};

// The text of a JSON object, to which fields can be added. Times are in microseconds.
class JsonObject {
 public:
  template <class T>
  JsonObject& add(std::string_view name, const T& value) {
    if constexpr (std::same_as<T, bool>) {
      return add_json(name, value ? "true" : "false");
    } else if constexpr (std::integral<T>) {
      return add_json(name, std::to_string(value));
    } else if constexpr (std::same_as<T, Instant>) {
      return add(name, micros(value));
    } else if constexpr (std::convertible_to<T, std::string_view>) {
      return add_json(name, json_quoted(value));
    } else if constexpr (std::same_as<T, JsonArray> || std::same_as<T, JsonObject>) {
      return add_json(name, value.text());
    } else {
      return add(name, value.value());  // terms, indexes and ids
    }
  }
  [[nodiscard]] std::string text() const { return "{" + fields_ + "}"; }

 private:
  JsonObject& add_json(std::string_view name, std::string_view json) {
    fields_ += fields_.empty() ? "\"" : ",\"";
    fields_ += name;
    fields_ += "\":";
    fields_ += json;
    return *this;
  }

  std::string fields_;
};

}  // namespace quorate::playground
