// Step: one event in a simulated cluster, as a value with a text form. Transcripts consist of
// steps. The explorer and the random walks print the steps that lead to a violation, so that it can
// be replayed.
//
//   deliver 1->2 append          delivers the oldest append from 1 to 2 (`*`: any node)
//   deliver 1->2 append x9f3a    delivers the message with this fingerprint (see Pick)
//   duplicate 1->2               delivers a message, which also stays in flight
//   drop 1->2                    loses a message
//   tick 1                       sets the clock of 1 to the time at which it wants to be woken
//   advance 1 300ms              lets 300 ms pass at 1 (`all`: at every node)
//   persist 1, apply 1           completes the oldest write, or applies the oldest batch
//   fetch 1, fetch 1 fails       loads the oldest requested entries from the disk, or fails
//   crash 1, crash 1 keep=2      loses the memory and all outstanding writes, or keeps 2 of them
//   restart 1                    starts the node with the data on its disk
//   propose 1 x                  sends a request (`id=7`: with this number; `bytes=300`: with a
//                                payload of 300 bytes)
//   read 1, read 1 lease
//   change 1 {1,2,3}+{4}
//   transfer 1->2
//   snapshot 1                   takes a snapshot of the state machine
//   snapshot-failed 1->2         notifies 1 that its snapshot has not reached 2
//   unreachable 1->2             notifies 1 that its messages to 2 are lost
//   campaign 1, wake 1, stop 1   passes this event to the core
//   impostor 1->2                delivers a heartbeat in which 1 claims to lead the term of 2;
//                                only a bug would send it
//
// `@1500 tick 1` sets the clock of the node to 1500 microseconds before the step.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/result.h"
#include "base/time.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/types.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate::sim {

// Pick: selects the oldest message in flight from `from` to `to` (kNoNode: any node) of this kind
// (empty: any kind). If `fingerprint` is not 0, the message must also have this fingerprint: that
// of the whole message (InFlight::fingerprint), or the one without numbers that change when an
// earlier message is left out (InFlight::name).
struct Pick {
  NodeId from;
  NodeId to;
  std::string kind;
  std::uint64_t fingerprint = 0;
  friend bool operator==(const Pick&, const Pick&) = default;
};

struct Deliver {
  Pick pick;
  friend bool operator==(const Deliver&, const Deliver&) = default;
};
struct Duplicate {
  Pick pick;
  friend bool operator==(const Duplicate&, const Duplicate&) = default;
};
struct Drop {
  Pick pick;
  friend bool operator==(const Drop&, const Drop&) = default;
};
struct TickNode {
  NodeId node;
  friend bool operator==(const TickNode&, const TickNode&) = default;
};
// Lets time pass at one node, or at all running nodes if `node` is kNoNode.
struct Advance {
  NodeId node;
  Duration by{};
  friend bool operator==(const Advance&, const Advance&) = default;
};
struct FinishWrite {
  NodeId node;
  friend bool operator==(const FinishWrite&, const FinishWrite&) = default;
};
struct FinishApply {
  NodeId node;
  friend bool operator==(const FinishApply&, const FinishApply&) = default;
};
struct FinishRead {
  NodeId node;
  bool fails = false;
  friend bool operator==(const FinishRead&, const FinishRead&) = default;
};
struct Crash {
  NodeId node;
  std::uint32_t writes_kept = 0;
  friend bool operator==(const Crash&, const Crash&) = default;
};
struct Restart {
  NodeId node;
  friend bool operator==(const Restart&, const Restart&) = default;
};
struct ProposeAt {
  NodeId node;
  RequestId id;
  std::string payload;
  friend bool operator==(const ProposeAt&, const ProposeAt&) = default;
};
struct ReadAt {
  NodeId node;
  RequestId id;
  bool lease = false;
  friend bool operator==(const ReadAt&, const ReadAt&) = default;
};
struct ChangeAt {
  NodeId node;
  RequestId id;
  Configuration target;
  friend bool operator==(const ChangeAt&, const ChangeAt&) = default;
};
struct TransferAt {
  NodeId node;
  RequestId id;
  NodeId target;
  friend bool operator==(const TransferAt&, const TransferAt&) = default;
};
struct SnapshotAt {
  NodeId node;
  friend bool operator==(const SnapshotAt&, const SnapshotAt&) = default;
};
struct CampaignAt {
  NodeId node;
  friend bool operator==(const CampaignAt&, const CampaignAt&) = default;
};
struct UnreachableAt {
  NodeId node;
  NodeId peer;
  friend bool operator==(const UnreachableAt&, const UnreachableAt&) = default;
};
struct WakeAt {
  NodeId node;
  friend bool operator==(const WakeAt&, const WakeAt&) = default;
};
struct StopAt {
  NodeId node;
  friend bool operator==(const StopAt&, const StopAt&) = default;
};
struct SnapshotFailedAt {
  NodeId node;
  NodeId peer;
  friend bool operator==(const SnapshotFailedAt&, const SnapshotFailedAt&) = default;
};
struct Impostor {
  NodeId peer;
  NodeId node;
  friend bool operator==(const Impostor&, const Impostor&) = default;
};

using Action =
    std::variant<Deliver, Duplicate, Drop, TickNode, Advance, FinishWrite, FinishApply, FinishRead,
                 Crash, Restart, ProposeAt, ReadAt, ChangeAt, TransferAt, SnapshotAt, CampaignAt,
                 UnreachableAt, WakeAt, StopAt, SnapshotFailedAt, Impostor>;

struct Step {
  // Before the action, the clock of the node advances to this time, unless it is later already.
  std::optional<Instant> at;
  Action action;
  friend bool operator==(const Step&, const Step&) = default;
};

// Returns one line without a newline, which parse_step() converts back to the same value.
std::string to_text(const Step& step);
// Parses one line. The error names the wrong word and the expected one.
Result<Step> parse_step(std::string_view line);

// Convert durations such as `300ms`, `2s` and `1500us`.
std::string to_text(Duration duration);
Result<Duration> parse_duration(std::string_view text);
// Parses configurations such as `{1,2,3}` and `{1,2}+{7}`, as describe() prints them.
Result<Configuration> parse_configuration(std::string_view text);
// Parses a number without a sign. Returns nullopt if the text contains anything else.
std::optional<std::uint64_t> parse_number(std::string_view text);

}  // namespace quorate::sim
