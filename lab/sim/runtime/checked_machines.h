// CheckedMachines: creates the state machines of a simulated cluster, and makes them slow at times.
// It checks the promises of state_machine.h: the calls of one state machine never overlap, and a
// node applies at most ClusterSetup::apply_threads groups at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "env/sim/faults.h"
#include "lab/sim/runtime/cluster_observer.h"

namespace quorate::simenv {

class CheckedMachines {
 public:
  CheckedMachines(const ClusterSetup& setup, ClusterObserver& observer, RunReport& report)
      : setup_(setup), observer_(observer), report_(report), nodes_(setup.nodes) {}

  std::unique_ptr<StateMachine> make(Machine& host, env::Files& files, GroupId group);
  void add_to(Faults& faults, World& world);
  // Ends all delays.
  void heal();

 private:
  class Checked;
  struct NodeState {
    Duration delay{0};         // how long the main group needs for a batch or a restore
    std::size_t applying = 0;  // the running calls that count against `apply_threads`
  };

  std::unique_ptr<StateMachine> make_unchecked(env::Files& files, GroupId group);

  const ClusterSetup& setup_;
  ClusterObserver& observer_;
  RunReport& report_;
  std::vector<NodeState> nodes_;
  bool is_healed_ = false;
};

}  // namespace quorate::simenv
