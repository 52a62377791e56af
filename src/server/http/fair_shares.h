// FairShares: divides the resources of the client port among the clients, so that one client cannot
// harm the others, however many connections it opens. A client is an IP address, together with the
// user that its certificate names, if it has one.
//
// - Time. While several clients are connected, the event loop spends at most a fixed part of its
//   time on the input of one client. Further input waits, and TCP's flow control stops the client.
//   This also limits the work that the client causes for the disks and the other members.
// - Handshakes. An IP address may begin only a certain number of TLS handshakes per second.
// - Connections and memory. If all clients together exceed a limit, the client with the largest
//   part loses a connection.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "quorate/time.h"
#include "server/http/options.h"
#include "server/http/token_bucket.h"

namespace quorate::http {

class MeteredConnection;

// The connections and the consumption of one client.
struct ClientShare {
  // Connections that wait for a resource, in the order in which they get it.
  struct Queue {
    TokenBucket limit;
    std::list<MeteredConnection*> waiting = {};
  };

  std::string address;
  Queue input;
  Queue handshakes;
  std::list<MeteredConnection*> connections = {};
  std::size_t memory = 0;
  bool has_sent_input = false;  // false as long as the client has only begun TLS handshakes
  bool is_recent = true;        // has had a connection since the last FairShares::forget_clients()
};

// A connection whose consumption FairShares counts.
class MeteredConnection {
 public:
  MeteredConnection() = default;
  MeteredConnection(const MeteredConnection&) = delete;
  MeteredConnection& operator=(const MeteredConnection&) = delete;
  virtual ~MeteredConnection() = default;

  // Continues a connection that had to wait.
  virtual void resume() = 0;
  // Closes the connection, and calls FairShares::remove().
  virtual void close() = 0;

 protected:
  [[nodiscard]] bool is_waiting() const { return queue_ != nullptr; }

 private:
  friend class FairShares;
  using Position = std::list<MeteredConnection*>::iterator;

  ClientShare* client_ = nullptr;
  Position in_connections_;
  ClientShare::Queue* queue_ = nullptr;
  Position in_queue_;
  std::size_t memory_ = 0;
};

class FairShares {
 public:
  FairShares(const HttpOptions& options, std::size_t max_connections)
      : options_(options), max_connections_(max_connections) {}

  // Returns whether a new connection from `peer`, such as `10.0.0.1:4242`, may be added. At the
  // limit, first closes a connection of the client with the most connections.
  bool make_room_for(const std::string& peer);
  void add(MeteredConnection& connection, const std::string& peer);
  // Removes a connection. Further calls for this connection have no effect.
  void remove(MeteredConnection& connection);

  // These functions return whether the connection may continue now. Otherwise, run() resumes it.
  bool admit_handshake(MeteredConnection& connection, Instant now);
  bool admit_input(MeteredConnection& connection, Instant now);

  // Must be called before the first input of a connection. `user` is empty without a certificate.
  void identify(MeteredConnection& connection, const std::string& user);
  // Charges the client for the time that its input took, and for the size of the input or of a
  // response.
  void charge(MeteredConnection& connection, Instant now, Duration took, std::size_t bytes);
  // Records the memory of a connection. If all connections together exceed the limit, closes some
  // of them, which may include this one.
  void set_memory(MeteredConnection& connection, std::size_t bytes);

  // Resumes waiting connections. Returns the time at which it must be called again. `clock` returns
  // the current time.
  Instant run(const std::function<Instant()>& clock);

 private:
  ClientShare& client_of(const std::string& address, const std::string& user);
  void link(MeteredConnection& connection, ClientShare& client);
  void enqueue(MeteredConnection& connection, ClientShare::Queue& queue);
  static void dequeue(MeteredConnection& connection);
  void charge_handshake(ClientShare& client, Instant now) const;
  Instant resume_waiting(ClientShare& client, const std::function<Instant()>& clock);
  void forget_clients();
  [[nodiscard]] bool divides_time() const { return options_.fair_shares && senders_ > 1; }

  const HttpOptions& options_;
  const std::size_t max_connections_;
  std::map<std::pair<std::string, std::string>, ClientShare> clients_;  // by address and user
  std::set<ClientShare*> throttled_;  // the clients that may have waiting connections
  std::size_t senders_ = 0;           // the number of clients with `has_sent_input`
  std::size_t connections_ = 0;
  std::size_t memory_ = 0;
  Instant next_forgetting_;
};

}  // namespace quorate::http
