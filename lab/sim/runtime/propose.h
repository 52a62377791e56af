// Proposes a command in the form that the state machine of a simulated cluster expects.
#pragma once

#include <utility>

#include "lab/sim/runtime/cluster_observer.h"
#include "lab/sim/runtime/registers.h"

namespace quorate::simenv {

// `command` comes from Registers::command().
inline void propose_to(const ClusterSetup& setup, Runtime& node, const Bytes& command,
                       RequestRoute route, const Done& done, RequestConditions conditions = {}) {
  if (!setup.typed) {
    node.propose(kSimulatedGroup, command.text(), route, done, conditions);
    return;
  }
  const auto decode = [done](Outcome outcome) {
    outcome.result = outcome.done() ? MemoryRegisters::typed_result(outcome.result) : "";
    done(std::move(outcome));
  };
  conditions.is_timed = true;
  node.propose(kSimulatedGroup, MemoryRegisters::typed_command(command).text(), route, decode,
               conditions);
}

}  // namespace quorate::simenv
