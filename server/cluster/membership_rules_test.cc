#include "server/cluster/membership_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::server {
namespace {

using ChangeKind = MemberChange::ChangeKind;
using testing::ElementsAre;

constexpr Duration kLong = std::chrono::seconds{5};
constexpr Duration kShort = std::chrono::milliseconds{4999};

// A cluster, as seen by member 1, which is the leader.
struct Cluster {
  Configuration now;
  Members members;
  LeaderView with;
  ServiceSettings settings;

  explicit Cluster(std::uint64_t voters) {
    with.self = NodeId{1};
    with.last = Index{100};
    for (std::uint64_t id = 1; id <= voters; ++id) {
      add_voter(id);
    }
  }
  void add_voter(std::uint64_t id) {
    now.voters.push_back(NodeId{id});
    with.started.insert(NodeId{id});
    with.reached_for[NodeId{id}] = kLong;
    with.match[NodeId{id}] = Index{100};
    locate(id, false);
  }
  void add_learner(std::uint64_t id, bool promote = false) {
    now.learners.push_back(NodeId{id});
    locate(id, promote);
  }
  void locate(std::uint64_t id, bool promote) {
    members.set({NodeId{id}, {"h", static_cast<std::uint16_t>(id)}, promote});
    now.context = members.encode();
  }
  void loses(std::uint64_t id) { with.reached_for.erase(NodeId{id}); }

  [[nodiscard]] ChangeDecision asked(ChangeKind kind, std::uint64_t id,
                                     std::vector<std::string> urls = {"http://h:9"}) const {
    return decide_change({kind, NodeId{id}, std::move(urls)}, now, with, settings);
  }
};

TEST(MembershipTest, ANewVoterBeginsAsALearnerThatIsPromoted) {
  const ChangeDecision decision =
      Cluster{1}.asked(ChangeKind::kAdd, 9, {"http://h:9", "http://g:9"});
  ASSERT_EQ(decision.fault, std::nullopt);
  EXPECT_THAT(decision.target.voters, ElementsAre(NodeId{1}));
  EXPECT_THAT(decision.target.learners, ElementsAre(NodeId{9}));
  const Members members = Members::decode(decision.target.context).value();
  EXPECT_TRUE(members.find(NodeId{9})->promote);
  EXPECT_THAT(urls_of(*members.find(NodeId{9}), false), ElementsAre("http://g:9", "http://h:9"));
  EXPECT_TRUE(permanent_learners(decision.target, members).empty());
}

TEST(MembershipTest, ANewMemberVotesImmediatelyIfThisDoesNotEnlargeTheQuorum) {
  for (const std::uint64_t voters : {2U, 3U, 4U, 5U}) {
    const Cluster cluster{voters};
    EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9).target.is_voter(NodeId{9}), voters % 2 == 0);
    EXPECT_FALSE(cluster.asked(ChangeKind::kAddLearner, 9).target.is_voter(NodeId{9}));
  }
}

TEST(MembershipTest, AMemberThatIsCatchingUpTakesTheVoteOfARemovedOne) {
  Cluster cluster{3};
  cluster.add_learner(4);
  EXPECT_THAT(cluster.asked(ChangeKind::kRemove, 3).target.voters,
              ElementsAre(NodeId{1}, NodeId{2}));
  cluster.add_learner(5, true);
  const Configuration target = cluster.asked(ChangeKind::kRemove, 3).target;
  EXPECT_THAT(target.voters, ElementsAre(NodeId{1}, NodeId{2}, NodeId{5}));
  EXPECT_THAT(target.learners, ElementsAre(NodeId{4}));
}

TEST(MembershipTest, ANewLearnerIsNotPromoted) {
  const ChangeDecision decision = Cluster{1}.asked(ChangeKind::kAddLearner, 9);
  ASSERT_EQ(decision.fault, std::nullopt);
  const Members members = Members::decode(decision.target.context).value();
  EXPECT_THAT(permanent_learners(decision.target, members), ElementsAre(NodeId{9}));
}

