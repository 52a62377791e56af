#include "runtime/replica/apply_stall_detector.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

using std::chrono::seconds;

class ApplyStallDetectorTest : public ::testing::Test {
 protected:
  bool is_stalled(std::uint64_t committed, std::uint64_t applied, int second) {
    detector_.check(Index{committed}, Index{applied}, Instant{} + seconds{second});
    return detector_.is_stalled();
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

}  // namespace
}  // namespace quorate
