#include "server/stats/leader_history.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::server {

using quoratepb::LeaderChange;

void LeaderHistory::on_state_change(Term term, raft::StateChange what) {
  using enum raft::StateChange;
  if (what == kBecameCandidate) {
    is_handover_ = !is_pre_candidate_;
  } else if (what == kSteppedDownNoQuorum) {
    set_end(term, LeaderChange::NO_QUORUM);
  } else if (what == kSteppedDownSlow) {
    set_end(term, LeaderChange::SLOW);
  } else if (what == kSteppedDownRemoved) {
    set_end(term, LeaderChange::REMOVED);
  }
  is_pre_candidate_ = what == kBecamePreCandidate;
}

LeaderHistory::Reason LeaderHistory::reason_of_campaign(bool reaches_last_leader) const {
  if (last_leader_ == kNoNode) {
    return LeaderChange::STARTED;
  }
  if (is_handover_) {
    return LeaderChange::HANDED_OVER;
  }
  return reaches_last_leader ? LeaderChange::SILENT : LeaderChange::DISCONNECTED;
}

void LeaderHistory::add(Term term, NodeId leader, Reason reason, Instant now) {
  last_leader_ = leader;
  insert(term, {leader, now, reason});
}

void LeaderHistory::set_end(Term term, Reason end) {
  if (const auto found = leaderships_.find(term); found != leaderships_.end()) {
    found->second.end = end;
  }
}

void LeaderHistory::insert(Term term, const Leadership& leadership) {
  constexpr std::size_t kMaxChanges = 50;
  Leadership& known = leaderships_.try_emplace(term, leadership).first->second;
  known.since = std::min(known.since, leadership.since);
  known.reason = std::max(known.reason, leadership.reason);  // UNKNOWN is the lowest value
  known.end = std::max(known.end, leadership.end);
  if (leaderships_.size() > kMaxChanges) {
    leaderships_.erase(leaderships_.begin());
  }
}

LeaderHistory::Changes LeaderHistory::report(Instant now) const {
  Changes changes;
  for (const auto& [term, leadership] : leaderships_) {
    LeaderChange& change = *changes.Add();
    change.set_term(term.value());
    change.set_leader(leadership.leader.value());
    change.set_age(std::chrono::duration<double>{now - leadership.since}.count());
    change.set_reason(leadership.reason);
    change.set_end(leadership.end);
  }
  return changes;
}

void LeaderHistory::merge(const Changes& changes, Instant now) {
  for (const LeaderChange& change : changes) {
    const auto age = std::chrono::round<Duration>(std::chrono::duration<double>{change.age()});
    insert(Term{change.term()},
           {NodeId{change.leader()}, now - age, change.reason(), change.end()});
  }
}

LeaderHistory::Changes LeaderHistory::explained(Instant now) const {
  Changes changes = report(now);
  Reason previous_end = LeaderChange::UNKNOWN;
  for (LeaderChange& change : changes) {
    if (previous_end != LeaderChange::UNKNOWN) {
      change.set_reason(previous_end);
    }
    previous_end = change.end();
    change.clear_end();
  }
  return changes;
}

}  // namespace quorate::server
