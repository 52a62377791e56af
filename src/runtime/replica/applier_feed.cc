#include "runtime/replica/applier_feed.h"

#include <utility>

#include "base/assert.h"

namespace quorate {

void ApplierFeed::deliver(GroupId group, WaitingRequests& requests, DriverTurn& turn) {
  Output& output = turn.output;
  if (output.restore_snapshot) {
    delivered_ = output.restore_snapshot->last.index;
    requests.proposals().on_snapshot(delivered_);
    RestoreSnapshot restore{std::move(*output.restore_snapshot)};
    has_begun_restore_ = restore.has_begun;
    turn.applier.push_back({group, std::move(restore)});
  }
  if (!output.committed.empty()) {
    QUORATE_ASSERT(output.committed.front().index == delivered_.next());
    ApplyBatch batch;
    requests.proposals().take_applied(output.committed, batch.due);
    delivered_ = output.committed.back().index;
    batch.entries = std::exchange(output.committed, {});
    output.committed.reserve(batch.entries.size());
    turn.applier.push_back({group, std::move(batch)});
  }
  requests.on_delivered(delivered_, turn);
}

}  // namespace quorate
