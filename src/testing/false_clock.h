// FalseClock: while this object exists, the clocks of the C library show the beginning of 1970 to
// its thread. Other threads see the real time.
//
// All simulated members apply a command within the same real millisecond. So they would agree even
// if the state machine stored the result of std::time(). An instance with a false clock does not.
#pragma once

namespace quorate::testing {

class FalseClock {
 public:
  // Requires: the thread has no other FalseClock, and does not switch fibers while this one exists.
  FalseClock();
  FalseClock(const FalseClock&) = delete;
  FalseClock& operator=(const FalseClock&) = delete;
  ~FalseClock();
};

}  // namespace quorate::testing
