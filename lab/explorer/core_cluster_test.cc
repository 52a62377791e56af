// Tests the cluster, and proves that its checker can find each kind of violation. To cause
// violations, some tests tell the checker that two separate groups of one node are one group.
#include "lab/explorer/core_cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::sim {
namespace {

using testing::HasSubstr;
using testing::Optional;

CoreCluster::Setup setup(std::vector<NodeId> nodes) {
  CoreCluster::Setup setup;
  setup.nodes = nodes;
  setup.bootstrap.voters = std::move(nodes);
  setup.options.election_jitter = Duration{0};
  setup.options.pre_vote = false;
  setup.instant_disk = true;
  return setup;
}

CoreCluster three(bool instant_disk = true) {
  CoreCluster::Setup of_three = setup({NodeId{1}, NodeId{2}, NodeId{3}});
  of_three.instant_disk = instant_disk;
  return CoreCluster{of_three};
}

bool perform(CoreCluster& cluster, const std::string& line) {
  return cluster.apply(parse_step(line).value());
}

void deliver_all(CoreCluster& cluster) {
  while (!cluster.in_flight().empty()) {
    ASSERT_TRUE(perform(cluster, "deliver *->*"));
  }
}

// Returns a group with a single node, which leads in term 1 and has committed entry 1/1.
CoreCluster lonely_leader(NodeId id) {
  CoreCluster cluster{setup({id})};
  perform(cluster, "campaign " + std::to_string(id.value()));
  return cluster;
}

Output writes(std::vector<Entry> entries) {
  Output output;
  output.persist.entries = std::move(entries);
  return output;
}

Entry command(Index index, Term term, std::string_view text) {
  return {term, index, EntryKind::kCommand, Bytes::copy_of(text)};
}

TEST(CoreCluster, ElectsReplicatesAndApplies) {
  CoreCluster cluster = three();
  ASSERT_TRUE(perform(cluster, "campaign 1"));
  deliver_all(cluster);
  ASSERT_TRUE(perform(cluster, "propose 1 x id=7"));
  deliver_all(cluster);
  EXPECT_EQ(cluster.violation(), std::nullopt);
  for (const NodeId node : cluster.nodes()) {
    EXPECT_EQ(cluster.machine(node).last_command, "x");
    EXPECT_EQ(cluster.machine(node), cluster.machine(NodeId{1}));
  }
  EXPECT_EQ(cluster.checker().counters().elections, 1U);
  const std::vector<Answered> answers = cluster.take_answers();
  ASSERT_EQ(answers.size(), 1U);
  EXPECT_EQ(answers[0].answer.id, RequestId{7});
}

TEST(CoreCluster, ACopyIsAnIndependentClusterInTheSameState) {
  CoreCluster cluster = three();
  perform(cluster, "campaign 1");
  const CoreCluster before = cluster;
  const std::uint64_t print = cluster.fingerprint();
  deliver_all(cluster);
  EXPECT_EQ(cluster.at(NodeId{1}).role, Role::kLeader);
  EXPECT_EQ(before.at(NodeId{1}).role, Role::kCandidate);
  EXPECT_EQ(before.fingerprint(), print);
  EXPECT_NE(cluster.fingerprint(), print);
}

TEST(CoreCluster, TheOrderOfMessagesInFlightDoesNotChangeTheFingerprint) {
  CoreCluster one = three();
  perform(one, "campaign 1");
  CoreCluster other = one;
  perform(one, "deliver 1->2");
  perform(one, "deliver 1->3");
  perform(other, "deliver 1->3");
  perform(other, "deliver 1->2");
  EXPECT_EQ(one.fingerprint(), other.fingerprint());
}

TEST(CoreCluster, AnImpossibleStepChangesNothing) {
  CoreCluster cluster = three(false);
  const std::uint64_t print = cluster.fingerprint();
  for (const char* line : {"deliver 1->2", "drop 1->2", "persist 1", "apply 1", "fetch 1",
                           "restart 1", "tick 9", "propose 9 x", "snapshot 1"}) {
    EXPECT_FALSE(perform(cluster, line)) << line;
  }
  EXPECT_EQ(cluster.fingerprint(), print);
}

TEST(CoreCluster, ACrashLosesOnlyOutstandingWrites) {
  for (const bool kept : {false, true}) {
    CoreCluster cluster = three(false);
    perform(cluster, "campaign 1");
    perform(cluster, kept ? "crash 1 keep=1" : "crash 1");
    EXPECT_FALSE(cluster.up(NodeId{1}));
    EXPECT_TRUE(cluster.in_flight().empty());
    perform(cluster, "restart 1");
    EXPECT_EQ(cluster.at(NodeId{1}).term, Term{kept ? 1U : 0U});
  }
}

TEST(CoreCluster, AMessageIsSelectedByItsFingerprint) {
  CoreCluster cluster = three();
  perform(cluster, "campaign 1");
  Step step{{}, Deliver{{NodeId{1}, NodeId{3}, "request-vote", 0}}};
  std::get<Deliver>(step.action).pick.fingerprint = cluster.in_flight()[0].fingerprint;
  EXPECT_FALSE(cluster.apply(step)) << "that one goes to 2";
  std::get<Deliver>(step.action).pick.fingerprint = cluster.in_flight()[1].name;
  EXPECT_TRUE(cluster.apply(step));
}

TEST(CoreCluster, TwoAnswersToOneRequestAreAViolation) {
  CoreCluster cluster = lonely_leader(NodeId{1});
  Checker checker;
  Output output;
  output.answers.push_back({RequestId{5}, TransferDone{}});
  const Node& node = cluster.node(NodeId{1});
  checker.asked(NodeId{1}, RequestId{5});
  EXPECT_THAT(checker.stopped(NodeId{1}), Optional(HasSubstr("request 5 was not answered")));
  EXPECT_EQ(checker.stepped({}, node, cluster.at(NodeId{1}), output), std::nullopt);
  EXPECT_THAT(checker.stepped({}, node, cluster.at(NodeId{1}), output),
              Optional(HasSubstr("answered before")));
}

TEST(Checker, FindsAProposalWithAnAnswerThatDoesNotMatchTheLog) {
  CoreCluster cluster = lonely_leader(NodeId{1});
  const Node& node = cluster.node(NodeId{1});
  const BasicStatus before = cluster.at(NodeId{1});
  const auto asked = [&](std::string_view payload, bool taken) {
    Output output;
    if (taken) {
      output.answers.push_back({RequestId{7}, Appended{{Index{2}, Term{1}}}});
    }
    return Checker::proposed(node, before, {RequestId{7}, Bytes::copy_of(payload)}, output);
  };
  EXPECT_THAT(asked("x", true), Optional(HasSubstr("accepted request 7, but appended 0")));
  ASSERT_TRUE(perform(cluster, "propose 1 x"));
  EXPECT_EQ(asked("x", true), std::nullopt);
  EXPECT_THAT(asked("y", true), Optional(HasSubstr("other contents")));
  EXPECT_THAT(asked("x", false), Optional(HasSubstr("refused request 7")));
  ASSERT_TRUE(perform(cluster, "propose 1 x"));
  EXPECT_THAT(asked("x", true), Optional(HasSubstr("appended 2 entries")));
}

TEST(Checker, FindsTwoLeadersOfOneTerm) {
  const CoreCluster a = lonely_leader(NodeId{1});
  const CoreCluster b = lonely_leader(NodeId{2});
  Checker checker;
  EXPECT_EQ(checker.stepped({}, a.node(NodeId{1}), {}, {}), std::nullopt);
  EXPECT_THAT(checker.stepped({}, b.node(NodeId{2}), {}, {}),
              Optional(HasSubstr("n1 and n2 both led term 1")));
}

TEST(Checker, FindsTwoEntriesOfOneIndexAndTerm) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  const Node& node = cluster.node(NodeId{1});
  const BasicStatus at = cluster.at(NodeId{1});
  Checker checker;
  const Output first = writes({command(Index{2}, Term{1}, "a")});
  EXPECT_EQ(checker.stepped({}, node, at, first), std::nullopt);
  EXPECT_EQ(checker.stepped({}, node, at, first), std::nullopt);
  EXPECT_THAT(checker.stepped({}, node, at, writes({command(Index{2}, Term{1}, "b")})),
              Optional(HasSubstr("Log Matching")));
  const Output other_past =
      writes({command(Index{3}, Term{4}, "c"), command(Index{4}, Term{5}, "d")});
  const Output its_past =
      writes({command(Index{3}, Term{5}, "c"), command(Index{4}, Term{5}, "d")});
  EXPECT_EQ(checker.stepped({}, node, at, other_past), std::nullopt);
  EXPECT_THAT(checker.stepped({}, node, at, its_past),
              Optional(HasSubstr("at another node term 4")));
}

