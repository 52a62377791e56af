// MemoryQueue: lets messages wait for their part of a fixed amount of memory.
//
// A call gets a permit before it builds or receives a message. The permit travels with the buffer,
// and its memory returns when the last copy of the permit is destroyed.
//
// The clients take turns, and so do the connections of a client. The messages of a connection keep
// their order. If the next message does not fit, smaller ones may overtake it, but only into memory
// that it will not need. So it waits only for the permits that were granted before its turn. A
// client that holds more than three quarters of the memory gets no further permit, and neither does
// a connection with more than half of it. So the rest remains for the others.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "env/mutex.h"

namespace quorate::rpc {

class MemoryQueue;

// The numbers of a client of the port, and of one of its connections (server/http/fair_shares.h).
using ClientId = std::uint64_t;
using ConnectionId = std::uint64_t;

struct MemoryOwner {
  ClientId client = 0;
  ConnectionId connection = 0;  // 0: only the limit of the client applies
};

// The memory of one message. The destructor returns it. Thread-safe.
class GrantedMemory {
 public:
  ~GrantedMemory() { resize(0); }
  GrantedMemory(const GrantedMemory&) = delete;
  GrantedMemory& operator=(const GrantedMemory&) = delete;

  [[nodiscard]] std::size_t bytes() const { return bytes_.load(); }
  // Records the real size of the message. It never waits, even if the message has grown.
  void resize(std::size_t bytes);
  // Who waits for this memory. kOwnClient waits only for the share of the client or connection.
  enum class Demand : std::uint8_t { kNobody, kOwnClient, kOthers };
  [[nodiscard]] Demand demand() const;
  // Returns whether a client that has moved so many bytes since the last check keeps others waiting
  // for too long.
  [[nodiscard]] bool is_too_slow(std::size_t moved_bytes) const {
    return moved_bytes <= bytes() / 10 && demand() == Demand::kOthers;
  }
  [[nodiscard]] MemoryQueue& queue() const { return *queue_; }

 private:
  friend class MemoryQueue;
  GrantedMemory(std::shared_ptr<MemoryQueue> queue, MemoryOwner owner, bool has_overtaken)
      : queue_(std::move(queue)), owner_(owner), has_overtaken_(has_overtaken) {}

  const std::shared_ptr<MemoryQueue> queue_;
  const MemoryOwner owner_;
  const bool has_overtaken_;
  std::atomic<std::size_t> bytes_{0};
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
  // Lets the waiters of a slow client lose their next turns.
  void postpone(ClientId client);

 private:
  friend class GrantedMemory;
  using WaiterNumber = std::uint64_t;

  struct Waiter {
    std::size_t bytes = 0;
    OnGranted on_granted;
  };
  struct ConnectionQueue {
    ConnectionId id = 0;
    std::map<WaiterNumber, Waiter> waiters = {};
    std::set<std::pair<std::size_t, WaiterNumber>> by_size = {};
  };
  using Connections = std::list<ConnectionQueue>;
  struct ClientQueue {
    std::uint64_t turn = 0;           // the client with the lowest number is next
    std::uint64_t last_overtake = 0;  // the same for the smaller messages that overtake
    Connections connections = {};     // the first one is next
  };
  using Clients = std::map<ClientId, ClientQueue>;
  struct Position {
    Clients::iterator client;
    Connections::iterator connection;
    WaiterNumber number = 0;
  };
  using Costs = std::map<std::uint64_t, std::size_t>;  // by client or by connection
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
  // The costs of all permits, and of those that have overtaken.
  std::size_t granted_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::size_t overtaken_ QUORATE_GUARDED_BY(mutex_) = 0;
  Costs client_costs_ QUORATE_GUARDED_BY(mutex_);
  Costs connection_costs_ QUORATE_GUARDED_BY(mutex_);
  Clients clients_ QUORATE_GUARDED_BY(mutex_);  // only those with waiters
  // The next message does not fit. Otherwise, each waiter waits for the permits of its own client.
  bool is_exhausted_ QUORATE_GUARDED_BY(mutex_) = false;
  WaiterNumber last_number_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_turn_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::uint64_t overtakes_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::rpc
