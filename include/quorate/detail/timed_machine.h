// Internal: the timers and the type of a typed state machine (typed.h), as the node sees them.
#pragma once

#include <cstdint>
#include <optional>
#include <typeinfo>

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
  // Returns the type that a handle must name to propose commands: void, unless it's a typed one.
  [[nodiscard]] virtual const std::type_info& handle_type() const { return typeid(void); }
};

// Returns the timers of a StateMachine, which are empty unless it derives from TimedMachine.
template <class Machine>
TimedMachine& timers_of(Machine& machine) {
  static TimedMachine none;
  auto* const timed = dynamic_cast<TimedMachine*>(&machine);
  return timed != nullptr ? *timed : none;
}

}  // namespace quorate::detail
