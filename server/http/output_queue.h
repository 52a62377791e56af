// OutputQueue: the unsent parts of a response. It keeps them without a copy, and with their
// permits.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string_view>
#include <utility>

#include "base/ring.h"
#include "server/grpc/async_reply.h"

namespace quorate::http {

// Runs long work on another actor. If it is empty, the caller does such work itself.
using RunInBackground = std::function<void(std::function<void()>)>;

class OutputQueue {
 public:
  // `run_in_background` must outlive this object.
  explicit OutputQueue(const RunInBackground& run_in_background)
      : run_in_background_(run_in_background) {}

  [[nodiscard]] std::size_t unsent() const { return unsent_; }
  // Returns the memory of the parts without a permit. A part counts until its last byte is sent.
  [[nodiscard]] std::size_t memory() const { return memory_; }

  void push(rpc::Message part) {
    unsent_ += part.bytes.size();
    memory_ += memory_of(part);
    parts_.push_back(std::move(part));
  }
  // Moves the next bytes to `into`, and returns their number.
  std::size_t read(std::span<char> into) {
    std::size_t filled = 0;
    while (!parts_.empty() && filled < into.size()) {
      const std::string_view left = parts_.front().bytes.text().substr(sent_of_first_);
      const std::size_t size = left.copy(into.data() + filled, into.size() - filled);
      filled += size;
      sent_of_first_ += size;
      if (size == left.size()) {
        pop();
      }
    }
    unsent_ -= filled;
    return filled;
  }
  void clear() {
    while (!parts_.empty()) {
      pop();
    }
    unsent_ = 0;
  }

 private:
  static std::size_t memory_of(const rpc::Message& part) {
    constexpr std::size_t kPartOverhead = 64;
    return kPartOverhead + (part.permit ? 0 : part.bytes.size());
  }
  // Freeing a large buffer takes milliseconds, which would delay all other calls.
  void pop() {
    constexpr std::size_t kLargeBuffer = std::size_t{4} << 20U;
    memory_ -= memory_of(parts_.front());
    rpc::Message part = std::move(parts_.front());
    parts_.pop_front();
    sent_of_first_ = 0;
    if (part.permit && part.permit->bytes() > kLargeBuffer && run_in_background_) {
      run_in_background_([freed = std::move(part)] {});
    }
  }

  const RunInBackground& run_in_background_;
  Ring<rpc::Message> parts_;
  std::size_t sent_of_first_ = 0;
  std::size_t unsent_ = 0;
  std::size_t memory_ = 0;
};

}  // namespace quorate::http
