// FairShares: divides the resources of the client port among the clients, so that one client cannot
// harm the others, however many connections it opens. A client is an IP address, together with the
// user that its certificate names, if it has one.
//
// - Time. The clients that have input take turns, and the one that has used the least time is next.
//   Idle clients get no turns, so a single busy client can use the whole server.
// - Pending requests. A client may fill only a part of the queues behind the port, such as those of
//   the log and the workers. Its further input waits, and TCP's flow control stops the client. If
//   all clients together have too many, only those with very few are still served.
// - Writes. If too many of them wait, the busy clients are refused (write_queue.h).
// - Handshakes. An IP address may begin only a certain number of TLS handshakes per second.
// - Memory. Messages wait for it, and the clients take turns (server/grpc/message_memory.h). The
//   connections themselves have a limit, L:
//
//       buffers above L / 8       no input is read ahead
//       buffers above L / 4       responses wait earlier, also the small ones
//       fixed costs above L / 2   the port is full, as at its limit of connections
//       both together above L     the client with the most memory loses a connection
//
// - New connections, which have not sent a request yet, share another L / 4. Beyond that, the
//   oldest one is closed, preferably of a client that uses much of it. So strangers cannot displace
//   the other connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "quorate/time.h"
#include "server/grpc/async_reply.h"
#include "server/http/options.h"
#include "server/http/token_bucket.h"
#include "server/http/write_queue.h"

namespace quorate::http {

class MeteredConnection;

// The connections and the consumption of one client.
struct ClientShare {
  using Connections = std::list<MeteredConnection*>;

  rpc::ClientId id = 0;
  std::string address;
  TokenBucket handshake_limit;
  Connections connections = {};      // those that have sent a request
  Connections new_connections = {};  // the oldest first
  Connections waiting_for_handshake = {};
  Connections waiting_for_turn = {};
  Duration used_time{0};
  bool is_scheduled = false;  // the client has its turn, or is in `ready_` or `paused_`
  std::size_t memory = 0;
  std::size_t new_memory = 0;  // of `new_connections`
  PendingTotals pending = {};
};

struct ConnectionMemory {
  [[nodiscard]] std::size_t total() const { return fixed + buffers; }

  std::size_t fixed = 0;  // what the connection keeps while it is idle
  std::size_t buffers = 0;
};

// A connection whose consumption FairShares counts.
class MeteredConnection {
 public:
  MeteredConnection() = default;
  MeteredConnection(const MeteredConnection&) = delete;
  MeteredConnection& operator=(const MeteredConnection&) = delete;
  virtual ~MeteredConnection() = default;

  // Processes a small part of the input. If more remains, calls FairShares::request_turn().
  virtual void take_turn() = 0;
  // Closes the connection, and calls FairShares::remove().
  virtual void cut_off(rpc::CutOff why) = 0;

 private:
  friend class FairShares;
  using Position = std::list<MeteredConnection*>::iterator;

  ClientShare* client_ = nullptr;
  rpc::ConnectionId id_ = 0;
  bool is_new_ = true;
  Position in_connections_;
  ClientShare::Connections* queue_ = nullptr;
  Position in_queue_;
  ConnectionMemory memory_;
};

class FairShares {
 public:
  struct Limits {
    std::size_t connections = 0;
    std::size_t memory = 0;
  };
  // `messages` learns when memory is short, unless it is null. Requires: `options` and `messages`
  // outlive this object.
  FairShares(const HttpOptions& options, Limits limits, rpc::MessageMemory* messages = nullptr)
      : options_(options), limits_(limits), messages_(messages) {}

  // Returns whether a new connection from `peer`, such as `10.0.0.1:4242`, may be added. If the
  // port is full, first closes another new connection, or one of the client with the most
  // connections.
  bool make_room_for(const std::string& peer);
  void add(MeteredConnection& connection, const std::string& peer);
  // Records that a connection has sent the head of a request, so that it is no longer new.
  void on_request(MeteredConnection& connection);
  // Removes a connection. Further calls for this connection have no effect.
  void remove(MeteredConnection& connection);

  // Counts the TLS handshake of a new connection. Above the limit, delays its first turn.
  void begin_handshake(MeteredConnection& connection, Instant now);
  // Moves a connection to the client with the user of its certificate.
  void identify(MeteredConnection& connection, const std::string& user);
  // Makes run() give the connection a turn.
  void request_turn(MeteredConnection& connection);
  // Counts a request as pending until the last copy of the ticket is destroyed. Returns null if the
  // client has too many pending requests.
  [[nodiscard]] rpc::RequestTicket admit_request(const MeteredConnection& connection,
                                                 std::size_t bytes) const;
  // Does the same for a write, and also returns null if the member is overloaded. `arrival` is the
  // value of accepted_writes() at the arrival of the write.
  [[nodiscard]] rpc::RequestTicket admit_write(const MeteredConnection& connection,
                                               std::size_t bytes, std::uint64_t arrival);
  [[nodiscard]] std::uint64_t accepted_writes() const { return writes_.accepted(); }
  // Returns whether a connection may read more input although `buffered` bytes wait for their turn.
  [[nodiscard]] bool may_read_ahead(std::size_t buffered) const;
  // Records the memory of a connection. Above a limit, closes connections, perhaps also this one.
  void set_memory(MeteredConnection& connection, ConnectionMemory memory);
  [[nodiscard]] bool is_short_of_memory() const { return memory_.buffers > limits_.memory / 4; }
  // Returns whether the client uses less than half of the memory, so that more requests may wait.
  [[nodiscard]] bool may_wait(const MeteredConnection& connection) const;
  [[nodiscard]] static rpc::MemoryOwner memory_owner(const MeteredConnection& connection);

  // Gives turns to the waiting connections for a short time. Returns the time at which it must be
  // called again. `clock` returns the current time.
  Instant run(const std::function<Instant()>& clock);

 private:
  ClientShare& client_of(const std::string& address, const std::string& user);
  [[nodiscard]] bool may_add_request(const MeteredConnection& connection) const;
  void link(MeteredConnection& connection, ClientShare& client);
  static void enqueue(MeteredConnection& connection, ClientShare::Connections& queue);
  static void dequeue(MeteredConnection& connection);
  void count_memory(MeteredConnection& connection, ConnectionMemory memory);
  bool close_new_connection();
  bool admit_handshake(ClientShare& client, Instant now) const;
  Instant admit_waiting_handshakes(Instant now);
  void schedule(ClientShare& client);
  Instant give_turn(Instant began, const std::function<Instant()>& clock);
  void forget_clients(Instant now);

  const HttpOptions& options_;
  const Limits limits_;
  rpc::MessageMemory* const messages_;
  std::map<std::pair<std::string, std::string>, ClientShare> clients_;  // by address and user
  std::set<ClientShare*, std::less<>> with_waiting_handshakes_;
  std::multimap<Duration, ClientShare*> ready_;          // by used time
  std::deque<std::pair<Instant, ClientShare*>> paused_;  // with the end of the pause
  Duration min_used_time_{0};                            // of the client that had the last turn
  std::uint64_t last_id_ = 0;                            // of a client or a connection
  std::size_t connections_ = 0;
  ConnectionMemory memory_;  // without the new connections
  std::size_t new_memory_ = 0;
  PendingTotals pending_;  // of the requests other than writes
  WriteQueue writes_{options_};
  Instant last_run_;
  Instant next_cleanup_;
};

}  // namespace quorate::http
