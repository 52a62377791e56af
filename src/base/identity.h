// The ids with which nodes recognize the peers of their own cluster.
#pragma once

#include "quorate/types.h"

namespace quorate {

// Identifies a cluster. Nodes of different clusters refuse each other's connections.
using ClusterId = Identifier<struct ClusterTag>;
// A random number that a node creates with its directory. If a node has lost its disk, its peers
// notice the new number and refuse the node, because it may have forgotten votes and entries.
using Incarnation = Identifier<struct IncarnationTag>;

}  // namespace quorate
