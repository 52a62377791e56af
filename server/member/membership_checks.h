// A starting member requests its id from the other members, and checks that its data directory
// belongs to their cluster. An operator adds a new member to the cluster before starting it, so the
// others can identify it by its peer URLs.
#pragma once

#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "runtime/discovery.h"
#include "server/backend/backend.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"

namespace quorate::server {

// Requests the id of a member that joins a cluster for the first time, and adds it to `config`. The
// error contains the replies of the other members, and suggests a correction.
Result<void> find_identity(const ServeOptions& options, ServerConfig& config, env::Env& env);

// Does the work of find_identity() with replies that were already received.
Result<void> identify(const ServeOptions& options, ServerConfig& config,
                      const std::vector<DiscoveryAnswer>& answers);

// Returns an error if another member already knows this one, or belongs to a different cluster. A
// known member that starts without data has lost its disk (rule 13). Waits for hosts that cannot be
// reached, but not for hosts that refuse the connection.
Result<void> refuse_second_bootstrap(ServerConfig& config, env::Env& env);

// Refuses a data directory if all members of --initial-cluster that reply belong to another
// cluster. The directory is then a leftover, and its keys would appear in the wrong cluster.
// Members that do not reply within a second are ignored.
Result<void> check_cluster(const ServeOptions& options, const ServerConfig& config, env::Env& env);

// Repeats check_cluster() in a running member that knows no leader, because the other members may
// have started later. Returns an error only if all of them reply, because a member that does not
// reply may belong to the same cluster as this one.
Result<void> check_cluster_at_runtime(const ServeOptions& options, const ServerConfig& config,
                                      env::Env& env);

// Returns an error if there are replies, and none is from the member's own cluster.
Result<void> compare_clusters(const ServeOptions& options, const ServerConfig& config,
                              const std::vector<DiscoveryAnswer>& answers);

// Requests the current configuration from the members in `known`, or from those in
// --initial-cluster if `known` is empty.
std::vector<DiscoveryAnswer> query_members(const Configuration& known, const ServerConfig& config,
                                           env::Env& env);

// Returns whether the replies prove that this member was removed. They do if they contain a
// committed configuration that lacks this member, and that is later than every configuration that
// this member knows.
//
// If this member joins, it may not know the configuration that added it, and the members that reply
// may not know it either. In this case, a majority of the voters must report the same latest
// configuration without this member.
bool proves_removal(const std::vector<DiscoveryAnswer>& answers, const ServerConfig& config,
                    const Status& standing);

}  // namespace quorate::server
