// Side groups: two more groups on all nodes of a simulated cluster, which compete with the main
// group for the appliers and the budgets. They write so often that a node usually needs their
// snapshots after a fault. The first one takes snapshots, and the second one is flushed instead.
//
// Each node also has a group whose other members never run it, so it has no quorum. Its commands
// exceed the node's room for waiting commands many times.
#pragma once

#include <array>

#include "env/sim/world.h"
#include "lab/sim/runtime/group_faults.h"
#include "runtime/runtime.h"

namespace quorate::simenv {

// GroupFaults uses the numbers below these.
inline constexpr GroupId kFlushedSideGroup{1'000'001};
inline constexpr std::array kSideGroups{GroupId{1'000'000}, kFlushedSideGroup};

// Returns the group without a quorum of this node.
inline GroupId leaderless_group_of(NodeId node) { return GroupId{2'000'000 + node.value()}; }

inline bool is_side_group(GroupId group) { return group >= kSideGroups.front(); }

void set_side_group_options(RuntimeOptions& options);
// Creates the side groups that this node does not have yet.
void create_side_groups(Runtime& node, NodeId id, const Members& members);
// Sends a command and a query for each side group to each node, regularly until `end`.
void use_side_groups(World& world, const GroupFaults::NodeOf& node, Instant end);

}  // namespace quorate::simenv
