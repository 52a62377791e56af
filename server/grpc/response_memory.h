// ResponseMemory: the queue for the memory of large responses.
//
// A sender gets a permit before it builds a large message (Reply::reserve()). The permit travels
// with the buffer, and its memory returns when the client has received the message or has left.
// Small messages need no permit, so they never wait here.
//
// The clients take turns, and each client's responses keep their order. If the next response does
// not fit, smaller ones may overtake it, but only into memory that it will not need. So it waits
// only for the permits that were granted before its turn. A client that holds more than three
// quarters of the memory gets no further permit, so the rest remains for the others.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "env/mutex.h"
#include "server/grpc/response_limits.h"

namespace quorate::rpc {

class ResponseMemory;

// The number of a client of the port (server/http/fair_shares.h).
using ClientId = std::uint64_t;

// The memory of one response. The destructor returns it. Thread-safe.
class GrantedMemory {
 public:
  ~GrantedMemory() { resize(0); }
  GrantedMemory(const GrantedMemory&) = delete;
  GrantedMemory& operator=(const GrantedMemory&) = delete;

  [[nodiscard]] std::size_t bytes() const { return bytes_.load(); }
  // Records the real size of the response. It never waits, even if the response has grown.
  void resize(std::size_t bytes);
  [[nodiscard]] ResponseMemory& queue() const { return *memory_; }

 private:
  friend class ResponseMemory;
  GrantedMemory(std::shared_ptr<ResponseMemory> memory, ClientId client, bool has_overtaken)
      : memory_(std::move(memory)), client_(client), has_overtaken_(has_overtaken) {}

  const std::shared_ptr<ResponseMemory> memory_;
  const ClientId client_;
  const bool has_overtaken_;
  std::atomic<std::size_t> bytes_{0};
};

// Null for a small message. The fragments of one response share a permit.
using Permit = std::shared_ptr<GrantedMemory>;

// Thread-safe. Requires: a std::shared_ptr owns the object.
class ResponseMemory : public std::enable_shared_from_this<ResponseMemory> {
 public:
  using WaiterNumber = std::uint64_t;
  using OnGranted = std::function<void(Permit)>;  // runs on any thread, and must not block
  using OnSlowClient =
      std::function<void(const std::string& client, std::size_t bytes, std::size_t waiting)>;

  explicit ResponseMemory(const ResponseLimits& limits = {}, OnSlowClient on_slow_client = nullptr)
      : limits_(limits), on_slow_client_(std::move(on_slow_client)) {}

  [[nodiscard]] const ResponseLimits& limits() const { return limits_; }
  [[nodiscard]] bool needs_permit(std::size_t bytes) const { return bytes > limits_.small_bytes; }
  // Returns the size of the largest response that fits beside the index of the store.
  [[nodiscard]] std::size_t max_response_bytes() const;
  // Returns what the index and the permits leave of ResponseLimits::memory_with_index.
  [[nodiscard]] std::uint64_t unused_bytes() const;
  // Returns the size of the client's permits.
  [[nodiscard]] std::size_t granted_to(ClientId client) const;
  void set_index_bytes(std::uint64_t bytes) { index_bytes_.store(bytes); }

  // Returns null if the response does not fit, or if others wait.
  [[nodiscard]] Permit try_acquire(ClientId client, std::size_t bytes);
  // Joins the queue.
  WaiterNumber acquire(ClientId client, std::size_t bytes, OnGranted on_granted);
  // Leaves the queue. Has no effect if the permit was already granted.
  void withdraw(ClientId client, WaiterNumber number);
  // Returns the number of responses that wait.
  [[nodiscard]] std::size_t waiting() const { return waiting_.load(); }
  // Reports that the client has kept a permit of this size for a stall timeout, while others were
  // waiting. Its own waiters lose their next turns.
  void report_slow_client(ClientId client, const std::string& name, std::size_t bytes);

 private:
  friend class GrantedMemory;

  struct Waiter {
    std::size_t bytes = 0;
    OnGranted on_granted;
  };
  struct ClientQueue {
    std::uint64_t turn = 0;           // the client with the lowest number is next
    std::uint64_t last_overtake = 0;  // the same for the smaller responses that overtake
    std::map<WaiterNumber, Waiter> waiters = {};
    std::set<std::pair<std::size_t, WaiterNumber>> by_size = {};
  };
  using Clients = std::map<ClientId, ClientQueue>;
  struct Holding {
    std::size_t bytes = 0;
    std::size_t cost = 0;
  };
  struct Grant {
    OnGranted on_granted;
    Permit permit;
  };

  [[nodiscard]] std::size_t cost_of(std::size_t bytes) const;
  [[nodiscard]] bool fits(std::size_t bytes) const QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool has_too_much(ClientId client) const QUORATE_REQUIRES(mutex_);
  void set_size(GrantedMemory& permit, std::size_t bytes) QUORATE_REQUIRES(mutex_);
  Permit new_permit(ClientId client, std::size_t bytes, bool has_overtaken)
      QUORATE_REQUIRES(mutex_);
  Waiter remove(Clients::iterator client, WaiterNumber number) QUORATE_REQUIRES(mutex_);
  std::optional<Grant> grant_next() QUORATE_REQUIRES(mutex_);
  std::optional<Grant> overtake(std::size_t blocked_bytes) QUORATE_REQUIRES(mutex_);
  void grant_waiting();

  const ResponseLimits limits_;
  const OnSlowClient on_slow_client_;
  std::atomic<std::uint64_t> index_bytes_{0};
  std::atomic<std::uint64_t> granted_bytes_{0};
  std::atomic<std::size_t> waiting_{0};
  mutable Mutex mutex_;
  // The costs of all permits, and of those that have overtaken.
  std::size_t granted_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::size_t overtaken_ QUORATE_GUARDED_BY(mutex_) = 0;
  Clients clients_ QUORATE_GUARDED_BY(mutex_);  // only those with waiters
  std::map<ClientId, Holding> holdings_ QUORATE_GUARDED_BY(mutex_);
  WaiterNumber last_number_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_turn_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::uint64_t overtakes_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::rpc
