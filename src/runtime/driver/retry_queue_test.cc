#include "runtime/driver/retry_queue.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using namespace std::chrono_literals;
using ::testing::SizeIs;

using RetryQueueTest = DriverFixture;

TEST_F(RetryQueueTest, TheFirstTaskSetsTheTimeAndANewLeaderShortensIt) {
  EXPECT_EQ(retries_.due_at(), kNever);
  retries_.add(StatusTask{});
  turn_.now += 10ms;
  retries_.add(StatusTask{});
  EXPECT_EQ(retries_.due_at(), turn_.now + 15ms);
  retries_.expedite();
  EXPECT_EQ(retries_.due_at(), turn_.now);
}

TEST_F(RetryQueueTest, ManyTasksAreSpreadOverTurnsInTheirOrder) {
  for (std::uint64_t id = 1; id <= 1001; ++id) {
    retries_.add(StatusTask{GroupId{id}, {}});
  }
  EXPECT_THAT(retries_.take_batch(), SizeIs(1000));
  EXPECT_EQ(retries_.due_at(), turn_.now + 1ms);
  EXPECT_EQ(std::get<StatusTask>(retries_.take_batch().at(0)).group, GroupId{1001});
  EXPECT_EQ(retries_.due_at(), kNever);
}

TEST_F(RetryQueueTest, TasksThatKeepWaitingAreRepeatedOnlyOncePerInterval) {
  for (int i = 0; i < 1100; ++i) {
    retries_.add(StatusTask{});
  }
  std::size_t repeats = 0;
  for (const Instant end = turn_.now + 1s; turn_.now < end; turn_.now = retries_.due_at()) {
    for (DriverTask& task : retries_.take_batch()) {
      retries_.add(std::move(task));
      ++repeats;
    }
  }
  EXPECT_LE(repeats, 1100U * 40);
}

}  // namespace
}  // namespace quorate::driver_test
