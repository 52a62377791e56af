// Tests the bounds and their search. The search must visit the same number of states as a simple
// recursive search. It must find the shortest run to a violation, and this run must be repeatable.
#include "lab/explorer/bounds.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lab/explorer/bounded_cluster.h"
#include "lab/explorer/transcript.h"

namespace quorate::sim {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::SizeIs;

constexpr NodeId kOne{1};

// Returns a bound with three new nodes, in which a single timeout may happen.
Bound tiny() {
  Bound bound = *find_bound("election");
  bound.setup.instant_disk = true;
  bound.small = {{EventKind::kTimeout, 1}};
  return bound;
}

BoundedCluster world_of(const Bound& bound) {
  return {bound, prepare(bound).value().cluster, bound.small};
}

std::optional<std::string> nobody_leads(const CoreCluster& cluster) {
  for (const NodeId id : cluster.nodes()) {
    if (cluster.up(id) && cluster.at(id).role == Role::kLeader) {
      return "somebody leads";
    }
  }
  return std::nullopt;
}

// Counts all reachable states and transitions by simple recursion.
void walk(const BoundedCluster& world, std::set<std::uint64_t>& seen, std::uint64_t& transitions) {
  std::vector<BoundedCluster::Move> moves;
  world.moves(moves);
  for (const auto& move : moves) {
    BoundedCluster next = world;
    if (next.make(move)) {
      ++transitions;
      if (seen.insert(next.fingerprint()).second) {
        walk(next, seen, transitions);
      }
    }
  }
}

TEST(BoundsTest, EachBoundHasAUniqueNameAndAValidPrelude) {
  std::set<std::string_view> names;
  for (const Bound& bound : bounds()) {
    EXPECT_TRUE(names.insert(bound.name).second) << bound.name;
    EXPECT_EQ(find_bound(bound.name), &bound);
    const auto prepared = prepare(bound);
    EXPECT_TRUE(prepared.has_value()) << prepared.error().message;
  }
  EXPECT_EQ(find_bound("no-such-bound"), nullptr);
}

TEST(BoundsTest, AnErrorNamesTheImpossibleLineOfAPrelude) {
  Bound bound = tiny();
  bound.prelude = {"tick 1", "deliver 2->3 append"};
  EXPECT_THAT(prepare(bound).error().message, HasSubstr("deliver 2->3 append"));
}

TEST(BoundsTest, ABudgetLimitsEventsUnlessItIsUnlimited) {
  Budget budget{{EventKind::kCrash, 2}, {EventKind::kLoss, Budget::kUnlimited}};
  EXPECT_EQ(budget.describe(), "crashes: 2, lost messages: any");
  budget.spend(EventKind::kCrash);
  budget.spend(EventKind::kLoss, 7);
  EXPECT_TRUE(budget.allows(EventKind::kCrash));
  EXPECT_FALSE(budget.allows(EventKind::kCrash, 2));
  budget.spend(EventKind::kCrash);
  EXPECT_FALSE(budget.allows(EventKind::kCrash));
  EXPECT_TRUE(budget.allows(EventKind::kLoss, 1000));
  EXPECT_TRUE(budget.allows(EventKind::kFree));
}

TEST(BoundsTest, TheSearchVisitsTheSameStatesAsASimpleRecursion) {
  Bound bound = tiny();
  bound.small = {{EventKind::kTimeout, 1}, {EventKind::kBeat, 1}, {EventKind::kDuplicate, 1}};
  const auto verdict = check_bound(bound, Size::kSmall);
  std::set<std::uint64_t> seen{world_of(bound).fingerprint()};
  std::uint64_t transitions = 0;
  walk(world_of(bound), seen, transitions);
  EXPECT_TRUE(verdict.value().exhausted);
  EXPECT_EQ(verdict.value().states, seen.size());
  EXPECT_EQ(verdict.value().transitions, transitions);
}

TEST(BoundsTest, OnlyTheFirstMoverMakesTheFirstMove) {
  std::vector<BoundedCluster::Move> moves;
  world_of(tiny()).moves(moves);
  ASSERT_THAT(moves, SizeIs(1));
  EXPECT_EQ(to_text(moves[0].step), "tick 1");
}

TEST(BoundsTest, ACounterexampleIsTheShortestAndCanBeReplayed) {
  Bound bound = tiny();
  bound.extra_check = nobody_leads;
  const Verdict verdict = check_bound(bound, Size::kSmall).value();
  EXPECT_EQ(verdict.violation, "somebody leads");
  ASSERT_THAT(verdict.steps, SizeIs(3));  // a timeout, a request, an answer
  CoreCluster cluster{bound.setup};
  for (const Step& step : verdict.steps) {
    EXPECT_EQ(nobody_leads(cluster), std::nullopt);
    EXPECT_TRUE(cluster.apply(step));
  }
  EXPECT_EQ(nobody_leads(cluster), "somebody leads");
  EXPECT_EQ(cluster.at(kOne).role, Role::kLeader);
}

TEST(BoundsTest, ACounterexampleIncludesThePrelude) {
  Bound bound = *find_bound("replication");
  bound.extra_check = [](const CoreCluster& cluster) {
    return cluster.machine(NodeId{2}).last_command.empty() ? std::nullopt
                                                           : std::optional<std::string>{"applied"};
  };
  const Verdict verdict = check_bound(bound, Size::kSmall).value();
  ASSERT_EQ(verdict.violation, "applied");
  CoreCluster cluster{bound.setup};
  for (const Step& step : verdict.steps) {
    EXPECT_TRUE(cluster.apply(step)) << to_text(step);
  }
  EXPECT_EQ(bound.extra_check(cluster), "applied");
}

// If the disk loses votes, the bound `election` must find a node that votes twice. The printed
// transcript must lead to the same violation.
TEST(BoundsTest, ALostVoteIsFoundAndItsTranscriptCanBeReplayed) {
  Bound bound = *find_bound("election");
  bound.setup.forgets_votes = true;
  const Verdict verdict = check_bound(bound, Size::kSmall).value();
  ASSERT_TRUE(verdict.violation.has_value());
  EXPECT_FALSE(verdict.exhausted);
  const auto replayed = run_transcript(verdict.transcript);
  ASSERT_TRUE(replayed.has_value()) << replayed.error().message;
  EXPECT_THAT(replayed.value().failures, ElementsAre(HasSubstr(*verdict.violation)));
}

TEST(BoundsTest, ASearchThatWasStoppedIsNotExhausted) {
  const Verdict verdict =
      check_bound(*find_bound("election"), Size::kSmall, {.states = 100}).value();
  EXPECT_FALSE(verdict.exhausted);
  EXPECT_FALSE(verdict.violation.has_value());
}

}  // namespace
}  // namespace quorate::sim
