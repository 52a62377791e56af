// Tests of `quorate log`, which prints and verifies the log of a node.
#include "wal/log_inspection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "wal_fixture.h"

namespace quorate::wal::testing {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

struct LogInspectionTest : ::testing::Test {
  LogOnDisk log;
  std::vector<std::string> lines;
  Say say = [this](const std::string& line) { lines.push_back(line); };

  void SetUp() override {
    log.create();
    log.open();
    GroupWrite write;
    write.group = GroupId{7};
    write.hard_state = HardState{Term{2}, NodeId{3}};
    log.write(write);
    log.append(7, 1, 3, 2);
    log.append(8, 1, 1, 1);
    ASSERT_TRUE(log.wal->append_end_marker().has_value());
    log.wal.reset();
  }
  bool verified() {
    lines.clear();
    const auto whole = verify(log.disk.files(), kPath, say);
    EXPECT_TRUE(whole.has_value()) << error_of(whole);
    return whole && whole.value();
  }
};

TEST_F(LogInspectionTest, ADumpShowsEveryRecordAndChangesNothing) {
  const std::uint64_t before = log.disk.operations();
  ASSERT_TRUE(dump(log.disk.files(), kPath, say).has_value());
  EXPECT_EQ(log.disk.operations(), before);
  EXPECT_THAT(lines, Contains(HasSubstr("hard state           7  term 2, vote 3")));
  EXPECT_THAT(lines, Contains(HasSubstr("entries              7  1/2 to 3/2, after term 0")));
}

TEST_F(LogInspectionTest, ALogWithoutDamageIsVerified) {
  EXPECT_TRUE(verified());
  EXPECT_THAT(lines, Contains(HasSubstr("1 segments, 5 batches")));
}

TEST_F(LogInspectionTest, ACorruptEntryIsReportedWithSegmentAndOffset) {
  const auto text = read_all(log.disk.files(), LogOnDisk::segment_path(1), kTiny);
  const std::size_t at = text.value().find("entry 2/2");
  ASSERT_TRUE(log.disk.damage(LogOnDisk::segment_path(1), at, simenv::DamageKind::kBit));
  EXPECT_FALSE(verified());
  EXPECT_THAT(lines, Contains(HasSubstr("corrupt: entry 2/2 of group 7")));
  EXPECT_THAT(lines, Contains(HasSubstr("segment 1 offset " + std::to_string(at - 4))));
}

TEST_F(LogInspectionTest, ATornWriteIsReportedButIsNoCorruption) {
  log.open();
  log.append(7, 4, 9, 2);
  log.wal.reset();
  const auto text = read_all(log.disk.files(), LogOnDisk::segment_path(1), kTiny);
  ASSERT_TRUE(log.disk.files()
                  .open(LogOnDisk::segment_path(1), env::OpenMode::kWrite)
                  .value()
                  ->write(text.value().find("entry 5/2"), "torn")
                  .has_value());
  EXPECT_TRUE(verified());
  EXPECT_THAT(lines, Contains(HasSubstr("torn: batch 6")));
}

TEST_F(LogInspectionTest, ADamagedIdentityDoesNotPreventTheVerification) {
  log.open();
  log.append(7, 4, 9, 2);
  log.wal.reset();
  log.disk.damage(kPath + "/identity", 30, simenv::DamageKind::kBit);
  log.disk.damage(LogOnDisk::segment_path(1), 10, simenv::DamageKind::kBit);
  EXPECT_FALSE(verified());
  EXPECT_THAT(lines, Contains(HasSubstr("is damaged")));
  EXPECT_THAT(lines, Contains(HasSubstr("one of two copies of the header")));
}

TEST_F(LogInspectionTest, AMissingDirectoryIsAnError) {
  EXPECT_EQ(verify(log.disk.files(), "/none", say).error().code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace quorate::wal::testing
