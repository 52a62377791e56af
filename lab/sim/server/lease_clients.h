// LeaseClients: clients that get a lease, attach keys to it, and renew it for some time. Then they
// revoke the lease, or let it expire.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/key_clients.h"

namespace quorate::storesim {

class LeaseClients {
 public:
  struct Counts {
    std::size_t granted = 0;
    std::size_t kept_alive = 0;
    std::size_t revoked = 0;
    std::size_t not_found = 0;
  };

  LeaseClients(ClientEnvironment& environment, KeyClients& keys, std::size_t clients)
      : environment_(environment), keys_(keys), clients_(clients) {}
  void begin();
  // From now on, the clients neither get nor renew leases.
  void wind_down() { winding_down_ = true; }
  // Returns the last lease of this client, which may have expired, or 0.
  [[nodiscard]] std::int64_t lease_of(std::size_t client) const { return clients_[client].id; }
  [[nodiscard]] const std::vector<LeaseEvent>& events() const { return events_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  struct Client {
    std::int64_t id = 0;
    std::int64_t ttl = 0;
    std::uint64_t left = 0;  // renewals and puts until the client abandons the lease
  };

  // Calls `next` after a random time of at most `most`. Does nothing after wind_down().
  void soon(std::size_t client, Duration most, void (LeaseClients::*next)(std::size_t));
  void grant(std::size_t client);
  void attach(std::size_t client);
  void keep_alive(std::size_t client);
  void schedule_next_step(std::size_t client);
  void abandon(std::size_t client);
  void request_time_to_live(std::size_t client);
  void note(LeaseEvent::Kind kind, std::int64_t id, std::int64_t ttl, Instant call, bool known);

  ClientEnvironment& environment_;
  KeyClients& keys_;
  std::vector<Client> clients_;
  std::vector<LeaseEvent> events_;
  Counts counts_;
  std::uint64_t values_ = 0;
  std::int64_t chosen_ = 0;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
