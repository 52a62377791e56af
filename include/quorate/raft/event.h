// Event: everything that an application can pass to Raft::step().
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "quorate/export.h"
#include "quorate/outcome.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/clock.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/message.h"
#include "quorate/raft/types.h"
#include "quorate/result.h"

namespace quorate::raft {

// ---- Time and network

// Time has passed. The application must pass a Tick at Output::wake_at at the latest.
struct Tick {};
// A message has arrived.
struct Received {
  Message message;
};
// A message to this peer may be lost, for example because a connection broke. The leader probes the
// peer and repeats missing entries. If the peer is the leader, a follower campaigns sooner, but not
// before Options::election_timeout has passed without a message of the leader.
struct Unreachable {
  NodeId peer;
};
// The files of a snapshot did not reach the peer.
struct SnapshotFailed {
  NodeId peer;
};
// For applications that forward commands to the leader: the commands of this follower have been on
// their way for `delay`, and have not arrived. The application repeats the event while they wait.
// Without it, a leader that only fails to receive commands seems idle, and stays
// (Options::persist_timeout).
struct ForwardingDelayed {
  NodeId follower;
  Duration delay{0};
  std::uint64_t bytes = 0;  // the size of the commands
};

// ---- Requests. Each gets exactly one Answer with its id.

// Appends a command to the log, and then the commands in `following`, each as its own entry. Only
// the leader accepts them. If they don't all fit into its log, it appends the first ones
// (Appended::count).
struct Propose {
  RequestId id;
  Bytes payload;
  NodeId waiting_peer = kNoNode;  // the peer whose client waits, if that peer forwarded the command
  std::span<const Bytes> following = {};  // must be valid only during Raft::step()
};
// Changes the members to `target`. One request may change any number of voters and learners.
// Requires: `old_voters` is empty.
struct ChangeMembership {
  RequestId id;
  Configuration target;
};
// Makes another voter the leader.
struct TransferLeadership {
  RequestId id;
  NodeId target;
};
// Requests an index for a read. Any state machine that has applied this index may answer the read.
struct Read {
  RequestId id;
  ReadKind kind = ReadKind::kLinearizable;  // not kLocal, which needs no index
};

// ---- Completed work from an Output. Raft::advance() reports Persisted and Applied automatically.

// The write with this number and all earlier writes are durable.
struct Persisted {
  WriteNumber number;
};
// The state machine has applied all entries up to `index`, or has restored a snapshot of them.
struct Applied {
  Index index;
};
// The response to one LoadEntries: at least one entry, from `first` on, or an error. If step()
// refuses the entries, the application must respond again, with the error that step() has returned.
struct EntriesLoaded {
  NodeId reader;
  Index first;
  Result<std::vector<Entry>> entries;
};
// A snapshot of the state machine at `index` is durable. The log may be compacted. Requires:
// `index` is applied.
struct SnapshotTaken {
  Index index;
};

// ---- Decisions of the application

// Wakes a quiescent group, because the connection to its leader is lost.
struct WakeUp {};
// Another member has a snapshot that ends at `last`, so all entries up to `last` are committed.
struct CommittedElsewhere {
  LogPosition last;
};
// Starts an election now.
struct Campaign {};
// Stops the member. It refuses all pending and later requests with Refusal::kShutDown, and sends no
// more messages to its peers.
struct Stop {};

// Everything that can happen to a member. Raft::step() takes one event at a time.
using Event =
    std::variant<Tick, Received, Unreachable, SnapshotFailed, ForwardingDelayed, Propose,
                 ChangeMembership, TransferLeadership, Read, Persisted, Applied, EntriesLoaded,
                 SnapshotTaken, WakeUp, CommittedElsewhere, Campaign, Stop>;

QUORATE_API std::string describe(const Event& event);

}  // namespace quorate::raft
