// Clients: all clients of a real or simulated store, with the checks of their results.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "lab/sim/server/checks.h"
#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/key_clients.h"
#include "lab/sim/server/lease_clients.h"
#include "lab/sim/server/list_clients.h"
#include "lab/sim/server/lock_clients.h"
#include "lab/sim/server/user_clients.h"
#include "lab/sim/server/watch_clients.h"

namespace quorate::storesim {

struct Verdict {
  std::string wrong;  // the first error, or empty
  // How often each event happened, always in the same order.
  std::vector<std::pair<std::string, std::size_t>> counts;
};

class Clients {
 public:
  // If `users` is not 0, the clients enable authentication.
  Clients(ClientEnvironment& environment, const KeyClients::Setup& keys, std::size_t users = 0);

  void begin();
  // Ends the run: one client writes a last value, and all others only receive events.
  void wind_down();
  // Checks all results. Requires: all leases have expired, and all watches have all events.
  Verdict evaluate(const Ledger& ledger, const LeaseRules& rules = {});

  [[nodiscard]] KeyClients& keys() { return keys_; }
  [[nodiscard]] const KeyClients& keys() const { return keys_; }
  [[nodiscard]] WatchClients& watches() { return watches_; }
  [[nodiscard]] const LockClients& locks() const { return locks_; }
  // Returns the greatest revision that any client has received.
  [[nodiscard]] std::int64_t newest() const { return std::max(keys_.newest(), watches_.newest()); }

 private:
  void add_lists_and_users_to(Verdict& verdict) const;

  ClientEnvironment& environment_;
  // In a real cluster, the members report their changes late. Then the exact times are unknown.
  const bool reported_late_;
  KeyClients keys_;
  ListClients lists_{environment_, keys_};
  WatchClients watches_;
  LeaseClients leases_;
  LockClients locks_;
  UserClients users_;
};

}  // namespace quorate::storesim
