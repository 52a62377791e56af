// Result<T>: a value or an Error. Functions return it if a disk, a peer, a client or the caller can
// cause a failure. Bugs cause exceptions instead.
#pragma once

#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "quorate/export.h"
#include "quorate/types.h"

namespace quorate {

// The kind of an error, for applications that react to it.
enum class ErrorCode {
  kInvalid,      // an argument or an input is invalid; the message names the field
  kNotFound,     // something does not exist
  kCorrupt,      // data is damaged
  kExhausted,    // a limit was reached: memory, disk space or the length of a queue
  kIo,           // the operating system reported an error
  kUnavailable,  // the node has stopped, or is still starting or repairing the group
};
QUORATE_API const char* describe(ErrorCode code);

// The reason why something failed.
struct Error {
  ErrorCode code = ErrorCode::kInvalid;
  std::string message;  // human-readable: what happened and what to do
  // If a state machine has rejected a command: the reason that it has passed to Rejected, if any.
  std::optional<int> reason = {};
};
// Returns the message, which operator<< also prints.
inline const std::string& describe(const Error& error) { return error.message; }

// Internal: throws std::logic_error with this message.
[[noreturn, gnu::cold]] QUORATE_API void fail_result(const std::string& message);

// A value or an Error, with most of the interface of std::expected<T, Error>. T may be void. Unlike
// there, an Error converts to a Result directly, and every access is checked: value(), * and ->
// throw std::logic_error if there is an error, and error() throws it if there is a value.
template <class T>
class [[nodiscard]] Result {
  using Value = std::conditional_t<std::is_void_v<T>, std::monostate, T>;

 public:
  using value_type = T;      // as in std::expected
  using error_type = Error;  // as in std::expected

  Result()
    requires std::is_void_v<T>
      : state_(Value{}) {}
  Result(Value value) : state_(std::move(value)) {}  // NOLINT(google-explicit-constructor)
  Result(const char* text)                           // NOLINT(google-explicit-constructor)
    requires std::is_same_v<T, std::string>
      : state_(Value{text}) {}
  Result(Error error) : state_(std::move(error)) {}  // NOLINT(google-explicit-constructor)

  [[nodiscard]] bool has_value() const { return state_.index() == 0; }
  explicit operator bool() const { return has_value(); }

  // Returns the value. Throws std::logic_error if there is an Error instead.
  Value& value() & {
    expect_value();
    return *std::get_if<0>(&state_);
  }
  const Value& value() const& {
    expect_value();
    return *std::get_if<0>(&state_);
  }
  Value&& value() && { return std::move(value()); }
  Value& operator*() & { return value(); }
  const Value& operator*() const& { return value(); }
  Value&& operator*() && { return std::move(value()); }
  Value* operator->() { return &value(); }
  const Value* operator->() const { return &value(); }

  [[nodiscard]] const Error& error() const {
    if (has_value()) {
      fail_result("it succeeded, and has no error");
    }
    return *std::get_if<1>(&state_);
  }

  // Returns the value, or `fallback` if there is an Error.
  [[nodiscard]] Value value_or(const Value& fallback) const& {
    return has_value() ? value() : fallback;
  }
  [[nodiscard]] Value value_or(Value fallback) && {
    return std::move(has_value() ? value() : fallback);
  }
  // Returns the Error, or `fallback` if there is a value.
  [[nodiscard]] Error error_or(const Error& fallback) const {
    return has_value() ? fallback : error();
  }

  // Returns the Result of `next(value)`, or this error.
  template <class Self>
  auto and_then(this Self&& self, auto&& next) {
    if constexpr (std::is_void_v<T>) {
      return self ? next() : self.error();
    } else {
      return self ? next(*std::forward<Self>(self)) : self.error();
    }
  }
  // Returns a Result with `convert(value)`, or this error.
  template <class Self>
  auto transform(this Self&& self, auto&& convert) {
    return std::forward<Self>(self).and_then(returning_result(convert));
  }

 private:
  void expect_value() const {
    if (!has_value()) {
      fail_result(std::get_if<1>(&state_)->message);
    }
  }

  // Returns a function that calls `function`, and puts its return value into a Result.
  static auto returning_result(auto& function) {
    return [&function]<class... Values>(Values&&... values) {
      using Converted = std::remove_cvref_t<decltype(function(std::forward<Values>(values)...))>;
      if constexpr (std::is_void_v<Converted>) {
        function(std::forward<Values>(values)...);
        return Result<Converted>{};
      } else {
        return Result<Converted>{function(std::forward<Values>(values)...)};
      }
    };
  }

  std::variant<Value, Error> state_;
};

}  // namespace quorate
