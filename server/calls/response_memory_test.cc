#include "server/calls/response_memory.h"

#include <gtest/gtest.h>

#include <optional>

namespace quorate::server {
namespace {

// One client is receiving a response that exceeds the memory.
class ResponseMemoryTest : public ::testing::Test {
 protected:
  ResponseMemoryTest() {
    EXPECT_TRUE(huge->try_acquire(now));
    huge->begin_sending(3000, now);
  }

  const LongReadLimits limits{.small_response = 10, .memory = 1000, .max_memory = 5000};
  Instant now = instant(1'000'000);
  ResponseMemory memory{limits};
  std::optional<Reservation> huge{std::in_place, memory, 1000};
};

TEST_F(ResponseMemoryTest, AQuarterRemainsForSmallerResponses) {
  EXPECT_FALSE(Reservation(memory, 251).try_acquire(now));
  Reservation smaller{memory, 250};
  EXPECT_TRUE(smaller.try_acquire(now));
  EXPECT_FALSE(Reservation(memory, 11).try_acquire(now));
}

TEST_F(ResponseMemoryTest, ALaterReservationDoesNotOvertakeAnEarlierOne) {
  std::optional<Reservation> earlier{std::in_place, memory, 600};
  Reservation later{memory, 300};
  huge.reset();
  EXPECT_FALSE(later.try_acquire(now));
  earlier.reset();
  EXPECT_TRUE(later.try_acquire(now));
}

TEST_F(ResponseMemoryTest, AStalledClientLimitsTheSizeOfTheNextResponse) {
  Reservation next{memory, 2500};
  const Reservation waiting{memory, 2500};
  now += limits.time_to_send;
  ASSERT_TRUE(next.try_acquire(now));
  EXPECT_EQ(next.max_bytes(now), 2000U);
  huge.reset();
  EXPECT_EQ(next.max_bytes(now), SIZE_MAX);
}

TEST_F(ResponseMemoryTest, AResponseThatWaitsForTheDiskDoesNotCountAsStalled) {
  huge.reset();
  Reservation unread{memory, 1000};
  ASSERT_TRUE(unread.try_acquire(now));
  EXPECT_FALSE(Reservation(memory, 1000).try_acquire(now + 2 * limits.time_to_send));
}

TEST_F(ResponseMemoryTest, ProgressCountsFromTheSizeAfterTheConversionToJson) {
  huge->record_unsent(4000, now);
  now += limits.time_to_send;
  huge->record_unsent(3700, now);
  EXPECT_TRUE(huge->is_stalled(now));
  huge->record_unsent(3699, now);
  EXPECT_FALSE(huge->is_stalled(now));
}

}  // namespace
}  // namespace quorate::server
