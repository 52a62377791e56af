// MemoryQueue: lets messages wait for their part of a fixed amount of memory.
//
// A call gets a permit before it builds or receives a message. The permit travels with the buffer,
// and its memory returns when the last copy of the permit is destroyed.
//
// Connections take turns so that each gets about the same number of bytes, and the messages of one
// connection keep their order. If the next message doesn't fit, smaller ones may overtake it, but
// only into memory that it won't need. A connection that holds more than half of the memory gets no
// further permit, so one frozen connection can't block the others.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "env/mutex.h"
#include "quorate/raft/bytes.h"

namespace quorate::rpc {

class MemoryQueue;

using ConnectionId = std::uint64_t;
using AddressHash = std::uint64_t;  // of a client's IP address

struct MemoryOwner {
  ConnectionId connection = 0;
  AddressHash address = 0;  // affects only the order, see MemoryQueue::postpone()
};

// The memory of one message. The destructor returns it. Thread-safe.
class GrantedMemory {
 public:
  ~GrantedMemory();
  GrantedMemory(const GrantedMemory&) = delete;
  GrantedMemory& operator=(const GrantedMemory&) = delete;

  [[nodiscard]] std::size_t bytes() const { return bytes_.load(); }
  // Records the real size of the message. It never waits, even if the message has grown.
  void resize(std::size_t bytes);
  // Who is waiting for this memory, as seen by a connection that holds the permit. That need not be
  // the connection to which it was granted, because watchers share the permit of an event.
  enum class Demand : std::uint8_t { kNobody, kOwnConnection, kOthers };
  [[nodiscard]] Demand demand(ConnectionId holder) const;
  // Returns whether a client that has moved so many bytes since the last check keeps others waiting
  // for too long.
  [[nodiscard]] bool is_too_slow(ConnectionId holder, std::size_t moved_bytes) const {
    return moved_bytes <= bytes() / 10 && demand(holder) == Demand::kOthers;
  }
  [[nodiscard]] MemoryQueue& queue() const { return *queue_; }
  // Returns the JSON form of a message that has this permit, and adds its size to the permit. Calls
  // `convert` only once, however many calls share the message. Requires: all calls come from one
  // thread.
  Bytes json_of(const Bytes& message, const std::function<Bytes()>& convert);

 private:
  friend class MemoryQueue;
  struct Conversion {
    Bytes message;  // keeps the key of `conversions_` from being reused
    Bytes json;
  };

  GrantedMemory(std::shared_ptr<MemoryQueue> queue, MemoryOwner owner, bool has_overtaken)
      : queue_(std::move(queue)), owner_(owner), has_overtaken_(has_overtaken) {}

  const std::shared_ptr<MemoryQueue> queue_;
  const MemoryOwner owner_;
  const bool has_overtaken_;
  std::atomic<std::size_t> bytes_{0};
  std::map<const char*, Conversion> conversions_;  // by the address of the message
};

// Null for a small message. Messages that share their bytes also share a permit.
using Permit = std::shared_ptr<GrantedMemory>;

// Thread-safe. Requires: a std::shared_ptr owns the object.
class MemoryQueue : public std::enable_shared_from_this<MemoryQueue> {
 public:
  using OnGranted = std::function<void(Permit)>;  // runs on any thread, and must not block
  // Leaves the queue. Has no effect if the permit was already granted.
  using Withdraw = std::function<void()>;

  explicit MemoryQueue(std::size_t capacity) : capacity_(capacity) {}

  // Returns null if the message does not fit, or if it is the turn of another one.
  [[nodiscard]] Permit try_acquire(MemoryOwner owner, std::size_t bytes);
  // Joins the queue.
  Withdraw acquire(MemoryOwner owner, std::size_t bytes, OnGranted on_granted);
  // Returns the number of messages that wait.
  [[nodiscard]] std::size_t waiting() const { return waiting_.load(); }
  // Returns the size of all permits. Each counts with at most three quarters of the capacity.
  [[nodiscard]] std::size_t granted() const;
  // Moves the waiters at the address of a slow call to the end of the queue. The whole host may be
  // frozen, and each of its connections would otherwise hold up the others for another timeout.
  void postpone(AddressHash address);

 private:
  friend class GrantedMemory;
  using WaiterNumber = std::uint64_t;

  struct Waiter {
    std::size_t bytes = 0;
    OnGranted on_granted;
  };
  struct ConnectionQueue {
    MemoryOwner owner;
    std::uint64_t turn = 0;  // the value of `clock_` at which its first message is due
    std::map<WaiterNumber, Waiter> waiters = {};
    std::set<std::pair<std::size_t, WaiterNumber>> by_size = {};
  };
  using Connections = std::map<ConnectionId, ConnectionQueue>;
  struct Position {
    Connections::iterator connection;
    WaiterNumber number = 0;
  };
  struct Grant {
    OnGranted on_granted;
    Permit permit;
  };

  [[nodiscard]] std::size_t cost_of(std::size_t bytes) const;
  [[nodiscard]] bool fits(std::size_t bytes) const QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool has_too_much(MemoryOwner owner) const QUORATE_REQUIRES(mutex_);
  void set_size(GrantedMemory& permit, std::size_t bytes) QUORATE_REQUIRES(mutex_);
  Permit new_permit(MemoryOwner owner, std::size_t bytes, bool has_overtaken)
      QUORATE_REQUIRES(mutex_);
  void withdraw(MemoryOwner owner, WaiterNumber number);
  Waiter remove(const Position& position) QUORATE_REQUIRES(mutex_);
  Grant grant(const Position& position, bool has_overtaken) QUORATE_REQUIRES(mutex_);
  std::optional<Position> find_next() QUORATE_REQUIRES(mutex_);
  std::optional<Position> find_overtaker(std::size_t blocked_bytes) QUORATE_REQUIRES(mutex_);
  void grant_waiting();

  const std::size_t capacity_;
  std::atomic<std::size_t> waiting_{0};
  mutable Mutex mutex_;
  // The costs of all permits, of the permits that have overtaken, and of each connection's permits.
  std::size_t granted_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::size_t overtaken_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::map<ConnectionId, std::size_t> costs_ QUORATE_GUARDED_BY(mutex_);
  Connections connections_ QUORATE_GUARDED_BY(mutex_);  // only those with waiters
  // The next message doesn't fit. Otherwise, each waiter waits for its own connection's permits.
  bool is_exhausted_ QUORATE_GUARDED_BY(mutex_) = false;
  WaiterNumber last_number_ QUORATE_GUARDED_BY(mutex_) = 0;
  // The virtual time of fair queueing: the bytes that a connection would have received by now if
  // every grant had been divided evenly among the waiting connections.
  std::uint64_t clock_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::rpc
