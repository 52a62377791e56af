#include "server/grpc/response_memory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::rpc {
namespace {

class ResponseMemoryTest : public ::testing::Test {
 protected:
  // Queues a response. When it gets its permit, appends `name` to `granted`, and sends it at once.
  void wait(std::string_view method, const std::string& name, std::size_t bytes = 1000) {
    memory->acquire(method, {bytes, [this, name] { return name == has_left; },
                             [this, name](const Permit& /*permit*/) { granted.push_back(name); }});
  }

  const std::shared_ptr<ResponseMemory> memory =
      std::make_shared<ResponseMemory>(ResponseLimits{.small_bytes = 10, .large_memory = 1000});
  std::vector<std::string> granted;
  std::string has_left;
  Permit huge = memory->try_acquire(4000);
};

TEST_F(ResponseMemoryTest, AQuarterRemainsForSmallerResponses) {
  ASSERT_TRUE(huge);
  EXPECT_FALSE(memory->try_acquire(251));
  EXPECT_TRUE(memory->try_acquire(250));
}

TEST_F(ResponseMemoryTest, ALaterResponseDoesNotOvertakeAnEarlierOne) {
  wait("Range", "first");
  wait("Range", "second", 100);
  EXPECT_FALSE(memory->try_acquire(100));
  EXPECT_THAT(granted, testing::IsEmpty());
  huge.reset();
  EXPECT_THAT(granted, testing::ElementsAre("first", "second"));
}

TEST_F(ResponseMemoryTest, TheMethodsTakeTurns) {
  for (const char* name : {"a1", "a2", "a3"}) {
    wait("A", name);
  }
  wait("B", "b1");
  huge.reset();
  EXPECT_THAT(granted, testing::ElementsAre("a1", "b1", "a2", "a3"));
}

TEST_F(ResponseMemoryTest, AResponseThatTurnsOutSmallerReturnsTheRest) {
  wait("Range", "first");
  huge->resize(250);
  EXPECT_THAT(granted, testing::ElementsAre("first"));
}

TEST_F(ResponseMemoryTest, AClientThatHasLeftNeitherCountsNorGetsAPermit) {
  wait("Range", "first");
  EXPECT_TRUE(huge->is_wanted());
  has_left = "first";
  EXPECT_EQ(memory->waiting("Range"), 0U);
  EXPECT_FALSE(huge->is_wanted());
  huge.reset();
  EXPECT_THAT(granted, testing::IsEmpty());
}

}  // namespace
}  // namespace quorate::rpc
