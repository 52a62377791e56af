// A stopped replica takes no part in Raft, so it never learns that the group has removed it. Before
// its node deletes its log, the node asks the leader instead. Until the removal is committed, the
// group may rely on the entries that the replica has acknowledged.
#pragma once

#include <functional>
#include <set>

#include "runtime/runtime.h"

namespace quorate {

// Lets the runtime answer the requests of other nodes.
void serve_removal_confirmations(Runtime& runtime);

// Asks these nodes whether the group has committed the removal of this node. Passes true to `done`
// if the leader is among them, and confirms it.
void confirm_removal(Runtime& runtime, GroupId group, const std::set<NodeId>& nodes,
                     const std::function<void(bool is_removed)>& done);

}  // namespace quorate
