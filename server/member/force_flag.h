// The steps on disk of --force-new-cluster (ADR 30). decide() in start_rules.h chooses whether the
// flag acts. All functions require that the runtime is not open.
#pragma once

#include "base/result.h"
#include "env/files.h"
#include "server/logging/logger.h"
#include "server/member/start_rules.h"

namespace quorate::server {

// Must be called at each start, with the markers in `local`. If the flag has its attempt now,
// records this, and fills in `local.configuration` or `local.force_obstacle`.
Result<void> prepare_force(env::Files& files, Logger& log, const ServeOptions& options,
                           const ServerConfig& config, LocalState& local);

// Makes this member the only one of its cluster. It gets `new_addresses`, unless these are empty.
Result<void> remove_other_members(env::Files& files, Logger& log, const ServerConfig& config,
                                  const std::vector<env::Address>& new_addresses);

}  // namespace quorate::server
