// The options with which each node of a simulated cluster starts.
#pragma once

#include <cstdint>

#include "base/identity.h"
#include "env/sim/tls.h"
#include "lab/sim/runtime/cluster.h"
#include "lab/sim/runtime/cluster_observer.h"
#include "lab/sim/runtime/side_groups.h"
#include "runtime/runtime_options.h"

namespace quorate::simenv {

inline constexpr std::uint16_t kNodePort = 7000;

inline RuntimeOptions options_of_node(const ClusterSetup& setup, NodeId id) {
  RuntimeOptions options;
  options.cluster = ClusterId{1};
  options.id = id;
  options.directory = "/data";
  options.create = true;
  options.listen = {name_of_node(id), kNodePort};
  options.peer_layer = setup.uses_tls ? tls::layer_of(tls_credentials()) : env::StreamLayer{};
  options.core = setup.core;
  options.log.segment_bytes = setup.segment_bytes;
  options.snapshots.after_bytes = setup.snapshot_after_bytes;
  options.log.max_segments = setup.max_segments;
  if (setup.keeps_whole_log) {
    options.core.compaction_tail = raft::kUnlimitedTail;
    options.log.max_segments = UINT32_MAX;
  }
  options.limits.budgets = setup.budgets;
  options.limits.budgets.are_checked = true;
  options.limits.max_batch_commands = setup.max_batch_commands;
  options.apply_threads = setup.apply_threads;
  if (setup.side_groups) {
    set_side_group_options(options);
  }
  options.deadline += 5 * setup.delays.round_trip();
  return options;
}

}  // namespace quorate::simenv
