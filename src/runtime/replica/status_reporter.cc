#include "runtime/replica/status_reporter.h"

#include <algorithm>
#include <chrono>
#include <string>

namespace quorate {
namespace {

std::string advice_for(Symptom symptom) {
  switch (symptom) {
    case Symptom::kSlowDisk:
      return "check the disk of that member";
    case Symptom::kLateTimers:
      return "check the CPU limit and the load of that member, and whether it swaps";
    case Symptom::kSlowReplication:
    case Symptom::kSlowForwarding:
      break;
  }
  return "check the network of that member for packet loss, a wrong MTU or a full link";
}

}  // namespace

// A slow replica is paused again and again. So its stall ends only when it has applied its backlog,
// and at most half as many entries have arrived meanwhile.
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
  const bool lags_again =
      stall_ == Stall::kPaused && at.applied >= stalled_until_ && backlog > backlog_ / 2;
  if (stall != Stall::kNone || lags_again || resumes_at_ != kNever) {
    stalled_until_ = committed;
    backlog_ = backlog;
  }
  const bool has_caught_up = stall == Stall::kNone && resumes_at_ == kNever &&
                             (at.applied >= stalled_until_ || at.removed);
  if (stall > stall_ || has_caught_up) {
    stall_ = stall;
    report_stall_change(observer, group, at.applied);
  }
}

void StatusReporter::report_stall_change(RuntimeObserver& observer, GroupId group,
                                         Index applied) const {
  const RuntimeEvent::Field index{"applied", applied.value()};
  switch (stall_) {
    case Stall::kNone:
      report_event(&observer, NodeEvent::Kind::kCaughtUp, group, "the state machine keeps up again",
                   {index});
      break;
    case Stall::kAppliesNothing:
      report_event(&observer, NodeEvent::Kind::kStalled, group,
                   "the state machine has applied nothing for a while",
                   {index,
                    {"advice",
                     "unless it restores a large snapshot, check whether its disk hangs, or its "
                     "thread is blocked"}});
      break;
    case Stall::kPaused:
      report_event(
          &observer, NodeEvent::Kind::kStalled, group,
          "the log is full of unapplied entries, so this replica accepts no more entries "
          "until its state machine catches up",
          {index,
           {"advice",
            "the group has one copy less meanwhile, so stop no other member, and check why "
            "this state machine is slow, hangs or has failed"}});
      break;
  }
}

void StatusReporter::report_if_sick_leader(RuntimeObserver& observer, GroupId group,
                                           const Raft& raft, StateChange what) {
  if (what == StateChange::kSteppedDownSick || what == StateChange::kLeaderWasSick) {
    const SickLeaderRecord sick = raft.status().sick_leader.value();
    observer.on_sick_leader(group, sick);
    report_event(&observer, NodeEvent::Kind::kSickLeader, group,
                 "a sick leader hands over, because the other members commit faster without it",
                 {{"member", sick.leader},
                  {"symptom", describe(sick.notice.symptom)},
                  {"delay", sick.notice.delay},
                  {"delay-without-it", sick.notice.test_write},
                  {"advice", advice_for(sick.notice.symptom)}},
                 sick.leader);
  } else if (what == StateChange::kHandoverDidNotHelp) {
    const SickLeaderRecord sick = raft.status().sick_leader.value();
    log_note(&observer, group,
             "this leader is as slow as the sick one that it has replaced, so it stays for a while",
             {{"previous-leader", sick.leader},
              {"backoff", sick.backoff_until - sick.at},
              {"advice", "check whether a leader needs more CPU time or bandwidth than it gets"}});
  }
}

}  // namespace quorate
