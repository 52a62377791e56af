#include "server/cluster/transfer_rate.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::server {
namespace {

using namespace std::chrono_literals;

class TransferRateTest : public testing::Test {
 protected:
  void append(std::uint64_t index, std::size_t bytes) {
    const std::vector<raft::Entry> entries{{Term{1}, Index{index}, raft::EntryKind::kCommand,
                                            Bytes::copy_of(std::string(bytes, 'x'))}};
    rate.on_leader_entries(entries, now);
  }
  void apply_after(Duration latency, std::uint64_t index) {
    now += latency;
    rate.on_applied(Index{index}, now);
  }

  TransferRate rate;
  Instant now = instant(1);
};

TEST_F(TransferRateTest, FallsWhileWritesAreSlowButHasAMinimum) {
  rate.on_forwarded_write(2ms, now);
  EXPECT_EQ(rate.pause_after(TransferRate::kBytesPerWrite, now), 2ms);
  rate.on_forwarded_write(40ms, now);
  EXPECT_EQ(rate.pause_after(TransferRate::kBytesPerWrite, now), 40ms);
  rate.on_forwarded_write(5s, now);
  EXPECT_EQ(rate.pause_after(TransferRate::kMinRate, now), 1s);
}

TEST_F(TransferRateTest, IgnoresTheDistanceButNotAFullLink) {
  rate.on_round_trip(NodeId{2}, 30ms);
  rate.on_round_trip(NodeId{3}, 80ms);
  append(1, 100);
  apply_after(32ms, 1);
  EXPECT_EQ(rate.pause_after(TransferRate::kBytesPerWrite, now), 2ms);
  rate.on_round_trip(NodeId{2}, 48ms);
  append(2, 100);
  apply_after(50ms, 2);
  EXPECT_EQ(rate.pause_after(TransferRate::kBytesPerWrite, now), 20ms);
}

TEST_F(TransferRateTest, ExceedsTheGrowthOfTheLog) {
  constexpr std::size_t kLarge = 3'000'000;
  append(1, kLarge);
  append(2, kLarge);
  apply_after(100ms, 1);
  EXPECT_LE(rate.pause_after(2 * kLarge, now), 25ms);
  EXPECT_GT(rate.pause_after(2 * kLarge, now), 20ms);
}

// The majority may need the member that receives the transfer.
TEST_F(TransferRateTest, HasNoLimitWhileNothingIsCommitted) {
  EXPECT_EQ(rate.pause_after(1U << 20U, now), 0ms);
  append(1, 100);
  apply_after(30ms, 1);
  append(2, 100);
  apply_after(TransferRate::kValidity, 1);
  EXPECT_EQ(rate.pause_after(1U << 20U, now), 0ms);
}

}  // namespace
}  // namespace quorate::server
