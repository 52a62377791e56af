// StatusReporter: reports the changes of a group since the previous turn to the observer.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

#include "quorate/raft/raft.h"
#include "runtime/common/runtime_observer.h"

namespace quorate {

// How far a state machine is behind, from the best to the worst case.
enum class Stall : std::uint8_t { kNone, kAppliesNothing, kPaused };

class StatusReporter {
 public:
  // `at` is the current status of `raft`, and `leader` is the leader that the observer shall see.
  void report(RuntimeObserver& observer, GroupId group, const Raft& raft, const BasicStatus& at,
              NodeId leader, std::span<const StateChange> changes) {
    for (const StateChange what : changes) {
      observer.on_state_change(group, at, what);
      report_if_sick_leader(observer, group, raft, what);
    }
    // Compares terms, because a leader that was restarted and elected again is a new leader.
    const Term led_in = leader == kNoNode ? Term{} : at.term;
    if (std::exchange(leader_term_, led_in) != led_in) {
      observer.on_leader_change(group, leader, at.term);
    }
    if (at.role == Role::kLeader && ready_term_ != at.term && raft.term_at(at.applied) == at.term) {
      ready_term_ = at.term;
      observer.on_leader_ready(group, at.term);
    }
    if (committed_ != at.committed || applied_ != at.applied) {
      committed_ = at.committed;
      applied_ = at.applied;
      observer.on_progress(group, committed_, applied_);
    }
  }

  // Reports when a stall begins or gets worse. A slow replica is paused again and again, so its
  // stall ends only when it has applied all that the group had committed during the last pause.
  // `leader_commit` is the highest commit index that a leader has sent.
  void report_stall(RuntimeObserver& observer, GroupId group, const BasicStatus& at, Stall stall,
                    Index leader_commit) {
    if (stall != Stall::kNone) {
      stalled_until_ = std::max(at.committed, leader_commit);
    }
    const bool has_caught_up =
        stall == Stall::kNone && stall_ != stall && (at.applied >= stalled_until_ || at.removed);
    if (stall > stall_ || has_caught_up) {
      stall_ = stall;
      report_stall_change(observer, group, at.applied);
    }
  }

 private:
  void report_stall_change(RuntimeObserver& observer, GroupId group, Index applied) const;
  static void report_if_sick_leader(RuntimeObserver& observer, GroupId group, const Raft& raft,
                                    StateChange what);

  Term leader_term_;  // the term of the last reported leader; 0: none
  Term ready_term_;   // the term of the last event kLeaderReady
  Index committed_;
  Index applied_;
  Index stalled_until_;
  Stall stall_ = Stall::kNone;  // the worst one since the state machine last kept up
};

}  // namespace quorate
