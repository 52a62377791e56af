// The history of a member's repairs. It is a text file beside the store, with a line for each one:
//
//     1767225600 store A table of the store is damaged.
//
// A repair restarts the member, so the metrics and the console could not show it without this file.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "server/config/server_config.h"
#include "server/stats/repair.h"

namespace quorate::server {

std::string line_of(const Repair& repair);
std::optional<Repair> parse_repair(std::string_view line);

std::string repair_history_path(const ServerConfig& config);
// Returns the repairs, the oldest first. Skips invalid lines.
Result<std::vector<Repair>> read_repair_history(env::Files& files, const ServerConfig& config);
// Appends a repair durably, unless it is the last one already. Requires: the data directory exists.
Result<void> add_to_repair_history(env::Files& files, const ServerConfig& config,
                                   const Repair& repair);

}  // namespace quorate::server
