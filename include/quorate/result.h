// Result<T>: a value or an Error. Functions return it if a disk, a peer, a client or the caller can
// cause a failure. Bugs cause exceptions instead.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "quorate/export.h"

namespace quorate {

// The kind of an error, for programs that react to it.
enum class ErrorCode {
  kInvalid,    // an argument or an input is invalid; the message names the field
  kNotFound,   // something does not exist
  kCorrupt,    // data is damaged
  kExhausted,  // a limit was reached: memory, disk space or the length of a queue
  kIo,         // the operating system reported an error
};

// The reason why something failed.
struct Error {
  ErrorCode code = ErrorCode::kInvalid;
  std::string message;  // for people: what happened, to which thing, and what to do
};

// Internal: throws std::logic_error with this message.
[[noreturn, gnu::cold]] QUORATE_API void fail_result(const std::string& message);

// A value or an Error. Requires: the caller checks ok() first. value() throws std::logic_error if
// there is an error, and error() throws it if there is a value.
template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : state_(std::move(value)) {}      // NOLINT(google-explicit-constructor)
  Result(Error error) : state_(std::move(error)) {}  // NOLINT(google-explicit-constructor)

  [[nodiscard]] bool ok() const { return std::holds_alternative<T>(state_); }
  explicit operator bool() const { return ok(); }

  // Returns the value. Throws std::logic_error if there is an Error instead.
  T& value() {
    expect_value();
    return *std::get_if<T>(&state_);
  }
  const T& value() const {
    expect_value();
    return *std::get_if<T>(&state_);
  }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  [[nodiscard]] const Error& error() const {
    if (ok()) {
      fail_result("it succeeded, and has no error");
    }
    return *std::get_if<Error>(&state_);
  }

 private:
  void expect_value() const {
    if (!ok()) {
      fail_result(std::get_if<Error>(&state_)->message);
    }
  }

  std::variant<T, Error> state_;
};

// Success without a value, or an Error.
template <>
class [[nodiscard]] Result<void> {
 public:
  Result() : error_(std::nullopt) {}
  Result(Error error) : error_(std::move(error)) {}  // NOLINT(google-explicit-constructor)

  [[nodiscard]] bool ok() const { return !error_.has_value(); }
  explicit operator bool() const { return ok(); }
  [[nodiscard]] const Error& error() const {
    if (ok()) {
      fail_result("it succeeded, and has no error");
    }
    return *error_;
  }

 private:
  std::optional<Error> error_;
};

}  // namespace quorate
