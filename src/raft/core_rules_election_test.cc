// The rules for elections: terms, votes and timers. Each test detects a bug that
// tests/planted_bugs describes.
#include <algorithm>

#include "raft/member_test.h"

namespace quorate::rules {
namespace {

using std::chrono::seconds;

TestOptions with_pre_vote() {
  TestOptions options = plain();
  options.pre_vote = true;
  return options;
}

bool granted(const Member& member, std::uint64_t to) {
  const auto answers = member.sent<VoteAnswer>(to);
  return !answers.empty() && answers.back().granted;
}

TEST(ElectionRules, NoMessageCarriesATermBeforeItIsDurable) {
  Member member;
  member.campaign();
  EXPECT_TRUE(member.sent_to(2).empty());
  member.write();
  EXPECT_EQ(member.sent<RequestVote>(2).size(), 1U);
  EXPECT_EQ(member.sent<RequestVote>(3).size(), 1U);
}

TEST(ElectionRules, TheOnlyVoterLeadsOnlyWhenItsOwnVoteIsDurable) {
  Member member{plain(), fresh({1})};
  member.campaign();
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
  member.write();
  EXPECT_TRUE(member.leads());
}

TEST(ElectionRules, AVoteIsWrittenBeforeItIsSent) {
  Member member;
  member.hear(3, 5, StaleTerm{});
  member.write();
  member.hear(2, 5, RequestVote{});
  EXPECT_TRUE(member.sent<VoteAnswer>(2).empty());
  ASSERT_EQ(member.writes().size(), 1U);
  EXPECT_EQ(member.writes().front().hard_state, (HardState{Term{5}, n(2)}));
  member.write();
  EXPECT_TRUE(granted(member, 2));
}

TEST(ElectionRules, AMemberCanVoteInEachTerm) {
  Member member;
  for (const std::uint64_t term : {1, 2}) {
    const std::uint64_t candidate = term + 1;
    member.hear(candidate, term, RequestVote{});
    member.write();
    EXPECT_TRUE(granted(member, candidate));
  }
}

TEST(ElectionRules, AVoteNeedsALogAtLeastAsUpToDate) {
  Member member{plain(), with_terms({1, 1, 2})};
  member.hear(2, 3, RequestVote{at(5, 1), false});  // longer, but of an older term (5.4.1)
  member.write();
  EXPECT_FALSE(granted(member, 2));
  member.hear(2, 3, RequestVote{at(2, 2), false});  // of the same term, but shorter
  EXPECT_FALSE(granted(member, 2));
  member.hear(3, 3, RequestVote{at(3, 2), false});
  member.write();
  EXPECT_TRUE(granted(member, 3));
}

TEST(ElectionRules, AVoteRequestThatIsRefusedForItsLogRaisesTheTerm) {
  Member member{plain(), with_terms({1})};
  member.hear(2, 6, RequestVote{});
  EXPECT_EQ(member.term(), 6U);
  member.write();
  EXPECT_FALSE(granted(member, 2));
}

TEST(ElectionRules, VotesOfAnEarlierCandidacyDoNotCount) {
  Member member{plain(), fresh({1, 2, 3, 4, 5})};
  member.campaign();
  member.write();
  member.campaign();
  member.write();
  for (const std::uint64_t late : {2, 3, 4, 5}) {
    member.hear(late, 1, VoteAnswer{true});
  }
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
  EXPECT_EQ(member.term(), 2U);
}

TEST(ElectionRules, ABrokenConnectionShortensOnlyTheRandomPartOfTheTimeout) {
  const TestOptions options = with_pre_vote();
  Member member{options};
  member.hear(2, 1, Heartbeat{Index{}, Round{1}});
  const Instant earliest = member.now() + options.election_timeout;
  const Duration random_part = member.wake_at() - earliest;
  ASSERT_GT(random_part, Duration{4});
  member.lose_connection(3);
  EXPECT_EQ(member.wake_at(), earliest + random_part);
  member.lose_connection(2);
  member.lose_connection(2);
  EXPECT_EQ(member.wake_at(), earliest + random_part / 4);
  member.hear(2, 1, Heartbeat{Index{}, Round{1}});
  EXPECT_EQ(member.wake_at(), earliest + random_part);
}

TEST(ElectionRules, PreVotesOfAnEarlierRoundDoNotCount) {
  Member member{with_pre_vote(), fresh({1, 2, 3, 4, 5})};
  member.campaign();
  ASSERT_EQ(member.sent<PreVote>(2).size(), 1U);
  const PreVote early = member.sent<PreVote>(2).front();
  for (const std::uint64_t refuses : {2, 3, 4}) {
    member.hear(refuses, 0, PreVoteAnswer{early.candidate_term, early.attempt, false});
  }
  ASSERT_TRUE(member.follows());
  member.campaign();
  for (const std::uint64_t late : {2, 3, 4, 5}) {
    member.hear(late, 0, PreVoteAnswer{early.candidate_term, early.attempt, true});
  }
  EXPECT_EQ(member.basic_status().role, Role::kPreCandidate);
}

// ---- Answers that take longer than the election timeout

TEST(SlowElections, AMemberThatAsksAgainCountsTheAnswersToItsEarlierRequests) {
  Member member{with_pre_vote()};
  member.campaign();
  const PreVote early = member.sent<PreVote>(2).front();
  member.tick_at_deadline();
  ASSERT_EQ(member.sent<PreVote>(2).size(), 2U);
  member.hear(2, 0, PreVoteAnswer{early.candidate_term, early.attempt, true});
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
}

// A voter that becomes a learner may still campaign until the new configuration is committed.
TEST(SlowElections, ALearnerThatAsksAgainCountsTheAnswersToItsEarlierRequests) {
  Configuration demoted = voters({2, 3});
  demoted.learners = {n(1)};
  Member member{with_pre_vote()};
  member.hear(2, 1, Append{{}, Index{}, Round{1}, {entry(1, 1), entry(2, 1, demoted)}});
  member.write();
  member.tick_at_deadline();
  ASSERT_EQ(member.basic_status().role, Role::kPreCandidate);
  const PreVote early = member.sent<PreVote>(2).front();
  member.tick_at_deadline();
  for (const std::uint64_t voter : {2, 3}) {
    member.hear(voter, 1, PreVoteAnswer{early.candidate_term, early.attempt, true});
  }
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
}

TEST(SlowElections, AnswersFromBeforeTheLastEightRepeatsDoNotCount) {
  Member member{with_pre_vote()};
  member.campaign();
  const PreVote early = member.sent<PreVote>(2).front();
  for (int i = 0; i < 9; ++i) {
    member.tick_at_deadline();
  }
  member.hear(2, 0, PreVoteAnswer{early.candidate_term, early.attempt, true});
  EXPECT_EQ(member.basic_status().role, Role::kPreCandidate);
}

// Returns a candidate whose own vote is durable, and whose election timer has expired before any
// other vote arrived.
Member late_candidate() {
  Member member{with_pre_vote()};
  member.campaign();
  const PreVote asked = member.sent<PreVote>(2).front();
  member.hear(2, 0, PreVoteAnswer{asked.candidate_term, asked.attempt, true});
  member.write();
  member.tick_at_deadline();
  EXPECT_EQ(member.basic_status().role, Role::kPreCandidate);
  return member;
}

TEST(SlowElections, ALateVoteStillElects) {
  Member member = late_candidate();
  member.grant(2);
  EXPECT_EQ(member.basic_status().role, Role::kLeader);
  EXPECT_EQ(member.term(), 1U);
}

TEST(SlowElections, ANewLeaderWaitsForItsFirstAnswersAsLongAsItsElectionTook) {
  Member member = late_candidate();
  member.grant(2);
  member.pass(milliseconds{450});
  EXPECT_EQ(member.basic_status().role, Role::kLeader);
  member.pass(milliseconds{600});
  EXPECT_TRUE(member.follows());
}

TEST(SlowElections, ALeaderWaitsLongerForAMajorityUntilItHasCommittedAnEntry) {
  for (const bool commits : {false, true}) {
    Member member;
    member.campaign();
    member.write();
    member.pass_unseen(seconds{2});
    member.grant(2);
    member.write();
    member.pass_unseen(seconds{2});
    if (commits) {
      member.accept(2, 1);
    } else {
      member.beat(2);
    }
    member.pass(seconds{1});
    EXPECT_EQ(member.leads(), !commits);
  }
}

TEST(SlowElections, ALeaderThatHasSteppedDownIsNotElectedAgainInTheSameTerm) {
  Member member = late_candidate();
  member.grant(2);
  member.write();
  member.pass(seconds{10});
  ASSERT_TRUE(member.follows());
  member.tick_at_deadline();
  ASSERT_EQ(member.basic_status().role, Role::kPreCandidate);
  member.grant(2);
  member.grant(3);
  EXPECT_EQ(member.basic_status().role, Role::kPreCandidate);
}

TEST(SlowElections, AMemberDoesNotCampaignWhileItsVoteIsBeingWritten) {
  Member member;
  member.campaign();
  member.tick_at_deadline();
  EXPECT_EQ(member.term(), 1U);
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
}

// The voters need time to write their votes, too.
TEST(SlowElections, ACandidateWaitsForVotesAsLongAsItsOwnVoteTook) {
  Member member;
  member.campaign();
  const Duration took = seconds{2};
  member.pass_unseen(took);
  member.write();
  member.pass(took);
  EXPECT_EQ(member.term(), 1U);
  member.grant(2);
  EXPECT_TRUE(member.leads());
}

TEST(SlowElections, ACandidateThatWasSuspendedForAnHourSoonCampaignsAgain) {
  Member member;
  member.campaign();
  member.pass_unseen(std::chrono::hours{1});
  member.write();
  EXPECT_LT(member.wake_at() - member.now(), 3 * plain().persist_timeout);
  member.hear(2, 1, VoteAnswer{false});
  member.hear(3, 1, VoteAnswer{false});
  EXPECT_LT(member.wake_at() - member.now(), seconds{10});
}

// If two disks need a second for each vote, two members with similar timers split every vote.
TEST(SlowElections, ACandidateThatHasLostWaitsForAnAdditionalRandomTime) {
  std::vector<Duration> waits;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    TestOptions options = plain();
    options.seed = seed;
    Member member{options};
    member.campaign();
    member.pass_unseen(seconds{1});
    member.write();
    member.hear(2, 1, VoteAnswer{false});
    member.hear(3, 1, VoteAnswer{false});
    ASSERT_TRUE(member.follows());
    waits.push_back(member.wake_at() - member.now());
  }
  const auto [shortest, longest] = std::ranges::minmax(waits);
  EXPECT_GT(longest - shortest, 2 * plain().election_jitter);
}

TEST(SlowElections, AVoterGivesTheOtherVotersTimeToWriteTheirVotes) {
  Member member;
  member.campaign();
  member.pass_unseen(seconds{1});
  member.write();
  member.hear(2, 2, RequestVote{});
  EXPECT_GT(member.wake_at() - member.now(), seconds{2});
}

// Lets `voter` grant the last PreVote request of `member`, which completes a majority. Returns
// whether `member` has yielded instead of becoming a candidate.
bool yields(Member& member, std::uint64_t voter = 2) {
  const PreVote asked = member.sent<PreVote>(voter).back();
  member.hear(voter, member.term(), PreVoteAnswer{asked.candidate_term, asked.attempt, true});
  return member.basic_status().role == Role::kPreCandidate;
}

// Each of two candidates has voted for itself. If neither yielded, they would split the votes of
// the next term, too.
TEST(SlowElections, ACandidateWhoseElectionHasTimedOutYieldsToARival) {
  Member member = late_candidate();
  member.hear(3, 1, PreVote{Term{2}, {}, 1});
  EXPECT_TRUE(yields(member));
}

TEST(SlowElections, ALateVoteElectsAMemberThatHasYielded) {
  Member member = late_candidate();
  member.hear(3, 1, PreVote{Term{2}, {}, 1});
  ASSERT_TRUE(yields(member, 3));
  member.grant(2);
  EXPECT_TRUE(member.leads());
}

// On slow links, the vote request of the rival would otherwise arrive too late.
TEST(SlowElections, AMemberThatHasYieldedNeedsNewPreVotes) {
  Member member{with_pre_vote()};
  member.campaign();
  const PreVote early = member.sent<PreVote>(3).front();
  member.hear(3, 0, PreVote{Term{1}, {}, 1});
  ASSERT_TRUE(yields(member));
  member.hear(3, 0, PreVoteAnswer{early.candidate_term, early.attempt, true});
  member.tick_at_deadline();
  EXPECT_EQ(member.basic_status().role, Role::kPreCandidate);
  EXPECT_FALSE(yields(member)) << "the rival has not asked again";
}

// Returns the state of a member whose last entry turns the voter n3 into a learner.
InitialState while_n3_is_demoted(std::uint64_t applied) {
  Configuration configuration = voters({1, 2});
  configuration.learners = {n(3)};
  return with_log({entry(1, 1), entry(2, 1, configuration)}, applied);
}

// Returns whether n1 yields because of the PreVote that n3 sends after its timeout.
bool n1_yields_to_n3(std::uint64_t applied_by_n3) {
  TestOptions options = with_pre_vote();
  options.id = n(3);
  Member demoted{options, while_n3_is_demoted(applied_by_n3)};
  demoted.tick_at_deadline();
  Member member{with_pre_vote(), while_n3_is_demoted(2)};
  member.campaign();
  member.hear(3, 1, demoted.sent<PreVote>(1).at(0));
  return yields(member);
}

TEST(SlowElections, ACandidateDoesNotYieldToALearner) {
  EXPECT_FALSE(n1_yields_to_n3(2));

  Configuration configuration = voters({1, 2});
  configuration.learners = {n(3)};
  Member with_empty_log{with_pre_vote(), InitialState::new_group(configuration)};
  with_empty_log.campaign();
  with_empty_log.hear(3, 0, PreVote{Term{1}, {}, 1});
  EXPECT_FALSE(yields(with_empty_log));
}

TEST(SlowElections, ACandidateDoesNotYieldToARemovedMember) {
  Member member{with_pre_vote(), with_log({entry(1, 1), entry(2, 1, voters({1, 2}))}, 2)};
  member.campaign();
  member.hear(3, 1, PreVote{Term{2}, at(2, 1), 1});
  EXPECT_FALSE(yields(member));
}

// Such a member campaigns, so it would otherwise split the votes in every term.
TEST(SlowElections, ACandidateYieldsToAMemberThatDoesNotKnowThatItsDemotionIsCommitted) {
  EXPECT_TRUE(n1_yields_to_n3(1));
}

TEST(SlowElections, ACandidateYieldsToAFormerVoterWithALowerId) {
  Configuration configuration = voters({2, 3});
  configuration.learners = {n(1)};
  TestOptions options = with_pre_vote();
  options.id = n(3);
  Member member{options, with_log({entry(1, 1), entry(2, 1, configuration)}, 1)};
  member.campaign();
  member.hear(1, 1, PreVote{Term{2}, at(2, 1), 1});
  EXPECT_TRUE(yields(member));
}

TEST(SlowElections, AMemberYieldsToALowerIdOnlyIfItsOwnLogIsOlder) {
  TestOptions options = with_pre_vote();
  options.id = n(3);
  for (const bool older : {false, true}) {
    Member member{options, with_terms({1})};
    member.campaign();
    member.hear(1, 1, PreVote{Term{2}, at(older ? 2 : 1, 1), 1});
    EXPECT_EQ(yields(member), older);
  }
}

// The rival may be unable to reach a majority.
TEST(SlowElections, OneOfTwoMembersThatAskAtTheSameTimeYieldsTwicePerElection) {
  Member member{with_pre_vote()};
  for (const bool expected : {true, true, false}) {
    member.tick_at_deadline();
    member.hear(3, 0, PreVote{Term{1}, {}, 1});
    EXPECT_EQ(yields(member), expected);
  }
}

TEST(SlowElections, AMemberRemembersItsYieldsWhenItBeginsANewAttempt) {
  Member member{with_pre_vote()};
  for (const bool expected : {true, true, false}) {
    for (int i = 0; i < 10; ++i) {
      member.tick_at_deadline();
    }
    member.hear(3, 0, PreVote{Term{1}, {}, 1});
    EXPECT_EQ(yields(member), expected);
  }
}

// On slow links, a voter often grants a repeated PreVote of the member that has just been elected.
TEST(SlowElections, AMemberYieldsAgainAfterItHasHeardALeader) {
  Member member{with_pre_vote()};
  member.hear(2, 1, RequestVote{});
  member.write();
  for (int election = 0; election < 3; ++election) {
    member.tick_at_deadline();
    member.hear(3, 1, PreVote{Term{2}, {}, 1});
    EXPECT_TRUE(yields(member)) << election;
    member.hear(2, 1, Append{});
  }
}

TEST(SlowElections, AFollowerThatGrantsAPreVoteWaitsOnceForTheDiskOfTheCandidate) {
  Member member{with_pre_vote()};
  member.hear(2, 1, StaleTerm{});
  member.pass_unseen(seconds{1});
  member.write();
  member.hear(2, 1, PreVote{Term{2}, {}, 1});
  const Instant deadline = member.wake_at();
  EXPECT_EQ(deadline - member.now(), seconds{2});
  member.pass_unseen(seconds{1});
  member.hear(2, 1, PreVote{Term{2}, {}, 2});
  EXPECT_EQ(member.wake_at(), deadline) << "n2 may be unable to reach a majority";
}

TEST(SlowElections, AFollowerWaitsAgainAfterItHasHeardTheSameLeader) {
  Member member{with_pre_vote()};
  member.hear(3, 1, Heartbeat{});
  member.pass_unseen(seconds{1});
  member.write();
  for (int election = 0; election < 2; ++election) {
    member.hear(3, 1, Heartbeat{});
    member.pass_unseen(with_pre_vote().election_timeout);
    member.hear(2, 1, PreVote{Term{2}, {}, 1});
    EXPECT_EQ(member.wake_at() - member.now(), seconds{2}) << election;
  }
}

TEST(ElectionRules, ACoreOfThePublicInterfaceAsksForPreVotes) {
  Raft raft = Raft::create({.id = n(1)}, fresh(), Instant{}).value();
  Output output;
  ASSERT_TRUE(raft.step(Instant{} + seconds{1}, Tick{}, output).has_value());
  EXPECT_EQ(raft.basic_status().role, Role::kPreCandidate);
}

TEST(ElectionRules, ACandidateThatHasLostDoesNotVoteAgainInItsTerm) {
  Member member;
  member.campaign();
  member.write();
  member.hear(2, 1, VoteAnswer{false});
  member.hear(3, 1, VoteAnswer{false});
  ASSERT_TRUE(member.follows());
  member.hear(3, 1, RequestVote{});
  member.write();
  ASSERT_EQ(member.sent<VoteAnswer>(3).size(), 1U);
  EXPECT_FALSE(granted(member, 3));
}

TEST(ElectionRules, ARefusedVoteDoesNotRestartTheElectionTimer) {
  Member member{plain(), with_terms({1})};
  const Instant deadline = member.wake_at();
  member.pass(milliseconds{100});
  member.hear(2, 5, RequestVote{});
  member.write();
  ASSERT_FALSE(granted(member, 2));
  EXPECT_EQ(member.wake_at(), deadline);
  member.hear(2, 5, RequestVote{at(9, 4), false});  // a granted vote restarts the timer (5.2)
  EXPECT_NE(member.wake_at(), deadline);
}

TEST(ElectionRules, TheTimerOfACandidateHasNoEffectInItsNextRole) {
  Member member;
  member.campaign();
  member.write();
  const Instant deadline = member.wake_at();
  member.pass_unseen(deadline - member.now() - milliseconds{1});
  member.hear(2, 9, VoteAnswer{false});
  member.write();  // a member does not campaign before its term is durable
  ASSERT_TRUE(member.follows());
  member.pass(milliseconds{1});
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.term(), 9U);
}

