// Output: the work that the core has for the application. The application owns this object and
// reuses it, so that no memory is allocated in steady state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "quorate/export.h"
#include "quorate/outcome.h"
#include "quorate/raft/clock.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "quorate/raft/types.h"

namespace quorate::raft {

// The changes that must become durable in one write. The application makes them in the order of the
// fields, executes the writes in the order of their numbers, and reports each write with the event
// Persisted. If `number` is 0, there is nothing to write.
struct Persist {
  WriteNumber number;
  std::optional<HardState> hard_state;
  // A snapshot from the leader, whose files are durable already. It replaces the whole log: the new
  // log is empty, and begins after the snapshot. When this write is durable,
  // Output::restore_snapshot follows.
  std::optional<SnapshotMeta> received_snapshot;
  // A snapshot that this member has taken. Its files are durable, so only this record is written.
  std::optional<SnapshotMeta> taken_snapshot;
  // Entries to append. The application first removes all existing entries from the first new index
  // on.
  std::vector<Entry> entries;
  // Entries up to this index may be deleted.
  std::optional<Index> compact;
};

// A message that the application must not send until the write with the number `after` is durable.
struct DeferredMessage {
  WriteNumber after;
  Message message;

  DeferredMessage() = default;
  DeferredMessage(WriteNumber write, Message held) : after(write), message(std::move(held)) {}
  // Constructs the message in place, which saves a copy for every acknowledgement.
  template <class Body>
  DeferredMessage(WriteNumber write, NodeId from, NodeId to, Term term, Body body)
      : after(write), message{from, to, term, std::move(body)} {}
};

// The command or the membership change is in the leader's log at this position. It has succeeded
// when an entry with this index and this term is applied. It has failed when an entry with this
// index and another term is applied. Until then, its outcome is unknown.
struct Appended {
  LogPosition position;
  std::size_t count = 1;  // the number of appended commands, which have consecutive indexes
};
// The read may be answered by a state machine that has applied `index`.
struct ReadReady {
  Index index;
};
// The transfer has succeeded: the target leads.
struct TransferDone {};
// The leader has asked the target to campaign. The target did not win in time, or another member
// was elected. The target may still win.
struct TransferUnconfirmed {};
// The request had no effect.
struct Refused {
  Refusal refusal = Refusal::kNotLeader;
  NodeId leader;  // kNoNode if unknown
  std::string detail;
};
// The response to a request. Each request gets exactly one.
struct Answer {
  RequestId id;
  std::variant<Appended, ReadReady, TransferDone, TransferUnconfirmed, Refused> outcome;
};
QUORATE_API std::string describe(const Answer& answer);

// Requests entries that are no longer in memory. The application reads the entries from `first` to
// `last` from its log, or only the first ones if all of them exceed `max_bytes`, but at least one.
// It passes them to the core with the event EntriesLoaded.
struct LoadEntries {
  NodeId reader;  // the peer that needs the entries, or this member for its own state machine
  Index first;
  Index last;
  std::uint64_t max_bytes = 0;
};

// A change in the state of this member, for logs and metrics. An application only has to react to
// kRemoved.
enum class StateChange : std::uint8_t {
  kBecameFollower,       // with a known leader, or without one
  kBecamePreCandidate,   // starts a PreVote
  kBecameCandidate,      // starts an election
  kBecameLeader,         // won an election
  kSteppedDownNoQuorum,  // a majority did not answer (Options::check_quorum)
  kSteppedDownSlow,      // the others are faster without this leader (Status::slow_leader)
  kSteppedDownRemoved,   // the committed configuration does not have the leader as a voter
  kTruncated,            // uncommitted entries were replaced
  kSnapshotInstalled,    // a snapshot from the leader replaced the log
  kRemoved,              // this member is no longer in the group, and may be deleted
  kBecameQuiescent,      // the group is idle (Options::quiesce_after)
  kWokeUp,               // the group is no longer quiescent
  kLeaderWasSlow,        // another member has stepped down as slow (Status::slow_leader)
  kSlowLeaderStays,      // this leader is slow, but waits for the end of Options::handover_backoff
};
QUORATE_API const char* describe(StateChange what);

// The work for the application. raft.h shows how to use it.
struct QUORATE_API Output {
  Persist persist;
  std::vector<Message> send_now;  // messages that need not wait for the write in `persist`
  std::vector<DeferredMessage> send_after_persist;
  std::vector<Answer> answers;
  // Work for the state machine. It first restores the snapshot, if there is one, and then applies
  // the entries. The application reports both with the event Applied.
  std::optional<SnapshotMeta> restore_snapshot;
  std::vector<Entry> committed;
  std::vector<LoadEntries> entries_to_load;
  std::vector<StateChange> state_changes;
  // The application must pass a Tick at this time, unless a later collect() has changed it.
  Instant wake_at = kNever;

  // Returns whether there is no work and no state change.
  [[nodiscard]] bool empty() const;
  // Removes everything, but keeps the memory for reuse.
  void clear();
  // Takes back a message that the application has moved out and sent, to reuse its memory.
  void give_back(Message message);
  // Internal: returns an empty vector, with memory from an earlier use if possible.
  std::vector<Entry> take_spare();

 private:
  std::vector<std::vector<Entry>> spares_;
};

QUORATE_API std::string describe(const LoadEntries& read);
QUORATE_API std::string describe(const Persist& persist);

}  // namespace quorate::raft
