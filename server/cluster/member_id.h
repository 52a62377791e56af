// Computes the ids of members and clusters as etcd does. Clients print them, and compare the ids of
// two clusters.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/identity.h"
#include "quorate/types.h"

namespace quorate::server {

// Returns the id of a member that the cluster starts with. `token` is the token of the cluster.
NodeId initial_member_id(std::vector<std::string> peer_urls, std::string_view token);
// Returns the id of a member that is added to a running cluster at this time.
NodeId added_member_id(std::vector<std::string> peer_urls, std::int64_t seconds_since_1970);
// Returns the id of a cluster that starts with these members.
ClusterId cluster_id(std::vector<NodeId> members);

}  // namespace quorate::server
