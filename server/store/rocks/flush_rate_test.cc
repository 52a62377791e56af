#include "server/store/rocks/flush_rate.h"

#include <gtest/gtest.h>

#include <thread>

namespace quorate::kv {
namespace {

class FlushRateTest : public ::testing::Test {
 protected:
  std::int64_t rate() const { return flush_rate_.limiter()->GetBytesPerSecond(); }
  void stall(rocksdb::WriteStallCondition condition, const char* family = "changes") {
    rocksdb::WriteStallInfo stall;
    stall.cf_name = family;
    stall.condition.cur = condition;
    flush_rate_.OnStallConditionsChanged(stall);
  }

  FlushRate flush_rate_;
};

TEST_F(FlushRateTest, AFullBufferIsWrittenSlowly) {
  flush_rate_.OnMemTableSealed({});
  flush_rate_.OnFlushBegin(nullptr, {});
  EXPECT_EQ(rate(), FlushRate::kSlow);
}

TEST_F(FlushRateTest, WritesAtFullSpeedWhileASecondBufferIsFull) {
  flush_rate_.OnMemTableSealed({});
  flush_rate_.OnFlushBegin(nullptr, {});
  flush_rate_.OnMemTableSealed({});
  EXPECT_EQ(rate(), FlushRate::kFullSpeed);
  flush_rate_.OnFlushCompleted(nullptr, {});
  EXPECT_EQ(rate(), FlushRate::kSlow);
}

TEST_F(FlushRateTest, WritesAtFullSpeedWhileAnOperationWaits) {
  {
    const FlushRate::FullSpeed full_speed{flush_rate_};
    flush_rate_.OnMemTableSealed({});
    flush_rate_.OnFlushBegin(nullptr, {});
    EXPECT_EQ(rate(), FlushRate::kFullSpeed);
  }
  EXPECT_EQ(rate(), FlushRate::kSlow);
}

TEST_F(FlushRateTest, WritesAtFullSpeedWhileRocksDbDelaysWrites) {
  stall(rocksdb::WriteStallCondition::kDelayed);
  stall(rocksdb::WriteStallCondition::kNormal, "another family");
  EXPECT_EQ(rate(), FlushRate::kFullSpeed);
  stall(rocksdb::WriteStallCondition::kNormal);
  EXPECT_EQ(rate(), FlushRate::kSlow);
}

TEST_F(FlushRateTest, TheRateRisesWithTheDebtOfCompactions) {
  flush_rate_.set_debt(FlushRate::kDebtSeconds * FlushRate::kSlow);
  EXPECT_EQ(rate(), 2 * FlushRate::kSlow);
  flush_rate_.set_debt(0);
  EXPECT_EQ(rate(), FlushRate::kSlow);
}

TEST_F(FlushRateTest, AWaitingRequestUsesANewRateAtOnce) {
  const auto write = [this](std::int64_t bytes) {
    flush_rate_.limiter()->Request(bytes, rocksdb::Env::IO_HIGH, nullptr);
  };
  constexpr std::int64_t kSecondsOfADay = 86'400;
  write(kSecondsOfADay * FlushRate::kSlow);
  std::jthread next{[&] { write(1); }};
  const FlushRate::FullSpeed full_speed{flush_rate_};
  next.join();
}

}  // namespace
}  // namespace quorate::kv
