// The rule by which a slow leader hands over, and the speed test of its followers. Whole clusters
// with sick members are simulated in lab/sim/runtime/sick_members_test.cc.
#include <functional>

#include "raft/member_test.h"

namespace quorate::rules {
namespace {

using namespace std::chrono_literals;

constexpr SpeedTestPassed kFastResult{10'000, 1ms, 1ms};
const Duration kPatience = plain().persist_timeout;

// Lets time pass, in which all peers answer heartbeats. Calls `each_step` every 10 ms.
void keep_leading(Member& member, Duration length, const std::function<void()>& each_step = {}) {
  for (const Instant end = member.now() + length; member.now() < end && member.leads();) {
    member.pass(10ms);
    for (const PeerStatus& peer : member.raft().status().peers) {
      member.beat(peer.id.value());
    }
    if (each_step) {
      each_step();
    }
  }
}

void accept_everywhere(Member& member) {
  for (const PeerStatus& peer : member.raft().status().peers) {
    member.accept(peer.id.value(), member.basic_status().last.index.value());
  }
}

// Commits one command after another, each of which waits for the leader's disk for `sync`.
void commit_slowly(Member& member, Duration length, Duration sync = 200ms) {
  for (const Instant end = member.now() + length; member.now() < end && member.leads();) {
    member.propose();
    accept_everywhere(member);
    keep_leading(member, sync);
    member.write();
  }
}

// Returns a leader whose write of entry 2 has hung for persist_timeout. Its peers have the entry.
Member with_hanging_disk(const TestOptions& options = plain(), InitialState restored = fresh()) {
  Member member = leading(options, std::move(restored));
  member.propose();
  accept_everywhere(member);
  keep_leading(member, kPatience + 20ms);
  return member;
}

// Reports a passed test, and returns whether the leader hands over because of it.
bool hands_over(Member& member, const SpeedTestPassed& result = kFastResult) {
  member.hear(2, member.term(), result);
  keep_leading(member, 100ms + plain().transfer_timeout);
  return member.follows();
}

// ---- A leader that commits nothing

TEST(SlowLeader, WithAHangingDiskHandsOverAfterAPassedTest) {
  Member member = with_hanging_disk();
  EXPECT_EQ(member.sent<SpeedTest>(2).size(), 1U);
  EXPECT_EQ(member.sent<SpeedTest>(3).size(), 1U);
  ASSERT_TRUE(hands_over(member));
  EXPECT_EQ(member.sent<TimeoutNow>(2).size(), 1U);
  const SlowLeader notice = member.sent<SlowLeader>(3).at(0);
  EXPECT_EQ(notice.symptom, Symptom::kSlowDisk);
  EXPECT_GE(notice.delay, kPatience);
  EXPECT_EQ(notice.test_write, kFastResult.slowest);
}

TEST(SlowLeader, StaysAndConfirmsReadsWhileNoTestPasses) {
  Member member = with_hanging_disk();
  member.transfer(7, 2);
  keep_leading(member, 1min);
  ASSERT_TRUE(member.leads());
  EXPECT_TRUE(member.sent<TimeoutNow>(2).empty());
  EXPECT_EQ(std::get<Refused>(member.answer(7)->outcome).detail, "the disk of the leader hangs");
  member.read(8);
  member.beat(3);
  EXPECT_TRUE(member.ready(8, 2)) << "the read must include the entry that the peers have stored";
  EXPECT_TRUE(hands_over(member));
}

TEST(SlowLeader, StaysIfItsDiskContinuesInTime) {
  Member member = leading();
  member.propose();
  accept_everywhere(member);
  keep_leading(member, kPatience * 3 / 4);
  member.hear(2, 1, kFastResult);
  keep_leading(member, kPatience / 8);
  member.write();
  keep_leading(member, kPatience);
  EXPECT_TRUE(member.leads());
}

// The other disks may have begun to hang since then (ADR 33).
TEST(SlowLeader, DoesNotTrustAnOldTest) {
  Member member = with_hanging_disk();
  member.write();
  keep_leading(member, 20ms);
  member.hear(2, 1, kFastResult);
  keep_leading(member, kPatience);
  member.propose();
  keep_leading(member, 1min);
  EXPECT_TRUE(member.leads());
}

TEST(SlowLeader, NoticesAHangingWriteWithoutEntries) {
  Member member = leading();
  member.snapshot(1);
  keep_leading(member, kPatience + 20ms);
  EXPECT_TRUE(hands_over(member));
}

TEST(SlowLeader, RequestsNoTestIfTheOthersAreNoMajority) {
  Member member = with_hanging_disk(plain(), fresh({1, 2}));
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
  Member alone = with_hanging_disk(plain(), fresh({1}));
  alone.read(8);
  EXPECT_TRUE(alone.ready(8, 1));
}

TEST(SlowLeader, HandsOverAlthoughItCannotBringAnyoneUpToDate) {
  Member member = leading();
  member.propose();
  member.write();
  keep_leading(member, kPatience + 20ms);
  member.hear(2, 1, kFastResult);
  keep_leading(member, 20ms);
  member.propose(7);
  EXPECT_TRUE(member.refused(7, Refusal::kTransferring));
  keep_leading(member, plain().transfer_timeout);
  ASSERT_TRUE(member.follows());
  EXPECT_EQ(member.sent<SlowLeader>(2).at(0).symptom, Symptom::kSlowReplication);
  EXPECT_EQ(member.sent<TimeoutNow>(2).size(), 1U);
  // It has the longest log, so the others get a head start. If none wins, it campaigns.
  EXPECT_GE(member.wake_at(), member.now() + 3 * plain().election_timeout);
  member.tick_at_deadline();
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
}

TEST(SlowLeader, VotesForItsSuccessor) {
  Member member = with_hanging_disk();
  ASSERT_TRUE(hands_over(member));
  member.hear(2, 2, RequestVote{at(2, 1), true});
  member.write();
  EXPECT_TRUE(member.sent<VoteAnswer>(2).at(0).granted);
}

// Returns a leader with a hanging disk whose entry 2 has reached only member 3.
Member with_lagging_tester(std::vector<NodeId> witnesses) {
  Member member = leading();
  member.set_witnesses(std::move(witnesses));
  member.propose();
  member.accept(3, 2);
  keep_leading(member, kPatience + 20ms);
  return member;
}

TEST(SlowLeader, ChoosesASuccessorThatCanWin) {
  Member member = with_lagging_tester({});
  ASSERT_TRUE(hands_over(member));
  EXPECT_TRUE(member.sent<TimeoutNow>(2).empty());
  EXPECT_EQ(member.sent<TimeoutNow>(3).size(), 1U);
}

TEST(SlowLeader, StaysIfOnlyAWitnessCouldWin) {
  Member member = with_lagging_tester({n(3)});
  EXPECT_TRUE(member.sent<SpeedTest>(3).empty());
  EXPECT_FALSE(hands_over(member));
  keep_leading(member, 3 * plain().transfer_timeout);
  member.propose(7);
  EXPECT_FALSE(member.refused(7, Refusal::kTransferring));
}

// Returns a new leader that sends a snapshot to the members 3 and 4. Member 5 never answers.
Member sending_snapshots() {
  InitialState restored = with_terms({1, 1, 1}, 3);
  restored.snapshot.configuration = voters({1, 2, 3, 4, 5});
  Member member{plain(), std::move(restored)};
  member.snapshot(2);
  member.campaign();
  member.write();
  member.grant(2);
  member.grant(3);
  member.write();
  member.accept(2, 4);
  for (const std::uint64_t id : {3, 4}) {
    member.hear(id, 2, AppendRejected{Index{3}, Index{}, {TermRun{}}, member.round_to(id)});
    EXPECT_EQ(member.sent<InstallSnapshot>(id).size(), 1U);
  }
  return member;
}

TEST(SlowLeader, IsNotBlamedWhileAMajorityNeedsASnapshotUnlessItsDiskHangs) {
  Member member = sending_snapshots();
  const auto wait = [&member] {
    for (const Instant end = member.now() + 3 * kPatience; member.now() < end; member.pass(10ms)) {
      for (const std::uint64_t id : {2, 3, 4}) {
        member.beat(id);
      }
    }
  };
  wait();
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
  member.propose();
  wait();
  EXPECT_FALSE(member.sent<SpeedTest>(2).empty());
}

TEST(SlowLeader, DoesNotWaitForEntriesOfEarlierTermsWithoutAnEmptyEntry) {
  TestOptions options = plain();
  options.empty_entry = false;
  Member member = elected(options, with_terms({1, 1}));
  keep_leading(member, 10s);
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
}

// ---- A leader that is only slow

// Returns a leader whose commits have been slow for so long that it has requested a test.
Member with_slow_disk(const TestOptions& options = plain()) {
  Member member = leading(options);
  commit_slowly(member, kPatience + 200ms);
  return member;
}

bool hands_over_while_slow(Member& member, const SpeedTestPassed& result = kFastResult) {
  member.hear(2, member.term(), result);
  commit_slowly(member, 400ms);
  return member.follows();
}

TEST(SlowLeader, HandsOverIfTheOthersAreFourTimesAsFast) {
  Member member = with_slow_disk();
  ASSERT_EQ(member.sent<SpeedTest>(2).size(), 1U);
  EXPECT_FALSE(hands_over_while_slow(member, {10'000, 60ms, 1ms}));
  EXPECT_TRUE(hands_over_while_slow(member, {10'000, 20ms, 1ms}));
}

TEST(SlowLeader, StaysIfItIsOnlyDistant) {
  Member member = with_slow_disk();
  EXPECT_FALSE(hands_over_while_slow(member, {10'000, 1ms, 190ms}));
}

TEST(SlowLeader, AllowsForTheSlowStartOfTcp) {
  Member member = leading();
  member.propose_bytes(1U << 20U);
  member.write();
  keep_leading(member, kPatience + 20ms);
  EXPECT_FALSE(hands_over(member, {1U << 20U, 1ms, kPatience / 7}));
}

TEST(SlowLeader, StaysIfItHasRecovered) {
  Member member = with_slow_disk();
  keep_leading(member, 20ms);
  member.hear(2, 1, kFastResult);
  commit_slowly(member, 2s, 10ms);
  EXPECT_TRUE(member.leads());
}

TEST(SlowLeader, RequestsNoTestBecauseOfOccasionalDelays) {
  Member member = leading();
  for (int i = 0; i < 30; ++i) {
    commit_slowly(member, 200ms);
    commit_slowly(member, 1s, 10ms);
  }
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
}

TEST(SlowLeader, RequestsNoTestIfItOnlyWakesUpForItsHeartbeats) {
  Member member = leading();
  for (int i = 0; i < 100; ++i) {
    member.tick_at_deadline();
    member.beat(2);
    member.beat(3);
  }
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
}

TEST(SlowLeader, RequestsNoTestIfItIsBusy) {
  Member member = leading();
  for (int i = 0; i < 10; ++i) {
    for (int command = 0; command < 2000; ++command) {
      member.propose();
    }
    member.pass(200ms);
    member.write();
    accept_everywhere(member);
  }
  ASSERT_TRUE(member.leads());
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
}

TEST(SlowLeader, RequestsTestsMoreAndMoreRarely) {
  Member member = leading();
  commit_slowly(member, 1min);
  EXPECT_LE(member.sent<SpeedTest>(2).size(), 11U);
  EXPECT_GE(member.sent<SpeedTest>(2).size(), 7U);
}

TEST(SlowLeader, IsComparedWithAsMuchDataAsItsOwnCommandsHave) {
  Member member = leading();
  member.propose_bytes(16U << 20U);
  member.write();
  keep_leading(member, kPatience + 20ms);
  const SpeedTest request = member.sent<SpeedTest>(2).at(0);
  EXPECT_EQ(request.bytes, 1U << 20U);
  EXPECT_LT(request.limit, kPatience / 4 / 16);
  EXPECT_FALSE(hands_over(member, {request.bytes, 50ms, 1ms}));
  EXPECT_TRUE(hands_over(member, {request.bytes, 10ms, 1ms}));
}

TEST(SlowLeader, IsAlsoComparedWithTheCommandsOfTheOtherGroupsOfItsNode) {
  Member member = leading();
  member.share().limit_uncommitted(60U << 20U, 1000);
  member.propose();
  keep_leading(member, kPatience + 20ms);
  EXPECT_FALSE(hands_over(member, {1U << 20U, 50ms, 1ms}));
}

// Pauses the process of the leader again and again. In between, it may get a request.
void starve(Member& member, const std::function<void()>& request) {
  for (int i = 0; i < 20; ++i) {
    member.pass_unseen(200ms);
    member.beat(2);
    request();
    member.beat(2);
  }
}

TEST(SlowLeader, NoticesThatItsProcessDoesNotRunUnlessItIsIdle) {
  Member member = leading();
  keep_leading(member, 3 * kPatience);
  starve(member, [] {});
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
  starve(member, [&] { member.read(1); });
  EXPECT_FALSE(member.sent<SpeedTest>(2).empty());
  member.hear(2, 1, kFastResult);
  starve(member, [] {});
  EXPECT_EQ(member.sent<SlowLeader>(2).at(0).symptom, Symptom::kLateTimers);
}

// If member 3 were sick itself, the others would pass the test.
TEST(SlowLeader, LetsOnlyTheFollowerWhoseCommandsAreDelayedRunTheTest) {
  Member member = leading(plain(), fresh({1, 2, 3, 4, 5}));
  const Instant sent = member.now();
  const auto report = [&] { member.report_delay(3, member.now() - sent); };
  keep_leading(member, kPatience + 20ms, report);
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
  EXPECT_EQ(member.sent<SpeedTest>(3).size(), 1U);
  member.hear(2, 1, kFastResult);
  keep_leading(member, 100ms, report);
  ASSERT_TRUE(member.leads());
  member.hear(3, 1, kFastResult);
  keep_leading(member, 100ms, report);
  EXPECT_EQ(member.sent<SlowLeader>(2).at(0).symptom, Symptom::kSlowForwarding);
}

TEST(SlowLeader, HandsOverToAThirdVoterIfOneLinkIsBadAndNamesBothEnds) {
  for (const bool has_third : {true, false}) {
    Member member = leading(plain(), fresh());
    const Instant sent = member.now();
    const auto report = [&] { member.report_delay(3, member.now() - sent); };
    keep_leading(member, kPatience + 20ms, report);
    if (!has_third) {
      member.report_failed_machine(2);
    }
    member.hear(3, 1, kFastResult);
    keep_leading(member, 100ms, report);
    EXPECT_EQ(member.sent<TimeoutNow>(has_third ? 2 : 3).size(), 1U);
    EXPECT_EQ(member.sent<SlowLeader>(2).at(0).follower, NodeId{3});
  }
}

// ---- The backoff

// Returns the successor of a slow leader, after this many recent handovers.
Member successor_after(std::uint64_t handovers) {
  Member member = following();
  member.hear(2, 1, SlowLeader{Symptom::kSlowDisk, 200ms, 1ms, handovers});
  member.hear(2, 1, TimeoutNow{});
  member.write();
  member.grant(3);
  member.write();
  accept_everywhere(member);
  return member;
}

bool hands_over_while_blocked(Member& member) {
  member.propose();
  accept_everywhere(member);
  keep_leading(member, kPatience + 20ms);
  return hands_over(member);
}

bool hands_over_after_slow_commits(Member& member) {
  commit_slowly(member, kPatience + 200ms);
  return hands_over_while_slow(member);
}

TEST(HandoverBackoff, BeginsIfTheSuccessorIsJustAsSlow) {
  Member member = successor_after(1);
  EXPECT_FALSE(hands_over_after_slow_commits(member));
  member.forget();
  member.pass_unseen(9min);
  member.beat(2);
  EXPECT_FALSE(hands_over_after_slow_commits(member));
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
  keep_leading(member, 1min);
  ASSERT_TRUE(hands_over_after_slow_commits(member));
  EXPECT_EQ(member.raft().status().slow_leader->backoff_until,
            member.raft().status().slow_leader->at + 20min);
}

TEST(HandoverBackoff, BeginsAfterFourHandoversThatHaveHelped) {
  for (const std::uint64_t handovers : {3, 4}) {
    Member member = successor_after(handovers);
    commit_slowly(member, 5s, 10ms);
    EXPECT_EQ(hands_over_after_slow_commits(member), handovers == 3);
  }
}

TEST(HandoverBackoff, IsReportedOnceByALeaderThatItKeeps) {
  Member member = successor_after(4);
  commit_slowly(member, 10s);
  EXPECT_EQ(member.count(StateChange::kSlowLeaderStays), 1);
}

TEST(HandoverBackoff, DoesNotCountBlockedLeaders) {
  Member blocked = successor_after(3);
  ASSERT_TRUE(hands_over_while_blocked(blocked));
  EXPECT_EQ(blocked.sent<SlowLeader>(2).at(0).handovers, 0U);

  Member successor = successor_after(0);
  EXPECT_TRUE(hands_over_after_slow_commits(successor));
}

TEST(HandoverBackoff, IsForgottenAfterAQuietHour) {
  Member member = successor_after(4);
  member.pass_unseen(71min);
  member.beat(2);
  ASSERT_TRUE(hands_over_after_slow_commits(member));
  EXPECT_EQ(member.sent<SlowLeader>(2).at(0).handovers, 1U);
}

TEST(HandoverBackoff, IgnoresTheDelaysThatTheSickMemberReports) {
  Member member = successor_after(1);
  const Instant sent = member.now();
  keep_leading(member, 5s, [&] { member.report_delay(2, member.now() - sent); });
  EXPECT_TRUE(member.sent<SpeedTest>(2).empty());
}

TEST(HandoverBackoff, KeepsAFollowerWithSeveralBadLinksFromCausingOneHandoverAfterAnother) {
  Member member = following(plain(), fresh({1, 2, 3, 4, 5}));
  member.hear(2, 1, SlowLeader{Symptom::kSlowForwarding, 1s, 1ms, 0, NodeId{3}});
  member.hear(2, 1, TimeoutNow{});
  member.write();
  member.grant(3);
  member.grant(4);
  member.write();
  accept_everywhere(member);
  Instant sent = member.now();
  const auto report = [&] { member.report_delay(3, member.now() - sent); };
  keep_leading(member, 70s, report);
  ASSERT_TRUE(member.sent<SpeedTest>(3).empty());

  keep_leading(member, 10s);
  sent = member.now();
  keep_leading(member, kPatience + 20ms, report);
  member.hear(3, member.term(), kFastResult);
  keep_leading(member, 100ms, report);
  EXPECT_EQ(member.sent<TimeoutNow>(4).size(), 1U) << "member 2 has been tried";
  EXPECT_EQ(member.sent<SlowLeader>(4).at(0).handovers, 1U);
}

TEST(HandoverBackoff, NeverKeepsALeaderThatCommitsNothing) {
  Member member = successor_after(9);
  EXPECT_TRUE(hands_over_while_blocked(member));
}

// ---- The tester. Member 2 leads.

// Runs a test in which member 3 and the tester's own disk need these times for each write.
Member run_test(SpeedTest request, Duration peer, Duration own, InitialState restored = fresh()) {
  Member member = following(plain(), std::move(restored));
  member.hear(2, 1, request);
  std::size_t answered = 0;
  for (const Instant end = member.now() + 5s; member.now() < end; member.pass(1ms)) {
    member.hear(2, 1, Heartbeat{Index{}, Round{1}});
    if (const auto writes = member.sent<TestWrite>(3); writes.size() > answered) {
      member.pass_unseen(std::min(peer, own));
      if (own < peer) {
        member.write();
      } else {
        member.hear(3, 1, TestWriteDone{writes.back().id});
      }
      member.pass_unseen(std::max(peer, own) - std::min(peer, own));
      member.hear(2, 1, TestWriteDone{member.sent<TestWrite>(2).back().id});
      member.hear(3, 1, TestWriteDone{writes.back().id});
      member.write();
      answered = writes.size();
    }
  }
  return member;
}

TEST(SpeedTester, ReportsTheSlowestWriteAndTheRoundTrip) {
  const Member member = run_test({100'000, 50ms}, 5ms, 2ms);
  const std::vector<TestWrite> writes = member.sent<TestWrite>(3);
  ASSERT_EQ(writes.size(), 16U);
  EXPECT_EQ(writes.front().padding.size(), 10'000U);
  EXPECT_EQ(writes.back().padding.size(), 100'000U);
  const SpeedTestPassed result = member.sent<SpeedTestPassed>(2).at(0);
  EXPECT_EQ(result.bytes, 100'000U);
  EXPECT_EQ(result.slowest / 1ms, 5);
  EXPECT_EQ(result.round_trip, 5ms);
  EXPECT_EQ(member.basic_status().last, LogPosition{});
  EXPECT_EQ(member.term(), 1U);
}

TEST(SpeedTester, EndsAtTheFirstSlowWrite) {
  for (const auto& [peer, own] : {std::pair{60ms, 1ms}, std::pair{1ms, 60ms}}) {
    const Member member = run_test({10'000, 50ms}, peer, own);
    EXPECT_EQ(member.sent<TestWrite>(3).size(), 1U);
    EXPECT_TRUE(member.sent<SpeedTestPassed>(2).empty());
  }
}

// The leader answers, too, but must not count.
TEST(SpeedTester, NeedsAMajorityWithoutTheLeader) {
  const Member member = run_test({10'000, 50ms}, 1ms, 1ms, fresh({1, 2, 3, 4, 5}));
  EXPECT_TRUE(member.sent<SpeedTestPassed>(2).empty());
}

TEST(SpeedTester, RepeatsAWriteThatMayBeLost) {
  Member member = following();
  member.hear(2, 1, SpeedTest{10'000, 1s});
  member.tick_at_deadline();
  member.hear(2, 1, SpeedTest{10'000, 1s});
  EXPECT_EQ(member.sent<TestWrite>(3).size(), 2U);
}

// A member that the leader cannot reach is a pre-candidate, and still helps the others.
TEST(SpeedTester, AVoterConfirmsAWriteOnlyAfterASync) {
  TestOptions options = plain();
  options.pre_vote = true;
  Member member = following(options);
  member.tick_at_deadline();
  ASSERT_EQ(member.basic_status().role, Role::kPreCandidate);
  member.hear(3, 1, TestWrite{7, Bytes::copy_of(std::string_view{"padding"})});
  EXPECT_TRUE(member.sent<TestWriteDone>(3).empty());
  member.write();
  EXPECT_EQ(member.sent<TestWriteDone>(3).at(0).padding.size(), 10'000U);
}

TEST(SpeedTester, AMemberThatRefusesEntriesTakesNoPart) {
  Member member = following();
  member.share().pause_until_applied(Index{100});
  member.hear(2, 1, SpeedTest{10'000, 1s});
  member.hear(3, 1, TestWrite{7, Bytes::copy_of(std::string_view{"padding"})});
  member.pass(100ms);
  member.write();
  EXPECT_TRUE(member.sent_to(3).empty());
}

}  // namespace
}  // namespace quorate::rules
