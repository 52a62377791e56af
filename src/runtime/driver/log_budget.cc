#include "runtime/driver/log_budget.h"

#include <algorithm>

namespace quorate {

void LogBudget::on_old_entries_found(OldEntriesFound& found) {
  waiting_.clear();
  recent_.clear();
  for (const wal::OldEntries& old : found.groups) {
    Replica* replica = groups_.find(old.group);
    if (replica == nullptr || replica->poisoned()) {
      continue;
    }
    replica->share().compact_through(old.last);
    groups_.schedule(*replica);
    if (old.is_worth_snapshot) {
      waiting_.push_back(old);
    }
  }
  std::ranges::stable_sort(waiting_, {}, &wal::OldEntries::bytes);
  request_snapshots();
}

void LogBudget::on_disk_space_needed() {
  for (Replica* replica : groups_.all()) {
    const BasicStatus at = replica->raft().basic_status();
    if (!replica->poisoned() && at.base < at.snapshot) {
      replica->share().compact_through(at.snapshot);
      groups_.schedule(*replica);
    }
  }
}

void LogBudget::request_snapshots() {
  while (!waiting_.empty() && recent_.size() < context_.limits.budgets.log_snapshots) {
    request_snapshot(waiting_.back());
    waiting_.pop_back();
  }
}

// Requests nothing unless the snapshot would cover at least half of the group's old entries.
// Otherwise, a state machine that lags would be delayed by a snapshot for each new segment.
void LogBudget::request_snapshot(const wal::OldEntries& old) {
  const GroupId group = old.group;
  if (unfinished_.contains(group) || gate_.write_rejection_for(group)) {
    return;
  }
  const Replica& replica = *groups_.find(group);
  const BasicStatus at = replica.raft().basic_status();
  const Index reaching = std::min(at.applied, old.last);
  if (at.stopped || at.restoring || reaching <= at.snapshot ||
      reaching - at.snapshot < old.last - reaching) {
    return;
  }
  unfinished_.insert(group);
  recent_.insert(group);
  const auto on_ended = [this, group] {
    unfinished_.erase(group);
    recent_.erase(group);
    request_snapshots();
  };
  const auto done = [&inbox = context_.inbox, on_ended](const Outcome& /*outcome*/) {
    inbox.post(CallFunction{on_ended});
  };
  replica.request_snapshot(reaching, done, turn_, /*is_for_log_budget=*/true);
}

}  // namespace quorate
