// lab/sim/server/cluster_test.cc tests what members do after a verdict.
#include "server/maintenance/store_guard.h"

#include <gtest/gtest.h>

#include <cctype>

namespace quorate::server {
namespace {

// Applies `rule` to the first member. Each letter is the hash of a member, and `-` is silence. A
// capital letter is a copy.
auto first_member(auto rule, std::string_view voters, std::string_view learners = "") {
  Configuration configuration;
  MemberHashes hashes;
  const std::string all = std::string{learners}.append(voters);
  for (std::size_t i = 0; i < all.size(); ++i) {
    (i < learners.size() ? configuration.learners : configuration.voters).emplace_back(i + 1);
    if (all[i] != '-') {
      hashes[NodeId{i + 1}] = {static_cast<std::uint64_t>(std::tolower(all[i])),
                               {.is_copy = std::isupper(all[i]) != 0}};
    }
  }
  return rule(NodeId{1}, hashes, configuration);
}

Verdict verdict_of(std::string_view voters, std::string_view learners = "") {
  return first_member(judge, voters, learners);
}

TEST(StoreGuard, SilenceIsNoDifference) {
  EXPECT_EQ(verdict_of("a"), Verdict::kEqual);
  EXPECT_EQ(verdict_of("a--"), Verdict::kEqual);
  EXPECT_EQ(verdict_of("ab-"), Verdict::kUndecided);
  EXPECT_EQ(verdict_of("abb--"), Verdict::kUndecided);
  EXPECT_EQ(verdict_of("abc--"), Verdict::kUndecided);
}

TEST(StoreGuard, OnlyAMajorityWithOneHashOutvotesAMember) {
  EXPECT_EQ(verdict_of("abb"), Verdict::kOutvoted);
  EXPECT_EQ(verdict_of("abbb-"), Verdict::kOutvoted);
  EXPECT_EQ(verdict_of("aab"), Verdict::kEqual);
  EXPECT_EQ(verdict_of("ab"), Verdict::kNoMajority);
  EXPECT_EQ(verdict_of("abc"), Verdict::kNoMajority);
  EXPECT_EQ(verdict_of("aabb"), Verdict::kNoMajority);
  EXPECT_EQ(verdict_of("abcd-"), Verdict::kNoMajority);
}

TEST(StoreGuard, ACopyCanBeOutvotedButHasNoVote) {
  EXPECT_EQ(verdict_of("abB"), Verdict::kNoMajority);
  EXPECT_EQ(verdict_of("aAb"), Verdict::kNoMajority);
  EXPECT_EQ(verdict_of("abbB-"), Verdict::kUndecided);
  EXPECT_EQ(verdict_of("Abb"), Verdict::kOutvoted);
  EXPECT_EQ(verdict_of("AAA"), Verdict::kEqual);
}

TEST(StoreGuard, ACopyIsConfirmedByAllVotersOrByAMajorityOfOriginals) {
  for (const char* voters : {"A", "Aaa", "AAA", "Aaaa-", "Aaaab"}) {
    EXPECT_TRUE(first_member(is_confirmed, voters)) << voters;
  }
  for (const char* voters : {"Aa-", "Aab", "Abb", "AAaa-"}) {
    EXPECT_FALSE(first_member(is_confirmed, voters)) << voters;
  }
}

TEST(StoreGuard, LearnersAreJudgedButHaveNoVote) {
  EXPECT_EQ(verdict_of("b", "aa"), Verdict::kOutvoted);
  EXPECT_EQ(verdict_of("a", "abb"), Verdict::kEqual);
}

TEST(StoreGuard, AJointConfigurationNeedsBothMajorities) {
  const NodeId a{1};
  const NodeId b{2};
  const NodeId c{3};
  const MemberHashes hashes{{a, {7}}, {b, {8}}, {c, {8}}};
  EXPECT_EQ(judge(a, hashes, {.voters = {a, b, c}, .old_voters = {a}}), Verdict::kUndecided);
  EXPECT_EQ(judge(a, hashes, {.voters = {a, b, c}, .old_voters = {b}}), Verdict::kOutvoted);
}

}  // namespace
}  // namespace quorate::server
