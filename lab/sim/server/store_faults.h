// StoreFaults: damages the store of one server, or lets it differ from the others. The server must
// replace it by itself, while the other faults continue (ADR 32).
#pragma once

#include <cstddef>

#include "env/sim/delays.h"
#include "env/sim/faults.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {

class StoreFaults {
 public:
  // `damaged` is the index of the only machine whose store is changed.
  StoreFaults(simenv::World& world, Shared& shared, std::size_t damaged,
              const simenv::Delays& delays)
      : world_(world), shared_(shared), damaged_(damaged), delays_(delays) {}

  // If `may_differ`, the leader may raise the alarm CORRUPT, because copies of a store have no
  // vote.
  void add_faults_to(simenv::Faults& faults, bool may_differ);
  // Waits until no store is damaged or under repair. Requires: no other fault remains.
  void heal();

 private:
  using Strike = bool (StoreFaults::*)(simenv::Machine&, simenv::Faults::Fault&);

  void add(simenv::Faults& faults, const char* kind, Strike strike);
  // These functions return false if there was nothing to disturb.
  bool damage_at_start(simenv::Machine& machine, simenv::Faults::Fault& fault);
  bool damage_for_applier(simenv::Machine& machine, simenv::Faults::Fault& fault);
  bool damage_for_reader(simenv::Machine& machine, simenv::Faults::Fault& fault);
  bool make_differ(simenv::Machine& machine, simenv::Faults::Fault& fault);
  [[nodiscard]] bool is_healthy(const simenv::Machine& machine) const;

  simenv::World& world_;
  Shared& shared_;
  const std::size_t damaged_;
  const simenv::Delays delays_;
  int strikes_ = 0;
  bool has_differed_ = false;
};

}  // namespace quorate::storesim