TEST(ElectionRules, ACandidateThatIsNotElectedCampaignsAgain) {
  Member member;
  member.campaign();
  member.write();
  ASSERT_NE(member.wake_at(), kNever);
  member.tick_at_deadline();
  EXPECT_EQ(member.term(), 2U);
}

TEST(ElectionRules, ElectionTimeoutsAreRandom) {
  std::vector<Instant> deadlines;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    TestOptions options = plain();
    options.seed = seed;
    deadlines.push_back(Member{options}.wake_at());
    EXPECT_GE(deadlines.back(), Instant{} + options.election_timeout);
    EXPECT_LT(deadlines.back(), Instant{} + 2 * options.election_timeout);
  }
  std::ranges::sort(deadlines);
  EXPECT_GT(deadlines.back() - deadlines.front(), milliseconds{50});
}

TEST(ElectionRules, ACandidateFollowsTheLeaderOfItsTerm) {
  Member member;
  member.campaign();
  member.write();
  member.hear(2, 1, Heartbeat{Index{}, Round{1}});
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.basic_status().leader, n(2));
}

TEST(ElectionRules, AMajorityDecidesAtOnce) {
  Member member{plain(), fresh({1, 2, 3, 4, 5})};
  member.campaign();
  member.write();
  member.grant(2);
  EXPECT_FALSE(member.leads());
  member.grant(3);
  EXPECT_TRUE(member.leads());
}

