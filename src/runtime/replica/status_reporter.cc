#include "runtime/replica/status_reporter.h"

#include <algorithm>
#include <chrono>
#include <string>

namespace quorate {
namespace {

std::string advice_for(Symptom symptom) {
  switch (symptom) {
    case Symptom::kSlowDisk:
      return "check the disk of that member, and its CPU limit";
    case Symptom::kLateTimers:
      return "check the CPU limit and the load of that member, and whether it swaps";
    case Symptom::kSlowForwarding:
      return "check the link from the follower to that member for packet loss, a wrong MTU or too "
             "little bandwidth; either end may be at fault";
    case Symptom::kSlowReplication:
      break;
  }
  return "check the network of that member for packet loss, a wrong MTU or a full link";
}

}  // namespace

RuntimeEvent::Constant describe(Stall stall) {
  if (stall == Stall::kPaused) {
    return "the log is full of unapplied entries, so this replica accepts no more entries until "
           "its state machine catches up";
  }
  if (stall == Stall::kAppliesNothing) {
    return "the state machine has applied nothing for a while";
  }
  return "the state machine has caught up";
}

void StatusReporter::follow_stall(RuntimeObserver& observer, GroupId group, const BasicStatus& at,
                                  Stall stall, Index leader_commit, Instant now) {
  constexpr Duration kTimeToResume = std::chrono::seconds{1};
  if (stall == Stall::kPaused) {
    resumes_at_ = now + kTimeToResume;
  } else if (now >= resumes_at_) {
    resumes_at_ = kNever;
  }
  const Index committed = std::max({at.committed, leader_commit, at.applied});
  const auto backlog = static_cast<std::uint32_t>(committed.value() - at.applied.value());
  const auto enter = [&](Phase phase) {
    phase_ = phase;
    target_ = committed;
    backlog_ = backlog;
  };
  if (stall > Stall::kBehind || resumes_at_ != kNever) {
    enter(Phase::kStalled);
  } else if (at.applied < target_ && !at.removed) {
    phase_ = Phase::kCatchingUp;
  } else if (reported_ == Stall::kPaused && backlog > backlog_ / 2 && !at.removed) {
    // A slow replica is paused again and again, so it must also have halved its backlog.
    enter(Phase::kCatchingUp);
  } else {
    enter(Phase::kKeepsUp);
  }
  if (phase_ == Phase::kKeepsUp || stall > std::max(reported_, Stall::kBehind)) {
    reported_ = phase_ == Phase::kKeepsUp ? Stall::kNone : stall;
    report_stall_change(observer, group, at.applied);
  }
}

void StatusReporter::report_stall_change(RuntimeObserver& observer, GroupId group,
                                         Index applied) const {
  const RuntimeEvent::Field index{"applied", applied.value()};
  if (reported_ == Stall::kNone) {
    report_event(&observer, NodeEvent::Kind::kCaughtUp, group, describe(reported_), {index});
    return;
  }
  const std::string advice =
      reported_ == Stall::kPaused
          ? "the group is short one replica, so don't stop another member; check why this state "
            "machine is slow, hangs or has failed"
          : "unless it restores a large snapshot, check whether its disk hangs, or its thread is "
            "blocked";
  report_event(&observer, NodeEvent::Kind::kStalled, group, describe(reported_),
               {index, {"advice", advice}});
}

void StatusReporter::report_if_slow_leader(RuntimeObserver& observer, GroupId group,
                                           const Raft& raft, StateChange what) {
  if (what == StateChange::kSteppedDownSlow || what == StateChange::kLeaderWasSlow) {
    const SlowLeaderRecord slow = raft.status().slow_leader.value();
    observer.on_slow_leader(group, slow);
    RuntimeEvent::Fields fields{{"member", slow.leader},
                                {"symptom", describe(slow.notice.symptom)},
                                {"delay", slow.notice.delay},
                                {"delay-without-it", slow.notice.test_write},
                                {"advice", advice_for(slow.notice.symptom)}};
    if (slow.notice.follower != kNoNode) {
      fields.insert(fields.begin() + 1, {"follower", slow.notice.follower});
    }
    report_event(&observer, NodeEvent::Kind::kSlowLeader, group,
                 "slow leader stepped down; the other members commit faster without it",
                 std::move(fields), slow.leader);
  } else if (what == StateChange::kSlowLeaderStays) {
    const SlowLeaderRecord slow = raft.status().slow_leader.value();
    log_note(&observer, group,
             "slow leader is staying for now, because recent handovers didn't help",
             {{"previous-leader", slow.leader},
              {"backoff", slow.backoff_until - slow.at},
              {"advice",
               "check whether a leader needs more CPU time or bandwidth than it gets; if only this "
               "member is slow, transfer leadership"}});
  }
}

}  // namespace quorate