TEST(MembershipTest, NoVoterIsAddedIfTooFewHaveStarted) {
  Cluster cluster{2};
  cluster.add_learner(3, true);  // added as a voter, and not started yet
  EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9).fault, fault::kNotEnoughStarted);
  // The health of the quorum is checked first, so the error about the URL is not reported.
  EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9, {"http://h:1"}).fault, fault::kNotEnoughStarted);
}

TEST(MembershipTest, NoMemberIsAddedUntilEnoughVotersWereConnectedForSomeTime) {
  Cluster cluster{3};
  EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9).fault, std::nullopt);
  cluster.with.reached_for[NodeId{3}] = kShort;
  EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9).fault, fault::kUnhealthy);
  EXPECT_EQ(cluster.asked(ChangeKind::kAddLearner, 9).fault, fault::kUnhealthy);
}

TEST(MembershipTest, AMemberIsAddedWhileOneOfFourOrFiveIsDown) {
  for (const ChangeKind kind : {ChangeKind::kAdd, ChangeKind::kAddLearner}) {
    for (const std::uint64_t voters : {4U, 5U}) {
      Cluster cluster{voters};
      cluster.loses(2);
      EXPECT_EQ(cluster.asked(kind, 9).fault, std::nullopt);
      cluster.loses(3);
      EXPECT_EQ(cluster.asked(kind, 9).fault, fault::kUnhealthy);
    }
  }
}

TEST(MembershipTest, ALearnerWithANewAddressStaysALearner) {
  Cluster cluster{1};
  cluster.add_learner(2);
  const Configuration target = cluster.asked(ChangeKind::kUpdate, 2).target;
  EXPECT_THAT(permanent_learners(target, Members::decode(target.context).value()),
              ElementsAre(NodeId{2}));
}

TEST(MembershipTest, PeerUrlsBelongToOneMember) {
  const Cluster cluster{3};
  EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9, {"http://h:2"}).fault, fault::kPeerUrlExists);
  EXPECT_EQ(cluster.asked(ChangeKind::kUpdate, 3, {"http://h:9", "http://h:2"}).fault,
            fault::kPeerUrlExists);
  EXPECT_EQ(cluster.asked(ChangeKind::kUpdate, 2, {"http://h:2"}).fault, std::nullopt);
}

TEST(MembershipTest, AnIdIsUsedOnlyOnce) {
  EXPECT_EQ(Cluster{3}.asked(ChangeKind::kAdd, 2).fault, fault::kMemberExists);
}

TEST(MembershipTest, ThereIsOneLearnerAtATime) {
  Cluster cluster{1};
  cluster.add_learner(2);
  EXPECT_EQ(cluster.asked(ChangeKind::kAddLearner, 9).fault, fault::kTooManyLearners);
}

TEST(MembershipTest, AUrlContainsOnlyHostAndPort) {
  const Cluster cluster{1};
  for (const char* url : {"bad", "http://h", "http://h:9/x", "h:9", "http://:9", ""}) {
    EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9, {url}).fault, fault::kBadMemberUrls) << url;
    EXPECT_EQ(cluster.asked(ChangeKind::kUpdate, 1, {url}).fault, fault::kBadMemberUrls) << url;
  }
  EXPECT_EQ(cluster.asked(ChangeKind::kAdd, 9, {}).fault, fault::kBadMemberUrls);
}

TEST(MembershipTest, ARemovalKeepsAQuorumOfStartedMembers) {
  EXPECT_EQ(Cluster{1}.asked(ChangeKind::kRemove, 1).fault, fault::kNotEnoughStarted);
  const ChangeDecision decision = Cluster{2}.asked(ChangeKind::kRemove, 1);
  ASSERT_EQ(decision.fault, std::nullopt);
  EXPECT_THAT(decision.target.voters, ElementsAre(NodeId{2}));
  EXPECT_EQ(Members::decode(decision.target.context).value().find(NodeId{1}), nullptr);
}

TEST(MembershipTest, ARunningMemberIsNotRemovedIfTheOthersAreTooFew) {
  Cluster cluster{3};
  cluster.loses(3);
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 2).fault, fault::kUnhealthy);
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 3).fault, std::nullopt);  // member 3 is down
}

