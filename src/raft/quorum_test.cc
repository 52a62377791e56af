#include "raft/quorum.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

namespace quorate::quorum {
namespace {

std::uint64_t reached(std::vector<std::uint64_t> values) {
  return reached_by_majority(std::span{values});
}

TEST(Quorum, AMajorityIsMoreThanHalf) {
  EXPECT_EQ(majority(1), 1U);
  EXPECT_EQ(majority(2), 2U);
  EXPECT_EQ(majority(3), 2U);
  EXPECT_EQ(majority(4), 3U);
  EXPECT_EQ(majority(5), 3U);
}

// Dissertation, 4.3: a joint configuration needs a majority of the old and one of the new voters.
TEST(Quorum, AJointVoteIsTheWorseOfTwo) {
  EXPECT_EQ(both(Vote::kWon, Vote::kWon), Vote::kWon);
  EXPECT_EQ(both(Vote::kWon, Vote::kPending), Vote::kPending);
  EXPECT_EQ(both(Vote::kPending, Vote::kWon), Vote::kPending);
  EXPECT_EQ(both(Vote::kPending, Vote::kPending), Vote::kPending);
  EXPECT_EQ(both(Vote::kLost, Vote::kWon), Vote::kLost);
  EXPECT_EQ(both(Vote::kPending, Vote::kLost), Vote::kLost);
}

// ---- Comparisons with a naive count

std::size_t count(const std::vector<std::uint8_t>& voters, std::uint8_t what) {
  return static_cast<std::size_t>(std::ranges::count(voters, what));
}

constexpr std::uint8_t kSilent = 0;
constexpr std::uint8_t kGrants = 1;
constexpr std::uint8_t kRefuses = 2;

bool wins(const std::vector<std::uint8_t>& voters) {
  return 2 * count(voters, kGrants) > voters.size();
}

// Returns whether the candidate wins if all silent voters grant their vote.
bool can_win(std::vector<std::uint8_t> voters) {
  std::ranges::replace(voters, kSilent, kGrants);
  return wins(voters);
}

Vote vote_of(const std::vector<std::uint8_t>& voters) {
  return outcome(count(voters, kGrants), count(voters, kRefuses), voters.size());
}

rc::Gen<std::vector<std::uint8_t>> votes() {
  return rc::gen::nonEmpty(
      rc::gen::container<std::vector<std::uint8_t>>(rc::gen::inRange<std::uint8_t>(0, 3)));
}

using Values = std::vector<std::uint64_t>;

bool more_than_half_have(const Values& values, std::uint64_t wanted) {
  const auto there =
      std::ranges::count_if(values, [wanted](std::uint64_t v) { return v >= wanted; });
  return 2 * static_cast<std::size_t>(there) > values.size();
}

// Tries all values, and returns the greatest one that a majority of each set has reached.
std::uint64_t naive_reached(const Values& incoming, const Values& outgoing) {
  std::uint64_t best = 0;
  for (const Values* half : {&incoming, &outgoing}) {
    for (const std::uint64_t candidate : *half) {
      if (more_than_half_have(incoming, candidate) && more_than_half_have(outgoing, candidate)) {
        best = std::max(best, candidate);
      }
    }
  }
  return best;
}

rc::Gen<std::vector<std::uint64_t>> values() {
  return rc::gen::nonEmpty(
      rc::gen::container<std::vector<std::uint64_t>>(rc::gen::inRange<std::uint64_t>(0, 12)));
}

RC_GTEST_PROP(QuorumProperties, ReachedIsTheGreatestValueThatMoreThanHalfHave, ()) {
  const auto all = *values();
  RC_CLASSIFY(all.size() > 16, "large");
  RC_ASSERT(reached(all) == naive_reached(all, all));
}

RC_GTEST_PROP(QuorumProperties, ElectionsAgreeWithANaiveCount, ()) {
  const auto voters = *votes();
  const Vote expected = wins(voters) ? Vote::kWon : can_win(voters) ? Vote::kPending : Vote::kLost;
  RC_ASSERT(vote_of(voters) == expected);
}

RC_GTEST_PROP(QuorumProperties, AJointVoteIsDecidedByBothHalves, ()) {
  const auto incoming = *votes();
  const auto outgoing = *votes();
  Vote expected = Vote::kPending;
  if (!can_win(incoming) || !can_win(outgoing)) {
    expected = Vote::kLost;
  } else if (wins(incoming) && wins(outgoing)) {
    expected = Vote::kWon;
  }
  RC_ASSERT(both(vote_of(incoming), vote_of(outgoing)) == expected);
}

}  // namespace
}  // namespace quorate::quorum
