// The rule by which a slow leader hands over (ADR 46):
//
// 1. The leader adds up the delays of its commands.
// 2. If they persist, it requests a speed test, in which a follower writes as much data to a
//    majority that excludes the leader (speed_tester.h).
// 3. If every write of the test was four times as fast, and the delays continue, it hands over.
//
// A blocked leader, which commits nothing, always takes these steps. A leader that is only slow
// waits for a backoff if several slow leaders have handed over lately, or if the last handover did
// not help.
//
// Safety does not depend on this rule. A mistake here can cause a needless election, or keep a slow
// leader.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "quorate/raft/message.h"
#include "quorate/raft/output.h"
#include "quorate/types.h"

namespace quorate::raft {

struct Core;
struct Leader;
struct MessageContext;

// How long some commands have waited, and their size.
struct Delay {
  Duration time{0};
  std::uint64_t bytes = 0;
};

// The recent delays that one member has observed: the leader itself, or a follower that forwards
// commands. They are kept apart, because a slow follower observes delays, too.
struct ObservedDelays {
  NodeId observer;
  Symptom symptom = Symptom::kSlowReplication;
  Instant counted_until = Instant::min();  // the end of the last delay
  Duration total{0};    // the time with delays, minus a quarter of the time between them
  Duration blocked{0};  // the time for which commands have waited since the last commit
  Delay typical = {};   // the average of the delays in `total`
  int tests = 0;        // the number of requested speed tests
  Instant tested_at = Instant::min();
  // The last speed test that a follower has passed, and until when it counts.
  NodeId tester = {};
  SpeedTestPassed result = {};
  Instant result_expires = Instant::min();
};

// A handover that has begun. The leader accepts no commands, so that the successor can catch up.
struct SlowHandover {
  NodeId successor;
  Instant deadline;
  SlowLeader notice;
};

// What a leader knows about its own speed. It measures one sample after another. A sample consists
// of all entries and writes that are pending when it begins, and ends when they are committed and
// durable here, and a majority has answered.
//
// Invariants:
// - `sample.first <= sample.last`, and `completed` never decreases.
// - `delays` has at most one record for each observer, and none whose last delay is older than
//   Durations::memory at the last check.
// - In each record, `total` is at most Durations::max_total.
// - When `completed` grows, `blocked` returns to 0 in each record.
// - A passed speed test starts at most one handover, and only before `result_expires`.
// - While `handover` is set, the leader accepts no commands, and begins no sample or speed test.
struct LeaderHealth {
  struct Sample {
    Instant began = kNever;
    Index first;  // the entries up to here were complete when the sample began
    Index last;
    WriteNumber write;
    std::uint64_t bytes = 0;
  };
  Sample sample;
  Instant checked_at = kNever;
  Instant next_check = Instant::min();
  Index completed;      // the entries up to here were committed and durable at the last check
  Instant progress_at;  // when `completed` last grew
  Symptom waits_for = Symptom::kSlowReplication;  // what the sample lacked at the last check
  std::vector<ObservedDelays> delays;             // empty while the leader is healthy
  std::optional<SlowHandover> handover;
  bool has_reported_backoff = false;  // StateChange::kSlowLeaderStays occurs once in a term
};

// Measures the leader's speed, and takes the next step of the rule. The member may be a follower
// afterwards. Requires: LeaderHealth::next_check has come.
void check_health(Core& core, Leader& leader, Output& output);
// Records that the commands which `follower` has forwarded have not reached the leader yet.
void on_forwarding_delay(Core& core, Leader& leader, NodeId follower, Delay delay, Output& output);
void on_speed_test_passed(const MessageContext& context, Leader& leader,
                          const SpeedTestPassed& result);
void on_slow_leader(const MessageContext& context, const SlowLeader& notice);
// Returns by how much a leader that steps down postpones its next campaign. A slow member often has
// the longest log, and would otherwise win again.
[[nodiscard]] Duration head_start_of_others(const Core& core, const Leader& leader);

// Returns how long commands may wait before this counts as a delay.
[[nodiscard]] constexpr Duration tolerated_delay(Duration heartbeat_interval) {
  return heartbeat_interval * 3 / 2;
}

}  // namespace quorate::raft
