// Internal: the timers of a typed state machine (typed.h), as the node sees them.
#pragma once

#include <cstdint>
#include <optional>

#include "quorate/export.h"
#include "quorate/time.h"

namespace quorate::detail {

// A StateMachine with timers also derives from this class. The defaults describe one without
// timers.
class QUORATE_API TimedMachine {
 public:
  virtual ~TimedMachine() = default;

  // Returns the time on the leader's clock at which the next timer expires. The leader then appends
  // a command that contains only this time.
  [[nodiscard]] virtual std::optional<Timestamp> next_timer() const { return std::nullopt; }
  // Returns the number of the timer at whose command apply() has failed, or 0.
  [[nodiscard]] virtual std::uint64_t failed_timer() const { return 0; }
  // Drops the command of the timer with this number when the timer expires.
  virtual void skip_timer(std::uint64_t /*number*/) {}
};

// Returns the timers of a StateMachine, which are empty unless it derives from TimedMachine.
template <class Machine>
TimedMachine& timers_of(Machine& machine) {
  static TimedMachine none;
  auto* const timed = dynamic_cast<TimedMachine*>(&machine);
  return timed != nullptr ? *timed : none;
}

}  // namespace quorate::detail
