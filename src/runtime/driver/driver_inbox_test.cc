#include "runtime/driver/driver_inbox.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;

class DriverInboxTest : public DriverFixture {
 protected:
  void post(std::size_t count, RequestRoute route = RequestRoute::kThroughLeader) {
    for (std::size_t i = 0; i < count; ++i) {
      EXPECT_TRUE(post_command("put", record(), route));
    }
  }
  // Returns the size of each waiting batch, and 0 for each other task.
  std::vector<std::size_t> take_sizes() {
    std::vector<DriverTask> tasks;
    inbox_.take(tasks);
    std::vector<std::size_t> sizes;
    for (const DriverTask& task : tasks) {
      const auto* batch = std::get_if<CommandBatch>(&task);
      sizes.push_back(batch != nullptr ? batch->size() : 0);
    }
    return sizes;
  }
};

TEST_F(DriverInboxTest, CommandsFormBatchesWithoutOvertakingAnyTask) {
  limits_.max_batch_commands = 3;
  post(4);
  inbox_.post(StatusTask{});
  post(2);
  post(1, RequestRoute::kThisMember);
  post(1);
  EXPECT_THAT(take_sizes(), ElementsAre(3, 1, 0, 2, 1, 1));
}

TEST_F(DriverInboxTest, ACommandAboveTheLimitIsABatchOfItsOwn) {
  limits_.max_batch_bytes = 2;
  post(2);
  EXPECT_THAT(take_sizes(), ElementsAre(1, 1));
}

TEST_F(DriverInboxTest, EachCommandOfABatchCountsAgainstTheLimitOfRequests) {
  limits_.max_requests = 3;
  post(3);
  EXPECT_FALSE(post_command("put", record()));
  EXPECT_THAT(take_sizes(), ElementsAre(3));
  post(1);
}

}  // namespace
}  // namespace quorate::driver_test
