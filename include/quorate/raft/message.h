// Message: the messages between the members of a group. Each type of message is a struct.
//
// A Message contains its sender, its receiver and the sender's term. Each request gets exactly one
// answer, which may be a refusal. A notice gets none. `kName` and `fields` are for logs and tests;
// codec.h encodes messages.
//
// Numbers in comments refer to sections of the Raft paper, or of the dissertation if that is named.
#pragma once

#include <concepts>
#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

#include "quorate/export.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/clock.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/types.h"

namespace quorate::raft {

// How the receiver reacts to a message.
enum class MessageClass : std::uint8_t {
  kRequest,  // the receiver sends an answer
  kAnswer,   // the receiver matches the answer with its request
  kNotice,   // the receiver sends nothing
};

// Asks whether the receiver would vote for the sender in `candidate_term` (PreVote; dissertation,
// 9.6). Neither member changes its term or vote. The reply echoes `attempt`, so that the sender can
// ignore replies to earlier attempts.
struct PreVote {
  static constexpr std::string_view kName = "pre-vote";
  static constexpr MessageClass kClass = MessageClass::kRequest;
  Term candidate_term;
  LogPosition last;
  std::uint64_t attempt = 0;
  void fields(auto&& show) const {
    show("candidate_term", candidate_term);
    show("last", last);
    show("attempt", attempt);
  }
  friend bool operator==(const PreVote&, const PreVote&) = default;
};

// The reply to a PreVote.
struct PreVoteAnswer {
  static constexpr std::string_view kName = "pre-vote-answer";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  Term candidate_term;
  std::uint64_t attempt = 0;
  bool granted = false;
  void fields(auto&& show) const {
    show("granted", granted);
    show("candidate_term", candidate_term);
    show("attempt", attempt);
  }
  friend bool operator==(const PreVoteAnswer&, const PreVoteAnswer&) = default;
};

// Requests a vote in Message::term (5.2). If `handover` is set, the leader has requested this
// election, and the receiver may grant its vote even if it still hears the leader (dissertation,
// 3.10).
struct RequestVote {
  static constexpr std::string_view kName = "request-vote";
  static constexpr MessageClass kClass = MessageClass::kRequest;
  LogPosition last;
  bool handover = false;
  void fields(auto&& show) const {
    show("last", last);
    show("handover", handover);
  }
  friend bool operator==(const RequestVote&, const RequestVote&) = default;
};

// The reply to a RequestVote.
struct VoteAnswer {
  static constexpr std::string_view kName = "vote-answer";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  bool granted = false;
  void fields(auto&& show) const { show("granted", granted); }
  friend bool operator==(const VoteAnswer&, const VoteAnswer&) = default;
};

// Replicates the entries after `prev` (5.3). `entries` may be empty.
struct Append {
  static constexpr std::string_view kName = "append";
  static constexpr MessageClass kClass = MessageClass::kRequest;
  LogPosition prev;
  Index commit;
  Round round;
  std::vector<Entry> entries;
  void fields(auto&& show) const {
    show("prev", prev);
    show("entries", entries);
    show("commit", commit);
    show("round", round);
  }
  friend bool operator==(const Append&, const Append&) = default;
};

// Accepts an Append. The follower's log equals the leader's log up to `match`, and is durable up to
// this index.
struct AppendAccepted {
  static constexpr std::string_view kName = "append-accepted";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  Index match;
  Round round;
  void fields(auto&& show) const {
    show("match", match);
    show("round", round);
  }
  friend bool operator==(const AppendAccepted&, const AppendAccepted&) = default;
};

// Rejects an Append, because the follower's log has no entry that matches `prev`. `runs` contains
// the terms of the follower's log, from `last` downwards. With them, one rejection usually shows
// the leader the last common entry. If more than kMaxRuns terms conflict, several are necessary.
struct AppendRejected {
  static constexpr std::string_view kName = "append-rejected";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  static constexpr std::size_t kMaxRuns = 64;
  Index prev;  // the `prev` of the Append
  Index last;  // the lower one of `prev` and the last index of the follower's log
  std::vector<TermRun> runs;
  Round round;
  void fields(auto&& show) const {
    show("prev", prev);
    show("last", last);
    show("runs", runs);
    show("round", round);
  }
  friend bool operator==(const AppendRejected&, const AppendRejected&) = default;
};

// Shows a follower that the leader is alive, and contains the commit index.
struct Heartbeat {
  static constexpr std::string_view kName = "heartbeat";
  static constexpr MessageClass kClass = MessageClass::kRequest;
  Index commit;  // at most the last index that the receiver has acknowledged
  Round round;
  void fields(auto&& show) const {
    show("commit", commit);
    show("round", round);
  }
  friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};

// The reply to a Heartbeat.
struct HeartbeatAnswer {
  static constexpr std::string_view kName = "heartbeat-answer";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  Round round;
  void fields(auto&& show) const { show("round", round); }
  friend bool operator==(const HeartbeatAnswer&, const HeartbeatAnswer&) = default;
};

// Replaces the log of the receiver by a snapshot (7). The application sends the content of the
// snapshot separately. The receiver's application passes this message to its core when the content
// is complete and durable.
struct InstallSnapshot {
  static constexpr std::string_view kName = "install-snapshot";
  static constexpr MessageClass kClass = MessageClass::kRequest;
  SnapshotMeta snapshot;
  Round round;
  void fields(auto&& show) const {
    show("snapshot", snapshot);
    show("round", round);
  }
  friend bool operator==(const InstallSnapshot&, const InstallSnapshot&) = default;
};

// The reply to an InstallSnapshot: the snapshot is installed, or was not needed. The follower's
// log is durable up to `match`.
struct SnapshotAccepted {
  static constexpr std::string_view kName = "snapshot-accepted";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  Index match;
  Round round;
  void fields(auto&& show) const {
    show("match", match);
    show("round", round);
  }
  friend bool operator==(const SnapshotAccepted&, const SnapshotAccepted&) = default;
};

// Refuses a request from an older term. Message::term of this answer is the newer term.
struct StaleTerm {
  static constexpr std::string_view kName = "stale-term";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  void fields(auto&&) const {}
  friend bool operator==(const StaleTerm&, const StaleTerm&) = default;
};

// Refuses a request for now, for example because the follower is still installing a snapshot.
struct TryLater {
  static constexpr std::string_view kName = "try-later";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  Round round;
  void fields(auto&& show) const { show("round", round); }
  friend bool operator==(const TryLater&, const TryLater&) = default;
};

// Requests that the receiver starts an election immediately (dissertation, 3.10).
struct TimeoutNow {
  static constexpr std::string_view kName = "timeout-now";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  void fields(auto&&) const {}
  friend bool operator==(const TimeoutNow&, const TimeoutNow&) = default;
};

// Identifies a batch of reads at a follower. The run id (Options::run_id) distinguishes it from
// batches before a restart.
struct ReadTag {
  std::uint64_t run_id = 0;
  std::uint64_t batch = 0;
  friend bool operator==(const ReadTag&, const ReadTag&) = default;
};

// Requests an index from the leader, so that a follower can answer reads (dissertation, 6.4).
struct ReadIndex {
  static constexpr std::string_view kName = "read-index";
  static constexpr MessageClass kClass = MessageClass::kRequest;
  ReadTag tag;
  bool lease = false;  // the leader may answer from its lease
  void fields(auto&& show) const {
    show("run_id", tag.run_id);
    show("batch", tag.batch);
    show("lease", lease);
  }
  friend bool operator==(const ReadIndex&, const ReadIndex&) = default;
};

// The reply to a ReadIndex.
struct ReadIndexAnswer {
  static constexpr std::string_view kName = "read-index-answer";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  ReadTag tag;
  Index index;  // a state machine that has applied this index may answer the reads
  void fields(auto&& show) const {
    show("run_id", tag.run_id);
    show("batch", tag.batch);
    show("index", index);
  }
  friend bool operator==(const ReadIndexAnswer&, const ReadIndexAnswer&) = default;
};

// Refuses a ReadIndex, because its receiver does not lead or cannot answer now.
struct ReadIndexRefused {
  static constexpr std::string_view kName = "read-index-refused";
  static constexpr MessageClass kClass = MessageClass::kAnswer;
  ReadTag tag;
  void fields(auto&& show) const {
    show("run_id", tag.run_id);
    show("batch", tag.batch);
  }
  friend bool operator==(const ReadIndexRefused&, const ReadIndexRefused&) = default;
};

// Makes a follower quiescent (Options::quiesce_after). If the follower's log does not end at
// `last`, the follower sends Wake instead.
struct Quiesce {
  static constexpr std::string_view kName = "quiesce";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  LogPosition last;
  void fields(auto&& show) const { show("last", last); }
  friend bool operator==(const Quiesce&, const Quiesce&) = default;
};

// Wakes a quiescent member.
struct Wake {
  static constexpr std::string_view kName = "wake";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  void fields(auto&&) const {}
  friend bool operator==(const Wake&, const Wake&) = default;
};

// Notifies the receiver that it was removed from the group. `as_of` is the position of a committed
// entry. The configuration in effect there no longer contains the receiver.
struct Removed {
  static constexpr std::string_view kName = "removed";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  LogPosition as_of;
  void fields(auto&& show) const { show("as_of", as_of); }
  friend bool operator==(const Removed&, const Removed&) = default;
};

// Requests that a follower tests how fast the group could commit without its leader, whose commands
// are delayed (Options::persist_timeout). The follower reports only a test that has passed.
struct SpeedTest {
  static constexpr std::string_view kName = "speed-test";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  std::uint64_t bytes = 0;  // the size of the largest TestWrite
  Duration limit{0};        // the test fails if a write takes longer
  void fields(auto&& show) const {
    show("bytes", bytes);
    show("limit", limit);
  }
  friend bool operator==(const SpeedTest&, const SpeedTest&) = default;
};

// One write of a speed test, which the application should send over the same connection as an
// Append. The receiver syncs its disk, and sends TestWriteDone, unless it refuses entries now.
// Without padding, the message only measures a round trip, and needs no sync.
struct TestWrite {
  static constexpr std::string_view kName = "test-write";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  std::uint64_t id = 0;
  Bytes padding;
  void fields(auto&& show) const {
    show("id", id);
    show("padding", padding);
  }
  friend bool operator==(const TestWrite&, const TestWrite&) = default;
};

// Confirms the TestWrite with this id. If the write had padding, so has this message, because a
// leader must also be able to receive commands.
struct TestWriteDone {
  static constexpr std::string_view kName = "test-write-done";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  std::uint64_t id = 0;
  Bytes padding = {};
  void fields(auto&& show) const {
    show("id", id);
    show("padding", padding);
  }
  friend bool operator==(const TestWriteDone&, const TestWriteDone&) = default;
};

// Reports to the leader that all writes of a speed test were fast enough.
struct SpeedTestPassed {
  static constexpr std::string_view kName = "speed-test-passed";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  std::uint64_t bytes = 0;  // the size of the largest write
  Duration slowest{0};      // the time of the slowest write
  Duration round_trip{0};   // the shortest round trip between the sender and the leader
  void fields(auto&& show) const {
    show("bytes", bytes);
    show("slowest", slowest);
    show("round_trip", round_trip);
  }
  friend bool operator==(const SpeedTestPassed&, const SpeedTestPassed&) = default;
};

// What the commands of a slow leader have waited for.
enum class Symptom : std::uint8_t {
  kSlowDisk,         // the leader's own disk
  kSlowReplication,  // the acknowledgements of the followers
  kLateTimers,       // the leader's process, which did not run in time
  kSlowForwarding,   // the link from a follower that has forwarded them
};
// Returns `disk`, `replication`, `cpu` or `forwarding`.
QUORATE_API const char* describe(Symptom symptom);

// Notifies the members that the leader steps down, because the others are faster without it.
struct SlowLeader {
  static constexpr std::string_view kName = "slow-leader";
  static constexpr MessageClass kClass = MessageClass::kNotice;
  Symptom symptom = Symptom::kSlowDisk;
  Duration delay{0};       // how long commands have waited
  Duration test_write{0};  // the slowest write of the speed test
  // The number of slow leaders that have handed over lately, including this one. It is 0 if this
  // leader was blocked, because such handovers do not count.
  std::uint64_t handovers = 0;
  NodeId follower = {};  // with kSlowForwarding, the other end of the link
  void fields(auto&& show) const {
    show("symptom", symptom);
    show("delay", delay);
    show("test_write", test_write);
    show("handovers", handovers);
    show("follower", follower);
  }
  friend bool operator==(const SlowLeader&, const SlowLeader&) = default;
};

// The content of a message.
using MessageBody =
    std::variant<PreVote, PreVoteAnswer, RequestVote, VoteAnswer, Append, AppendAccepted,
                 AppendRejected, Heartbeat, HeartbeatAnswer, InstallSnapshot, SnapshotAccepted,
                 StaleTerm, TryLater, TimeoutNow, ReadIndex, ReadIndexAnswer, ReadIndexRefused,
                 Quiesce, Wake, Removed, SpeedTest, TestWrite, TestWriteDone, SpeedTestPassed,
                 SlowLeader>;

// A message between two members.
struct Message {
  NodeId from;
  NodeId to;
  Term term;  // the term of the sender
  MessageBody body;

  friend bool operator==(const Message&, const Message&) = default;
};

// Returns the class and the name of a type of message.
QUORATE_API MessageClass message_class(const MessageBody& body);
QUORATE_API std::string_view message_name(const MessageBody& body);

// Returns, for example, `append -> n2 prev=7/3 entries=2 commit=6`.
QUORATE_API std::string describe(const Message& message);

}  // namespace quorate::raft
