// The default implementations of StateMachine's functions. They are not in the header, where they
// would slow down the compilation of every program.
#include "quorate/state_machine.h"

namespace quorate {

Result<std::string> StateMachine::persisted() { return std::string{}; }
Result<void> StateMachine::flush() { return {}; }
StateMachine::FinishHash StateMachine::begin_hash() { return {}; }

}  // namespace quorate
