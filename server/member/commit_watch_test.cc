#include "server/member/commit_watch.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

class CommitWatchTest : public ::testing::Test {
 protected:
  // Runs the check of the next second.
  LogDelay check(std::uint64_t committed, std::uint64_t stable, std::uint64_t last,
                 NodeId leader = NodeId{1}) {
    raft::BasicStatus at;
    at.leader = leader;
    at.committed = Index{committed};
    at.stable = Index{stable};
    at.last.index = Index{last};
    now_ += std::chrono::seconds{1};
    return watch_.check(at, now_);
  }

  CommitWatch watch_;
  Instant now_;
};

TEST_F(CommitWatchTest, NamesWhatAnEntryHasWaitedFor) {
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(check(1, 1, 2), LogDelay::kNone);
  }
  EXPECT_EQ(check(2, 1, 2), LogDelay::kDisk);
  EXPECT_EQ(check(1, 2, 2), LogDelay::kQuorum);
  EXPECT_EQ(check(2, 2, 3), LogDelay::kNone);
}

TEST_F(CommitWatchTest, IgnoresABusyLogButNotAGrowingBacklog) {
  for (std::uint64_t i = 1; i < 20; ++i) {
    EXPECT_EQ(check(100 * i, 100 * i + 200, 100 * i + 200), LogDelay::kNone);
  }
  LogDelay delay = LogDelay::kNone;
  for (std::uint64_t i = 20; i < 25; ++i) {
    delay = check(1900 + i, 100 * i + 200, 100 * i + 200);
  }
  EXPECT_EQ(delay, LogDelay::kQuorum);
}

TEST_F(CommitWatchTest, ForgetsEntriesThatWereTruncatedOrHadNoLeader) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(check(1, 9, 9, kNoNode), LogDelay::kNone);
  }
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(check(1, 9, 9), LogDelay::kNone);
  }
  EXPECT_EQ(check(3, 3, 3), LogDelay::kNone);
}

}  // namespace
}  // namespace quorate::server
