// LeaderDuties: decides which requests a leader makes by itself. The leader
//
// - transfers the leadership if its state machine does not keep up, or a voter has a higher
//   priority,
// - promotes the learners that have caught up, and
// - appends a command when a timer of the state machine expires.
//
// This class only reads the core. The replica submits the requests.
#pragma once

#include <memory>
#include <optional>

#include "quorate/raft/raft.h"
#include "raft/successor.h"
#include "runtime/common/members.h"
#include "runtime/replica/apply_stall_detector.h"
#include "runtime/replica/command_admission.h"
#include "runtime/replica/command_timer.h"
#include "runtime/replica/driver_turn.h"

namespace quorate {

// Returns the peer that should lead next. Returns kNoNode if there is none, or if this member does
// not lead.
NodeId best_successor(const Raft& raft, const raft::SuccessorConditions& conditions);

class LeaderDuties {
 public:
  void on_configuration(const Raft& raft, const Members& members);
  // Sets the time at which the next timer of the state machine expires.
  void set_command_timer(std::optional<Timestamp> due);

  // Calls `submit` with each request that is due. `submit` must pass the request to the core at
  // once, because the next duty depends on its effect. A member that does not lead has no requests.
  // A state machine that has failed counts as Stall::kPaused.
  template <class Submit>
  void perform(const Raft& raft, const CommandAdmission& admission, Stall stall, DriverTurn& turn,
               Submit submit) {
    const auto submit_if_any = [&submit](Request request) {
      if (request) {
        submit(*request);
      }
    };
    if (stall == Stall::kNone) {
      backlog_.reset();
    } else {
      submit_if_any(hand_over_while_behind(raft, stall, turn.now));
    }
    if (has_learners_to_promote_) {
      submit_if_any(promote_learners(raft, admission, turn.now));
    }
    if (handover_ != nullptr) {
      submit_if_any(prefer_better_leader(raft, turn.now));
    }
    if (command_timer_ != nullptr) {
      submit_if_any(expire_command_timer(raft, turn));
    }
  }
  // Returns when perform() must be called again. This applies even if the group is quiescent.
  [[nodiscard]] Instant wake_at(const Raft& raft) const;

 private:
  using Request = std::optional<ReplicaEvent>;
  // The state of a leader's attempts to transfer the leadership to a voter with a higher priority.
  struct Handover {
    Term term;
    Instant next;
    Duration pause{0};
    // The commit index at the last check. A voter that has applied it counts as caught up,
    // unless a long pause has passed since then.
    Index committed;
    Instant checked_at;
    Instant tried_at = Instant::min();  // the last attempt, in any term
  };

  // The state of the search for a successor, while the state machine does not keep up.
  struct Backlog {
    Index target;  // a recent commit index; a voter that has applied it counts as caught up
    Instant target_set_at;
    Instant overtaken_at = kNever;  // since when a voter is caught up, and ahead of this member
    Instant next_check = Instant::min();
  };

  Request hand_over_while_behind(const Raft& raft, Stall stall, Instant now);
  Request promote_learners(const Raft& raft, const CommandAdmission& admission, Instant now);
  Request prefer_better_leader(const Raft& raft, Instant now);
  Request expire_command_timer(const Raft& raft, DriverTurn& turn);

  bool has_learners_to_promote_ = false;
  Instant keeps_own_backlog_until_ = Instant::min();  // see hand_over_while_behind()
  Instant next_promotion_ = Instant::min();
  Instant round_began_ = Instant::min();  // when the promotion round began (see promote_learners)
  Index round_target_;                    // the commit index when the round began
  Index applied_at_round_;                // the applied index when the round began
  Index applied_target_;                  // the same for the previous round
  std::unique_ptr<Backlog> backlog_;      // null while the state machine keeps up
  std::unique_ptr<Handover> handover_;    // null unless another member has a higher priority
  std::unique_ptr<CommandTimer> command_timer_;  // null while the state machine has no timer
};

}  // namespace quorate