TEST(ElectionRules, ADuplicateVoteCountsOnce) {
  Member member{plain(), fresh({1, 2, 3, 4, 5})};
  member.campaign();
  member.write();
  member.grant(2);
  member.grant(2);
  EXPECT_FALSE(member.leads());
}

TEST(ElectionRules, AJointConfigurationElectsByBothMajorities) {
  Configuration joint = voters({1, 4, 5});
  joint.old_voters = voters({1, 2, 3}).voters;
  Member member{plain(), with_log({entry(1, 1), entry(2, 1, joint)})};
  member.campaign();
  member.write();
  member.grant(4);
  member.grant(5);
  EXPECT_FALSE(member.leads());
  member.grant(3);
  EXPECT_TRUE(member.leads());
}

TEST(ElectionRules, ARequestOfALowerTermIsAnsweredWithTheCurrentTerm) {
  const SnapshotMeta meta{at(1, 1), voters({1, 2, 3}), Index{}};
  const std::vector<MessageBody> requests = {
      Append{{}, Index{}, Round{1}, {}}, Heartbeat{Index{}, Round{1}},
      InstallSnapshot{meta, Round{1}}, RequestVote{}, ReadIndex{{1, 1}, false}};
  for (const MessageBody& request : requests) {
    Member member;
    member.hear(3, 7, StaleTerm{});
    member.write();
    member.hear(2, 3, request);
    ASSERT_EQ(member.sent_to(2).size(), 1U) << message_name(request);
    EXPECT_EQ(member.sent_to(2).front().term, Term{7});
  }
}

