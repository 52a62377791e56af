// The checks of a state machine on disk against crashes.
//
// A killed process leaves exactly the files that it had at that moment. So these checks copy the
// folder at each moment at which it changes, and later open each copy. They kill no child process,
// because a fork() loses the threads of the program: if any test had used RocksDB before, a correct
// state machine would wait for ever for RocksDB's thread pool.
#pragma once

#include "conformance/suite.h"
#include "quorate/conformance.h"

namespace quorate::conformance {

// Does nothing if the state is only in memory. Requires: all other checks have passed.
void check_crashes(const MachineUnderTest& tested, Scratch& scratch, Findings& findings);

}  // namespace quorate::conformance
