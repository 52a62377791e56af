#include "runtime/driver/log_budget.h"

#include <algorithm>
#include <utility>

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
  pause_stuck_replicas(found.groups);
}

// Pauses the replicas with many entries that have applied nothing since the last report, although
// committed entries have waited in the old segments. A restore can take longer than the leader
// keeps its entries, so a replica that restores continues. Otherwise, it might never catch up.
void LogBudget::pause_stuck_replicas(const std::vector<wal::OldEntries>& groups) {
  const std::map<GroupId, Index> before = std::exchange(applied_, {});
  for (const wal::OldEntries& old : groups) {
    if (Replica* replica = groups_.find(old.group)) {
      const BasicStatus at = replica->raft().basic_status();
      applied_.emplace(old.group, at.applied);
      const auto earlier = before.find(old.group);
      if (old.is_worth_snapshot && at.applied < std::min(old.last, at.committed) &&
          earlier != before.end() && earlier->second == at.applied) {
        pause(*replica);
      }
    }
  }
  // Each further stuck replica would otherwise add its own three quarters of the budget.
  const auto is_paused = [](Replica* it) { return !it->poisoned() && it->share().is_paused(); };
  if (std::ranges::any_of(groups_.all(), is_paused)) {
    for (Replica* replica : groups_.all()) {
      if (replica->is_stuck()) {
        pause(*replica);
      }
    }
  }
}

void LogBudget::pause(Replica& replica) {
  const BasicStatus at = replica.raft().basic_status();
  if (replica.poisoned() || at.stopped || replica.is_restoring() || replica.share().is_paused()) {
    return;
  }
  replica.share().pause_until_applied();
  groups_.schedule(replica);
  log_note(context_.observer, replica.id(),
           "the log is near its budget, so this replica accepts no more entries until its state "
           "machine applies again",
           {{"applied", at.applied.value()},
            {"advice",
             "if the state machine has failed or hangs, the group has one copy less until you "
             "repair or replace this replica"}});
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