TEST(ElectionRules, AnAppendOfALowerTermChangesNothing) {
  Member member;
  member.hear(3, 7, StaleTerm{});
  member.hear(2, 3, Append{{}, Index{}, Round{1}, {entry(1, 3)}});
  EXPECT_EQ(member.basic_status().last, LogPosition{});
  EXPECT_EQ(member.basic_status().leader, kNoNode);
}

TEST(ElectionRules, ALeaderStepsDownWhenAnAnswerHasAHigherTerm) {
  Member member = leading();
  member.hear(2, 4, StaleTerm{});
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.term(), 4U);
}

TEST(ElectionRules, AVoteRequestAndItsTermAreIgnoredWhileALeaderIsAlive) {
  Member member = following();
  member.pass(milliseconds{200});
  member.hear(3, 9, RequestVote{});
  EXPECT_EQ(member.term(), 1U);
  ASSERT_EQ(member.sent<VoteAnswer>(3).size(), 1U);
  EXPECT_FALSE(granted(member, 3));
}

TEST(ElectionRules, APreVoteDoesNotRaiseTheTerm) {
  Member member;
  member.hear(2, 4, PreVote{Term{5}, {}, 1});
  EXPECT_EQ(member.term(), 0U);
  ASSERT_EQ(member.sent<PreVoteAnswer>(2).size(), 1U);
  EXPECT_TRUE(member.sent<PreVoteAnswer>(2).front().granted);
}

