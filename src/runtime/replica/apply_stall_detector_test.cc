#include "runtime/replica/apply_stall_detector.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

using std::chrono::seconds;
using Stall = ApplyStallDetector::Stall;

TEST(ApplyStallDetector, IsReportedIfCommittedEntriesAreNotApplied) {
  ApplyStallDetector detector;
  const Instant begin{};
  EXPECT_EQ(detector.check(Index{9}, Index{7}, begin), Stall::kNone);
  EXPECT_EQ(detector.check(Index{9}, Index{7}, begin + seconds{1}), Stall::kNone);
  EXPECT_EQ(detector.check(Index{9}, Index{7}, begin + seconds{4}), Stall::kNone);
  EXPECT_EQ(detector.check(Index{10}, Index{7}, begin + seconds{5}), Stall::kNew);
  EXPECT_EQ(detector.check(Index{10}, Index{7}, begin + seconds{6}), Stall::kNone)
      << "it was reported a second ago";
  EXPECT_EQ(detector.check(Index{10}, Index{7}, begin + seconds{10}), Stall::kContinues);
}

TEST(ApplyStallDetector, IsNotReportedIfTheMachineIsSlowOrIdle) {
  ApplyStallDetector detector;
  for (int second = 0; second < 20; ++second) {
    const Index applied{7U + static_cast<unsigned>(second) / 4};
    EXPECT_EQ(detector.check(Index{100}, applied, Instant{} + seconds{second}), Stall::kNone);
  }
  for (int second = 20; second < 40; ++second) {
    EXPECT_EQ(detector.check(Index{100}, Index{100}, Instant{} + seconds{second}), Stall::kNone);
  }
}

}  // namespace
}  // namespace quorate
