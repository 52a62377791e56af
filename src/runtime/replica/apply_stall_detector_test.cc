#include "runtime/replica/apply_stall_detector.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

using std::chrono::seconds;

class ApplyStallDetectorTest : public ::testing::Test {
 protected:
  bool is_stalled(std::uint64_t committed, std::uint64_t applied, int second) {
    detector_.check(Index{committed}, Index{applied}, Instant{} + seconds{second});
    return detector_.stall() == Stall::kAppliesNothing;
  }
  bool is_behind(std::uint64_t committed, std::uint64_t applied, int second) {
    return !is_stalled(committed, applied, second) && detector_.stall() == Stall::kBehind;
  }
  ApplyStallDetector detector_;
};

TEST_F(ApplyStallDetectorTest, AStallLastsFromTheFifthSecondToTheNextAppliedEntry) {
  EXPECT_FALSE(is_stalled(9, 7, 0));
  EXPECT_FALSE(is_stalled(9, 7, 4));
  EXPECT_TRUE(is_stalled(10, 7, 5));
  EXPECT_TRUE(is_stalled(10, 7, 20));
  EXPECT_FALSE(is_stalled(10, 8, 21));
}

TEST_F(ApplyStallDetectorTest, ASlowOrIdleMachineIsNotStalled) {
  for (int second = 0; second < 20; ++second) {
    EXPECT_FALSE(is_stalled(100, 7U + static_cast<unsigned>(second) / 4, second));
  }
  for (int second = 20; second < 40; ++second) {
    EXPECT_FALSE(is_stalled(100, 100, second));
  }
}

TEST_F(ApplyStallDetectorTest, IsBehindUntilItAppliesItsBacklogWithinThreeSeconds) {
  EXPECT_FALSE(is_behind(100, 0, 0));
  EXPECT_EQ(detector_.next_check(), Instant{} + seconds{3});
  EXPECT_FALSE(is_behind(110, 20, 2));
  EXPECT_TRUE(is_behind(120, 30, 3));
  EXPECT_EQ(detector_.next_check(), Instant{} + seconds{8});
  EXPECT_TRUE(is_behind(120, 99, 6));
  EXPECT_TRUE(is_behind(120, 100, 7));
  EXPECT_FALSE(is_behind(130, 120, 9));
}

TEST_F(ApplyStallDetectorTest, ABusyMachineWithAShortBacklogIsNeverBehind) {
  for (unsigned second = 0; second < 20; ++second) {
    EXPECT_FALSE(is_behind(100 * (second + 2), 100 * second, static_cast<int>(second)));
  }
}

}  // namespace
}  // namespace quorate