TEST(ElectionRules, NoPreVoteIsGrantedWhileALeaderIsAlive) {
  Member member = following();
  member.hear(3, 1, PreVote{Term{2}, at(9, 1), 1});
  ASSERT_EQ(member.sent<PreVoteAnswer>(3).size(), 1U);
  EXPECT_FALSE(member.sent<PreVoteAnswer>(3).front().granted);
}

TEST(ElectionRules, AVoteIsGrantedToACandidateOutsideTheConfiguration) {
  Member member;
  member.hear(7, 2, RequestVote{at(5, 1), false});
  member.write();
  EXPECT_TRUE(granted(member, 7));
}

TEST(ElectionRules, OnlyAVoterCampaigns) {
  Configuration configuration = voters({2, 3});
  configuration.learners = {n(1)};
  Member member{plain(), InitialState::new_group(configuration)};
  member.tick_at_deadline();
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.term(), 0U);
}

TEST(ElectionRules, AMemberCampaignsWhileItsRemovalIsNotCommitted) {  // dissertation, 4.2.2
  Member member = following();
  const Append append{{}, Index{}, Round{1}, {entry(1, 1), entry(2, 1, voters({2, 3}))}};
  member.hear(2, 1, append);
  member.write();
  ASSERT_EQ(member.raft().configuration(), voters({2, 3}));
  member.tick_at_deadline();
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
}

