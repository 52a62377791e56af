// Tests records that have a valid checksum and impossible content.
#include "wal/replay.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <string>

#include "wal/batch_builder.h"
#include "wal/segment_scanner.h"

namespace quorate::wal {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kKey = 5;

// Replays a log that consists of a checkpoint and this record.
Result<void> replayed(RecordKind kind, GroupId group, Index index, Term term) {
  BatchBuilder batch;
  batch.add(RecordKind::kCheckpoint, GroupId{}, Index{}, Term{});
  batch.add(kind, group, index, term);
  batch.finish({.sequence = 1, .offset = kFirstBatch}, kKey);
  FoundBatch found;
  const std::string control{batch.control()};
  EXPECT_TRUE(decode_control(control, kKey, Copy::kFirst, found.control));
  found.bytes = control;
  Replay replay;
  replay.apply_batch(found, 1);
  return replay.finish();
}

TEST(Replay, AcceptsPlausibleRecords) {
  EXPECT_TRUE(replayed(RecordKind::kHardState, GroupId{7}, Index{3}, Term{2}).has_value());
  EXPECT_TRUE(replayed(RecordKind::kCompact, GroupId{7}, Index{300}, Term{2}).has_value());
}

TEST(Replay, AnImpossibleRecordIsReportedWithItsLocation) {
  const Index largest{std::numeric_limits<std::uint64_t>::max()};
  for (const RecordKind kind :
       {RecordKind::kLogEnd, RecordKind::kCompact, RecordKind::kRemoveGroup}) {
    const auto done = replayed(kind, GroupId{7}, largest, Term{1});
    ASSERT_FALSE(done.has_value()) << describe(kind);
    EXPECT_EQ(done.error().code, ErrorCode::kCorrupt);
    EXPECT_THAT(done.error().message, HasSubstr("segment 1, batch 1"));
  }
}

TEST(Replay, ALogEndFarBeyondTheKnownEntriesIsRejected) {
  EXPECT_FALSE(replayed(RecordKind::kLogEnd, GroupId{7}, Index{std::uint64_t{1} << 40U}, Term{1})
                   .has_value());
}

TEST(Replay, ASnapshotRecordWithoutMetadataIsRejected) {
  EXPECT_FALSE(replayed(RecordKind::kSnapshot, GroupId{7}, Index{5}, Term{1}).has_value());
}

}  // namespace
}  // namespace quorate::wal
