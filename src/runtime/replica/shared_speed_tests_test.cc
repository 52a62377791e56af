#include "runtime/replica/shared_speed_tests.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

class SharedSpeedTestsTest : public ::testing::Test {
 protected:
  static constexpr Duration kTimeout = std::chrono::seconds{1};

  static raft::Configuration with_third(std::uint64_t voter) {
    return {{NodeId{1}, NodeId{2}, NodeId{voter}}, {}, {}, {}};
  }
  bool admit(std::uint64_t group, std::uint64_t third_voter = 3) {
    return tests_.admit(GroupId{group}, NodeId{2}, with_third(third_voter), now_, kTimeout);
  }

  SharedSpeedTests tests_;
  Instant now_;
};

TEST_F(SharedSpeedTestsTest, GroupsWithTheSameVotersShareOneTest) {
  EXPECT_TRUE(admit(1));
  EXPECT_FALSE(admit(2));
  EXPECT_TRUE(admit(3, 4));
  EXPECT_EQ(tests_.take_groups(NodeId{2}, with_third(3)), (std::set{GroupId{1}, GroupId{2}}));
  EXPECT_TRUE(admit(2));
}

TEST_F(SharedSpeedTestsTest, AGroupWhoseTestsFailLetsTheOthersHaveTheirTurn) {
  EXPECT_TRUE(admit(1));
  EXPECT_FALSE(admit(2));
  now_ += kTimeout;
  EXPECT_FALSE(admit(1));
  EXPECT_TRUE(admit(2));
  now_ += kTimeout;
  EXPECT_TRUE(admit(1));
}

TEST_F(SharedSpeedTestsTest, TheNumberOfRunningTestsIsLimited) {
  for (std::uint64_t i = 1; i <= SharedSpeedTests::kMaxRunning; ++i) {
    EXPECT_TRUE(admit(i, 100 + i));
  }
  EXPECT_FALSE(admit(99));
  now_ += kTimeout;
  EXPECT_TRUE(admit(99));
}

}  // namespace
}  // namespace quorate
