// The steps on disk with which a member replaces a damaged or differing store (ADR 32).
//
//     step                          what a start finds afterwards
//     reject_store()                store/rejected
//     set_rejected_store_aside()    store.rejected/ and snapshots.rejected/, but no store
//     the runtime fetches a copy    the same folders, and a new store
//     finish_store_repair()         only the new store
//
// One rename completes each step, so a start continues the repair after a crash. The log, with the
// identity and the vote of the member, stays as it is.
#pragma once

#include "base/result.h"
#include "env/files.h"
#include "server/config/server_config.h"
#include "server/log/logger.h"
#include "server/stats/repair.h"
#include "wal/wal.h"

namespace quorate::server {

// Returns whether the log names another voter. Requires: the runtime is not open.
Result<bool> has_other_voters(env::Files& files, const ServerConfig& config,
                              const wal::WalOptions& options);

// Records that the store must not be used again. If `is_expendable`, the next start deletes its
// data before a copy has arrived. This requires that a healthy majority has the data.
Result<void> reject_store(env::Files& files, const ServerConfig& config, const Repair& repair,
                          bool is_expendable);

// Moves a rejected store and its snapshots away, and adds the repair to the history. Fails without
// a change if the repair keeps recurring. Requires: the runtime is not open.
Result<void> set_rejected_store_aside(env::Files& files, const ServerConfig& config, Logger& log);

bool is_store_under_repair(env::Files& files, const ServerConfig& config);

// Deletes the old store. Requires: the new one has caught up with a majority.
Result<void> finish_store_repair(env::Files& files, const ServerConfig& config);

}  // namespace quorate::server
