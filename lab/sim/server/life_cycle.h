// LifeCycle: stops servers gracefully, and stalls their stores. These events happen at random
// between other faults. At the end of a run, they happen alone, so that their results can be
// checked.
#pragma once

#include <utility>

#include "env/sim/delays.h"
#include "env/sim/faults.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {

class LifeCycle {
 public:
  LifeCycle(simenv::World& world, Shared& shared, simenv::Faults::Cluster cluster,
            const simenv::Delays& delays)
      : world_(world), shared_(shared), cluster_(std::move(cluster)), delays_(delays) {}

  void add_faults_to(simenv::Faults& faults);
  // Ends these faults, and waits until all servers accept requests. Requires: no other fault
  // remains.
  void heal();

  // Restarts each server in turn. It must answer all calls, and a leader must hand over.
  void check_rolling_restart();
  // Stalls the store of the leader, which must hand over.
  void check_stalled_leader();

 private:
  bool restart(const simenv::Machine& machine, Duration downtime);
  void restart_in_turn(std::vector<simenv::Machine*> machines);
  [[nodiscard]] bool all_are_ready() const;
  void wait_until_ready();

  simenv::World& world_;
  Shared& shared_;
  const simenv::Faults::Cluster cluster_;
  const simenv::Delays delays_;
  bool is_healed_ = false;
};

}  // namespace quorate::storesim
