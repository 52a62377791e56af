// NodeEvent: reports what happens inside a node, for logs, metrics and alerts. An application does
// not have to react to any event.
#pragma once

#include <cstdint>
#include <string>

#include "quorate/export.h"
#include "quorate/types.h"

namespace quorate {

// The role of a node in a group.
enum class Role : std::uint8_t {
  kFollower,      // replicates the log of the leader, if there is one
  kPreCandidate,  // asks whether it would win an election
  kCandidate,     // asks for votes
  kLeader,        // was elected by a majority
};
QUORATE_API const char* describe(Role role);

struct NodeEvent {
  // The kinds of events.
  enum class Kind : std::uint8_t {
    kRole,               // the role of this node changed, see `role` and `term`
    kLeader,             // `node` leads the group now, or no leader is known
    kSnapshotMade,       // a snapshot was written
    kSnapshotInstalled,  // a snapshot from the leader replaced this node's log
    kRemoved,            // this node was removed from the group
    // This node takes no part in the group, and serves no reads. If it can repair its log, the
    // event kRepaired follows. Otherwise, `text` gives the cause and the fix.
    kFenced,
    kRepaired,            // the lost entries were fetched from other members
    kPeerUp,              // `node` is reachable
    kPeerDown,            // `node` is not reachable
    kDiskFull,            // the disk is full: proposals are refused
    kDiskHasSpace,        // the disk has free space again
    kDiskFailed,          // the disk has failed: this node no longer takes part in any group
    kStateMachineFailed,  // the state machine failed; `text` has the reason and the fix
    kInternalError,       // a bug in Quorate: this node no longer takes part in the group
    kDiverged,            // the state machines of this node and of `node` have different states
    kNote,                // other information for an operator
    // This node leads in `term`, and has applied all entries of earlier leaders. Work that only the
    // leader may do can begin now. It must stop at the next kRole event.
    kLeaderReady,
    kMembers,    // the members have changed; Group::status() returns the new ones
    kQuiescent,  // the group is idle, and sends no heartbeats (NodeOptions::quiesce_after)
    kAwake,      // the group is no longer quiescent
    // The leader `node` has handed over, because the other members commit much faster without it.
    // `text` has the symptom, the measured delays and, if one link is bad, its other end
    // (docs/library/troubleshooting.md#a-slow-leader).
    kSlowLeader,
    // The state machine has applied nothing for five seconds, or lags so far that this replica
    // accepts no more entries (docs/library/troubleshooting.md#a-state-machine-is-slow-or-hangs).
    kStalled,
    kCaughtUp,  // the state machine has caught up after kStalled
  };
  Kind kind = Kind::kNote;
  GroupId group;  // 0 if the event is about the whole node
  NodeId node;    // the leader, the peer, or the node whose log is being repaired
  Role role = Role::kFollower;
  Term term;
  // For kDiverged: the first entry after which the members compared their states and found a
  // difference. `text` names the last entry after which the states were equal. A command after that
  // entry, up to `index`, caused the difference (NodeOptions::compare_every).
  Index index;
  std::string text;  // a human-readable description; never empty
};
QUORATE_API const char* describe(NodeEvent::Kind kind);
// Returns a line for a log, such as `group 1: leader: n2 leads in term 3`.
QUORATE_API std::string describe(const NodeEvent& event);

}  // namespace quorate
