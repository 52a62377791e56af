// The rules for reads, leases, membership changes, transfers and quiescence. Each test detects a
// bug that tests/planted_bugs describes. The other rules are in core_rules_election_test.cc and
// core_rules_log_test.cc.
#include "raft/member_test.h"

namespace quorate::rules {
namespace {

TestOptions leases() {
  TestOptions options = plain();
  options.lease_reads = true;
  return options;
}

TestOptions sleepy() {
  TestOptions options = plain();
  options.quiesce_after = milliseconds{100};
  options.pre_vote = true;
  return options;
}

Configuration with_learner(std::vector<std::uint64_t> ids, std::uint64_t learner) {
  Configuration configuration = voters(std::move(ids));
  configuration.learners = {n(learner)};
  return configuration;
}

Append append(LogPosition prev, std::vector<Entry> entries) {
  return {prev, Index{}, Round{1}, std::move(entries)};
}

// ---- Reads (rule 5; dissertation 6.4)

TEST(ReadRules, ARoundThatBeganBeforeAReadDoesNotConfirmIt) {
  Member member = leading();
  member.propose(1);
  const Round before = member.round_to(2);
  member.read(2);
  member.hear(2, 1, HeartbeatAnswer{before});
  EXPECT_FALSE(member.answer(2).has_value());
  member.beat(2);
  EXPECT_TRUE(member.ready(2, 1));
}

TEST(ReadRules, AnAppendCarriesTheRoundOfARead) {
  TestOptions options = plain();
  options.max_inflight_messages = 1;
  Member member = leading(options);
  member.propose(1);
  member.propose(2);  // waits, because one append is in flight
  member.read(3);
  member.read(4);  // waits for the next round
  member.forget();
  member.accept(2, 2);
  EXPECT_EQ(member.sent<Append>(2).size(), 1U);
  EXPECT_EQ(member.sent<Heartbeat>(2).size(), 0U);
  member.accept(2, 3);
  EXPECT_TRUE(member.answer(4).has_value());
}

TEST(ReadRules, ALeaderServesNoReadBeforeTheFirstCommitOfItsTerm) {
  Member member = elected(plain(), with_terms({1, 1}));
  member.read(1);
  member.beat(2);
  member.beat(3);
  EXPECT_FALSE(member.answer(1).has_value());
  member.write();
  member.accept(2, 3);
  member.beat(2);
  EXPECT_TRUE(member.ready(1, 3));
}

TEST(ReadRules, AReadSeesAllEntriesThatWereCommittedWhenItsRoundBegan) {
  Member member = leading();
  member.propose(1);
  member.write();
  member.accept(2, 2);
  member.read(2);
  member.beat(3);
  EXPECT_TRUE(member.ready(2, 2));
}

TEST(ReadRules, AnAnswerToARequestBeforeTheRestartIsIgnored) {
  TestOptions options = plain();
  options.run_id = 5;
  Member member = following(options);
  member.read(1);
  ASSERT_EQ(member.sent<ReadIndex>(2).size(), 1U);
  const ReadTag tag = member.sent<ReadIndex>(2).front().tag;
  EXPECT_EQ(tag.run_id, 5U);
  member.hear(2, 1, ReadIndexAnswer{{4, tag.batch}, Index{0}});
  EXPECT_FALSE(member.answer(1).has_value());
  member.hear(2, 1, ReadIndexAnswer{tag, Index{3}});
  EXPECT_TRUE(member.ready(1, 3));
}

TEST(ReadRules, ReadsOfALeaderThatLosesLeadershipAreRefused) {
  Member member = leading();
  member.read(1);
  member.hear(2, 9, StaleTerm{});
  EXPECT_TRUE(member.refused(1, Refusal::kNotLeader));
}

// ---- Leases (rule 6; 6.4.1)

// Returns a leader that has sent a round 100 ms after its election. Member 2 has answered it after
// `travel`.
Member with_lease(Duration travel) {
  Member member = leading(leases());
  member.pass(milliseconds{100});
  const Round round = member.round_to(2);
  member.pass_unseen(travel);
  member.hear(2, 1, HeartbeatAnswer{round});
  return member;
}

TEST(LeaseRules, ALeaseBeginsWhenItsRoundIsSent) {
  Member member = with_lease(milliseconds{150});
  member.pass_unseen(milliseconds{50});  // 200 ms after the round was sent
  member.read(1, ReadKind::kLease);
  EXPECT_TRUE(member.ready(1, 1));
  member.pass_unseen(milliseconds{30});
  member.read(2, ReadKind::kLease);
  EXPECT_FALSE(member.answer(2).has_value());
}

TEST(LeaseRules, ALeaseIsShortenedByTheClockDrift) {
  Member member = with_lease(milliseconds{10});
  member.pass_unseen(milliseconds{230});  // the lease lasts only 225 ms
  member.read(1, ReadKind::kLease);
  EXPECT_FALSE(member.answer(1).has_value());
}

TEST(LeaseRules, AFollowersReadUsesTheLeaseOnlyOnRequest) {
  Member member = with_lease(milliseconds{1});
  member.hear(3, 1, ReadIndex{{7, 1}, false});
  EXPECT_TRUE(member.sent<ReadIndexAnswer>(3).empty());
  member.hear(3, 1, ReadIndex{{7, 2}, true});
  EXPECT_EQ(member.sent<ReadIndexAnswer>(3).size(), 1U);
}

TEST(LeaseRules, WithoutALeaseAFollowersReadNeedsARound) {
  Member member = leading();
  member.hear(3, 1, ReadIndex{{7, 1}, true});
  member.beat(2);
  EXPECT_EQ(member.sent<ReadIndexAnswer>(3).size(), 1U);
}

TEST(LeaseRules, AfterTimeoutNowThereIsNoLeaseInThatTerm) {
  Member member = with_lease(milliseconds{1});
  member.transfer(1, 2);
  ASSERT_EQ(member.sent<TimeoutNow>(2).size(), 1U);
  member.read(2, ReadKind::kLease);
  EXPECT_FALSE(member.answer(2).has_value());
}

// ---- Membership (rules 4 and 8; dissertation 4.1-4.3)

TEST(MembershipRules, AMemberWithoutAConfigurationSendsNoRemovedNotice) {
  Member member{plain(), fresh({})};
  member.hear(2, 1, PreVote{Term{2}, at(1, 1), 1});
  EXPECT_TRUE(member.sent<Removed>(2).empty());
}

TEST(MembershipRules, AJointConfigurationCommitsByBothMajorities) {
  Member member = leading();
  member.change(1, voters({1, 4, 5}));
  ASSERT_TRUE(member.basic_status().joint);
  member.write();
  Member by_old = member;
  by_old.accept(2, 2);
  by_old.accept(3, 2);
  EXPECT_EQ(by_old.committed(), 1U);
  Member by_new = member;
  by_new.accept(4, 2);
  by_new.accept(5, 2);
  EXPECT_EQ(by_new.committed(), 1U);
  by_new.accept(3, 2);
  EXPECT_EQ(by_new.committed(), 2U);
}

TEST(MembershipRules, TheFinalConfigurationFollowsTheCommittedJointOne) {
  Member member = leading();
  member.change(1, voters({1, 2, 4}));
  member.write();
  member.accept(2, 2);
  ASSERT_EQ(member.committed(), 2U);
  EXPECT_EQ(member.basic_status().last, at(3, 1));
  EXPECT_EQ(member.raft().configuration(), voters({1, 2, 4}));
}

TEST(MembershipRules, AConfigurationIsInEffectAsSoonAsItIsAppended) {
  Member member = following();
  member.hear(2, 1, append({}, {entry(1, 1), entry(2, 1, with_learner({1, 2, 3}, 4))}));
  EXPECT_EQ(member.committed(), 0U);
  EXPECT_EQ(member.raft().configuration(), with_learner({1, 2, 3}, 4));
}

TEST(MembershipRules, ATruncatedConfigurationIsNoLongerInEffect) {
  Member member = following();
  member.hear(2, 1, append({}, {entry(1, 1), entry(2, 1, with_learner({1, 2, 3}, 4))}));
  member.hear(3, 2, append(at(1, 1), {entry(2, 2)}));
  EXPECT_EQ(member.raft().configuration(), voters({1, 2, 3}));
}

TEST(MembershipRules, AfterARestartTheConfigurationComesFromTheLog) {
  const Member member{plain(), with_log({entry(1, 1), entry(2, 1, with_learner({1, 2, 3}, 4))})};
  EXPECT_EQ(member.raft().configuration(), with_learner({1, 2, 3}, 4));
}

TEST(MembershipRules, AChangeIsRefusedBeforeTheFirstCommitOfTheTerm) {
  Member member = elected(plain(), with_terms({1, 1}, 2));
  member.change(1, with_learner({1, 2, 3}, 4));
  EXPECT_TRUE(member.refused(1, Refusal::kNotReady));
  EXPECT_EQ(member.raft().configuration(), voters({1, 2, 3}));
}

TEST(MembershipRules, ASecondChangeIsRefusedUntilTheFirstIsDone) {
  Member member = leading();
  member.change(1, with_learner({1, 2, 3}, 4));
  member.change(2, with_learner({1, 2, 3}, 5));
  EXPECT_TRUE(member.refused(2, Refusal::kChangePending));
}

TEST(MembershipRules, ARemovedNodeIsNotifiedWhenItsRemovalIsCommitted) {
  Member member = leading();
  member.change(1, voters({1, 2}));
  member.write();
  member.accept(2, 2);
  member.write();
  EXPECT_TRUE(member.sent<Removed>(3).empty());
  member.accept(2, 3);
  ASSERT_EQ(member.committed(), 3U);
  ASSERT_EQ(member.sent<Removed>(3).size(), 1U);
  EXPECT_EQ(member.sent<Removed>(3).front().as_of, at(3, 1));
}

// Returns the state of a group whose first entry has removed node 4.
InitialState without_node_4() { return with_log({entry(1, 1, voters({1, 2, 3}))}, 1); }

// Forgets the earlier messages, and receives a PreVote request of node 4.
void hear_node_4(Member& member) {
  member.forget();
  member.hear(4, 1, PreVote{Term{2}, LogPosition{}, 1});
}

// Answers the read that a follower has sent to its leader, node 2.
void answer_read(Member& follower, std::uint64_t index) {
  ASSERT_EQ(follower.sent<ReadIndex>(2).size(), 1U);
  follower.hear(2, 1, ReadIndexAnswer{follower.sent<ReadIndex>(2).front().tag, Index{index}});
}

// A later leader may have added node 4 again.
TEST(MembershipRules, ALeaderNotifiesARemovedNodeOnlyAfterItHasConfirmedItsLeadership) {
  Member member = leading(plain(), without_node_4());
  hear_node_4(member);
  EXPECT_TRUE(member.sent<Removed>(4).empty());
  member.beat(2);
  EXPECT_EQ(member.sent<Removed>(4).size(), 1U);
}

TEST(MembershipRules, AFollowerThatIsUpToDateNotifiesARemovedNode) {
  Member member = following(plain(), without_node_4());
  hear_node_4(member);
  EXPECT_TRUE(member.sent<Removed>(4).empty());
  answer_read(member, 1);
  EXPECT_EQ(member.sent<Removed>(4).size(), 1U);
}

// The follower receives heartbeats but no appends. Entry 2 may have added node 4 again.
TEST(MembershipRules, AFollowerThatLagsSendsNoRemovedNotice) {
  Member member = following(plain(), without_node_4());
  hear_node_4(member);
  answer_read(member, 2);
  EXPECT_TRUE(member.sent<Removed>(4).empty());
}

TEST(MembershipRules, AFollowerSendsNoRemovedNoticeIfTheNodeIsAddedDuringItsRead) {
  Member member = following(plain(), without_node_4());
  hear_node_4(member);
  member.hear(2, 1, append(at(1, 1), {entry(2, 1, with_learner({1, 2, 3}, 4))}));
  answer_read(member, 1);
  EXPECT_TRUE(member.sent<Removed>(4).empty());
}

TEST(MembershipRules, AMemberWithoutALeaderSendsNoRemovedNotice) {
  Member member{plain(), without_node_4()};
  hear_node_4(member);
  EXPECT_TRUE(member.sent<Removed>(4).empty());
}

TEST(MembershipRules, ARemovedMemberThatASnapshotAddsAgainTakesPart) {
  Member member{plain()};
  member.hear(2, 1, Removed{at(5, 1)});
  ASSERT_TRUE(member.basic_status().removed);
  member.hear(2, 1, InstallSnapshot{{at(9, 1), voters({1, 2, 3}), Index{7}}, Round{1}});
  member.write();
  EXPECT_FALSE(member.basic_status().removed);
  member.campaign();
  EXPECT_EQ(member.term(), 2U);
}

// An old leader, which does not know of the removal, appends another entry at the same index.
TEST(MembershipRules, ALeaderThatDoesNotKnowOfARemovalDoesNotUndoIt) {
  Member member = following();
  member.hear(3, 2, Removed{at(2, 2)});
  ASSERT_TRUE(member.basic_status().removed);
  member.hear(2, 1, append({}, {entry(1, 1), entry(2, 1, with_learner({1, 2, 3}, 4))}));
  ASSERT_EQ(member.basic_status().last, at(2, 1));
  EXPECT_TRUE(member.basic_status().removed);
}

// A leader stops sending to a member that it has removed. So a member that receives the entry of
// its own removal has been added again by a later entry.
TEST(MembershipRules, AMemberThatIsAddedAgainIgnoresItsEarlierRemoval) {
  Member member{plain()};
  member.hear(2, 1, Append{{}, Index{1}, Round{1}, {entry(1, 1, voters({2, 3}))}});
  EXPECT_FALSE(member.basic_status().removed);
}

// The member has not received the entry yet that adds it again. Member 3 does not know it either.
TEST(MembershipRules, AMemberThatWasAddedAgainIgnoresTheNoticeOfALaggingPeer) {
  Member member{plain()};
  member.hear(2, 1, Append{at(9, 1), Index{8}, Round{1}, {}});
  member.pass(10 * plain().election_timeout);  // the leader has failed
  member.hear(3, 1, Removed{at(8, 1)});
  EXPECT_FALSE(member.basic_status().removed);
  member.hear(3, 1, Removed{at(10, 1)});
  EXPECT_TRUE(member.basic_status().removed);
}

TEST(MembershipRules, AMemberIgnoresANoticeThatIsOlderThanTheEntryThatAddsIt) {
  Member member{plain()};
  member.hear(2, 1, append({}, {entry(1, 1, voters({2, 3})), entry(2, 1, voters({1, 2, 3}))}));
  member.hear(2, 1, Removed{at(1, 1)});
  EXPECT_FALSE(member.basic_status().removed);
}

TEST(MembershipRules, AMemberThatHearsFromTheLeaderIgnoresTheNoticeOfALaggingPeer) {
  TestOptions options = plain();
  options.check_quorum = true;
  Member member = following(options);
  member.hear(3, 1, Removed{at(1, 1)});
  EXPECT_FALSE(member.basic_status().removed);
}

TEST(MembershipRules, ARemovalEndsWithTheFirstAppendAfterTheMemberWasAddedAgain) {
  Member member = following();
  member.hear(2, 1, Removed{at(5, 1)});
  member.hear(2, 1, Append{at(4, 1), Index{4}, Round{1}, {}});
  EXPECT_TRUE(member.basic_status().removed);
  member.hear(2, 1, Append{at(6, 1), Index{5}, Round{2}, {}});
  EXPECT_FALSE(member.basic_status().removed);
}

TEST(MembershipRules, AHeartbeatForADeletedLogIsNoSignOfLostEntries) {
  TestOptions options = plain();
  options.deleted_log_end = at(7, 1);
  Raft raft = options.create_core(fresh({}), Instant{}).value();
  const auto error_for = [&raft](std::uint64_t commit) {
    Output output;
    const Message heartbeat{n(2), n(1), Term{1}, Heartbeat{Index{commit}, Round{1}}};
    return raft.step(Instant{}, Received{heartbeat}, output).error().code;
  };
  EXPECT_EQ(error_for(7), ErrorCode::kInvalid);
  EXPECT_EQ(error_for(8), ErrorCode::kCorrupt);
}

// The learner may have deleted its log between its removal and its return.
TEST(MembershipRules, ALeaderIgnoresAnswersThatAMemberHasSentBeforeItsRemoval) {
  Member member = leading(plain(), InitialState::new_group(with_learner({1, 2, 3}, 4)));
  const AppendAccepted late{Index{1}, member.round_to(4)};
  for (const Configuration& target : {voters({1, 2, 3}), with_learner({1, 2, 3}, 4)}) {
    member.change(9, target);
    member.write();
    member.accept(2, member.basic_status().last.index.value());
    ASSERT_EQ(member.raft().configuration(), target);
  }
  member.hear(4, member.term(), late);
  EXPECT_EQ(member.raft().status().peers.back().match, Index{});
  member.accept(4, 1);
  EXPECT_EQ(member.raft().status().peers.back().match, Index{1});
}

TEST(MembershipRules, ALearnerWithoutALeaderAsksWhetherItWasRemoved) {
  Configuration configuration = voters({2, 3});
  configuration.learners = {n(1)};
  Member member{plain(), InitialState::new_group(configuration)};
  member.tick_at_deadline();
  EXPECT_EQ(member.sent<PreVote>(2).size(), 1U);
  EXPECT_EQ(member.sent<PreVote>(3).size(), 1U);
  member.hear(2, 1, PreVoteAnswer{Term{1}, 1, true});
  member.hear(3, 1, PreVoteAnswer{Term{1}, 1, true});
  EXPECT_TRUE(member.follows());  // a learner ignores these answers
  member.hear(2, 1, Removed{at(5, 1)});
  member.forget();
  member.tick_at_deadline();
  EXPECT_TRUE(member.sent_to(2).empty());  // the learner knows that it was removed
}

TEST(MembershipRules, AWitnessWithoutALeaderAsksWhetherItWasRemoved) {
  TestOptions options = plain();
  options.may_lead = false;
  Member member{options};
  member.tick_at_deadline();
  EXPECT_EQ(member.sent<PreVote>(2).size(), 1U);
  member.hear(2, 1, PreVoteAnswer{Term{1}, 1, true});
  EXPECT_TRUE(member.follows());
}

TEST(MembershipRules, ARemovedLeaderStepsDownOnlyWhenItsRemovalIsCommitted) {
  Member member = leading();
  member.change(1, voters({2, 3}));
  member.write();
  member.accept(2, 2);
  member.accept(3, 2);
  member.write();
  ASSERT_EQ(member.raft().configuration(), voters({2, 3}));
  EXPECT_TRUE(member.leads());
  member.accept(2, 3);
  EXPECT_TRUE(member.leads());  // the leader's own copy does not count any more
  member.accept(3, 3);
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.committed(), 3U);
}

// ---- Transfers (3.10)

TEST(TransferRules, TheTargetReceivesTimeoutNowOnlyWhenItHasAllEntries) {
  Member member = leading();
  member.propose(1);
  member.transfer(2, 2);
  EXPECT_TRUE(member.sent<TimeoutNow>(2).empty());
  member.accept(2, 2);
  EXPECT_EQ(member.sent<TimeoutNow>(2).size(), 1U);
}

TEST(TransferRules, ProposalsAreRefusedDuringATransfer) {
  Member member = leading();
  member.transfer(1, 2);
  member.propose(2);
  EXPECT_TRUE(member.refused(2, Refusal::kTransferring));
}

TEST(TransferRules, ATransferWithoutSuccessEndsAtItsDeadline) {
  const TestOptions options = plain();
  Member member = leading(options);
  member.transfer(1, 2);
  member.pass_unseen(options.transfer_timeout - milliseconds{50});
  member.beat(2);
  member.beat(3);
  member.pass(milliseconds{50});
  ASSERT_TRUE(member.answer(1).has_value());
  // The target may still win its election.
  EXPECT_TRUE(std::holds_alternative<TransferUnconfirmed>(member.answer(1)->outcome));
  EXPECT_TRUE(member.leads());
  member.propose(2);
  EXPECT_FALSE(member.refused(2, Refusal::kTransferring));
}

TEST(TransferRules, ATransferToATargetThatLagsIsRefusedAtItsDeadline) {
  const TestOptions options = plain();
  Member member = leading(options);
  member.propose(2);
  member.transfer(1, 2);
  member.pass_unseen(options.transfer_timeout - milliseconds{50});
  member.beat(2);
  member.beat(3);
  member.pass(milliseconds{50});
  EXPECT_TRUE(member.refused(1, Refusal::kTimedOut));
  EXPECT_TRUE(member.sent<TimeoutNow>(2).empty());
}

TEST(TransferRules, TheLeaderWaitsLongerForATargetThatAnswersSlowly) {
  TestOptions options = plain();
  options.check_quorum = false;
  for (const auto& [answer_time, waits] : {std::pair{200, 800}, std::pair{900, 2000}}) {
    Member member = leading(options);
    member.propose(2);
    member.pass_unseen(milliseconds{answer_time});
    member.accept(2, 2);
    member.transfer(1, 2);
    member.pass(milliseconds{waits - 1});
    EXPECT_FALSE(member.answer(1).has_value()) << answer_time;
    member.pass(milliseconds{1});
    EXPECT_TRUE(member.answer(1).has_value()) << answer_time;
  }
}

// A higher term does not show who has won the election.
TEST(TransferRules, ATransferIsAnsweredWhenTheNextLeaderIsKnown) {
  for (const std::uint64_t next : {2, 3}) {
    Member member = leading();
    member.transfer(1, 2);
    ASSERT_EQ(member.sent<TimeoutNow>(2).size(), 1U);
    member.hear(3, 2, StaleTerm{});
    EXPECT_FALSE(member.answer(1).has_value());
    member.hear(next, 2, Heartbeat{});
    ASSERT_TRUE(member.answer(1).has_value());
    EXPECT_EQ(std::holds_alternative<TransferDone>(member.answer(1)->outcome), next == 2);
    EXPECT_EQ(std::holds_alternative<TransferUnconfirmed>(member.answer(1)->outcome), next == 3);
  }
}

TEST(TransferRules, ATransferWithoutANextLeaderIsAnsweredAtItsDeadline) {
  const TestOptions options = plain();
  Member member = leading(options);
  member.transfer(1, 2);
  member.hear(3, 2, StaleTerm{});
  member.pass(options.transfer_timeout);
  ASSERT_TRUE(member.answer(1).has_value());
  EXPECT_TRUE(std::holds_alternative<TransferUnconfirmed>(member.answer(1)->outcome));
}

// ---- Quiescence (rule 14)

// Lets time pass in which both peers answer heartbeats.
void idle(Member& member, int beats) {
  for (int i = 0; i < beats; ++i) {
    member.pass(milliseconds{50});
    member.beat(2);
    member.beat(3);
  }
}

TEST(QuiescenceRules, AGroupIsQuiescentOnlyWhenAllMembersHaveAllEntries) {
  Member member = leading(sleepy());
  member.propose();
  member.write();
  member.accept(2, 2);
  idle(member, 4);
  EXPECT_FALSE(member.basic_status().quiescent);
  member.accept(3, 2);
  idle(member, 4);
  EXPECT_TRUE(member.basic_status().quiescent);
  EXPECT_EQ(member.sent<Quiesce>(3).size(), 1U);
}

TEST(QuiescenceRules, AFollowerWithAnotherLogWakesTheLeader) {
  Member member = following(sleepy());
  member.hear(2, 1, Quiesce{at(5, 1)});
  EXPECT_FALSE(member.basic_status().quiescent);
  EXPECT_EQ(member.sent<Wake>(2).size(), 1U);
}

// A quiescent group would not notice that the silent member returns.
TEST(QuiescenceRules, AGroupIsNotQuiescentWhileAMemberIsSilent) {
  Member member = leading(sleepy());
  const auto beats_of_one = [&member](int beats, bool busy) {
    for (int i = 0; i < beats; ++i) {
      member.pass(milliseconds{50});
      if (busy) {
        member.read(static_cast<std::uint64_t>(i) + 1);
      }
      member.beat(2);
    }
  };
  beats_of_one(6, true);
  beats_of_one(6, false);
  EXPECT_FALSE(member.basic_status().quiescent);
  idle(member, 4);
  EXPECT_TRUE(member.basic_status().quiescent);
}

TEST(QuiescenceRules, AGroupIsNotQuiescentBeforeTheLeadersEntriesAreDurable) {
  Member member = leading(sleepy());
  member.propose();
  member.accept(2, 2);
  member.accept(3, 2);
  idle(member, 4);
  EXPECT_FALSE(member.basic_status().quiescent);
  member.write();
  idle(member, 4);
  EXPECT_TRUE(member.basic_status().quiescent);
}

TEST(QuiescenceRules, AGroupIsNotQuiescentWhileAReadIsPending) {
  Member member = leading(sleepy());
  const Round before = member.round_to(2);
  member.read(1);
  for (int i = 0; i < 4; ++i) {
    member.pass(milliseconds{50});
    member.hear(2, 1, HeartbeatAnswer{before});
    member.hear(3, 1, HeartbeatAnswer{before});
  }
  EXPECT_FALSE(member.basic_status().quiescent);
  member.beat(2);
  EXPECT_TRUE(member.ready(1, 1));
}

// A follower refuses votes only while its leader is alive.
TEST(QuiescenceRules, AFollowerThatHasLostItsLeaderVotesAtOnce) {
  Member member = following(sleepy(), with_terms({1}, 1));
  member.hear(2, 1, Heartbeat{Index{1}, Round{2}});
  member.hear(2, 1, Quiesce{at(1, 1)});
  ASSERT_TRUE(member.basic_status().quiescent);
  member.wake();
  member.hear(3, 1, PreVote{Term{2}, at(1, 1), 1});
  ASSERT_EQ(member.sent<PreVoteAnswer>(3).size(), 1U);
  EXPECT_TRUE(member.sent<PreVoteAnswer>(3).front().granted);
}

TEST(QuiescenceRules, AProposalWakesAQuiescentGroup) {
  Member member = leading(sleepy());
  idle(member, 4);
  ASSERT_TRUE(member.basic_status().quiescent);
  member.propose();
  EXPECT_FALSE(member.basic_status().quiescent);
  EXPECT_EQ(member.sent<Append>(2).size(), 1U);
}

TEST(QuiescenceRules, AReadWakesAQuiescentGroup) {
  Member member = leading(sleepy());
  idle(member, 4);
  ASSERT_TRUE(member.basic_status().quiescent);
  member.read(1);
  EXPECT_FALSE(member.basic_status().quiescent);
}

TEST(QuiescenceRules, AQuiescentLeaderDoesNotStepDownWithoutAnswers) {
  Member member = leading(sleepy());
  idle(member, 4);
  ASSERT_TRUE(member.basic_status().quiescent);
  member.pass(std::chrono::hours{1});
  EXPECT_EQ(member.basic_status().role, Role::kLeader);
}

// The members must be awake to notice if the next leader is silent.
TEST(QuiescenceRules, ATransferWakesAQuiescentGroup) {
  Member member = leading(sleepy());
  idle(member, 4);
  ASSERT_TRUE(member.basic_status().quiescent);
  member.transfer(1, 2);
  EXPECT_FALSE(member.basic_status().quiescent);
  EXPECT_EQ(member.sent<TimeoutNow>(2).size(), 1U);
}

}  // namespace
}  // namespace quorate::rules
