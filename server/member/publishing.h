// A member publishes facts about itself through the log, so that all members know them.
#pragma once

#include <functional>

#include "server/cluster/backend.h"
#include "server/config/serve_options.h"
#include "server/maintenance/space_rules.h"

namespace quorate::server {

using OnPublished = std::function<void(const rpc::Status&)>;

// Waits until there is a leader, and the store has applied all earlier entries. Then publishes this
// member's name and client URLs, the cluster version, and the quota. `done` receives the first
// error. The other arguments must exist until then.
void publish_member(Backend& backend, const ServeOptions& options, std::optional<DiskSpace> disk,
                    const OnPublished& done);

// Raises the cluster version if this member leads, and all members support a newer one.
void publish_cluster_version(Backend& backend, const OnPublished& done);

}  // namespace quorate::server
