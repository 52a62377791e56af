// FencePlanner: decides which groups cannot start because their log or their snapshot is damaged,
// and what they need from other members (rule 12). The result is a FenceReplica task, with which
// the Raft driver begins the repair. The functions wait for the disk.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "runtime/node_storage.h"
#include "runtime/runtime_options.h"
#include "runtime/workers/actor_tasks.h"

namespace quorate {

class FencePlanner {
 public:
  struct PlannedFence {
    FenceReplica task;
    std::optional<LogPosition> snapshot;  // the end of the group's snapshot, which must be kept
  };

  FencePlanner(NodeStorage& storage, const RuntimeOptions& options, RuntimeObserver* observer);

  // Returns the groups that have lost entries, or may have lost some, and need copies from other
  // members. For the other groups, records in the log that they need no repair. Requires: the log
  // writer has not started.
  Result<std::set<GroupId>> groups_with_losses();

  // ---- These functions return an error if no other member can repair the group

  // Fences a group that groups_with_losses() has returned. Requires: called once for this group.
  Result<PlannedFence> fence_for_losses(GroupId group);
  // Fences a group whose snapshot is corrupt.
  Result<PlannedFence> fence_for_snapshot(GroupId group, const std::string& why);
  // Fences a group that may have lost entries with unknown positions.
  Result<PlannedFence> fence_for_log(GroupId group, const std::string& why);

 private:
  using DescribeLoss = std::function<decltype(FenceReplica::what)(const wal::GroupOutline&)>;

  Result<void> record_losses(const std::vector<wal::GroupWrite>& writes);
  Result<PlannedFence> fence(GroupId group, const std::string& why, const DescribeLoss& missing);

  NodeStorage& storage_;
  const NodeId self_;
  RuntimeObserver* observer_;
  std::map<GroupId, std::vector<wal::LostEntry>> lost_;  // of the groups that are not fenced yet
  std::vector<NodeId> known_nodes_;                      // other nodes, as of the start
};

}  // namespace quorate
