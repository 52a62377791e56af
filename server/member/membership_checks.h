// A starting member requests its id from the other members, and checks that its data directory
// belongs to their cluster. An operator adds a new member to the cluster before starting it, so the
// others can identify it by its peer URLs.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/worker.h"
#include "runtime/peers/discovery.h"
#include "server/cluster/backend.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/log/logger.h"

namespace quorate::server {

enum class Membership : std::uint8_t { kUnchanged, kRemoved };

// Queries the other members. All functions and callbacks run on `actor`.
class MembershipChecks {
 public:
  // The arguments that are references must outlive this object. `layer` adds TLS.
  MembershipChecks(env::Env& env, env::Worker& actor, const ServeOptions& options,
                   const ServerConfig& config, env::StreamLayer layer)
      : env_(env), actor_(actor), options_(options), config_(config), layer_(std::move(layer)) {}

  // Checks that this member may start, and passes its configuration to `done`. A member that joins
  // a cluster receives its id in this way.
  void check_start(const std::function<void(const Result<ServerConfig>&)>& done);
  // Must be called about once a second. Usually does nothing. After some seconds without a leader,
  // queries the other members, and then calls `done`: this member may have been removed. The result
  // is an error if this member belongs to another cluster.
  void check_membership(const Status& status, bool has_leader,
                        const std::function<void(const Result<Membership>&)>& done);

 private:
  using OnAnswers = std::function<void(const std::vector<DiscoveryAnswer>&)>;

  void query(const std::vector<env::Address>& addresses, GroupId group, Duration timeout,
             const OnAnswers& done);
  void check_cluster_again(const std::function<void(const Result<Membership>&)>& done);

  env::Env& env_;
  env::Worker& actor_;
  const ServeOptions& options_;
  const ServerConfig& config_;
  const env::StreamLayer layer_;
  Instant leaderless_since_ = kNever;
  std::unique_ptr<Discovery> running_query_;
};

// Returns the addresses of the other members in --initial-cluster.
std::vector<env::Address> named_others(const ServerConfig& config);
// Returns the first address of each member except `self`.
std::vector<env::Address> addresses_except(NodeId self, const Members& members);

// ---- The rules for the replies

// Finds the id of a member that joins a cluster for the first time, and adds it to `config`. The
// error contains the replies of the other members, and suggests a correction.
Result<void> identify(const ServeOptions& options, ServerConfig& config,
                      const std::vector<DiscoveryAnswer>& answers);

// Returns an error if another member already knows this one, or belongs to a different cluster. A
// known member that starts without data has lost its disk (rule 13).
Result<void> refuse_second_bootstrap(const ServerConfig& config,
                                     const std::vector<DiscoveryAnswer>& answers);

// Returns an error if no reply is from the member's own cluster, and other clusters hold half of
// the addresses in --initial-cluster. The member's data directory is then a leftover, and its keys
// would appear in the wrong cluster. Fewer foreign hosts must not stop a majority (ADR 30).
Result<void> compare_clusters(const ServeOptions& options, const ServerConfig& config,
                              const std::vector<DiscoveryAnswer>& answers);

// Returns whether the replies prove that this member was removed. They do if they contain a
// committed configuration that lacks this member, and that is later than every configuration that
// this member knows. An exclusion is no removal, because an operator can overrule it (ADR 30).
//
// If this member joins, it may not know the configuration that added it, and the members that reply
// may not know it either. In this case, a majority of the voters must report the same latest
// configuration without this member.
bool proves_removal(const std::vector<DiscoveryAnswer>& answers, const ServerConfig& config,
                    const Status& status);

}  // namespace quorate::server
