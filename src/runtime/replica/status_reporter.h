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

  // Reports when a stall begins or gets worse, and when it ends. `leader_commit` is the highest
  // commit index that a leader has sent.
  void report_stall(RuntimeObserver& observer, GroupId group, const BasicStatus& at, Stall stall,
                    Index leader_commit, Instant now) {
    if (stall != Stall::kNone || stall_ != Stall::kNone) {
      follow_stall(observer, group, at, stall, leader_commit, now);
    }
  }
  // Returns the time at which report_stall() must be called again, or kNever.
  [[nodiscard]] Instant next_stall_check() const { return resumes_at_; }
  void end_stall_checks() { resumes_at_ = kNever; }

 private:
  void follow_stall(RuntimeObserver& observer, GroupId group, const BasicStatus& at, Stall stall,
                    Index leader_commit, Instant now);
  void report_stall_change(RuntimeObserver& observer, GroupId group, Index applied) const;
  static void report_if_sick_leader(RuntimeObserver& observer, GroupId group, const Raft& raft,
                                    StateChange what);

  Term leader_term_;  // the term of the last reported leader; 0: none
  Term ready_term_;   // the term of the last event kLeaderReady
  Index committed_;
  Index applied_;
  Index stalled_until_;
  Instant resumes_at_ = kNever;  // by then, the leader has resumed its appends after a pause
  std::uint32_t backlog_ = 0;    // the entries up to `stalled_until_`, when it was set
  Stall stall_ = Stall::kNone;   // the worst one since the state machine last kept up
};

}  // namespace quorate
