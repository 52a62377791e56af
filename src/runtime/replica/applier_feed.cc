#include "runtime/replica/applier_feed.h"

#include <utility>

#include "base/assert.h"

namespace quorate {

void ApplierFeed::on_configuration(Index index, const Members& members) {
  new_skips_at_.reset();
  if (!members.skipped_commands().empty()) {
    new_skips_at_ = index;
  }
}

void ApplierFeed::set_paused(bool paused) {
  if (paused && pause_ == nullptr) {
    pause_ = std::make_unique<Pause>();
  }
  if (pause_ != nullptr) {
    pause_->has_ended = !paused;
  }
}

// During a pause, moves the committed entries and any received snapshot from `output` to `pause_`,
// and returns true. Once the pause has ended, moves all held-back work to `output`, and returns
// false.
bool ApplierFeed::hold_back(Output& output) {
  if (output.restore_snapshot) {
    pause_->snapshot = std::exchange(output.restore_snapshot, std::nullopt);
    pause_->entries.clear();
  }
  pause_->entries.insert(pause_->entries.end(), output.committed.begin(), output.committed.end());
  output.committed.clear();
  if (!pause_->has_ended) {
    return true;
  }
  output.restore_snapshot = std::move(pause_->snapshot);
  output.committed = std::move(pause_->entries);
  pause_.reset();
  return false;
}

void ApplierFeed::deliver(GroupId group, const Raft& raft, WaitingRequests& requests,
                          DriverTurn& turn) {
  Output& output = turn.output;
  if (pause_ != nullptr && hold_back(output)) {
    return;
  }
  if (output.restore_snapshot) {
    delivered_ = output.restore_snapshot->last.index;
    requests.proposals().on_snapshot(delivered_);
    turn.applier.push_back({group, RestoreSnapshot{std::move(*output.restore_snapshot)}});
  }
  if (new_skips_at_ && *new_skips_at_ <= requests.ready()) {
    new_skips_at_.reset();
    turn.applier.push_back(
        {group, SkipCommands{Members::of(raft.configuration()).skipped_commands()}});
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
