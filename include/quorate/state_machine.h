// StateMachine: the interface of a replicated state machine. Each member of a group has one
// instance. All instances receive the same commands in the same order, and must be deterministic.
// For a state in memory, MemoryMachine is simpler.
//
// The node calls one function at a time, so a state machine needs no lock. There is one exception:
// snapshot() and begin_hash() each return a function, which runs on another thread while the node
// calls the state machine. Successive calls may come from different threads.
//
// Data that the state machines of several groups share needs a lock, because their calls can
// overlap. If NodeOptions::apply_threads is 1 (the default), the node serializes the following
// calls across all groups: apply(), snapshot(), hash(), begin_hash(), and queries. The calls that
// may take seconds always run concurrently with other groups, so that they delay only their own
// group: the constructor, open(), restore(), persisted(), flush(), the destructor, and the two
// returned functions.
//
// If a function returns an error or throws, this node no longer takes part in the group, and the
// other members and the node's other groups continue. There are two exceptions. If apply() fails at
// a command, the node still votes, and stores entries up to NodeOptions::log_bytes. If a snapshot
// fails, the node reports NodeEvent::kNote, keeps the log, and takes another snapshot later.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "quorate/export.h"
#include "quorate/result.h"
#include "quorate/time.h"
#include "quorate/types.h"

namespace quorate {

// A command and its position in the log.
struct Command {
  Index index;
  Term term;
  std::string_view payload;  // the proposed bytes, valid until apply() returns
};

// Rejects a command. A state machine throws it, or returns it as a Result, before it changes the
// state. The proposer then receives Refusal::kRejected, with the text in Outcome::detail.
class QUORATE_API Rejected : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
  // `reason` is a value of the application's own enum. The proposer tests it with
  // Outcome::rejected_as().
  template <class Enum>
    requires std::is_enum_v<Enum>
  Rejected(Enum reason, const std::string& text)
      : std::runtime_error(text), reason_(static_cast<int>(reason)) {}
  explicit Rejected(const Error& error)
      : std::runtime_error(error.message), reason_(error.reason) {}

  // Returns the text and the reason as an Error.
  [[nodiscard]] Error error() const { return {ErrorCode::kInvalid, what(), reason_}; }
  template <class T>
  operator Result<T>() const {  // NOLINT(google-explicit-constructor)
    return error();
  }

 private:
  std::optional<int> reason_;
};

class QUORATE_API StateMachine {
 public:
  // Writes the files of a snapshot. It runs on another thread, while commands are applied.
  using FinishSnapshot = std::function<Result<void>()>;
  // Returns the hash of the state at the call of begin_hash(). It also runs on another thread.
  using FinishHash = std::function<std::uint64_t()>;

  StateMachine() = default;
  StateMachine(const StateMachine&) = delete;
  StateMachine& operator=(const StateMachine&) = delete;
  virtual ~StateMachine() = default;

  // Opens the state machine. The node calls this function first. Returns the position that was
  // stored together with the current state. Returns an empty string if there is no state on disk:
  // the node then restores the newest snapshot, if there is one, and applies all commands after it.
  virtual Result<std::string> open() = 0;

  // Executes the commands in order, and adds one result for each to `results`. An Error instead of
  // a result rejects this command: its proposer receives the message (see Rejected). `position` is
  // an opaque value that belongs to the state after the batch. A state machine on disk must store
  // it in the same atomic write as the effects of the batch, even if the batch is empty. After a
  // restart, open() returns it.
  //
  // If this function fails at a command, `results` must contain the results of all commands before
  // it, so that the node can report the position of the command.
  virtual Result<void> apply(std::span<const Command> batch, std::string_view position,
                             std::vector<Result<std::string>>& results) = 0;

  // Begins a snapshot of the current state. This call does only what must happen before the next
  // command, such as creating hard links or copying a small state. The returned function then
  // writes the files into `folder`, which exists and is empty. It may create subdirectories and
  // hard links, but no symbolic links. The node syncs the files.
  //
  // Here and in restore(), `folder` begins with /proc/PID/fd, so that a later mount cannot redirect
  // it. Child processes can use it, too. Do not store it: it is valid only while the node is open.
  virtual Result<FinishSnapshot> snapshot(const std::string& folder) = 0;
  // Returns true if the files that snapshot() hard-links never change afterwards. The node then
  // neither reads nor syncs the files that the previous snapshot already contains, and the state
  // machine need not verify them again. These files are in `before/files`, next to the new
  // snapshot's directory, while the function that snapshot() has returned runs.
  [[nodiscard]] virtual bool snapshot_links_are_final() const { return false; }
  // Replaces the state with a snapshot, and stores `position` with the new state. `folder` contains
  // the files of the snapshot, which this function may move away. If the files are damaged, it
  // returns ErrorCode::kCorrupt, and the node fetches another snapshot at its next start.
  virtual Result<void> restore(const std::string& folder, std::string_view position) = 0;

  // persisted() returns the position up to which the state would survive a power failure, or an
  // empty string if the state is only in memory. flush() makes the current state durable.
  virtual Result<std::string> persisted();
  virtual Result<void> flush();

  // Returns a hash of the state, or 0 if this state machine does not compute one. Members compare
  // their hashes to detect different states. If the function throws, the node reports
  // NodeEvent::kNote, and does not compare this instance until it restarts.
  virtual std::uint64_t hash() { return 0; }
  // Begins to compute the hash, for state machines whose hash() takes long. Like snapshot(), this
  // call does only what must happen before the next command. By default, it returns an empty
  // function, and the node calls hash() instead.
  virtual FinishHash begin_hash();

  // Returns the version of this state machine, which the node reports to the other members. A
  // command can require a version (RequestOptions::min_version, docs/library/upgrades.md).
  [[nodiscard]] virtual std::uint32_t version() const noexcept { return 0; }
};

}  // namespace quorate
