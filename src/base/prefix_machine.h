// PrefixMachine: a StateMachine also derives from this class if small commands can have effects
// that need much memory, as in the server's store. The applier then calls apply_prefix() instead of
// apply().
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "quorate/state_machine.h"

namespace quorate {

class PrefixMachine {
 public:
  // Returns the position to store together with the effects of this many commands.
  using PositionAfter = std::function<std::string(std::size_t commands)>;

  virtual ~PrefixMachine() = default;

  // Does the same as StateMachine::apply(), but may stop after any command, and returns how many it
  // has executed. The applier completes these commands, and passes the others to the next call.
  virtual Result<std::size_t> apply_prefix(std::span<const Command> batch,
                                           const PositionAfter& position_after,
                                           std::vector<Result<std::string>>& results) = 0;
};

}  // namespace quorate
