// ResponseMemory: the queue for the memory of large responses.
//
// A sender gets a permit before it builds a large message (Reply::reserve()). The permit travels
// with the buffer, and its memory returns when the client has received the message or has left.
// Small messages need no permit, so they never wait here.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "env/mutex.h"
#include "server/grpc/response_limits.h"

namespace quorate::rpc {

class ResponseMemory;

// The memory of one response. The destructor returns it. Thread-safe.
class GrantedMemory {
 public:
  ~GrantedMemory() { resize(0); }
  GrantedMemory(const GrantedMemory&) = delete;
  GrantedMemory& operator=(const GrantedMemory&) = delete;

  [[nodiscard]] std::size_t bytes() const { return bytes_.load(); }
  // Records the real size of the response. It never waits, even if the response has grown.
  void resize(std::size_t bytes);
  // Returns whether other responses wait for memory.
  [[nodiscard]] bool is_wanted() const;

 private:
  friend class ResponseMemory;
  GrantedMemory(std::shared_ptr<ResponseMemory> memory, std::size_t bytes)
      : memory_(std::move(memory)), bytes_(bytes) {}

  const std::shared_ptr<ResponseMemory> memory_;
  std::atomic<std::size_t> bytes_;
};

// Null for a small message. The fragments of one response share a permit.
using Permit = std::shared_ptr<GrantedMemory>;

// Thread-safe. Requires: a std::shared_ptr owns the object.
class ResponseMemory : public std::enable_shared_from_this<ResponseMemory> {
 public:
  struct Waiter {
    std::size_t bytes = 0;
    std::function<bool()> has_left;
    std::function<void(Permit)> on_granted;  // runs on any thread, and must not block
  };

  explicit ResponseMemory(const ResponseLimits& limits = {}) : limits_(limits) {}

  [[nodiscard]] const ResponseLimits& limits() const { return limits_; }
  [[nodiscard]] bool needs_permit(std::size_t bytes) const { return bytes > limits_.small_bytes; }
  // Returns the size of the largest response that fits beside the index of the store.
  [[nodiscard]] std::size_t max_response_bytes() const;
  void set_index_bytes(std::uint64_t bytes) { index_bytes_.store(bytes); }

  // Returns null if the response would have to wait.
  [[nodiscard]] Permit try_acquire(std::size_t bytes);
  // Joins the queue. The methods take turns, so that a list does not wait for a thousand watches.
  // Requires: the text of `method` outlives this object.
  void acquire(std::string_view method, Waiter waiter);
  // Returns the number of calls of this method that wait.
  [[nodiscard]] std::size_t waiting(std::string_view method) const;

 private:
  friend class GrantedMemory;

  [[nodiscard]] std::size_t cost_of(std::size_t bytes) const;
  Permit grant_if_it_fits(std::size_t bytes) QUORATE_REQUIRES(mutex_);
  // Grants permits while they fit. Returns whether a call still waits.
  bool grant_waiting();

  const ResponseLimits limits_;
  std::atomic<std::uint64_t> index_bytes_{0};
  mutable Mutex mutex_;
  std::size_t granted_ QUORATE_GUARDED_BY(mutex_) = 0;
  // The waiters of each method. No queue is empty.
  std::map<std::string_view, std::deque<Waiter>> queues_ QUORATE_GUARDED_BY(mutex_);
  std::string_view last_method_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::rpc
