#include "raft/successor.h"

#include <gtest/gtest.h>

namespace quorate::raft {
namespace {

TEST(Successor, IsNeitherALearnerNorAWitness) {
  std::vector<PossibleSuccessor> peers{{.id = NodeId{1}, .is_voter = false},
                                       {.id = NodeId{2}, .is_witness = true}};
  EXPECT_EQ(choose_successor(peers, {}), kNoNode);
  peers.push_back({.id = NodeId{3}, .is_responsive = false, .priority = -1});
  EXPECT_EQ(choose_successor(peers, {}), NodeId{3});
}

TEST(Successor, IsChosenByResponsivenessThenPriorityThenLog) {
  std::vector<PossibleSuccessor> peers{
      {.id = NodeId{1}, .is_responsive = false, .priority = 9, .match = Index{9}},
      {.id = NodeId{2}, .match = Index{5}},
      {.id = NodeId{3}, .match = Index{5}},
      {.id = NodeId{4}, .match = Index{6}},
      {.id = NodeId{5}, .priority = 1, .match = Index{1}}};
  for (const NodeId expected : {NodeId{5}, NodeId{4}, NodeId{2}, NodeId{3}, NodeId{1}, kNoNode}) {
    EXPECT_EQ(choose_successor(peers, {}), expected);
    std::erase_if(peers, [&](const PossibleSuccessor& peer) { return peer.id == expected; });
  }
}

TEST(Successor, CanApplyCommands) {
  const std::vector<PossibleSuccessor> peers{
      {.id = NodeId{1}, .priority = 2, .applied = std::nullopt},
      {.id = NodeId{2}, .priority = 1, .applied = Index{4}},
      {.id = NodeId{3}, .applied = Index{5}}};
  constexpr auto kPriority = SuccessorConditions::Preference::kPriority;
  EXPECT_EQ(choose_successor(peers, {.prefers = kPriority}), NodeId{2});
  EXPECT_EQ(choose_successor(peers, {.prefers = kPriority, .min_applied = Index{5}}), NodeId{3});
  EXPECT_EQ(choose_successor(peers, {.min_applied = Index{6}}), kNoNode);
}

TEST(Successor, HasAppliedMostUnlessTheCallerPrefersOtherwise) {
  using enum SuccessorConditions::Preference;
  const std::vector<PossibleSuccessor> peers{
      {.id = NodeId{1}, .priority = 1, .match = Index{8}, .applied = Index{1}},
      {.id = NodeId{2}, .match = Index{9}, .applied = Index{2}},
      {.id = NodeId{3}, .match = Index{9}, .applied = Index{3}},
      {.id = NodeId{4}, .match = Index{8}, .applied = Index{8}}};
  EXPECT_EQ(choose_successor(peers, {}), NodeId{4});
  EXPECT_EQ(choose_successor(peers, {.prefers = kPriority}), NodeId{1});
  EXPECT_EQ(choose_successor(peers, {.prefers = kLog}), NodeId{3});
}

TEST(Successor, MeetsTheConditionsOfTheCaller) {
  const std::vector<PossibleSuccessor> peers{
      {.id = NodeId{1}, .match = Index{4}},
      {.id = NodeId{2}, .is_responsive = false, .match = Index{5}}};
  EXPECT_EQ(choose_successor(peers, {.must_be_responsive = true}), NodeId{1});
  EXPECT_EQ(choose_successor(peers, {.min_match = Index{5}}), NodeId{2});
  EXPECT_EQ(choose_successor(peers, {.must_be_responsive = true, .min_match = Index{5}}), kNoNode);
}

}  // namespace
}  // namespace quorate::raft
