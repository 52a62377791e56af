// BasicStatus and Status: the state of a member, for applications, logs and tests.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/event.h"
#include "quorate/export.h"
#include "quorate/raft/clock.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "quorate/types.h"

namespace quorate::raft {

// The state of a member, but not of its peers. Creating it allocates no memory.
struct BasicStatus {
  NodeId id;
  Role role = Role::kFollower;
  Term term;
  NodeId vote;     // the member that got this member's vote in `term`
  NodeId leader;   // kNoNode if unknown
  Index base;      // the log begins after this index
  Index snapshot;  // the newest snapshot covers entries up to here
  Index applied;   // the state machine has applied entries up to here
  Index committed;
  Index stable;               // entries up to here are durable in this member's log
  LogPosition last;           // the last entry of the log
  Index configuration_index;  // the index of the latest configuration
  bool joint = false;         // a membership change is in progress
  bool quiescent = false;     // the group is quiescent (Options::quiesce_after)
  bool removed = false;       // this member is no longer in the group
  bool restoring = false;     // the state machine restores a snapshot
  bool stopped = false;       // the application has passed the event Stop
  HardState durable;          // the term and the vote that are on disk

  bool operator==(const BasicStatus&) const = default;
};

// How a leader sends entries to a peer.
enum class ProgressState : std::uint8_t {
  kProbe,      // one message at a time, until the leader knows where the logs agree
  kReplicate,  // several messages without waiting for answers
  kSnapshot,   // none, because the peer receives a snapshot
};
QUORATE_API const char* describe(ProgressState pace);

// The state of a peer, as the leader knows it.
struct PeerStatus {
  NodeId id;
  ProgressState pace = ProgressState::kProbe;
  Index match;               // the peer's log equals the leader's log up to here
  Index next;                // the next entry to send
  std::size_t inflight = 0;  // messages that are not acknowledged
  bool voter = false;
  std::optional<Index> applied = Index{};  // see Raft::set_applied_by()
};

// The last leader that has stepped down because it was slow.
struct SlowLeaderRecord {
  NodeId leader;
  Term term;
  SlowLeader notice;
  Instant at;                  // when this member has learned of it
  Instant backoff_until = {};  // see Options::handover_backoff
};

// The whole state of a member.
struct Status {
  BasicStatus at;
  Configuration configuration;
  std::vector<PeerStatus> peers;  // only at the leader
  std::size_t pending_reads = 0;
  std::size_t pending_writes = 0;  // writes that are not durable yet
  std::uint64_t uncommitted_bytes = 0;
  bool transferring = false;
  std::optional<SlowLeaderRecord> slow_leader;
};

// Returns, for example, `n1 leader t4 log=3..9 commit=7 applied=7`.
QUORATE_API std::string describe(const BasicStatus& status);
QUORATE_API std::string describe(const Status& status);

}  // namespace quorate::raft
