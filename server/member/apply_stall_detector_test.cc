#include "server/member/apply_stall_detector.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

using std::chrono::seconds;

TEST(ApplyStallDetector, IsReportedIfCommittedEntriesAreNotApplied) {
  ApplyStallDetector detector;
  const Instant begin{};
  EXPECT_FALSE(detector.is_stalled(Index{9}, Index{7}, begin));
  EXPECT_FALSE(detector.is_stalled(Index{9}, Index{7}, begin + seconds{1}));
  EXPECT_FALSE(detector.is_stalled(Index{9}, Index{7}, begin + seconds{5}));
  EXPECT_TRUE(detector.is_stalled(Index{10}, Index{7}, begin + seconds{6}));
  EXPECT_FALSE(detector.is_stalled(Index{10}, Index{7}, begin + seconds{7}))
      << "it was reported a second ago";
  EXPECT_TRUE(detector.is_stalled(Index{10}, Index{7}, begin + seconds{11}));
}

TEST(ApplyStallDetector, IsNotReportedIfTheStoreIsSlowOrIdle) {
  ApplyStallDetector detector;
  for (int second = 0; second < 20; ++second) {
    const Index applied{7U + static_cast<unsigned>(second) / 4};
    EXPECT_FALSE(detector.is_stalled(Index{100}, applied, Instant{} + seconds{second}));
  }
  for (int second = 20; second < 40; ++second) {
    EXPECT_FALSE(detector.is_stalled(Index{100}, Index{100}, Instant{} + seconds{second}));
  }
}

}  // namespace
}  // namespace quorate::server
