// Tests for the parts that a program implements itself, such as its state machine. Each suite
// returns the checks that failed, so no test framework is needed. Link with quorate::testing.
//
//     const auto failures = quorate::conformance::check_state_machine(
//         {[](const std::string&) { return std::make_unique<Counter>(); },
//          {"+1", "+2", "-3", "nonsense"}, "/tmp/x"});
//     for (const auto& failure : failures) std::cerr << describe(failure) << '\n';
//
// A state machine that passes can still have bugs that these commands do not reveal. Pass commands
// of every kind.
//
// check_state_machine() tests a state machine. The other suites are for programs that use the core
// of quorate.h with their own storage and transport (examples/core_with_parts).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quorate/export.h"
#include "quorate/result.h"
#include "quorate/state_machine.h"

namespace quorate::conformance {

// A check that failed.
struct Failure {
  std::string check;  // the name of the check; the comments below list these names
  std::string seen;   // what happened, for people
};
QUORATE_API std::string describe(const Failure& failure);

// ---- A state machine

// A state machine, and the input for its tests.
struct MachineUnderTest {
  // Creates a state machine, which may keep its files in `folder`. The folder exists. To simulate a
  // restart, the suite destroys the state machine and calls this function again with the same
  // folder.
  std::function<std::unique_ptr<StateMachine>(const std::string& folder)> make;
  // At least four commands, in an order in which a client could send them.
  std::vector<std::string> commands;
  // A folder for temporary files. The suite creates it if necessary, and removes its files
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
//   does-not-throw                no function throws or returns an error
[[nodiscard]] QUORATE_API std::vector<Failure> check_state_machine(const MachineUnderTest& tested);

// ---- Storage for a core of quorate.h

// Stores the state of a core. Implement this interface with your storage.
class QUORATE_API CoreStore {
 public:
  // The state and the snapshot that were stored last.
  struct StoredState {
    std::string state;     // empty if nothing was stored
    std::string snapshot;  // empty if there is none
  };

  CoreStore() = default;
  CoreStore(const CoreStore&) = delete;
  CoreStore& operator=(const CoreStore&) = delete;
  virtual ~CoreStore() = default;

  // Replaces the stored state, and the stored snapshot if there is a new one. Both are durable when
  // the function returns. After a crash during the call, both are old or both are new.
  virtual Result<void> store(std::string_view state, std::optional<std::string_view> snapshot) = 0;
  virtual Result<StoredState> load() = 0;
};

// A CoreStore, and a folder for its tests.
struct StoreUnderTest {
  // Opens the store in `folder`, which exists. To simulate a restart, the suite opens the same
  // folder again.
  std::function<std::unique_ptr<CoreStore>(const std::string& folder)> make;
  std::string scratch;  // a folder for temporary files; the suite creates it if necessary
};

// Tests a CoreStore. The checks are:
//
//   empty-at-first          a new store is empty
//   keeps-what-was-stored   load() returns the stored bytes, also after a restart
//   the-last-one-counts     load() returns the newest state
//   keeps-the-snapshot      storing a state without a snapshot keeps the previous snapshot
//   replaces-both           storing a state with a snapshot replaces both
//   folders-are-apart       stores in different folders are independent
//   a-core-begins-again     a core that is created from the stored state continues where it was
//   survives-kill-9         after its process was killed, the store has the newest state, complete
//                           and with the matching snapshot
//   does-not-throw          no function throws or returns an error
//
// The check survives-kill-9 forks processes, which inherit no threads. So call this function before
// the program starts threads that the store needs. Power failures are not simulated: data in the
// operating system's cache survives kill -9.
[[nodiscard]] QUORATE_API std::vector<Failure> check_core_store(const StoreUnderTest& tested);

// ---- Transport for cores

// Transmits messages between cores. Implement this interface with your network.
class QUORATE_API CoreTransport {
 public:
  // Receives a message that has arrived at the member `to`. Several threads may call this function
  // at the same time.
  using OnMessage =
      std::function<void(std::uint64_t to, std::uint64_t from, std::string_view message)>;

  CoreTransport() = default;
  CoreTransport(const CoreTransport&) = delete;
  CoreTransport& operator=(const CoreTransport&) = delete;
  virtual ~CoreTransport() = default;  // must not return before the last call of OnMessage ends

  // Sends a message. It may be lost, duplicated, delayed or reordered, but not changed.
  virtual void send(std::uint64_t from, std::uint64_t to, std::string_view message) = 0;
};

// A CoreTransport, and its limits.
struct TransportUnderTest {
  // Creates a transport that connects all of these members.
  std::function<std::unique_ptr<CoreTransport>(const std::vector<std::uint64_t>& members,
                                               CoreTransport::OnMessage arrived)>
      make;
  std::size_t max_message_bytes = std::size_t{1} << 20U;  // the longest message, in bytes
  // The checks send each message repeatedly. One copy must arrive within this time.
  std::chrono::milliseconds timeout{5000};
};

// Tests a CoreTransport. The checks are:
//
//   arrives             each member can send messages of 1 to `max_message_bytes` bytes to every
//                       other member
//   arrives-unchanged   a message arrives with the bytes that were sent
//   names-the-sender    a message arrives at its receiver, with the id of its sender
//   does-not-throw      no function throws
[[nodiscard]] QUORATE_API std::vector<Failure> check_core_transport(
    const TransportUnderTest& tested);

}  // namespace quorate::conformance
