#include "runtime/workers/applier_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate {
namespace {

class ApplierQueueTest : public ::testing::Test {
 protected:
  static constexpr GroupId kSlow{1};
  static constexpr GroupId kFast{2};

  // Adds tasks with consecutive numbers. Returns whether the group's turn has begun.
  bool put(GroupId group, std::size_t count) {
    std::vector<ApplierTask> tasks;
    while (tasks.size() < count) {
      tasks.push_back({group, SetSnapshotInterval{++last_number_}});
    }
    return !queue_.put(tasks).empty();
  }
  std::vector<std::uint64_t> take_numbers(GroupId group) {
    std::vector<std::uint64_t> numbers;
    for (const ApplierTask& task : queue_.take(group)) {
      numbers.push_back(std::get<SetSnapshotInterval>(task.what).bytes);
    }
    return numbers;
  }

  ApplierQueue queue_;
  std::uint64_t last_number_ = 0;
};

TEST_F(ApplierQueueTest, AGroupHasOneTurnUntilAllItsTasksAreHandledInOrder) {
  EXPECT_TRUE(put(kSlow, 3));
  std::vector<ApplierTask> taken = queue_.take(kSlow);
  EXPECT_FALSE(put(kSlow, 1));
  EXPECT_TRUE(put(kFast, 1));
  queue_.put_back(kSlow, std::move(taken), 1);
  EXPECT_FALSE(queue_.end_turn(kSlow));
  EXPECT_THAT(take_numbers(kSlow), ::testing::ElementsAre(2, 3, 4));
  EXPECT_TRUE(queue_.end_turn(kSlow));
  EXPECT_TRUE(put(kSlow, 1));
}

TEST_F(ApplierQueueTest, TheTasksOfOtherGroupsCountOnlyBeyondTheReservedOnes) {
  constexpr std::size_t kReserved = ApplierQueue::kReservedTasks;
  put(kSlow, 5000);
  put(kFast, kReserved - 1);
  EXPECT_EQ(queue_.backlog(kFast), kReserved - 1);
  put(kFast, 1);
  EXPECT_EQ(queue_.backlog(kFast), 5000 + kReserved);
  queue_.put_back(kSlow, queue_.take(kSlow), 4000);
  EXPECT_EQ(queue_.backlog(kFast), 1000 + kReserved);
}

}  // namespace
}  // namespace quorate