TEST(MembershipTest, WithoutStrictChecksAChangeMayCostTheQuorum) {
  Cluster cluster{3};
  cluster.loses(3);
  cluster.settings.strict_reconfig_check = false;
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 2).fault, std::nullopt);
}

TEST(MembershipTest, ALearnerCanAlwaysBeRemoved) {
  Cluster cluster{1};
  cluster.add_learner(2);
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 2).fault, std::nullopt);
}

TEST(MembershipTest, TheLastVoterIsNotRemovedWhileTheOthersAreCatchingUp) {
  Cluster cluster{1};
  cluster.add_learner(2, true);
  cluster.with.started.insert(NodeId{2});
  cluster.with.reached_for[NodeId{2}] = kLong;
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 1).fault, fault::kUnhealthy);
}

TEST(MembershipTest, ALearnerDoesNotReplaceAVoterThatIsDown) {
  Cluster cluster{3};
  cluster.add_learner(4, true);
  cluster.with.started.insert(NodeId{4});
  cluster.with.reached_for[NodeId{4}] = kLong;
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 1).fault, std::nullopt);
  cluster.loses(3);
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 1).fault, fault::kUnhealthy);
  EXPECT_EQ(cluster.asked(ChangeKind::kRemove, 4).fault, std::nullopt);  // member 4 has no vote yet
}

TEST(MembershipTest, AnUnknownMemberIsNotFound) {
  const Cluster cluster{3};
  for (const ChangeKind kind : {ChangeKind::kRemove, ChangeKind::kUpdate, ChangeKind::kPromote}) {
    EXPECT_EQ(cluster.asked(kind, 9).fault, fault::kMemberNotFound);
  }
}

TEST(MembershipTest, ALearnerIsPromotedWhenItHasNineTenthsOfTheLog) {
  Cluster cluster{1};
  cluster.add_learner(2);
  cluster.with.reached_for[NodeId{2}] = Duration::zero();
  EXPECT_EQ(cluster.asked(ChangeKind::kPromote, 2).fault, fault::kLearnerNotReady);
  cluster.with.match[NodeId{2}] = Index{89};
  EXPECT_EQ(cluster.asked(ChangeKind::kPromote, 2).fault, fault::kLearnerNotReady);
  cluster.with.match[NodeId{2}] = Index{90};
  const ChangeDecision decision = cluster.asked(ChangeKind::kPromote, 2);
  ASSERT_EQ(decision.fault, std::nullopt);
  EXPECT_THAT(decision.target.voters, ElementsAre(NodeId{1}, NodeId{2}));
  EXPECT_TRUE(decision.target.learners.empty());
}

TEST(MembershipTest, ALearnerThatIsDownIsNotPromoted) {
  Cluster cluster{1};
  cluster.add_learner(2);
  cluster.with.match[NodeId{2}] = Index{100};
  EXPECT_EQ(cluster.asked(ChangeKind::kPromote, 2).fault, fault::kLearnerNotReady);
}

TEST(MembershipTest, ALearnerIsNotPromotedIfTooFewHaveStarted) {
  Cluster cluster{3};
  cluster.with.started = {NodeId{1}};
  cluster.add_learner(4);
  cluster.with.reached_for[NodeId{4}] = kLong;
  cluster.with.match[NodeId{4}] = Index{100};
  EXPECT_EQ(cluster.asked(ChangeKind::kPromote, 4).fault, fault::kNotEnoughStarted);
}

TEST(MembershipTest, OnlyALearnerCanBePromoted) {
  EXPECT_EQ(Cluster{3}.asked(ChangeKind::kPromote, 1).fault, fault::kNotALearner);
  EXPECT_EQ(Cluster{3}.asked(ChangeKind::kPromote, 2).fault, fault::kNotALearner);
}

TEST(MembershipTest, TheTargetHasNoOldVoters) {
  Cluster cluster{3};
  cluster.now.old_voters = {NodeId{1}, NodeId{2}};
  EXPECT_FALSE(cluster.asked(ChangeKind::kAdd, 9).target.joint());
}

}  // namespace
}  // namespace quorate::server
