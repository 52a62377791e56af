// Before a node deletes the log of a group, it asks the leader whether it is still a member. Its
// own replica may not know: it may have stopped or restarted, or may not have heard yet that it was
// added. Until a removal is committed, the group may rely on the entries that the replica has
// acknowledged.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "runtime/runtime.h"

namespace quorate {

// The leader's answer to whether its committed configuration contains a node.
struct ConfirmedMembership {
  enum class Verdict : std::uint8_t {
    kUnknown,  // no leader has answered, or a membership change is in progress
    kMember,
    kRemoved,
  };
  Verdict verdict = Verdict::kUnknown;
  LogPosition at = {};  // the last committed entry at this time
};

// Lets the runtime answer the requests of other nodes.
void serve_removal_confirmations(Runtime& runtime);

// Asks these nodes whether this node is a member of the group, and passes the leader's answer to
// `done`. Requires: there is at least one node.
void confirm_removal(Runtime& runtime, GroupId group, const std::set<NodeId>& nodes,
                     const std::function<void(const ConfirmedMembership&)>& done);

}  // namespace quorate