TEST(ElectionRules, AMemberDoesNotCampaignAfterItsRemovalIsCommitted) {
  Member member = following();
  member.hear(2, 1, Append{{}, Index{1}, Round{1}, {entry(1, 1, voters({2, 3}))}});
  member.write();
  ASSERT_EQ(member.committed(), 1U);
  member.tick_at_deadline();
  EXPECT_TRUE(member.follows());
}

TEST(ElectionRules, ALeaderThatHearsNoMajorityStepsDown) {
  Member member = leading();
  for (int i = 0; i < 6; ++i) {
    member.pass(milliseconds{50});
  }
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.term(), 1U);
}

TEST(ElectionRules, TryLaterCountsForCheckQuorum) {
  Member member = leading();
  for (int i = 0; i < 6; ++i) {
    member.pass(milliseconds{50});
    member.hear(2, 1, TryLater{member.round_to(2)});
  }
  EXPECT_TRUE(member.leads());
}

TEST(ElectionRules, WithLeasesARestartedVoterGrantsNoVoteForOneElectionTimeout) {
  TestOptions options = plain();
  options.lease_reads = true;
  Member member{options, with_terms({1})};
  member.hear(2, 4, RequestVote{at(5, 3), false});
  member.write();
  EXPECT_FALSE(granted(member, 2));
  EXPECT_EQ(member.term(), 1U);
  member.pass_unseen(options.election_timeout);
  member.hear(2, 4, RequestVote{at(5, 3), false});
  member.write();
  EXPECT_TRUE(granted(member, 2));
}

