// Descriptor owns a file descriptor. refused() converts errno to an Error.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"

namespace quorate::env {

class Descriptor {
 public:
  explicit Descriptor(int number = -1) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor();

  [[nodiscard]] int number() const { return number_; }
  [[nodiscard]] bool valid() const { return number_ >= 0; }
  // Gives up the ownership without closing the descriptor.
  void release() { number_ = -1; }

 private:
  int number_;
};

// Wraps the descriptor that a system call returned. If `number` is negative, throws a
// std::system_error that names `what`.
Descriptor checked_descriptor(const char* what, int number);

// Returns the error `cannot <what> <path>: <text of errno>` with the matching code.
Error refused(std::string_view what, const std::string& path, int number);

// Calls open(2) with O_CLOEXEC, and repeats it after EINTR.
Result<Descriptor> open_descriptor(const std::string& path, int flags, std::string_view what);

}  // namespace quorate::env
