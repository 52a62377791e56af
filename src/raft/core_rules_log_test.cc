// The rules for the log: durability, commits, truncation, repeated messages and snapshots. Each
// test detects a bug that tests/planted_bugs describes.
#include <numeric>

#include "raft/member_test.h"

namespace quorate::rules {
namespace {

TestOptions without_empty_entry() {
  TestOptions options = plain();
  options.empty_entry = false;
  return options;
}

// Returns options with which a leader does not step down if its peers are silent.
TestOptions unwatched() {
  TestOptions options = plain();
  options.check_quorum = false;
  return options;
}

Append append(LogPosition prev, std::uint64_t commit, std::vector<Entry> entries) {
  return {prev, Index{commit}, Round{1}, std::move(entries)};
}

std::uint64_t match_told(const Member& member, std::uint64_t to) {
  const auto accepted = member.sent<AppendAccepted>(to);
  return accepted.empty() ? 0 : accepted.back().match.value();
}

// ---- Durability

TEST(LogRules, AFollowerAcknowledgesOnlyDurableEntries) {
  Member member = following();
  member.hear(2, 1, append({}, 0, {entry(1, 1), entry(2, 1)}));
  EXPECT_TRUE(member.sent<AppendAccepted>(2).empty());
  member.write();
  EXPECT_EQ(match_told(member, 2), 2U);
}

TEST(LogRules, TheWriteBeforeAnAcknowledgementContainsTheEntries) {
  Member member = following();
  member.hear(2, 1, append({}, 0, {entry(1, 1), entry(2, 1)}));
  member.write();
  EXPECT_EQ(match_told(member, 2), 2U);
  EXPECT_EQ(member.disk(), (std::vector<Entry>{entry(1, 1), entry(2, 1)}));
}

TEST(LogRules, ALeaderCountsItsOwnCopyOnlyWhenItIsDurable) {
  Member member = leading();
  member.propose();
  member.accept(2, 2);
  EXPECT_EQ(member.committed(), 1U);
  member.write();
  EXPECT_EQ(member.committed(), 2U);
}

// The core stores the acknowledged indexes of up to 8 voters on the stack, and of more on the heap.
TEST(LogRules, AMajorityCommitsInGroupsOfAnySize) {
  for (const std::uint64_t size : {7, 8, 9, 16, 17}) {
    std::vector<std::uint64_t> ids(size);
    std::iota(ids.begin(), ids.end(), 1);
    Member member = leading(plain(), fresh(ids));
    member.propose();
    member.write();
    const std::uint64_t last = size / 2 + 1;  // the last voter that a majority needs
    for (std::uint64_t id = 2; id < last; ++id) {
      member.accept(id, 2);
    }
    EXPECT_EQ(member.committed(), 1U) << size;
    member.accept(last, 2);
    EXPECT_EQ(member.committed(), 2U) << size;
  }
}

TEST(LogRules, TwoFollowersCommitAndTheLeaderAppliesAfterItsOwnWrite) {
  Member member = leading();
  member.propose();
  member.accept(2, 2);
  member.accept(3, 2);
  EXPECT_EQ(member.committed(), 2U);
  EXPECT_EQ(member.basic_status().applied, Index{1});
  member.write();
  EXPECT_EQ(member.basic_status().applied, Index{2});
}

TEST(LogRules, AWriteOfAReplacedSuffixMakesNothingStable) {
  Member member;
  member.hear(2, 1, append({}, 0, {entry(1, 1)}));  // A
  member.hear(3, 2, append({}, 0, {entry(1, 2)}));  // B
  member.hear(2, 3, append({}, 0, {entry(1, 1)}));  // A again
  ASSERT_EQ(member.writes().size(), 3U);
  member.write_one();
  EXPECT_EQ(member.basic_status().stable, Index{0});
  member.write_one();
  EXPECT_EQ(member.basic_status().stable, Index{0});
  member.write_one();
  EXPECT_EQ(member.basic_status().stable, Index{1});
}

// The snapshot replaces the log during another write, which must not count for new entries.
TEST(LogRules, EntriesAfterASnapshotAreAcknowledgedOnlyWhenTheyAreDurable) {
  Member member = following(plain(), with_terms({1, 1, 1}));
  member.hear(2, 2, InstallSnapshot{{at(2, 2), voters({1, 2, 3}), Index{}}, Round{1}});
  member.hear(3, 3, Heartbeat{Index{}, Round{1}});
  member.write_one();
  ASSERT_EQ(member.basic_status().last, at(2, 2));
  const Append next = append(at(2, 2), 2, {entry(3, 3)});
  member.hear(3, 3, next);
  member.write_one();
  member.hear(3, 3, next);
  EXPECT_TRUE(member.sent<AppendAccepted>(3).empty());
  member.write();
  EXPECT_EQ(match_told(member, 3), 3U);
}

// ---- Commit

TEST(LogRules, EntriesOfEarlierTermsAreNotCommittedByCounting) {  // 5.4.2, Figure 8
  Member member = elected(without_empty_entry(), with_terms({1, 2}));
  member.write();
  ASSERT_EQ(member.term(), 3U);
  member.accept(2, 2);
  member.accept(3, 2);
  EXPECT_EQ(member.committed(), 0U);
  member.propose();
  member.write();
  member.accept(2, 3);
  EXPECT_EQ(member.committed(), 3U);
}

TEST(LogRules, AnAppendCommitsOnlyUpToItsLastEntry) {
  Member member{plain(), with_terms({1, 1, 1})};
  member.hear(2, 2, append(at(2, 1), 3, {}));
  EXPECT_EQ(member.committed(), 2U);
}

TEST(LogRules, AfterARestartAppliedEntriesAreCommitted) {
  const Member member{plain(), with_terms({1, 1, 1}, 2)};
  EXPECT_EQ(member.committed(), 2U);
}

TEST(LogRules, ALateAnswerDoesNotDecreaseMatch) {
  Member member = leading();
  member.propose(1);
  member.propose(2);
  member.write();
  member.accept(2, 3);
  EXPECT_EQ(member.committed(), 3U);
  member.accept(2, 2);
  EXPECT_EQ(member.peer(2).match, Index{3});
}

TEST(LogRules, ALateRejectionIsIgnored) {
  Member member = leading();
  member.propose();
  member.accept(2, 2);
  member.hear(2, 1, AppendRejected{Index{1}, Index{0}, {{Index{0}, Term{0}}}, Round{1}});
  EXPECT_EQ(member.peer(2).pace, ProgressState::kReplicate);
}

TEST(LogRules, AnIdleFollowerReceivesANewCommitIndexAtOnce) {
  Member member = leading();
  member.propose();
  member.write();
  member.accept(2, 2);
  const auto heartbeats = member.sent<Heartbeat>(2);
  ASSERT_FALSE(heartbeats.empty());
  EXPECT_EQ(heartbeats.back().commit, Index{2});
}

// The first two members are a majority. So the leader sends new entries to the third one a little
// later, several at a time, or immediately if a client waits there.
TEST(LogRules, APeerThatIsNotNeededForAMajorityWaitsUnlessItHasAWaitingClient) {
  TestOptions options = plain();
  options.batch_delay = milliseconds{2};
  Member member = leading(options);
  member.propose();
  EXPECT_EQ(member.peer(2).next, Index{3});
  EXPECT_EQ(member.peer(3).next, Index{2});
  member.propose_for(3);
  EXPECT_EQ(member.peer(3).next, Index{4});
  member.write();
  member.accept(2, 2);
  member.accept(3, 3);
  EXPECT_EQ(member.basic_status().committed, Index{3});
  ASSERT_FALSE(member.sent<Heartbeat>(3).empty());
  EXPECT_EQ(member.sent<Heartbeat>(3).back().commit, Index{3});
}

TEST(LogRules, AWaitingClientGetsTheCommitIndexWhileLaterAppendsAreInFlight) {
  Member member = leading();
  member.propose_for(3, 1);
  member.propose_for(3, 2);
  member.write();
  member.accept(3, 2);
  EXPECT_EQ(member.sent<Heartbeat>(3).at(0).commit, Index{2});
}

// The leader waits before it repeats the append, but not as long as for a silent peer.
TEST(LogRules, TryLaterDelaysAnAppendByOneHeartbeatInterval) {
  Member member = leading();
  member.propose();
  member.hear(2, 1, TryLater{member.round_to(2)});
  member.forget();
  member.pass(milliseconds{49});
  EXPECT_EQ(member.sent<Append>(2).size(), 0U);
  member.pass(milliseconds{1});
  EXPECT_EQ(member.sent<Append>(2).size(), 1U);
}

// A follower can answer a read only when it has applied the index that the leader has sent.
TEST(LogRules, AFollowerWithAReadReceivesCommittedEntriesAtOnce) {
  TestOptions options = plain();
  options.batch_delay = milliseconds{2};
  Member member = leading(options);
  member.propose();
  member.write();
  member.accept(2, 2);
  EXPECT_EQ(member.peer(3).next, Index{2});
  member.hear(3, 1, ReadIndex{{1, 1}, false});
  member.beat(2);
  ASSERT_FALSE(member.sent<ReadIndexAnswer>(3).empty());
  EXPECT_EQ(member.sent<ReadIndexAnswer>(3).back().index, Index{2});
  EXPECT_EQ(member.peer(3).next, Index{3});
}

// ---- Conflicts

TEST(LogRules, AnOldAppendRemovesNoEntries) {
  Member member = following();
  member.hear(2, 1, append({}, 0, {entry(1, 1), entry(2, 1), entry(3, 1)}));
  member.write();
  member.hear(2, 1, append({}, 0, {entry(1, 1)}));
  EXPECT_EQ(member.basic_status().last, at(3, 1));
}

TEST(LogRules, ConflictingEntriesAreRemoved) {
  Member member = following();
  member.hear(2, 1, append({}, 0, {entry(1, 1), entry(2, 1), entry(3, 1)}));
  member.hear(3, 2, append(at(1, 1), 0, {entry(2, 2)}));
  EXPECT_EQ(member.basic_status().last, at(2, 2));
}

TEST(LogRules, ManyConflictingEntriesCostOneRoundTrip) {
  std::vector<std::uint64_t> terms(10, 1);
  terms.resize(60, 5);
  Member member = elected(plain(), with_terms(terms));
  member.write();
  member.forget();
  member.hear(2, 6,
              AppendRejected{Index{60},
                             Index{60},
                             {{Index{11}, Term{2}}, {Index{1}, Term{1}}, {Index{0}, Term{0}}},
                             Round{1}});
  ASSERT_EQ(member.sent<Append>(2).size(), 1U);
  EXPECT_EQ(member.sent<Append>(2).front().prev, at(10, 1));
}

// Without a limit, a rejection that describes many terms could be too large to send.
TEST(LogRules, TheSizeOfARejectionIsLimited) {
  std::vector<std::uint64_t> terms(AppendRejected::kMaxRuns + 9);
  std::iota(terms.begin(), terms.end(), 1);
  Member member = following(plain(), with_terms(terms));
  member.hear(2, member.term(), append(at(terms.size() + 1, terms.size()), 0, {}));
  ASSERT_EQ(member.sent<AppendRejected>(2).size(), 1U);
  EXPECT_EQ(member.sent<AppendRejected>(2).front().runs.size(), AppendRejected::kMaxRuns);
}

// ---- What is in flight

// Each entry counts as 33 bytes.
TEST(LogRules, TheSizeOfAnAppendIsLimited) {
  TestOptions options = plain();
  options.max_append_bytes = 66;
  Member member = elected(options, with_terms({1, 1, 1, 1, 1}));
  member.write();
  member.forget();
  member.lack(2, 5);
  member.accept(2, 3);
  std::vector<std::size_t> sizes;
  for (const Append& each : member.sent<Append>(2)) {
    sizes.push_back(each.entries.size());
  }
  EXPECT_EQ(sizes, (std::vector<std::size_t>{2, 2, 1}));
}

TEST(LogRules, EntriesInFlightAreNotSentAgainWithNewOnes) {
  Member member = leading();
  member.propose(1);
  member.propose(2);
  const auto appends = member.sent<Append>(2);
  ASSERT_EQ(appends.size(), 2U);
  EXPECT_EQ(appends.back().prev, at(2, 1));
  EXPECT_EQ(appends.back().entries.size(), 1U);
}

TEST(LogRules, EntriesInFlightAreSentAgainOnlyAfterTheirDeadline) {
  const TestOptions options = unwatched();
  Member member = leading(options);
  member.propose();
  member.write();
  member.forget();
  for (Duration waited{0}; waited + milliseconds{50} < options.resend_timeout;
       waited += milliseconds{50}) {
    member.pass(milliseconds{50});
    EXPECT_TRUE(member.sent<Append>(2).empty()) << waited.count();
  }
  EXPECT_FALSE(member.sent<Heartbeat>(2).empty());
  member.pass(milliseconds{50});
  // The leader sends a probe, to learn whether the entries have arrived.
  ASSERT_EQ(member.sent<Append>(2).size(), 1U);
  EXPECT_EQ(member.sent<Append>(2).back().prev, at(2, 1));
  EXPECT_TRUE(member.sent<Append>(2).back().entries.empty());
  member.lack(2, 2);
  ASSERT_EQ(member.sent<Append>(2).size(), 2U);
  EXPECT_EQ(member.sent<Append>(2).back().prev, at(1, 1));
  EXPECT_EQ(member.sent<Append>(2).back().entries.size(), 1U);
}

// The next heartbeat may be due much later, so it must not determine when the leader wakes up.
TEST(LogRules, ALeaderWakesUpAtTheDeadlineOfAnAppend) {
  const TestOptions options = unwatched();
  Member member = leading(options);
  member.pass(options.heartbeat_interval / 2);
  member.propose();
  member.write();
  member.forget();
  const Instant deadline = member.now() + options.resend_timeout;
  while (member.sent<Append>(2).empty()) {
    member.tick_at_deadline();
  }
  EXPECT_EQ(member.now(), deadline);
}

TEST(LogRules, ALostProbeIsSentAgainWhenThePeerAnswersAHeartbeat) {
  Member member = elected(unwatched());
  member.write();
  ASSERT_EQ(member.sent<Append>(2).size(), 1U);
  member.forget();
  member.pass(milliseconds{50});
  EXPECT_EQ(member.sent<Heartbeat>(2).size(), 1U);
  EXPECT_TRUE(member.sent<Append>(2).empty());
  member.beat(2);  // the peer is alive, but has not answered the earlier probe
  ASSERT_EQ(member.sent<Append>(2).size(), 1U);
  EXPECT_TRUE(member.sent<Append>(2).front().entries.empty());
}

// Returns ten entries that all members have, and then `count` entries of `terms` different terms.
std::vector<Entry> after_ten(std::uint64_t count, std::uint64_t terms, std::uint64_t first_term) {
  std::vector<Entry> all;
  for (std::uint64_t i = 1; i <= 10; ++i) {
    all.push_back(entry(i, 1));
  }
  for (std::uint64_t i = 0; i < count; ++i) {
    all.push_back(entry(11 + i, first_term + 2 * (i * terms / count)));
  }
  return all;
}

// Returns the number of round trips that a leader needs until the other member has the same log.
int round_trips(std::vector<Entry> of_leader, std::vector<Entry> of_other) {
  TestOptions options = plain();
  options.id = n(3);
  Member leader = elected(plain(), with_log(std::move(of_leader)));
  Member other{options, with_log(std::move(of_other))};
  int trips = 0;
  for (; other.basic_status().last != leader.basic_status().last && trips < 100; ++trips) {
    for (const Message& message : leader.sent_to(3)) {
      other.hear(1, message.term.value(), message.body);
    }
    leader.forget();
    other.write();
    for (const Message& message : other.sent_to(1)) {
      leader.hear(3, message.term.value(), message.body);
    }
    other.forget();
    leader.write();
  }
  return trips;
}

TEST(LogRules, Scenario13AHundredThousandEntriesCostFewRoundTrips) {
  constexpr std::uint64_t kMany = 100'000;
  EXPECT_LE(round_trips(after_ten(kMany, 1, 3), after_ten(0, 1, 2)), 4) << "missing";
  EXPECT_LE(round_trips(after_ten(kMany, 50, 3), after_ten(kMany, 50, 2)), 5) << "conflicting";
}

// The heartbeat becomes due while the program does other work between step() and collect().
TEST(LogRules, AHeartbeatThatIsDueAfterAStepIsSentByTheNextCollect) {
  const TestOptions options = plain();
  const Member member = leading(options);
  Raft raft = member.raft();
  Output output;
  ASSERT_TRUE(raft.step(member.now(), Tick{}, output).has_value());
  raft.collect(member.now() + options.heartbeat_interval, output);
  EXPECT_EQ(output.send_now.size(), 2U);
}

TEST(LogRules, AnIdleLeaderSendsOneHeartbeatPerInterval) {
  Member member = leading();
  const Instant end = member.now() + milliseconds{1000};
  while (member.wake_at() <= end) {
    member.tick_at_deadline();
    member.beat(2);
    member.beat(3);
  }
  const std::size_t heartbeats = member.sent<Heartbeat>(2).size();
  EXPECT_GE(heartbeats, 19U);
  EXPECT_LE(heartbeats, 21U);
}

// ---- Snapshots

TEST(LogRules, APeerWithoutEntriesCanReceiveTheSnapshotInsteadOfTheWholeLog) {
  for (const bool is_enabled : {false, true}) {
    for (const bool has_snapshot : {false, true}) {
      TestOptions options = plain();
      options.compaction_tail = 1000;
      options.snapshot_for_empty_peers = is_enabled;
      Member member{options, with_terms({1, 1, 1}, 3)};
      if (has_snapshot) {
        member.snapshot(2);
      }
      member.campaign();
      member.write();
      member.grant(2);
      member.write();
      member.hear(3, member.term(),
                  AppendRejected{Index{3}, Index{}, {TermRun{}}, member.round_to(3)});
      EXPECT_EQ(member.sent<InstallSnapshot>(3).size(), is_enabled && has_snapshot ? 1U : 0U);
    }
  }
}

TEST(LogRules, AnOutdatedSnapshotIsNotInstalled) {
  Member member = following(plain(), with_terms({1, 1, 1}, 3));
  member.hear(2, 1, InstallSnapshot{{at(2, 1), voters({1, 2, 3}), Index{}}, Round{1}});
  member.write();
  EXPECT_EQ(member.basic_status().last, at(3, 1));
  EXPECT_EQ(member.basic_status().base, Index{0});
  ASSERT_EQ(member.sent<SnapshotAccepted>(2).size(), 1U);
  EXPECT_EQ(member.sent<SnapshotAccepted>(2).front().match, Index{3});
}

TEST(LogRules, ASnapshotIsAcknowledgedWhenItsRecordIsDurable) {
  Member member = following();
  member.hear(2, 1, InstallSnapshot{{at(9, 1), voters({1, 2, 3}), Index{}}, Round{1}});
  EXPECT_TRUE(member.sent<SnapshotAccepted>(2).empty());
  EXPECT_EQ(member.basic_status().last, LogPosition{});
  member.write();
  ASSERT_EQ(member.sent<SnapshotAccepted>(2).size(), 1U);
  EXPECT_EQ(member.basic_status().base, Index{9});
  EXPECT_EQ(member.basic_status().applied, Index{9});
}

// Raft paper, Figure 13: a log with the last entry of the snapshot keeps all later entries.
TEST(LogRules, ASnapshotOfExistingEntriesRemovesNone) {
  Member member = following(plain(), with_terms({1, 1, 1}, 1));
  member.hear(2, 1, InstallSnapshot{{at(2, 1), voters({1, 2, 3}), Index{}}, Round{1}});
  member.write();
  EXPECT_EQ(member.basic_status().last, at(3, 1));
  EXPECT_EQ(member.committed(), 2U);
}

TEST(LogRules, NoEntriesAreAcceptedWhileASnapshotIsInstalled) {
  Member member = following();
  const InstallSnapshot snapshot{{at(9, 1), voters({1, 2, 3}), Index{}}, Round{1}};
  member.hear(2, 1, snapshot);
  member.hear(2, 1, snapshot);
  member.hear(2, 1, append(at(9, 1), 9, {entry(10, 1)}));
  EXPECT_EQ(member.sent<TryLater>(2).size(), 2U);
  member.write();
  EXPECT_EQ(member.basic_status().last, at(9, 1));
}

// Returns a leader that has sent its snapshot at index 2 to n3, and has then taken one at index 3.
Member leader_with_an_old_snapshot_in_flight() {
  Member member = leading(unwatched());
  member.propose(1);
  member.write();
  member.accept(2, 2);
  member.snapshot(2);
  EXPECT_EQ(member.basic_status().base, Index{2});
  member.pass(milliseconds{250});
  member.beat(2);
  member.lack(3, 2);  // the entries that member 3 lacks are compacted
  EXPECT_EQ(member.sent<InstallSnapshot>(3).size(), 1U);
  member.propose(2);
  member.write();
  member.accept(2, 3);
  EXPECT_EQ(member.committed(), 3U);
  member.snapshot(3);
  return member;
}

TEST(LogRules, CompactionKeepsTheEntriesAfterASnapshotInFlight) {
  EXPECT_EQ(leader_with_an_old_snapshot_in_flight().basic_status().base, Index{2});
}

TEST(LogRules, APeerThatHasInstalledAnOlderSnapshotGetsEntriesInsteadOfANewerOne) {
  Member member = leader_with_an_old_snapshot_in_flight();
  member.snapshot_failed(3);  // the report is wrong: the first snapshot has arrived
  member.pass(milliseconds{250});
  member.beat(3);
  ASSERT_EQ(member.sent<InstallSnapshot>(3).back().snapshot.last.index, Index{3});
  member.hear(3, 1, SnapshotAccepted{Index{2}, member.round_to(3)});
  EXPECT_EQ(member.sent<Append>(3).back().prev.index, Index{2});
  EXPECT_EQ(member.sent<Append>(3).back().entries.size(), 1U);
}

TEST(LogRules, CompactionKeepsTheEntriesThatAPeerLacksWhileItCatchesUp) {
  Member member = leading(unwatched());
  const auto write_and_compact = [&](std::uint64_t index) {
    member.propose(index);
    member.write();
    member.accept(2, index);
    ASSERT_EQ(member.committed(), index);
    member.snapshot(index);
  };
  write_and_compact(2);
  member.pass(milliseconds{250});
  member.beat(2);
  member.lack(3, 2);
  ASSERT_EQ(member.sent<InstallSnapshot>(3).size(), 1U);
  write_and_compact(3);
  write_and_compact(4);
  member.hear(3, member.term(), SnapshotAccepted{Index{2}, member.round_to(3)});
  write_and_compact(5);
  EXPECT_EQ(member.basic_status().base, Index{2}) << "it lacks three, which came meanwhile";
  member.accept(3, 4);
  write_and_compact(6);
  EXPECT_EQ(member.basic_status().base, Index{4}) << "it lacks two";
  write_and_compact(7);
  EXPECT_EQ(member.basic_status().base, Index{7}) << "it lacks three again, and would for ever";
}

// ---- Limits

TEST(LogRules, ProposalsBeyondTheLimitOfUncommittedBytesAreRefused) {
  TestOptions options = plain();
  options.max_uncommitted_bytes = 33;
  Member member = leading(options);
  member.propose(1);
  member.propose(2);
  EXPECT_FALSE(member.refused(1, Refusal::kBusy));
  EXPECT_TRUE(member.refused(2, Refusal::kBusy));
  member.write();
  member.accept(2, 2);
  member.propose(3);
  EXPECT_FALSE(member.refused(3, Refusal::kBusy));
}

TEST(LogRules, APausedLeaderRefusesProposalsUntilItsPauseEnds) {
  Member member = leading();
  member.share().pause_until_applied(Index{100});
  member.propose(1);
  EXPECT_TRUE(member.refused(1, Refusal::kBusy));
  member.share().pause_until_applied(Index{});
  member.propose(2);
  EXPECT_FALSE(member.refused(2, Refusal::kBusy));
}

TEST(LogRules, AProposalThatReachesTheLimitOfUncommittedBytesIsAccepted) {
  TestOptions options = plain();
  options.max_uncommitted_bytes = 34;
  Member member = leading(options);
  member.propose(1);  // counts as 33 bytes
  member.propose(2);
  EXPECT_FALSE(member.refused(2, Refusal::kBusy));
}

// Entries that were read from disk count towards max_inflight_bytes like those from memory.
TEST(LogRules, EntriesFromDiskAreSentUntilTheWindowIsFull) {
  TestOptions options = plain();
  options.max_inflight_bytes = 34;
  InitialState restored = with_terms({1, 1, 1, 1});
  restored.tail.clear();
  Member member = elected(options, std::move(restored));
  member.write();
  member.lack(2, 4);
  ASSERT_EQ(member.wanted().size(), 1U);
  member.give_to(member.wanted()[0], std::vector{entry(2, 1)});
  member.accept(2, 2);
  ASSERT_EQ(member.wanted().size(), 2U);
  member.give_to(member.wanted()[1], std::vector{entry(3, 1)});  // 33 of 34 bytes are in flight
  ASSERT_EQ(member.wanted().size(), 3U);
  member.give_to(member.wanted()[2], std::vector{entry(4, 1)});
  member.forget();
  member.propose();
  EXPECT_TRUE(member.sent<Append>(2).empty());
}

// The first response has entries that this member requested in an earlier term and then truncated.
TEST(LogRules, EntriesThatWereTruncatedDuringTheirReadAreNotSent) {
  InitialState restored = with_terms({1, 1, 1, 1});
  restored.tail.clear();
  Member member = elected(plain(), std::move(restored));
  member.write();
  member.lack(2, 4);
  member.hear(3, 3, append(at(2, 1), 0, {entry(3, 3)}));
  member.write();
  ASSERT_EQ(member.basic_status().last, at(3, 3));
  member.campaign();
  member.write();
  member.grant(2);
  member.write();
  ASSERT_TRUE(member.leads());
  member.lack(2, 3);
  ASSERT_EQ(member.wanted().size(), 2U);
  ASSERT_EQ(member.wanted()[0].first, member.wanted()[1].first);
  member.forget();
  member.give_to(member.wanted()[0], std::vector{entry(2, 1), entry(3, 1), entry(4, 1)});
  EXPECT_TRUE(member.sent<Append>(2).empty());
  member.give_to(member.wanted()[1], std::vector{entry(2, 1)});
  EXPECT_EQ(member.sent<Append>(2).at(0).entries, std::vector{entry(2, 1)});
}

TEST(LogRules, MatchingEntriesInASnapshotOfAnotherMemberAreCommitted) {
  Member member{plain(), with_terms({1, 1, 2})};
  member.committed_elsewhere(at(3, 1));
  member.committed_elsewhere(at(4, 2));
  EXPECT_EQ(member.committed(), 0U);
  member.committed_elsewhere(at(2, 1));
  EXPECT_EQ(member.committed(), 2U);
  EXPECT_EQ(member.basic_status().applied, Index{2});
}

// After a restart, only the newest entries are in memory, and the commit index is unknown.
TEST(LogRules, ARestartedLeaderCommitsEntriesThatAreNotInMemory) {
  InitialState restored = with_terms({1, 1, 1, 1});
  restored.tail.erase(restored.tail.begin(), restored.tail.begin() + 2);
  Member member = elected(plain(), std::move(restored));
  member.write();
  member.accept(2, 5);
  EXPECT_EQ(member.committed(), 5U);
  EXPECT_EQ(member.raft().status().uncommitted_bytes, 0U);
  ASSERT_FALSE(member.wanted().empty());
  EXPECT_EQ(member.wanted().front().first, Index{1});
}

}  // namespace
}  // namespace quorate::rules
