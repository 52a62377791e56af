// SplitMarkers: the files with which a member remembers the decisions of ADR 30 across restarts.
// They lie beside the log, so they are moved and deleted together with it.
//
//     second-cluster   the member has stopped; contains the error
//     overruled-ID     the member ignores that the member ID has excluded it, or has founded alone
//     force-used       --force-new-cluster has no effect
#pragma once

#include <string>
#include <utility>

#include "base/result.h"
#include "env/files.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"

namespace quorate::server {

// The reason why a member must stop.
struct SecondCluster {
  NodeId origin;  // the member that has founded the cluster, or was forced to continue alone
  std::string reason_and_remedy;
};

class SplitMarkers {
 public:
  SplitMarkers(env::Files& files, std::string node_directory)
      : files_(files), directory_(std::move(node_directory)) {}

  // Records that the member must not start again. Returns the error with which it stops.
  Error store_stop(const SecondCluster& found);
  // Returns the error with which the member has stopped, unless an operator has overruled it.
  [[nodiscard]] Result<void> check_stop() const;
  [[nodiscard]] bool is_overruled(NodeId origin) const;

  [[nodiscard]] bool is_force_used() const;
  Result<void> set_force_used(bool is_used);

  // Marks a directory that was created from a backup or from the files of etcd.
  Result<void> mark_as_restored(NodeId self, const raft::Configuration& configuration);

 private:
  [[nodiscard]] std::string stop_path() const;
  [[nodiscard]] std::string overruled_path(NodeId origin) const;
  [[nodiscard]] std::string force_path() const;

  env::Files& files_;
  std::string directory_;
};

}  // namespace quorate::server
