// CheckedMachines: creates the state machines of a simulated cluster, and makes them slow, hang or
// fail. It checks the promises of state_machine.h: the calls of one state machine never overlap,
// and a node applies at most ClusterSetup::apply_threads groups at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "env/sim/faults.h"
#include "lab/sim/runtime/cluster_observer.h"

namespace quorate::simenv {

class CheckedMachines {
 public:
  // Receives the commands of the main group, before a state machine applies them.
  using OnApply = std::function<void(std::span<const Command>)>;

  CheckedMachines(const ClusterSetup& setup, ClusterObserver& observer, RunReport& report,
                  OnApply on_apply)
      : setup_(setup),
        observer_(observer),
        report_(report),
        on_apply_(std::move(on_apply)),
        nodes_(setup.nodes) {}

  std::unique_ptr<StateMachine> make(Machine& host, env::Files& files, GroupId group);
  void add_to(Faults& faults, World& world);
  // Ends all delays and failures.
  void heal(World& world);

  // ---- The state machine of the main group on one machine

  void set_hanging(std::size_t machine, bool hangs) { nodes_[machine].hangs = hangs; }
  [[nodiscard]] bool does_any_hang() const;
  // Makes each command take this long, until heal().
  void set_command_delay(std::size_t machine, Duration delay) {
    nodes_[machine].command_delay = delay;
  }
  // Makes open(), restore() and apply() fail, so that the replica stops.
  void make_broken(std::size_t machine) { nodes_[machine].is_broken = true; }
  // Ends the failures, because the node has removed the replica.
  void on_replaced(std::size_t machine);
  // Ends the failures, and restarts the node if its replica has stopped.
  void repair(World& world, std::size_t machine);

 private:
  class Checked;
  struct NodeState {
    Duration delay{0};          // how long the main group needs for a batch or a restore
    Duration command_delay{0};  // how long the main group needs for each command
    Duration side_delay{0};     // how long the first side group needs for each command
    std::size_t applying = 0;   // the running calls that count against `apply_threads`
    bool hangs = false;
    bool is_broken = false;
    bool has_failed = false;  // a call has failed because of `is_broken`
  };

  std::unique_ptr<StateMachine> make_unchecked(env::Files& files, GroupId group);

  const ClusterSetup& setup_;
  ClusterObserver& observer_;
  RunReport& report_;
  OnApply on_apply_;
  std::vector<NodeState> nodes_;
  bool is_healed_ = false;
};

}  // namespace quorate::simenv
