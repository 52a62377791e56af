#include "server/store/rocks/full_disk_retry.h"

#include <gtest/gtest.h>

#include <vector>

namespace quorate::kv {
namespace {

using rocksdb::Status;

void fill(FullDiskRetry& disk) {
  Status full = Status::NoSpace();
  disk.OnBackgroundError(rocksdb::BackgroundErrorReason::kFlush, &full);
}

TEST(FullDiskRetry, AWriteIsRepeatedWhenTheDiskHasSpaceAgain) {
  std::vector<bool> reported;
  FullDiskRetry disk{{}, [&](bool full) { reported.push_back(full); }};
  int tries = 0;
  const Status done = disk.run([&] {
    if (++tries == 2) {
      return Status::OK();
    }
    fill(disk);
    disk.OnErrorRecoveryCompleted(Status::OK());
    return Status::NoSpace();
  });
  EXPECT_TRUE(done.ok());
  EXPECT_EQ(tries, 2);
  EXPECT_EQ(reported, (std::vector<bool>{true, false}));
}

TEST(FullDiskRetry, ACompactionThatDoesNotFitIsNotReportedAsAFullDisk) {
  std::vector<bool> reported;
  FullDiskRetry disk{{}, [&](bool full) { reported.push_back(full); }};
  Status full = Status::NoSpace();
  disk.OnBackgroundError(rocksdb::BackgroundErrorReason::kCompaction, &full);
  EXPECT_TRUE(reported.empty());
  fill(disk);
  disk.OnBackgroundError(rocksdb::BackgroundErrorReason::kCompaction, &full);
  EXPECT_EQ(reported, std::vector<bool>{true}) << "nor is it over by that";
}

// RocksDB returns Incomplete if a write needs a flush while a compaction has no space.
TEST(FullDiskRetry, AnIncompleteWriteIsRepeated) {
  FullDiskRetry disk{{}};
  int tries = 0;
  EXPECT_TRUE(disk.run([&] { return ++tries < 3 ? Status::Incomplete() : Status::OK(); }).ok());
  EXPECT_EQ(tries, 3);
  std::stop_source ended;
  ended.request_stop();
  FullDiskRetry of_who_ends{ended.get_token()};
  EXPECT_TRUE(of_who_ends.run([] { return Status::Incomplete(); }).IsIncomplete());
}

// Installing a snapshot closes the old database. RocksDB then does not report the end of its
// recovery from a full disk.
TEST(FullDiskRetry, ClosingTheDatabaseReportsThatTheDiskIsNoLongerFull) {
  std::vector<bool> reported;
  {
    FullDiskRetry disk{{}, [&](bool full) { reported.push_back(full); }};
    fill(disk);
  }
  EXPECT_EQ(reported, (std::vector<bool>{true, false}));
}

// A process must be able to end while its disk is full.
TEST(FullDiskRetry, AStopRequestEndsTheWaitForSpace) {
  std::stop_source ending;
  FullDiskRetry disk{ending.get_token()};
  const Status done = disk.run([&] {
    fill(disk);
    ending.request_stop();
    return Status::NoSpace();
  });
  EXPECT_TRUE(done.IsNoSpace());
}

}  // namespace
}  // namespace quorate::kv
