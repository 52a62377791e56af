// Finds out which cluster a node belongs to, and whether it may start.
//
// Before a node creates its directory, it queries the other members (rule 13). It does not start if
// it was a member before and has lost its disk, or if the others started with another list of
// members.
//
// The upper half of the cluster id is a checksum of the cluster's name, and the lower half is a
// checksum of the first members. The lowest bit is always set, so that the id is never 0.
// Nodes with different cluster ids refuse each other's connections. This detects different lists of
// members even if all nodes start at the same time and cannot query each other.
#pragma once

#include <string>

#include "base/identity.h"
#include "base/result.h"
#include "env/env.h"
#include "quorate/options.h"
#include "quorate/types.h"
#include "runtime/common/members.h"

namespace quorate {

// Returns the id of a new cluster with these members, whose order does not matter.
ClusterId cluster_of(const std::string& name, const Members& members);

// Returns the id of the cluster to which the node `self` belongs. After the first start, the node's
// directory contains this id. At the first start, the function computes the id of a new cluster, or
// requests the id of an existing one from `members`. Blocks for up to kDiscoveryTimeout, so an
// actor must not call it.
Result<ClusterId> find_cluster(const NodeOptions& options, NodeId self, const Members& members,
                               env::Env& env, const env::StreamLayer& layer);

}  // namespace quorate
