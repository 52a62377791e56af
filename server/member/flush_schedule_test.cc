#include "server/member/flush_schedule.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

TEST(FlushSchedule, AFlushFollowsTheOldestWriteWaitsForRoomAndIsNotRepeatedWhileIdle) {
  const auto at = [](int minute) { return Instant{} + std::chrono::minutes{minute}; };
  FlushSchedule schedule;
  EXPECT_FALSE(schedule.take_due(Index{1}, true, at(0)));
  EXPECT_FALSE(schedule.take_due(Index{2}, true, at(4)));
  EXPECT_FALSE(schedule.take_due(Index{2}, false, at(5)));
  EXPECT_TRUE(schedule.take_due(Index{2}, true, at(5)));
  EXPECT_FALSE(schedule.take_due(Index{2}, true, at(6)));
  EXPECT_FALSE(schedule.take_due(Index{2}, true, at(60)));
}

}  // namespace
}  // namespace quorate::server
