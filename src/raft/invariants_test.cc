// Shows that each invariant can fail.
#include "raft/invariants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate::raft {
namespace {

using testing::HasSubstr;
using testing::Optional;

constexpr NodeId k1{1};
constexpr NodeId k2{2};
constexpr NodeId k3{3};

BasicStatus follower() {
  BasicStatus at;
  at.id = k1;
  at.term = Term{4};
  at.vote = k2;
  at.leader = k2;
  at.base = at.snapshot = Index{3};
  at.applied = Index{5};
  at.committed = Index{7};
  at.stable = Index{6};
  at.last = {Index{9}, Term{4}};
  at.durable = {Term{4}, k2};
  return at;
}

BasicStatus leader() {
  BasicStatus at = follower();
  at.role = Role::kLeader;
  at.vote = at.leader = k1;
  at.durable.vote = k1;
  return at;
}

Message from_1(MessageBody body, Term term = Term{4}) { return {k1, k2, term, std::move(body)}; }

TEST(Invariants, HoldForAnOrdinaryMember) {
  EXPECT_EQ(check_invariants(follower(), follower()), std::nullopt);
  EXPECT_EQ(check_invariants(leader(), leader()), std::nullopt);
}

TEST(Invariants, IndexesAreInOrder) {
  const auto broken = [](auto change) {
    BasicStatus at = follower();
    change(at);
    return check_invariants(follower(), at).value_or("holds");
  };
  EXPECT_THAT(broken([](BasicStatus& p) { p.stable = Index{10}; }), HasSubstr("stable <= last"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.committed = Index{10}; }),
              HasSubstr("committed <= last"));
  EXPECT_THAT(broken([](BasicStatus& p) {
                p.stable = Index{9};
                p.applied = Index{8};
              }),
              HasSubstr("applied <= committed"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.applied = Index{7}; }), HasSubstr("applied <= stable"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.snapshot = Index{6}; }),
              HasSubstr("snapshot <= applied"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.base = Index{4}; }), HasSubstr("base <= snapshot"));
}

TEST(Invariants, DuringARestoreTheBaseMayBeAheadOfApplied) {
  BasicStatus at = follower();
  at.restoring = true;
  at.base = at.committed = at.stable = Index{20};
  at.last = {Index{20}, Term{4}};
  EXPECT_EQ(check_invariants(follower(), at), std::nullopt);
}

TEST(Invariants, TermsAndIndexesDoNotDecrease) {
  const auto broken = [](auto change) {
    BasicStatus before = follower();
    change(before);
    return check_invariants(before, follower()).value_or("holds");
  };
  EXPECT_THAT(broken([](BasicStatus& p) { p.term = Term{5}; }), HasSubstr("terms never decrease"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.durable.term = Term{5}; }),
              HasSubstr("durable term never decreases"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.committed = Index{8}; }), HasSubstr("committed never"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.applied = Index{6}; }), HasSubstr("applied never"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.snapshot = Index{4}; }), HasSubstr("newer one"));
  EXPECT_THAT(broken([](BasicStatus& p) { p.base = Index{4}; }),
              HasSubstr("base of the log never"));
}

TEST(Invariants, AMemberVotesOncePerTerm) {
  BasicStatus after = follower();
  after.vote = k3;
  EXPECT_THAT(check_invariants(follower(), after), Optional(HasSubstr("never changed")));
  after = follower();
  after.durable = {Term{4}, k3};
  EXPECT_THAT(check_invariants(follower(), after), Optional(HasSubstr("vote on disk")));
  after.durable = {Term{5}, kNoNode};
  EXPECT_THAT(check_invariants(follower(), after), Optional(HasSubstr("never ahead")));
}

TEST(Invariants, EachRoleHasItsOwnInvariants) {
  BasicStatus after = leader();
  after.durable.vote = kNoNode;
  EXPECT_THAT(check_invariants(leader(), after), Optional(HasSubstr("is durable")));
  after = leader();
  after.leader = k2;
  EXPECT_THAT(check_invariants(leader(), after), Optional(HasSubstr("knows itself")));
  after = follower();
  after.role = Role::kCandidate;
  EXPECT_THAT(check_invariants(follower(), after), Optional(HasSubstr("votes for itself")));
  after = follower();
  after.role = Role::kPreCandidate;
  after.quiescent = true;
  EXPECT_THAT(check_invariants(follower(), after), Optional(HasSubstr("not quiescent")));
  after = follower();
  after.leader = k3;
  EXPECT_THAT(check_invariants(follower(), after), Optional(HasSubstr("one leader a term")));
  after = leader();
  after.last.index = Index{8};
  EXPECT_THAT(check_invariants(leader(), after), Optional(HasSubstr("only appends")));
}

TEST(CheckClaims, OnlyAPreVoteMayCarryATermThatIsNotDurable) {
  BasicStatus at = follower();
  at.durable = {Term{3}, kNoNode};
  EXPECT_THAT(check_may_send(at, from_1(HeartbeatAnswer{})),
              Optional(HasSubstr("that is not durable")));
  EXPECT_EQ(check_may_send(at, from_1(PreVote{Term{5}, {}, 1})), std::nullopt);
}

TEST(CheckClaims, AVoteMustBeDurable) {
  BasicStatus at = follower();
  at.durable.vote = kNoNode;
  EXPECT_THAT(check_may_send(at, from_1(VoteAnswer{true})), Optional(HasSubstr("a vote is sent")));
  EXPECT_EQ(check_may_send(at, from_1(VoteAnswer{false})), std::nullopt);
  EXPECT_THAT(check_may_send(at, from_1(RequestVote{})), Optional(HasSubstr("a vote is sent")));
  at.durable.vote = k2;
  EXPECT_EQ(check_may_send(at, from_1(VoteAnswer{true})), std::nullopt);
}

TEST(CheckClaims, AcknowledgedEntriesMustBeDurable) {
  EXPECT_EQ(check_may_send(follower(), from_1(AppendAccepted{Index{6}, {}})), std::nullopt);
  EXPECT_THAT(check_may_send(follower(), from_1(AppendAccepted{Index{7}, {}})),
              Optional(HasSubstr("an acknowledgement")));
  EXPECT_THAT(check_may_send(follower(), from_1(SnapshotAccepted{Index{7}, {}})),
              Optional(HasSubstr("an acknowledgement")));
  EXPECT_EQ(check_may_send(follower(), from_1(AppendAccepted{Index{7}, {}}, Term{3})), std::nullopt)
      << "of an earlier term, the log may have been truncated since";
}

TEST(CheckClaims, AMessageMustNotContainAnUnknownCommitIndex) {
  EXPECT_EQ(check_may_send(leader(), from_1(Heartbeat{Index{7}, {}})), std::nullopt);
  const auto at_8 = {from_1(Heartbeat{Index{8}, {}}), from_1(Append{{}, Index{8}, {}, {}}),
                     from_1(ReadIndexAnswer{{}, Index{8}}), from_1(Quiesce{{Index{8}, Term{4}}})};
  for (const Message& message : at_8) {
    EXPECT_THAT(check_may_send(leader(), message), Optional(HasSubstr("unknown commit index")));
  }
}

}  // namespace
}  // namespace quorate::raft
