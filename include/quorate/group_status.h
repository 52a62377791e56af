// GroupStatus: the state of one group on this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "quorate/event.h"
#include "quorate/export.h"
#include "quorate/options.h"
#include "quorate/types.h"

namespace quorate {

// The log of a member, as far as the leader knows it.
struct PeerProgress {
  NodeId node;
  Index match;         // the member's log equals the leader's log up to here
  bool voter = false;  // false for a learner
};

// Whether a group works on this node.
enum class Health : std::uint8_t {
  kHealthy,  // this node takes part in the group
  kFenced,   // this node takes no part, and must be repaired or replaced (see `health_detail`)
  kStateMachineFailed,  // the state machine has failed (see `health_detail`)
  kDiskFailed,          // the disk has failed, which affects all groups of the node
  kInternalError,       // a bug in Quorate has stopped the group on this node
  kStalled,             // the state machine hangs or is too slow; this ends when it keeps up again
  kDiskFull,            // there is no space for the log, or for a snapshot that this replica needs
};
QUORATE_API const char* describe(Health health);

// The state of a group on this node.
struct GroupStatus {
  GroupId group;
  Health health = Health::kHealthy;
  std::string health_detail;  // what happened, if `health` is not kHealthy
  Role role = Role::kFollower;
  NodeId leader;  // kNoNode if unknown
  Term term;
  Index committed;         // entries up to here are committed, and cannot be lost
  Index applied;           // entries up to here are applied on this node
  Index last;              // the end of this node's log, committed or not
  Index snapshot;          // the newest snapshot covers entries up to here
  bool quiescent = false;  // the group is quiescent: it has no work and sends no heartbeats
  bool removed = false;    // this node was removed from the group
  // The first entry after which a comparison found that this node and another member have different
  // states. 0 if no difference was found. See NodeOptions::compare_every.
  Index diverged_at;
  // The highest version that a command has needed so far. Older binaries cannot run this group.
  std::uint32_t version = 0;
  // The highest version that commands can use now: the lowest one that the members have reported to
  // this node. It equals `version` while a member is unreachable. Witnesses do not count.
  std::uint32_t available_version = 0;

  // The configuration in effect, and the index of its entry. While the voters change, `old_voters`
  // is not empty, and each decision needs a majority of `voters` and a majority of `old_voters`.
  Index configuration_index;
  std::vector<NodeId> voters;
  std::vector<NodeId> old_voters;
  std::vector<NodeId> learners;
  std::vector<Member> members;      // all members, with their addresses
  std::vector<PeerProgress> peers;  // only at the leader
};
QUORATE_API std::string describe(const GroupStatus& status);

}  // namespace quorate
