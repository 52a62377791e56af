#include "runtime/driver/log_budget.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

// A peer that receives a snapshot counts as dead after this many election timeouts of silence. A
// shorter silence must not waste a long transfer, which may itself delay the peer's answers.
constexpr int kTimeoutsUntilDead = 10;

}  // namespace

void LogBudget::on_old_entries_found(OldEntriesFound& found) {
  waiting_.clear();
  recent_.clear();
  for (const wal::OldEntries& old : found.groups) {
    Replica* replica = groups_.find(old.group);
    if (replica == nullptr || replica->poisoned()) {
      continue;
    }
    end_dead_transfers(*replica);
    replica->share().compact_through(old.last);
    groups_.schedule(*replica);
    if (old.is_worth_snapshot) {
      waiting_.push_back(old);
      const Index committed = replica->raft().basic_status().committed;
      replica->pause_until_applied(std::min(old.last, committed), turn_.now);
    }
  }
  std::ranges::stable_sort(waiting_, {}, &wal::OldEntries::bytes);
  request_snapshots();
  pause_stuck_replicas();
}

// During a snapshot transfer, the core keeps the later entries, and the applier postpones flushes.
void LogBudget::end_dead_transfers(Replica& replica) {
  const Duration limit = kTimeoutsUntilDead * replica.raft().options().election_timeout;
  for (std::size_t place = 0; place < replica.share().peers(); ++place) {
    const auto use = replica.share().peer_use(place);
    if (use.unacknowledged[raft::kSnapshots] > 0 && use.heard + limit <= turn_.now) {
      groups_.add_event(replica, SnapshotFailed{use.peer});
      turn_.applier.push_back({replica.id(), SnapshotFetched{}});
    }
  }
}

// If one replica is paused, also pauses those that apply nothing. Each of them would otherwise keep
// another three quarters of the budget in use.
void LogBudget::pause_stuck_replicas() {
  if (std::ranges::none_of(groups_.all(), &Replica::is_paused)) {
    return;
  }
  for (Replica* replica : groups_.all()) {
    if (replica->is_stuck() && !replica->is_paused()) {
      replica->pause_until_applied(replica->raft().basic_status().applied.next(), turn_.now);
      groups_.schedule(*replica);
    }
  }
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
  if (unfinished_.contains(group) || gate_.rejection_for(group)) {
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
  // A snapshot may fail, but a flush that fails on a full disk would stop the state machine.
  const bool may_flush = !gate_.write_rejection_for(group);
  replica.request_snapshot(may_flush ? reaching : Index{}, done, turn_, /*is_for_log_budget=*/true);
}

}  // namespace quorate