TEST(Checker, FindsACommitWithoutAQuorumOnDisk) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  BasicStatus before = cluster.at(NodeId{1});
  before.committed = Index{};
  Checker checker;
  EXPECT_THAT(checker.stepped({}, cluster.node(NodeId{1}), before, {}),
              Optional(HasSubstr("no quorum of {1} has on disk")));
}

TEST(Checker, FindsAnEntryOfAnEarlierTermThatWasCommittedByCounting) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  BasicStatus before = cluster.at(NodeId{1});
  before.committed = Index{};
  before.term = Term{2};
  Checker checker;
  EXPECT_THAT(checker.stepped({}, cluster.node(NodeId{1}), before, {}),
              Optional(HasSubstr("5.4.2")));
}

TEST(Checker, FindsAFollowerThatCommitsBeforeAnyLeader) {
  CoreCluster cluster = three();
  perform(cluster, "campaign 1");
  deliver_all(cluster);
  BasicStatus before = cluster.at(NodeId{2});
  before.committed = Index{};
  Checker checker;
  EXPECT_THAT(checker.stepped({}, cluster.node(NodeId{2}), before, {}),
              Optional(HasSubstr("before the leader")));
}

TEST(Checker, FindsASecondVoteAfterARestart) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  const Node& node = cluster.node(NodeId{1});
  const auto vote_for = [&](std::uint64_t candidate) {
    return Message{NodeId{1}, NodeId{candidate}, Term{1}, VoteAnswer{true}};
  };
  Checker checker;
  EXPECT_EQ(checker.leaves({}, node, vote_for(2)), std::nullopt);
  EXPECT_EQ(checker.leaves({}, node, vote_for(2)), std::nullopt);
  checker.crashed(NodeId{1});
  EXPECT_THAT(checker.leaves({}, node, vote_for(3)),
              Optional(HasSubstr("voted for n2 and for n3")));
}

