// Every request gets exactly one answer (rule 10), even if it cannot be served. The core repeats
// work that a disk, a transport or a peer has not done.
#include <gmock/gmock.h>

#include "base/result.h"
#include "raft/member_test.h"

namespace quorate::rules {
namespace {

// ---- Reads

TEST(Answers, PendingReadsAreLimited) {
  TestOptions options = plain();
  options.max_pending_reads = 1;
  Member leader = leading(options);
  leader.read(1);
  leader.read(2);
  EXPECT_TRUE(leader.refused(2, Refusal::kBusy));
  leader.hear(2, 1, ReadIndex{{7, 1}});
  EXPECT_EQ(leader.sent<ReadIndexRefused>(2).size(), 1U);
  Member follower = following(options);
  follower.read(1);
  follower.read(2);
  EXPECT_TRUE(follower.refused(2, Refusal::kBusy));
}

TEST(Answers, AReadThatTheLeaderRefusesIsRefusedAtTheFollower) {
  Member member = following();
  member.read(1);
  ASSERT_EQ(member.sent<ReadIndex>(2).size(), 1U);
  const ReadTag tag = member.sent<ReadIndex>(2).front().tag;
  member.hear(2, 1, ReadIndexRefused{{tag.run_id + 1, tag.batch}});  // for a read before a restart
  EXPECT_FALSE(member.answer(1).has_value());
  member.hear(2, 1, ReadIndexRefused{tag});
  EXPECT_TRUE(member.refused(1, Refusal::kNotReady));
}

TEST(Answers, AForwardedReadTimesOutWithoutAnAnswer) {
  const TestOptions options = plain();
  Member member = following(options);
  member.read(1);
  for (Duration waited{}; waited < options.read_timeout; waited += milliseconds{100}) {
    EXPECT_FALSE(member.answer(1).has_value());
    member.hear(2, 1, Heartbeat{Index{}, Round{2}});
    member.pass(milliseconds{100});
  }
  EXPECT_TRUE(member.refused(1, Refusal::kTimedOut));
}

// Heartbeats postpone the election, so only the deadline of the read can wake the follower in time.
TEST(Answers, AFollowerWakesUpForTheDeadlineOfARead) {
  TestOptions options = plain();
  options.read_timeout = options.heartbeat_interval;
  Member member = following(options);
  member.read(1);
  EXPECT_LE(member.wake_at(), member.now() + options.read_timeout);
}

TEST(Answers, ReadsOfFollowersAreRefusedWhenTheirLeaderLosesLeadership) {
  Member member = leading();
  member.hear(2, 1, ReadIndex{{7, 1}});
  member.hear(3, 9, StaleTerm{});
  member.write();
  EXPECT_EQ(member.sent<ReadIndexRefused>(2).size(), 1U);
}

// ---- Other requests

TEST(Answers, OnlyALeaderAcceptsRequests) {
  Member member;
  member.propose(1);
  member.change(2, voters({1, 2}));
  member.transfer(3, 2);
  member.read(4);
  for (const std::uint64_t id : {1, 2, 3, 4}) {
    EXPECT_TRUE(member.refused(id, Refusal::kNotLeader)) << id;
  }
}

TEST(Answers, AStoppedMemberRefusesAllRequests) {
  Member member = leading();
  member.stop();
  member.propose(1);
  member.change(2, voters({1, 2}));
  member.transfer(3, 2);
  member.read(4);
  for (const std::uint64_t id : {1, 2, 3, 4}) {
    EXPECT_TRUE(member.refused(id, Refusal::kShutDown)) << id;
  }
  EXPECT_TRUE(member.sent_to(2).empty());
}

TEST(Answers, PendingRequestsAreRefusedWhenAMemberStops) {
  Member member = leading();
  member.propose(1);
  member.transfer(2, 2);  // waits, because member 2 lacks an entry
  member.read(3);
  member.stop();
  EXPECT_TRUE(member.refused(2, Refusal::kShutDown));
  EXPECT_TRUE(member.refused(3, Refusal::kShutDown));
}

TEST(Answers, ATransferToTheLeaderItselfIsDone) {
  Member member = leading();
  member.transfer(1, 1);
  ASSERT_TRUE(member.answer(1).has_value());
  EXPECT_TRUE(std::holds_alternative<TransferDone>(member.answer(1)->outcome));
  EXPECT_TRUE(member.leads());
}

TEST(Answers, ATransferToANonVoterIsRefused) {
  Member member = leading();
  member.transfer(1, 4);
  EXPECT_TRUE(member.refused(1, Refusal::kInvalid));
  member.propose(2);
  EXPECT_FALSE(member.refused(2, Refusal::kTransferring));
}

TEST(Answers, ASecondTransferIsRefusedWhileTheFirstIsPending) {
  Member member = leading();
  member.transfer(1, 2);
  member.transfer(2, 3);
  EXPECT_FALSE(member.answer(1).has_value());
  EXPECT_TRUE(member.refused(2, Refusal::kTransferring));
  EXPECT_TRUE(member.sent<TimeoutNow>(3).empty());
}

TEST(Answers, ALeaderAppendsOnlyThePrefixOfABatchThatFits) {
  TestOptions options = plain();
  options.max_uncommitted_bytes = 1000;
  Member member = leading(options);
  const Bytes small = Bytes::copy_of(std::string_view{"x"});
  const Bytes large = Bytes::copy_of(std::string_view{std::string(1000, 'x')});
  member.propose_batch(1, std::vector{small, small, large, small});
  ASSERT_TRUE(member.answer(1).has_value());
  EXPECT_EQ(std::get<Appended>(member.answer(1)->outcome).count, 2U);
  EXPECT_EQ(member.basic_status().last, at(3, 1));
}

TEST(Answers, ATransferIsCancelledIfItsTargetIsNoLongerAVoter) {
  for (const std::vector<NodeId>& learners : {std::vector<NodeId>{}, {n(3)}}) {
    Member member = leading();
    Configuration next = voters({1, 2});
    next.learners = learners;
    member.change(1, next);
    member.transfer(2, 3);
    member.write();
    member.accept(2, 2);
    EXPECT_TRUE(member.refused(2, Refusal::kInvalid));
    EXPECT_TRUE(member.leads());
  }
}

TEST(Answers, MembershipChangesAreRefusedDuringATransfer) {
  Member member = leading();
  member.transfer(1, 2);
  member.change(2, voters({1, 2}));
  EXPECT_TRUE(member.refused(2, Refusal::kTransferring));
}

TEST(Answers, AMemberThatWasRemovedAndIsAddedAgainTakesPart) {
  Member member = following();
  member.hear(2, 1, Append{{}, Index{}, Round{1}, {entry(1, 1, voters({2, 3}))}});
  member.hear(2, 1, Removed{at(1, 1)});
  EXPECT_TRUE(member.basic_status().removed);
  member.hear(2, 1, Append{at(1, 1), Index{1}, Round{1}, {entry(2, 1, voters({1, 2, 3}))}});
  EXPECT_FALSE(member.basic_status().removed);
}

// ---- Work that is repeated

TEST(Answers, ASnapshotThatDidNotArriveIsSentAgain) {
  TestOptions options = plain();
  options.check_quorum = false;
  Member member = leading(options);
  member.propose(1);
  member.write();
  member.accept(2, 2);
  member.snapshot(2);
  member.pass(options.resend_timeout);
  member.lack(3, 2);  // the entries that member 3 lacks are compacted
  ASSERT_EQ(member.sent<InstallSnapshot>(3).size(), 1U);
  member.snapshot_failed(3);
  EXPECT_EQ(member.sent<InstallSnapshot>(3).size(), 1U);
  member.pass(options.resend_timeout);
  EXPECT_EQ(member.sent<InstallSnapshot>(3).size(), 1U) << "member 3 may be down";
  member.beat(3);
  EXPECT_EQ(member.sent<InstallSnapshot>(3).size(), 2U);
}

TEST(Answers, ReadsOfCommittedEntriesAreRepeatedAfterADiskError) {
  TestOptions options = plain();
  options.resend_timeout = milliseconds{100};
  InitialState restored = with_terms({1, 1});
  restored.tail.clear();
  Member member = following(options, std::move(restored));
  member.hear(2, 1, Append{at(2, 1), Index{2}, Round{1}, {}});
  ASSERT_EQ(member.wanted().size(), 1U);
  EXPECT_EQ(member.wanted().front().first, Index{1});
  EXPECT_EQ(member.wanted().front().last, Index{2});
  member.give(1, invalid("the disk does not answer"));
  EXPECT_EQ(member.wanted().size(), 1U);
  member.pass(options.resend_timeout);
  ASSERT_EQ(member.wanted().size(), 2U);
  member.give(1, std::vector{entry(1, 1), entry(2, 1)});
  EXPECT_EQ(member.basic_status().applied, Index{2});
}

// ---- Messages that arrive after their receiver has changed its role in the same term

using testing::ElementsAre;
using testing::IsEmpty;

constexpr ReadTag kAnotherLife{99, 1};

Member candidate() {
  Member member;
  member.campaign();
  member.write();
  member.forget();
  return member;
}

void expect_deaf_to(Member member, const std::vector<MessageBody>& bodies) {
  for (const MessageBody& body : bodies) {
    const BasicStatus before = member.basic_status();
    member.hear(3, member.term(), body);
    EXPECT_EQ(member.basic_status(), before) << message_name(body);
  }
  EXPECT_THAT(member.sent_to(2), IsEmpty());
  EXPECT_THAT(member.sent_to(3), IsEmpty());
}

TEST(LateMessages, OnlyALeaderHandlesAnswersToALeader) {
  const std::vector<MessageBody> answers = {
      AppendAccepted{Index{}, Round{1}},
      AppendRejected{Index{}, Index{}, {TermRun{}}, Round{1}},
      HeartbeatAnswer{Round{1}},
      SnapshotAccepted{Index{}, Round{1}},
      TryLater{Round{1}},
  };
  expect_deaf_to(following(), answers);
  expect_deaf_to(candidate(), answers);
}

TEST(LateMessages, ALeaderIgnoresMessagesForCandidatesAndFollowers) {
  expect_deaf_to(leading(), {PreVoteAnswer{Term{1}, 1, true}, VoteAnswer{true}, TimeoutNow{},
                             ReadIndexAnswer{kAnotherLife, Index{1}},
                             ReadIndexRefused{kAnotherLife}, StaleTerm{}, Wake{}});
}

TEST(LateMessages, LateAnswersToVotesAndReadsAreIgnored) {
  expect_deaf_to(following(), {PreVoteAnswer{Term{1}, 1, true}, VoteAnswer{true}});
  expect_deaf_to(candidate(),
                 {ReadIndexAnswer{kAnotherLife, Index{1}}, ReadIndexRefused{kAnotherLife}});
}

TEST(LateMessages, OnlyALeaderAcceptsForwardedReads) {
  for (Member member : {following(), candidate()}) {
    member.hear(3, member.term(), ReadIndex{{7, 1}});
    EXPECT_THAT(member.sent<ReadIndexRefused>(3), ElementsAre(ReadIndexRefused{{7, 1}}));
  }
}

// Rule 14: the candidate sends Wake, so that the leader does not stay quiescent.
TEST(LateMessages, ACandidateDoesNotBecomeQuiescent) {
  Member member = candidate();
  member.hear(2, 1, Quiesce{});
  EXPECT_EQ(member.sent<Wake>(2).size(), 1U);
  member.campaign();
  member.write();
  member.hear(3, 1, Quiesce{});  // from the previous term
  EXPECT_EQ(member.sent<Wake>(3).size(), 1U);
  EXPECT_FALSE(member.basic_status().quiescent);
}

TEST(LateMessages, ACandidateInstallsASnapshotOfTheLeaderOfItsTerm) {
  Member member = candidate();
  member.hear(2, 1, InstallSnapshot{{at(9, 1), voters({1, 2, 3}), Index{}}, Round{1}});
  member.write();
  EXPECT_TRUE(member.follows());
  EXPECT_EQ(member.basic_status().applied, Index{9});
}

}  // namespace

}  // namespace quorate::rules
