// MessageMemory: the memory for the messages of all clients. A message that is not small waits
// until it has a permit (memory_queue.h).
//
// Requests, ordinary responses and large responses have the same rule, but each kind has its own
// memory. So a stalled list delays no page, and no request waits for a response.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "server/grpc/memory_queue.h"
#include "server/grpc/message_limits.h"

namespace quorate::rpc {

// Thread-safe.
class MessageMemory {
 public:
  using OnSlowClient =
      std::function<void(const std::string& client, std::size_t bytes, std::size_t waiting)>;

  explicit MessageMemory(const MessageLimits& limits = {}, OnSlowClient on_slow_client = nullptr)
      : limits_(limits), on_slow_client_(std::move(on_slow_client)) {}

  [[nodiscard]] const MessageLimits& limits() const { return limits_; }
  [[nodiscard]] bool needs_permit(std::size_t bytes) const {
    return bytes > limits_.small_bytes || is_large(bytes);
  }
  [[nodiscard]] bool is_large(std::size_t bytes) const { return bytes > limits_.ordinary_bytes; }
  [[nodiscard]] MemoryQueue& requests() const { return *requests_; }
  // Returns the queue for responses of this size.
  [[nodiscard]] MemoryQueue& responses(std::size_t bytes) const {
    return is_large(bytes) ? *large_ : *ordinary_;
  }
  [[nodiscard]] std::size_t granted_to_responses() const {
    return ordinary_->granted() + large_->granted();
  }
  [[nodiscard]] std::size_t waiting_responses() const {
    return ordinary_->waiting() + large_->waiting();
  }

  // Returns the size of the largest response that fits beside the index of the store.
  [[nodiscard]] std::size_t max_response_bytes() const {
    const std::uint64_t index = std::min(index_bytes_.load(), limits_.memory_with_index);
    return std::max<std::uint64_t>(limits_.memory_with_index - index, limits_.ordinary_bytes);
  }
  void set_index_bytes(std::uint64_t bytes) { index_bytes_.store(bytes); }

  // While the connections are short of memory, small messages wait earlier, too.
  void set_short(bool is_short) { is_short_.store(is_short, std::memory_order_relaxed); }
  // Returns how many unsent bytes are permitted now, instead of `usual`. During a shortage, that is
  // room for the given number of small messages.
  [[nodiscard]] std::size_t room(std::size_t usual, std::size_t messages) const {
    const bool is_short = is_short_.load(std::memory_order_relaxed);
    return is_short ? std::min(usual, messages * limits_.small_bytes) : usual;
  }

  // Reports that a client has kept this permit for a long time, while others were waiting.
  void report_slow_client(AddressHash address, const std::string& name,
                          const GrantedMemory& permit) const {
    if (on_slow_client_) {
      on_slow_client_(name, permit.bytes(), permit.queue().waiting());
    }
    permit.queue().postpone(address);
  }

 private:
  using Queue = std::shared_ptr<MemoryQueue>;

  const MessageLimits limits_;
  const OnSlowClient on_slow_client_;
  const Queue requests_ = std::make_shared<MemoryQueue>(limits_.request_memory);
  const Queue ordinary_ = std::make_shared<MemoryQueue>(limits_.ordinary_memory);
  const Queue large_ = std::make_shared<MemoryQueue>(limits_.large_memory);
  std::atomic<std::uint64_t> index_bytes_{0};
  std::atomic<bool> is_short_{false};
};

}  // namespace quorate::rpc