TEST(Checker, FindsAMessageWithDataThatIsNotOnDisk) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  const Node& node = cluster.node(NodeId{1});
  const auto leaves = [&](MessageBody body, Term term) {
    return Checker{}.leaves({}, node, {NodeId{1}, NodeId{2}, term, std::move(body)});
  };
  EXPECT_THAT(leaves(HeartbeatAnswer{}, Term{2}),
              Optional(HasSubstr("its durable state is term=1")));
  EXPECT_EQ(leaves(PreVote{Term{3}, {}, 1}, Term{2}), std::nullopt);
  EXPECT_EQ(leaves(AppendAccepted{Index{1}, {}}, Term{1}), std::nullopt);
  EXPECT_THAT(leaves(AppendAccepted{Index{2}, {}}, Term{1}), Optional(HasSubstr("its disk ends")));
}

TEST(Checker, FindsAStaleReadAndCountsAStaleLeaseRead) {
  CoreCluster cluster = lonely_leader(NodeId{1});
  Checker checker = cluster.checker();
  const Nodes nodes = {Cow<Node>{std::in_place, cluster.node(NodeId{1})}};
  const auto read = [&](bool lease) {
    checker.asked_to_read(NodeId{1}, RequestId{9}, lease);
    Output output;
    output.answers.push_back({RequestId{9}, ReadReady{Index{0}}});
    return checker.stepped(nodes, cluster.node(NodeId{1}), cluster.at(NodeId{1}), output);
  };
  EXPECT_EQ(checker.committed(), Index{1});
  EXPECT_EQ(read(true), std::nullopt);
  EXPECT_EQ(checker.counters().lease_reads_stale, 1U);
  EXPECT_THAT(read(false), Optional(HasSubstr("Fresh reads")));
}

TEST(Checker, FindsALeaderWithoutACommittedEntry) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  Checker checker = cluster.checker();
  CoreCluster::Setup without = setup({NodeId{2}});
  without.options.empty_entry = false;
  CoreCluster bare{without};
  perform(bare, "campaign 2");
  perform(bare, "crash 2");
  perform(bare, "restart 2");
  perform(bare, "campaign 2");
  EXPECT_THAT(checker.stepped({}, bare.node(NodeId{2}), {}, {}),
              Optional(HasSubstr("Leader Completeness")));
}

TEST(Checker, FindsADifferentStateMachine) {
  const CoreCluster cluster = lonely_leader(NodeId{1});
  Checker checker = cluster.checker();
  Node node = cluster.node(NodeId{1});
  EXPECT_EQ(checker.applied(node), std::nullopt);
  node.machine.digest ^= 1U;
  EXPECT_THAT(checker.applied(node), Optional(HasSubstr("differs from another")));
  node.machine.applied.term = Term{3};
  EXPECT_THAT(checker.applied(node), Optional(HasSubstr("the committed entry is 1/1")));
  node.machine.applied.index = Index{2};
  EXPECT_THAT(checker.applied(node), Optional(HasSubstr("is not committed")));
}

}  // namespace
}  // namespace quorate::sim
