// The rules of ADR 30, which decide from the reports of other members whether there would be two
// clusters. SplitGuard collects these reports.
#pragma once

#include <optional>
#include <vector>

#include "base/result.h"
#include "runtime/peers/discovery.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "server/config/server_config.h"
#include "server/config/split_markers.h"

namespace quorate::server {

// The timeout for the queries of a running member. A query needs several round trips, which can
// take seconds on slow links.
inline constexpr Duration kBackgroundQueryTimeout = std::chrono::seconds{5};

// Returns whether a member with this configuration has founded its cluster alone, and has never
// changed the members. The configuration of a restored, converted or forced member has an index
// above 0.
bool is_lone_founder(const Configuration& configuration, Index configuration_index);

// Returns whether the sender, or the member that it descends from, was forced to continue without
// `member`.
bool excludes(const DiscoveryReport& report, NodeId member);

// Returns a reason to stop if a member of `own` has excluded this one (rule 1).
std::optional<SecondCluster> find_exclusion(const ServerConfig& config, const Configuration& own,
                                            const KnownPeers& known, const DiscoveryAnswer& answer);

// Returns a reason to stop if this member is a lone founder, and a member of the sender's cluster
// has run at the same peer URL (rule 2). While this member `is_unused` by clients, a member that
// was only added there counts, too.
std::optional<SecondCluster> find_earlier_cluster(const ServerConfig& config, const Status& status,
                                                  bool is_unused, const DiscoveryAnswer& answer);

// Returns an error if the cluster works without --force-new-cluster (rule 4). `answers` are from
// the other members of `own`.
Result<void> check_force_is_needed(const ServerConfig& config, const Configuration& own,
                                   const std::vector<DiscoveryAnswer>& answers);

}  // namespace quorate::server
