#include "server/member/force_flag.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "runtime/repair/force_new_cluster.h"
#include "server/cluster/backend.h"
#include "server/member/store_repair.h"

namespace quorate::server {
namespace {

void warn_of_ignored_flag(Logger& log, const ServeOptions& options) {
  const std::string command =
      fmt::format("quorate log force-new-cluster {} --i-have-lost-the-majority",
                  options.wal_dir.empty() ? options.data_dir : options.wal_dir);
  log.warn(
      "--force-new-cluster is ignored, because this member has not started without it since its "
      "last attempt or a restore; remove the flag. To force a new cluster from this member now, "
      "stop it and run the command",
      {{"command", command}});
}

}  // namespace

// The marker is written before the attempt. However the attempt ends, the flag must not act at some
// later start, when the data may be old.
Result<void> prepare_force(env::Files& files, Logger& log, const ServeOptions& options,
                           const ServerConfig& config, LocalState& local) {
  const std::string& node = config.node_directory;
  if (local.markers.contains(marker::kIgnoreForce)) {
    if (!options.force_new_cluster) {
      return remove_marker(files, node, marker::kIgnoreForce);
    }
    warn_of_ignored_flag(log, options);
  }
  if (!wants_force(options, local.markers) || config.is_first_start) {
    return {};
  }
  if (const auto used = write_marker(files, node, marker::kIgnoreForce, ""); !used) {
    return invalid(
        fmt::format("--force-new-cluster: {}. Remove the flag, or it will take effect once this "
                    "error is resolved",
                    used.error().message));
  }
  const auto configuration = check_has_store(files, node).and_then([&] {
    return read_configuration(files, node, kStoreGroup);
  });
  if (configuration) {
    local.configuration = *configuration;
  } else {
    local.force_obstacle = configuration.error().message;
  }
  return {};
}

Result<void> remove_other_members(env::Files& files, Logger& log, const ServerConfig& config,
                                  const std::vector<env::Address>& new_addresses) {
  QUORATE_ASSERT(!config.is_first_start);
  const auto forced = force_new_cluster(files, config.node_directory, new_addresses);
  if (!forced) {
    return Error{forced.error().code, "--force-new-cluster: " + forced.error().message};
  }
  if (!new_addresses.empty()) {
    log.warn("--force-new-cluster: this member takes its peer URLs from its flags",
             {{"address", env::describe(new_addresses.front())}});
  }
  const std::size_t others = forced->front().before.members().size() - 1;
  if (others == 0) {
    log.warn("--force-new-cluster: this member was already the only one");
  } else {
    log.warn(
        "--force-new-cluster: this is now a single-member cluster; the other members were removed "
        "and must not be started again",
        {{"removed", others}});
  }
  return {};
}

}  // namespace quorate::server
