// Tests of the log on a simulated disk: writes, reads, segments and full disks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "wal/recovery.h"
#include "wal_fixture.h"

namespace quorate::wal::testing {
namespace {

using ::testing::AllOf;
using ::testing::AnyOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

struct WalTest : ::testing::Test {
  LogOnDisk log;

  void SetUp() override {
    log.create();
    log.open();
  }
  // Fills several segments with entries of group 2, and compacts these entries at once.
  void write_for_others() {
    for (std::uint64_t i = 1; i <= 3000; ++i) {
      const auto some = entries(i, i, 1);
      GroupWrite write = write_of(2, some);
      write.compact = Index{i - 1};
      log.write(write);
      log.sync();
    }
  }
};

TEST_F(WalTest, ANewLogIsEmpty) {
  EXPECT_THAT(log.opened.groups, IsEmpty());
  EXPECT_EQ(log.wal->recover(GroupId{1}, 0).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(log.wal->read(GroupId{1}, Index{1}, Index{1}, 0).error().code, ErrorCode::kNotFound);
}

TEST_F(WalTest, SyncedDataSurvivesAPowerFailure) {
  GroupWrite write = write_of(1, {});
  const auto some = entries(1, 5, 2);
  write.hard_state = HardState{Term{2}, NodeId{3}};
  write.entries = some;
  log.write(write);
  log.append(1, 6, 8, 3);
  log.append(9, 1, 2, 1);
  log.sync();
  log.disk.crash(simenv::Survival::kNone);
  log.open();
  EXPECT_THAT(log.opened.groups, ElementsAre(GroupId{1}, GroupId{9}));
  const RecoveredGroup one = log.recover(1);
  EXPECT_EQ(one.hard_state, (HardState{Term{2}, NodeId{3}}));
  EXPECT_EQ(one.last, Index{8});
  EXPECT_EQ(one.runs, (std::vector<TermRun>{{Index{1}, Term{2}}, {Index{6}, Term{3}}}));
  EXPECT_EQ(one.tail.size(), 8U);
  EXPECT_EQ(log.read(1, 6, 8), entries(6, 8, 3));
  EXPECT_EQ(log.read(9, 1, 2), entries(1, 2, 1));
}

TEST_F(WalTest, AReadKeepsItsLimitButReturnsAtLeastOneEntry) {
  log.append(1, 1, 20, 1);
  EXPECT_EQ(log.read(1, 3, 20, 0), entries(3, 3, 1));
  EXPECT_EQ(log.read(1, 3, 20, 200).size(), 4U);
  EXPECT_EQ(log.read(1, 1, 99).size(), 20U);
}

TEST_F(WalTest, LargePayloadsAreWrittenAndReadBack) {
  std::vector<Entry> mixed{entry(1, 1, std::string(100'000, 'x')), entry(2, 1, "small"),
                           entry(3, 1, std::string(4096, 'y'))};
  log.write(write_of(1, mixed));
  log.sync();
  EXPECT_EQ(log.read(1, 1, 3), mixed);
  log.open();
  EXPECT_EQ(log.recover(1).tail, mixed);
}

TEST_F(WalTest, ConfigurationsAfterTheSnapshotAreFound) {
  const Configuration members = meta(1, 1).configuration;
  std::vector<Entry> some = entries(1, 5, 1);
  for (const std::size_t at : {1U, 3U}) {
    some[at].kind = EntryKind::kConfiguration;
    some[at].payload = members.encode();
  }
  log.write(write_of(1, some));
  GroupWrite write;
  write.group = GroupId{1};
  write.taken_snapshot = meta(3, 1);
  write.compact = Index{2};
  log.write(write);
  log.sync();
  log.open();
  const RecoveredGroup found = log.recover(1);
  EXPECT_EQ(found.configurations, (std::vector<ConfigurationFound>{{Index{4}, members}}));
  EXPECT_EQ(found.base, (LogPosition{Index{2}, Term{1}}));
}

TEST_F(WalTest, SegmentsAreReused) {
  for (std::uint64_t i = 1; i <= 3000; ++i) {
    const auto some = entries(i, i, 1 + i / 100);
    GroupWrite write = write_of(1, some);
    if (i > 20) {
      write.compact = Index{i - 20};
    }
    if (i % 10 == 0) {
      write.hard_state = HardState{Term{1 + i / 100}, NodeId{1}};
    }
    log.write(write);
    log.sync();
  }
  EXPECT_LE(log.wal->segments(), 4U);
  EXPECT_LE(log.disk.files().list(DataDirectory::log_of(kPath)).value().size(), 6U);
  log.disk.crash(simenv::Survival::kNone);
  log.open();
  const RecoveredGroup found = log.recover(1);
  EXPECT_EQ(found.base.index, Index{2980});
  EXPECT_EQ(found.hard_state, (HardState{Term{31}, NodeId{1}}));
  EXPECT_EQ(found.tail.size(), 20U);
}

TEST_F(WalTest, AnIdleGroupDoesNotKeepSegmentsForever) {
  log.options.max_segments = 3;
  log.open();
  log.append(1, 1, 30, 1);  // the last write of this group
  write_for_others();
  EXPECT_LE(log.wal->segments(), 5U);
  EXPECT_EQ(log.read(1, 1, 30), entries(1, 30, 1));
  log.open();
  EXPECT_EQ(log.recover(1).tail, entries(1, 30, 1));
}

// The log must copy these entries together, because single copies would delay many syncs.
TEST_F(WalTest, EntriesOfAnIdleGroupAreCopiedTogether) {
  log.options.max_segments = 3;
  log.open();
  for (std::uint64_t i = 1; i <= 30; ++i) {
    log.append(1, i, i, i <= 20 ? 1 : 2);
  }
  write_for_others();
  std::vector<std::uint32_t> again;
  const auto look = [&](const Segment& /*segment*/, const FoundBatch& batch) {
    for (const Record& record : batch.control.records) {
      if (record.kind == RecordKind::kCopiedEntries) {
        again.push_back(record.count);
      }
    }
  };
  ASSERT_TRUE(Recovery::read(log.disk.files(), DataDirectory::log_of(kPath), kIdentity,
                             env::OpenMode::kRead, look)
                  .has_value());
  EXPECT_THAT(again, AllOf(Not(IsEmpty()), Each(AnyOf(20U, 10U))));  // one record for each term
  EXPECT_EQ(log.read(1, 1, 20), entries(1, 20, 1));
  EXPECT_EQ(log.read(1, 21, 30), entries(21, 30, 2));
}

TEST_F(WalTest, ALargeBatchGetsALargerSegment) {
  const std::vector<Entry> big{entry(1, 1, std::string(200'000, 'x'))};
  log.write(write_of(1, big));
  log.append(1, 2, 3, 1);
  log.sync();
  log.open();
  EXPECT_EQ(log.read(1, 1, 1), big);
  EXPECT_EQ(log.recover(1).last, Index{3});
}

TEST_F(WalTest, AWriteCanBeRepeatedAfterTheDiskWasFull) {
  std::uint64_t index = 1;
  log.append(1, index, index, 1);
  log.sync();
  log.disk.set_quota(log.disk.used_bytes());
  Result<void> result;
  for (; result.has_value() && index < 1000; ++index) {
    const auto some = entries(index + 1, index + 1, 1);
    const GroupWrite write = write_of(1, some);
    result = log.wal->write(std::span{&write, 1});
  }
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::kExhausted);
  ASSERT_TRUE(log.wal->sync().has_value());
  log.disk.set_quota(0);
  log.append(1, index, index, 1);
  log.sync();
  log.disk.crash(simenv::Survival::kNone);
  log.open();
  EXPECT_EQ(log.recover(1).last, Index{index});
}

// Overwriting data can need free space, for example on a copy-on-write file system.
TEST_F(WalTest, AWriteCanBeRepeatedIfThereWasNoSpaceToOverwriteASegment) {
  log.append(1, 1, 1, 1);
  log.sync();
  log.disk.inject({.call = simenv::Call::kWrite, .code = ErrorCode::kExhausted});
  const auto some = entries(2, 2, 1);
  const GroupWrite write = write_of(1, some);
  const auto refused = log.wal->write(std::span{&write, 1});
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::kExhausted);
  log.append(1, 2, 3, 1);
  log.sync();
  log.disk.crash(simenv::Survival::kNone);
  log.open();
  EXPECT_EQ(log.recover(1).last, Index{3});
}

// The log must check the free space first. Otherwise, each attempt would fill the disk for a
// moment, and other files would have no space.
TEST_F(WalTest, ASegmentIsNotCreatedIfThereIsNoSpace) {
  log.append(1, 1, 1, 1);
  log.sync();
  log.disk.set_quota(log.disk.used_bytes() + log.options.segment_bytes / 2);
  const std::uint64_t before = log.disk.operations();
  for (int i = 0; i < 3; ++i) {
    const auto tended = log.wal->maintain();
    ASSERT_FALSE(tended.has_value());
    EXPECT_EQ(tended.error().code, ErrorCode::kExhausted);
    EXPECT_THAT(error_of(tended), HasSubstr("are free"));
  }
  EXPECT_EQ(log.disk.operations(), before);
}

// The segments are recreated only if the disk has space for two, because something else needs one.
TEST_F(WalTest, UnusedSegmentsCanBeDeletedToFreeTheirSpace) {
  log.append(1, 1, 1, 1);
  log.sync();
  ASSERT_TRUE(log.wal->maintain().has_value());
  const std::uint64_t full = log.disk.used_bytes();
  log.disk.set_quota(full);
  ASSERT_TRUE(log.wal->delete_spares().has_value());
  EXPECT_LE(log.disk.used_bytes(), full - log.options.segment_bytes);
  EXPECT_FALSE(log.wal->maintain().has_value());
  log.append(1, 2, 2, 1);
  log.sync();
  log.open();
  EXPECT_EQ(log.recover(1).last, Index{2});
}

// Writing the zeros of a real segment takes up to a second, and all commands would wait for it.
TEST(WalSegments, AWriterWithoutAnUnusedSegmentDoesNotFillTheNextOneWithZeros) {
  LogOnDisk log;
  log.options.segment_bytes = 8U << 20U;
  log.create();
  log.open();
  const std::string large(5U << 20U, 'x');
  log.write(write_of(1, {entry(1, 1, large)}));
  log.sync();
  const std::uint64_t before = log.disk.operations();
  log.write(write_of(1, {entry(2, 1, large)}));
  log.sync();
  EXPECT_EQ(log.wal->segments(), 2U);
  EXPECT_LT(log.disk.operations() - before, 32U);
  log.open();
  EXPECT_EQ(log.recover(1).last, Index{2});
}

// A temporary error can occur, for example, while the process has no free file descriptor.
TEST_F(WalTest, ASegmentIsRecycledAfterATemporaryError) {
  for (const std::uint32_t spares : {0U, 2U}) {
    LogOnDisk small;
    small.options.spare_segments = spares;
    small.create();
    small.open();
    std::uint64_t last = 0;
    for (; small.wal->segments() < 3; last += 100) {
      small.append(1, last + 1, last + 100, 1);
    }
    GroupWrite compact = write_of(1, {});
    compact.compact = Index{last};
    small.write(compact);
    small.disk.inject(
        {.call = simenv::Call::kSyncDirectory, .code = ErrorCode::kExhausted, .times = 2});
    small.sync();
    EXPECT_EQ(small.wal->segments(), 1U);
    EXPECT_FALSE(small.wal->maintain().has_value());
    EXPECT_FALSE(small.wal->maintain().has_value());
    const auto tended = small.wal->maintain();
    EXPECT_TRUE(tended.has_value()) << error_of(tended);
    EXPECT_FALSE(small.wal->needs_maintenance());
  }
}

TEST_F(WalTest, AFailedSyncIsFinal) {
  log.append(1, 1, 1, 1);
  log.disk.inject({simenv::Call::kSync, segment_name(1)});
  const auto failed = log.wal->sync();
  ASSERT_FALSE(failed.has_value());
  EXPECT_THAT(error_of(failed), HasSubstr("until the log is opened again"));
  EXPECT_EQ(error_of(log.wal->sync()), error_of(failed));
  EXPECT_EQ(error_of(log.wal->write({})), error_of(failed));
  EXPECT_EQ(error_of(log.wal->append_end_marker()), error_of(failed));
}

}  // namespace
}  // namespace quorate::wal::testing
