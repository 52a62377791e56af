// FairShares: divides the time and the memory of a port among its connections. ADR 39 derives the
// resulting memory bound.
//
// A connection is unauthenticated until it presents a client certificate or makes a call that the
// member accepts as authenticated. The two groups share only the connection limit, and there the
// unauthenticated connections give way. No limit depends on a client's address.
//
// - Connections. The connection limit bounds the memory of idle connections. Above it, the oldest
//   unauthenticated connection is closed, which may be the one that has just arrived.
// - Buffers. Each group has one account for its buffers and pending requests. Above the limit, the
//   oldest unauthenticated connection or the largest authenticated one is closed. Long before that,
//   input and small responses wait. Larger messages have permits (server/grpc/message_memory.h).
// - Time. Connections with input take turns, and the two groups get equal time while both are busy.
// - Pending requests. A connection can fill only a part of the queues behind the port, and so can a
//   group. Writes have their own queue (write_queue.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/time.h"
#include "server/grpc/async_reply.h"
#include "server/grpc/port_usage.h"
#include "server/http/options.h"
#include "server/http/write_queue.h"

namespace quorate::http {

class MeteredConnection;

// The connection with the lowest key is next. Connections with equal keys keep their order.
using TurnQueue = std::multimap<Duration, MeteredConnection*>;

struct ConnectionSet {
  std::map<rpc::ConnectionId, MeteredConnection*> connections = {};  // the oldest first
  std::size_t buffers = 0;                                           // in bytes
};

// The authenticated or the unauthenticated connections of a port.
struct ConnectionGroup : ConnectionSet {
  [[nodiscard]] std::size_t memory() const { return buffers + *pending.bytes; }

  std::size_t max_memory = 0;
  std::size_t max_pending_bytes = 0;
  PendingTotals pending = {};  // without the requests in the write queue
  TurnQueue ready = {};        // by used time
  Duration min_used_time{0};   // of the connection that had the last turn
};

// A connection whose consumption FairShares counts.
class MeteredConnection {
 public:
  MeteredConnection() = default;
  MeteredConnection(const MeteredConnection&) = delete;
  MeteredConnection& operator=(const MeteredConnection&) = delete;
  virtual ~MeteredConnection() = default;

  // Processes a small part of the input. Returns whether more input remains.
  virtual bool take_turn() = 0;
  // Closes the connection and calls FairShares::remove().
  virtual void cut_off(rpc::CutOff why) = 0;
  // Returns the owner to which the permits of this connection are charged.
  [[nodiscard]] rpc::MemoryOwner permit_owner() const { return owner_; }

 private:
  friend class FairShares;

  rpc::MemoryOwner owner_;
  std::string address_;               // without the port
  ConnectionGroup* group_ = nullptr;  // null before add() and after remove()
  std::size_t buffers_ = 0;
  PendingTotals pending_;
  bool must_begin_handshake_ = false;  // its first turn starts a TLS handshake
  bool awaits_tls_thread_ = false;
  TurnQueue* queue_ = nullptr;  // null unless it waits for a turn
  TurnQueue::iterator in_queue_;
  Duration used_time_{0};
  Instant paused_until_;
};

class FairShares {
 public:
  struct Limits {
    std::size_t connections = 0;
    // The account of the authenticated connections. The others get a third of this size.
    std::size_t memory = 0;
  };
  // `messages` learns when memory is short, unless it is null. Requires: `options` and `messages`
  // outlive this object.
  FairShares(const HttpOptions& options, Limits limits, rpc::MessageMemory* messages = nullptr);

  // ---- Connections

  // Adds an unauthenticated connection from `peer`, such as `10.0.0.1:4242`. If the port is full,
  // closes an unauthenticated connection, possibly this one.
  void add(MeteredConnection& connection, const std::string& peer, bool uses_tls);
  // Moves a connection to the authenticated group. Doesn't close any connection.
  void authenticate(MeteredConnection& connection);
  // Removes a connection. Further calls for this connection have no effect.
  void remove(MeteredConnection& connection);
  [[nodiscard]] bool is_full() const { return connections() >= max_connections_; }
  // Counts the connections of each address, so it takes linear time.
  [[nodiscard]] rpc::FullPort describe_full_port() const;
  void publish(rpc::PortUsage& usage) const;

  // ---- Memory

  // Records the size of a connection's buffers. If its group is then above the limit, closes
  // connections of that group, possibly including this one.
  void set_buffers(MeteredConnection& connection, std::size_t bytes);
  [[nodiscard]] bool is_short_of_memory() const {
    return authenticated_.buffers > authenticated_.max_memory / 4;
  }
  // Returns whether a connection may read more input than its next turn will process. `buffered`
  // bytes are already waiting.
  [[nodiscard]] bool may_read_ahead(const MeteredConnection& connection,
                                    std::size_t buffered) const;

  // ---- Pending requests

  // Counts a request as pending until the last copy of the ticket is destroyed. Returns null if too
  // many requests are pending.
  [[nodiscard]] rpc::RequestTicket admit_request(const MeteredConnection& connection,
                                                 std::size_t bytes) const;
  // Does the same for a write, and also returns null if the member is overloaded.
  [[nodiscard]] rpc::RequestTicket admit_write(MeteredConnection& connection,
                                               const ArrivedWrite& write);
  [[nodiscard]] AcceptedWrites accepted_writes(const MeteredConnection& connection) const {
    return writes_.accepted(connection.pending_);
  }

  // ---- Turns

  // Makes run() give the connection a turn.
  void request_turn(MeteredConnection& connection);
  // Records whether a step of the connection's handshake is queued for the TLS thread.
  void set_awaits_tls_thread(MeteredConnection& connection, bool awaits);
  // Gives turns to the waiting connections for a short time. Returns the time at which it must be
  // called again. `clock` returns the current time.
  Instant run(const std::function<Instant()>& clock);

 private:
  [[nodiscard]] std::size_t connections() const {
    return authenticated_.connections.size() + unauthenticated_.connections.size();
  }
  void count_buffers(MeteredConnection& connection, std::size_t bytes);
  void close_unauthenticated(const std::string& newest_address, rpc::CutOff why);
  static void enqueue(MeteredConnection& connection, TurnQueue& queue, Duration key);
  static void dequeue(MeteredConnection& connection);
  TurnQueue* next_queue();
  Instant give_turn(MeteredConnection& connection, Instant began,
                    const std::function<Instant()>& clock);

  const HttpOptions& options_;
  const std::size_t max_connections_;
  rpc::MessageMemory* const messages_;
  rpc::ConnectionId last_id_ = 0;
  ConnectionGroup authenticated_;
  ConnectionGroup unauthenticated_;
  std::map<std::string, ConnectionSet> unauthenticated_by_address_;
  TurnQueue new_handshakes_;  // in the order of their arrival
  TurnQueue paused_;          // by the end of the pause
  std::size_t awaiting_tls_thread_ = 0;
  // How much more time the unauthenticated group has used while both groups had input.
  Duration unauthenticated_lead_{0};
  WriteQueue writes_{options_};
  Instant last_run_;
};

}  // namespace quorate::http
