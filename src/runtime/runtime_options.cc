#include "runtime/runtime_options.h"

#include <chrono>

namespace quorate {

Options core_options() {
  Options core;
  core.batch_delay = std::chrono::milliseconds{2};
  core.snapshot_timeout = std::chrono::hours{24};
  core.log_window_bytes = core.max_inflight_bytes;  // so that lost appends can be sent again
  core.compaction_tail = raft::kUnlimitedTail;
  return core;
}

Options with_group_options(Options core, const GroupOptions& group) {
  if (group.heartbeat_interval || group.election_timeout) {
    core.set_timeouts(
        group.heartbeat_interval ? *group.heartbeat_interval : core.heartbeat_interval,
        group.election_timeout ? *group.election_timeout : core.election_timeout);
  }
  core.quiesce_after = group.quiesce_after ? *group.quiesce_after : core.quiesce_after;
  return core;
}

}  // namespace quorate
