// The conformance suite, which tests an application's state machine. It returns the checks that
// failed, so no test framework is needed. Link with quorate::testing.
//
//     const auto failures = quorate::conformance::check_state_machine(
//         {[](const std::string&) { return std::make_unique<Counter>(); },
//          {"+1", "+2", "-3", "nonsense"}, "/tmp/x"});
//     for (const auto& failure : failures) std::cerr << describe(failure) << '\n';
//
// A state machine that passes can still have bugs that these commands do not reveal. Pass commands
// of every kind.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quorate/export.h"
#include "quorate/state_machine.h"

namespace quorate::conformance {

// A check that failed.
struct Failure {
  std::string check;  // the name of the check; the comment below lists these names
  std::string seen;   // a human-readable description
};
QUORATE_API std::string describe(const Failure& failure);

// A state machine, and the input for its tests.
struct MachineUnderTest {
  // Creates a state machine, which must keep all its files in `folder` or in its subdirectories.
  // The directory exists. To simulate a restart, the suite destroys the state machine and calls
  // this function again with the same directory. So the destructor must close all files.
  std::function<std::unique_ptr<StateMachine>(const std::string& folder)> make;
  // At least four commands, in an order in which a client could send them.
  std::vector<std::string> commands;
  // A directory for temporary files. The suite creates it if necessary, and removes its files
  // afterwards.
  std::string scratch;
};

// Tests a state machine. The checks are:
//
//   opens-empty                   a new state machine opens with an empty position
//   answers-each-command          apply() adds one result for each command of a batch, and none for
//                                 an empty batch
//   is-deterministic              two instances that execute the same commands return the same
//                                 results and hashes
//   batches-do-not-matter         results and hashes do not depend on the size of the batches
//   answers-nonsense              an invalid command gets a result instead of an error, and the
//                                 same result on each instance
//   snapshot-restores             an instance that restores a snapshot continues like the original
//   snapshot-is-of-its-moment     a snapshot does not contain commands that were applied after
//                                 snapshot(), even if its files are written later
//   restore-replaces              restore() removes all of the previous state
//   hash-tells-states-apart       hash() changes with the state, or is always 0
//   position-goes-with-the-state  after a restart, the state is the one at the position that open()
//                                 returns
//   flush-keeps-the-state         flush() makes the whole state survive a restart
//   empty-batch-has-a-position    the position of an empty batch survives a restart, too
//   does-not-throw                no function throws or returns an error
//
// If these checks pass, and the state is on disk, the suite then simulates a `kill -9` at many
// points: between the calls of the state machine, and wherever one of them writes, syncs, renames
// or removes a file. It copies the directory at each point, and later opens each copy.
//
//   opens-after-a-crash           open() succeeds, even after another crash during the recovery
//   position-is-atomic            the state is the one at the position that open() returns
//   persisted-survives-a-crash    open() returns at least the last result of persisted()
//   flush-survives-a-crash        open() returns at least the position of the last flush()
//
// The suite does not simulate a power failure, so it cannot find a missing fsync(). It compares
// states only by hash() and by the results of commands. docs/library/conformance.md lists all
// limits.
[[nodiscard]] QUORATE_API std::vector<Failure> check_state_machine(const MachineUnderTest& tested);

}  // namespace quorate::conformance