// The old leader may still answer reads from its lease, so no other leader may exist yet.
TEST(ElectionRules, WithLeasesAHigherTermDoesNotAllowAnEarlierVote) {
  TestOptions options = plain();
  options.lease_reads = true;
  Member member{options};
  member.hear(2, 1, Heartbeat{Index{}, Round{1}});
  member.hear(3, 2, PreVoteAnswer{Term{2}, 1, true});
  ASSERT_EQ(member.term(), 2U);
  member.hear(3, 2, RequestVote{at(5, 1), false});
  member.write();
  EXPECT_FALSE(granted(member, 3));
  member.pass_unseen(options.election_timeout);
  member.hear(3, 2, RequestVote{at(5, 1), false});
  member.write();
  EXPECT_TRUE(granted(member, 3));
}

TEST(ElectionRules, AMemberThatHasJoinedAgainRemembersTheEndOfItsDeletedLog) {
  TestOptions options = plain();
  options.deleted_log_end = at(7, 3);
  Member member{options, fresh({})};
  member.hear(2, 4, RequestVote{at(6, 3), false});
  member.write();
  EXPECT_FALSE(granted(member, 2));
  member.hear(3, 4, RequestVote{at(7, 3), false});
  member.write();
  EXPECT_TRUE(granted(member, 3));
}

