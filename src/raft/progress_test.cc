#include "raft/progress.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorate::raft {
namespace {

using std::chrono::milliseconds;

constexpr Progress::Window kOpen{4, 1000};
constexpr Duration kTimeout = milliseconds{250};
constexpr Duration kInterval = milliseconds{50};

Index i(std::uint64_t index) { return Index{index}; }
Instant at(int ms) { return Instant{} + milliseconds{ms}; }

// Returns the progress of a new peer. The log of the leader ends at 9.
Progress probing() { return {NodeId{2}, i(10), at(0)}; }

// Returns the progress of a peer that has all entries up to 9.
Progress replicating() {
  Progress progress = probing();
  progress.append_sent(i(9), 0, at(0), kTimeout);
  EXPECT_TRUE(progress.accepted(i(9), at(1), kTimeout));
  return progress;
}

TEST(Progress, BeginsByProbingAtTheEndOfTheLog) {
  const Progress progress = probing();
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_EQ(progress.match(), i(0));
  EXPECT_EQ(progress.deadline(), kNever);
  EXPECT_TRUE(progress.may_append(kOpen));
  EXPECT_FALSE(progress.suspect());
  EXPECT_FALSE(progress.idle());
}

TEST(Progress, ProbesOneAtATime) {
  Progress progress = probing();
  progress.append_sent(i(9), 0, at(3), kTimeout);
  EXPECT_FALSE(progress.may_append(kOpen));
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_EQ(progress.deadline(), at(253));
  EXPECT_EQ(progress.inflight(), 0U);
}

TEST(Progress, ReplicatesFromWhereTheLogsAgree) {
  const Progress progress = replicating();
  EXPECT_EQ(progress.pace(), ProgressState::kReplicate);
  EXPECT_EQ(progress.match(), i(9));
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_EQ(progress.deadline(), kNever);
  EXPECT_TRUE(progress.may_append(kOpen));
  EXPECT_TRUE(progress.idle());
}

TEST(Progress, TheWindowLimitsMessagesAndBytes) {
  Progress progress = replicating();
  progress.append_sent(i(10), 400, at(2), kTimeout);
  progress.append_sent(i(11), 400, at(3), kTimeout);
  EXPECT_TRUE(progress.may_append(kOpen));
  EXPECT_FALSE(progress.may_append({2, 1000}));
  EXPECT_FALSE(progress.may_append({4, 800}));
  EXPECT_TRUE(progress.may_append({3, 801}));
  EXPECT_EQ(progress.next(), i(12));
  EXPECT_EQ(progress.deadline(), at(252));
  EXPECT_FALSE(progress.idle());
}

TEST(Progress, AnAnswerOpensTheWindowAndPostponesTheDeadline) {
  Progress progress = replicating();
  progress.append_sent(i(10), 400, at(2), kTimeout);
  progress.append_sent(i(12), 500, at(3), kTimeout);
  EXPECT_TRUE(progress.accepted(i(10), at(20), kTimeout));
  EXPECT_EQ(progress.inflight(), 1U);
  EXPECT_EQ(progress.deadline(), at(270));
  EXPECT_TRUE(progress.may_append({2, 501}));
  EXPECT_FALSE(progress.may_append({2, 500}));
  EXPECT_TRUE(progress.accepted(i(12), at(30), kTimeout));
  EXPECT_TRUE(progress.idle());
  EXPECT_EQ(progress.deadline(), kNever);
}

TEST(Progress, AnAppendStaysInFlightUntilAllOfItIsAcknowledged) {
  Progress progress = replicating();
  progress.append_sent(i(12), 500, at(3), kTimeout);
  EXPECT_TRUE(progress.accepted(i(11), at(20), kTimeout));
  EXPECT_EQ(progress.inflight(), 1U);
  EXPECT_EQ(progress.deadline(), at(253));
  EXPECT_EQ(progress.next(), i(13));
}

// The deadline would otherwise pass before each answer of a peer with a slow link or disk.
TEST(Progress, AnAppendIsLateAfterTwiceTheLastAnswerTime) {
  Progress progress = replicating();
  progress.append_sent(i(10), 1, at(1000), kTimeout);
  progress.unanswered();
  progress.append_sent(i(10), 0, at(1250), kTimeout);
  EXPECT_TRUE(progress.accepted(i(10), at(1400), kTimeout));
  progress.append_sent(i(11), 1, at(1400), kTimeout);
  EXPECT_EQ(progress.deadline(), at(2200));
  EXPECT_TRUE(progress.accepted(i(11), at(1500), kTimeout));
  progress.append_sent(i(12), 1, at(1500), kTimeout);
  EXPECT_EQ(progress.deadline(), at(1750));
}

TEST(Progress, ALostProbeIsRepeatedSoonAfterALongPauseOfTheLeader) {
  constexpr int kHour = 3'600'000;
  Progress progress = replicating();
  progress.append_sent(i(10), 1, at(0), kTimeout);
  // The leader pauses for an hour, and then reads the answer. The connection has broken meanwhile.
  EXPECT_TRUE(progress.accepted(i(10), at(kHour), kTimeout));
  progress.lost();
  progress.append_sent(i(10), 0, at(kHour), kTimeout);
  progress.heartbeat_answered(at(kHour) + 8 * kTimeout + kInterval, kInterval);
  EXPECT_TRUE(progress.may_append(kOpen));
}

TEST(Progress, ALateAnswerChangesNothing) {
  Progress progress = replicating();
  progress.append_sent(i(10), 1, at(2), kTimeout);
  EXPECT_FALSE(progress.accepted(i(9), at(4), kTimeout));
  EXPECT_EQ(progress.inflight(), 1U);
  EXPECT_EQ(progress.deadline(), at(252));
  EXPECT_FALSE(progress.accepted(i(3), at(4), kTimeout));
  EXPECT_EQ(progress.match(), i(9));
}

TEST(Progress, AnAnswerEndsAReadOfEntriesThatThePeerHas) {
  Progress progress = replicating();
  progress.reading(true);
  EXPECT_FALSE(progress.may_append(kOpen));
  EXPECT_FALSE(progress.idle());
  EXPECT_FALSE(progress.accepted(i(9), at(4), kTimeout));
  EXPECT_TRUE(progress.is_reading());
  EXPECT_TRUE(progress.accepted(i(10), at(4), kTimeout));
  EXPECT_FALSE(progress.is_reading());
  EXPECT_EQ(progress.next(), i(11));
}

TEST(Progress, ARejectionLeadsToAProbeWhereTheLogsMayAgree) {
  Progress progress = probing();
  progress.append_sent(i(9), 0, at(0), kTimeout);
  EXPECT_FALSE(progress.rejected(i(8), i(4)));  // answers an earlier probe
  EXPECT_FALSE(progress.may_append(kOpen));
  EXPECT_TRUE(progress.rejected(i(9), i(4)));
  EXPECT_EQ(progress.next(), i(5));
  EXPECT_EQ(progress.deadline(), kNever);
  EXPECT_TRUE(progress.may_append(kOpen));
}

TEST(Progress, ARejectionNeverMovesNextBelowMatch) {
  Progress progress = replicating();
  progress.append_sent(i(10), 1, at(2), kTimeout);
  progress.append_sent(i(11), 1, at(2), kTimeout);
  EXPECT_FALSE(progress.rejected(i(9), i(4)));
  EXPECT_EQ(progress.pace(), ProgressState::kReplicate);
  EXPECT_TRUE(progress.rejected(i(10), i(4)));
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_EQ(progress.inflight(), 0U);
  EXPECT_TRUE(progress.may_append({1, 1}));
}

// Entry 10 was lost, so the peer rejects all entries after it. Some of the rejections arrive late.
TEST(Progress, OnlyTheFirstRejectionForALossCounts) {
  Progress progress = replicating();
  for (const std::uint64_t last : {10, 11, 12}) {
    progress.append_sent(i(last), 1, at(2), kTimeout);
  }
  EXPECT_TRUE(progress.rejected(i(10), i(9)));
  progress.append_sent(i(10), 1, at(3), kTimeout);
  progress.accepted(i(10), at(4), kTimeout);
  for (const std::uint64_t last : {11, 12, 13}) {
    progress.append_sent(i(last), 1, at(4), kTimeout);
  }
  EXPECT_FALSE(progress.rejected(i(11), i(9)));
  EXPECT_EQ(progress.pace(), ProgressState::kReplicate);
  EXPECT_EQ(progress.inflight(), 3U);
  // If this rejection was caused by another loss, the leader notices that loss at the deadline.
  EXPECT_NE(progress.deadline(), kNever);
  progress.append_sent(i(14), 1, at(5), kTimeout);
  EXPECT_TRUE(progress.rejected(i(13), i(10)));  // this append was sent after the first rejection
  EXPECT_EQ(progress.next(), i(11));
}

TEST(Progress, AfterAMissedDeadlineAProbeFollowsAndNoRepetition) {
  Progress progress = replicating();
  progress.append_sent(i(12), 1, at(2), kTimeout);
  progress.append_sent(i(15), 1, at(2), kTimeout);
  progress.unanswered();
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
  EXPECT_EQ(progress.next(), i(16));
  EXPECT_TRUE(progress.suspect());
  EXPECT_TRUE(progress.may_append(kOpen));
  progress.append_sent(i(15), 0, at(252), kTimeout);
  // The peer has written only a part of the entries.
  EXPECT_TRUE(progress.accepted(i(12), at(300), kTimeout));
  EXPECT_EQ(progress.next(), i(16));
  EXPECT_FALSE(progress.may_append(kOpen));
  EXPECT_TRUE(progress.accepted(i(15), at(310), kTimeout));
  EXPECT_EQ(progress.pace(), ProgressState::kReplicate);
  EXPECT_EQ(progress.next(), i(16));
}

TEST(Progress, AfterALossProbesHaveNoEntriesUntilOneIsAnswered) {
  Progress progress = replicating();
  progress.append_sent(i(12), 1, at(2), kTimeout);
  progress.lost();
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_EQ(progress.deadline(), kNever);
  EXPECT_TRUE(progress.suspect());
  EXPECT_TRUE(progress.may_append(kOpen));
  progress.heard_at(at(300), Round{});  // the answer to a heartbeat that was faster than the probe
  progress.heartbeat_answered(at(300), kInterval);
  EXPECT_TRUE(progress.suspect());
  progress.accepted(i(9), at(301), kTimeout);
  EXPECT_FALSE(progress.suspect());
  progress.append_sent(i(12), 1, at(302), kTimeout);
  progress.unanswered();
  EXPECT_TRUE(progress.suspect());
  EXPECT_TRUE(progress.rejected(i(12), i(10)));
  EXPECT_FALSE(progress.suspect());
}

TEST(Progress, ALostProbeIsRepeatedAtTheSameIndex) {
  Progress progress = probing();
  progress.append_sent(i(9), 0, at(0), kTimeout);
  progress.lost();
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_TRUE(progress.may_append(kOpen));
}

TEST(Progress, AProbeIsLostIfALaterHeartbeatIsAnswered) {
  Progress progress = probing();
  progress.append_sent(i(9), 0, at(10), kTimeout);
  progress.heartbeat_answered(at(59), kInterval);  // the probe may still be on its way
  EXPECT_FALSE(progress.may_append(kOpen));
  progress.heartbeat_answered(at(60), kInterval);
  EXPECT_TRUE(progress.may_append(kOpen));
  EXPECT_TRUE(progress.suspect());
  EXPECT_EQ(progress.next(), i(10));
}

TEST(Progress, AnAnsweredHeartbeatAffectsOnlyProbes) {
  Progress off = probing();
  off.delay_probe(at(10), kTimeout);
  off.heartbeat_answered(at(100), kInterval);
  EXPECT_FALSE(off.may_append(kOpen));
  Progress ahead = replicating();
  ahead.append_sent(i(10), 100, at(10), kTimeout);
  ahead.heartbeat_answered(at(100), kInterval);
  EXPECT_EQ(ahead.inflight(), 1U);
}

TEST(Progress, PutOffDelaysTheNextAppend) {
  Progress progress = replicating();
  progress.append_sent(i(12), 1, at(2), kTimeout);
  progress.delay_probe(at(10), kInterval);
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_FALSE(progress.may_append(kOpen));
  EXPECT_FALSE(progress.suspect());
  EXPECT_EQ(progress.deadline(), at(60));
  Progress other = probing();
  other.delay_probe(at(10), kInterval);
  EXPECT_EQ(other.next(), i(10));
}

TEST(Progress, NoAppendsAreSentUntilASnapshotHasArrived) {
  Progress progress = replicating();
  progress.append_sent(i(10), 1, at(2), kTimeout);
  progress.snapshot_sent(i(20), at(5), kTimeout);
  EXPECT_EQ(progress.pace(), ProgressState::kSnapshot);
  EXPECT_EQ(progress.pending_snapshot(), i(20));
  EXPECT_EQ(progress.inflight(), 0U);
  EXPECT_EQ(progress.deadline(), at(255));
  EXPECT_FALSE(progress.may_append(kOpen));
  EXPECT_FALSE(progress.rejected(i(12), i(4)));
  EXPECT_TRUE(progress.accepted(i(19), at(6), kTimeout));  // a late answer to an append
  EXPECT_EQ(progress.pace(), ProgressState::kSnapshot);
  EXPECT_EQ(progress.deadline(), at(255));
  EXPECT_TRUE(progress.accepted(i(20), at(7), kTimeout));
  EXPECT_EQ(progress.pace(), ProgressState::kReplicate);
  EXPECT_EQ(progress.pending_snapshot(), i(0));
  EXPECT_EQ(progress.next(), i(21));
  EXPECT_EQ(progress.deadline(), kNever);
  EXPECT_TRUE(progress.may_append(kOpen));
}

TEST(Progress, AfterALostSnapshotTheLeaderProbes) {
  Progress progress = replicating();
  progress.snapshot_sent(i(20), at(5), kTimeout);
  progress.delay_probe(at(10), kInterval);
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
  EXPECT_EQ(progress.pending_snapshot(), i(0));
  EXPECT_EQ(progress.next(), i(10));
  EXPECT_EQ(progress.deadline(), at(60));
}

TEST(Progress, AHeartbeatIsDueWhenNothingWasSentOrNothingHeard) {
  Progress progress = replicating();
  progress.heartbeat_sent(at(10));
  EXPECT_EQ(progress.heartbeat_due(kInterval), at(60));
  progress.append_sent(i(10), 1, at(30), kTimeout);
  EXPECT_EQ(progress.heartbeat_due(kInterval), at(60));  // nothing was heard since then
  progress.heard_at(at(40), Round{1});
  EXPECT_EQ(progress.heartbeat_due(kInterval), at(80));
  progress.append_sent(i(11), 1, at(50), kTimeout);
  EXPECT_EQ(progress.heartbeat_due(kInterval), at(90));
  progress.snapshot_sent(i(20), at(60), kTimeout);
  progress.heard_at(at(70), Round{1});
  EXPECT_EQ(progress.heartbeat_due(kInterval), at(110));
}

// The peer answers a probe only when earlier entries are durable, but a heartbeat immediately.
TEST(Progress, AProbeDoesNotReplaceAHeartbeat) {
  Progress progress = probing();
  progress.append_sent(i(9), 0, at(30), kTimeout);
  EXPECT_EQ(progress.heartbeat_due(kInterval), at(50));
}

TEST(Progress, RoundsAreAnsweredInAnyOrder) {
  Progress progress = replicating();
  progress.heard_at(at(5), Round{4});
  progress.heard_at(at(6), Round{3});
  EXPECT_EQ(progress.acknowledged_round(), Round{4});
  EXPECT_EQ(progress.heard(), at(6));
}

TEST(Progress, RestartingTheClocksLeadsToAProbeOnlyIfEntriesAreInFlight) {
  Progress progress = replicating();
  progress.restart_timeouts(at(500));
  EXPECT_EQ(progress.heard(), at(500));
  EXPECT_EQ(progress.pace(), ProgressState::kReplicate);
  progress.append_sent(i(10), 1, at(510), kTimeout);
  progress.restart_timeouts(at(900));
  EXPECT_EQ(progress.pace(), ProgressState::kProbe);
}

}  // namespace
}  // namespace quorate::raft
