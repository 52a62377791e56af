#include "runtime/replica/apply_stall_detector.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

using std::chrono::seconds;

TEST(ApplyStallDetector, IsReportedIfCommittedEntriesAreNotApplied) {
  ApplyStallDetector detector;
  const Instant begin{};
  EXPECT_FALSE(detector.check(Index{9}, Index{7}, begin));
  EXPECT_FALSE(detector.check(Index{9}, Index{7}, begin + seconds{4}));
  EXPECT_FALSE(detector.is_stalled());
  EXPECT_TRUE(detector.check(Index{10}, Index{7}, begin + seconds{5}));
  EXPECT_FALSE(detector.check(Index{10}, Index{7}, begin + seconds{20})) << "it is reported once";
  EXPECT_TRUE(detector.is_stalled());

  EXPECT_FALSE(detector.check(Index{10}, Index{8}, begin + seconds{21}));
  EXPECT_FALSE(detector.is_stalled());
}

TEST(ApplyStallDetector, IsNotReportedIfTheMachineIsSlowOrIdle) {
  ApplyStallDetector detector;
  for (int second = 0; second < 20; ++second) {
    const Index applied{7U + static_cast<unsigned>(second) / 4};
    EXPECT_FALSE(detector.check(Index{100}, applied, Instant{} + seconds{second}));
  }
  for (int second = 20; second < 40; ++second) {
    EXPECT_FALSE(detector.check(Index{100}, Index{100}, Instant{} + seconds{second}));
  }
}

}  // namespace
}  // namespace quorate