TEST(ElectionRules, AMemberThatHasJoinedAgainDoesNotCampaignBeforeItHasCaughtUp) {
  TestOptions options = plain();
  options.deleted_log_end = at(7, 3);
  Member member{options, fresh()};
  member.campaign();
  EXPECT_EQ(member.basic_status().role, Role::kFollower);
}

// If the witness were ahead of the other follower, it would refuse to vote for the only member that
// can replace the leader.
TEST(ElectionRules, AWitnessReceivesUncommittedEntriesOnlyIfTheOtherVoterIsLate) {
  Member leader;
  leader.set_witnesses({n(3)});
  leader.campaign();
  leader.write();
  leader.grant(2);
  leader.write();
  leader.accept(2, 1);
  leader.accept(3, 1);
  leader.propose();
  leader.write();
  EXPECT_EQ(leader.peer(3).next, Index{2});
  leader.accept(2, 2);
  EXPECT_EQ(leader.peer(3).next, Index{3});

  leader.accept(3, 2);
  leader.propose(2);
  leader.write();
  leader.pass(plain().election_timeout / 2 - milliseconds{1});
  EXPECT_EQ(leader.peer(3).next, Index{3});
  leader.pass(milliseconds{1});
  EXPECT_EQ(leader.peer(3).next, Index{4});
}

// Otherwise, the witness could have the longer log after a crash of the leader, and refuse its
// vote.
TEST(ElectionRules, AWitnessReceivesAnUncommittedEntryOnlyAfterTheLeaderHasWrittenIt) {
  Member leader;
  leader.set_witnesses({n(3)});
  leader.campaign();
  leader.write();
  leader.grant(3);
  leader.write();
  leader.accept(3, 0);
  leader.accept(3, 1);
  leader.propose();
  leader.pass(milliseconds{10});
  EXPECT_EQ(leader.peer(3).next, Index{2});
  leader.write();
  EXPECT_EQ(leader.peer(3).next, Index{3});
}

}  // namespace
}  // namespace quorate::rules
