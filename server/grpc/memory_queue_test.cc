#include "server/grpc/memory_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace quorate::rpc {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

ClientId client_of(const std::string& name) { return static_cast<ClientId>(name.front()); }

class MemoryQueueTest : public ::testing::Test {
 protected:
  void TearDown() override {
    huge.reset();
    receive_all();
  }
  // Queues a message of the client that the first letter of its name stands for.
  MemoryQueue::Withdraw wait(const std::string& name, std::size_t bytes = 1000,
                             ConnectionId connection = 0) {
    return memory->acquire({client_of(name), connection}, bytes, [this, name](Permit permit) {
      granted.push_back(name);
      permits[name] = std::move(permit);
    });
  }
  void receive(const std::string& name) { EXPECT_TRUE(permits.extract(name)) << name; }
  void receive_all() {
    while (!permits.empty()) {
      receive(permits.begin()->first);
    }
  }

  const std::shared_ptr<MemoryQueue> memory = std::make_shared<MemoryQueue>(1000);
  std::vector<std::string> granted;
  std::map<std::string, Permit> permits;
  Permit huge = memory->try_acquire({}, 4000);
};

TEST_F(MemoryQueueTest, AQuarterRemainsForSmallerResponses) {
  ASSERT_TRUE(huge);
  EXPECT_FALSE(memory->try_acquire({}, 251));
  EXPECT_TRUE(memory->try_acquire({}, 250));
}

TEST_F(MemoryQueueTest, AResponseThatFitsOvertakesOnesThatDoNot) {
  wait("a1");
  wait("a2", 100);
  wait("b1", 100);
  EXPECT_THAT(granted, ElementsAre("a2", "b1"));
  EXPECT_EQ(memory->waiting(), 1U);
}

TEST_F(MemoryQueueTest, SmallResponsesDoNotStarveALargeOne) {
  huge->resize(500);
  wait("a0");
  for (const char* name : {"a1", "b1", "a2", "b2", "a3", "b3"}) {
    wait(name, 100);
  }
  EXPECT_THAT(granted, ElementsAre("a1", "b1"));
  receive("a1");
  huge.reset();
  EXPECT_THAT(granted, ElementsAre("a1", "b1", testing::_, "a0"));
}

TEST_F(MemoryQueueTest, OneClientCannotTakeAllOfTheMemory) {
  huge.reset();
  for (int i = 0; i < 10; ++i) {
    wait("a" + std::to_string(i), 100);
  }
  EXPECT_EQ(granted.size(), 8U);
  EXPECT_EQ(permits.at("a0")->demand(), GrantedMemory::Demand::kOwnClient);
  EXPECT_EQ(memory->try_acquire({client_of("b")}, 100)->demand(), GrantedMemory::Demand::kNobody);
  wait("b1", 200);
  EXPECT_EQ(granted.back(), "b1");
  receive("a0");
  EXPECT_EQ(granted.back(), "a8");
}

TEST_F(MemoryQueueTest, TheClientsTakeTurns) {
  for (const char* name : {"a1", "a2", "a3", "b1", "b2"}) {
    wait(name);
  }
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("a1", "b1", "a2", "b2", "a3"));
}

TEST_F(MemoryQueueTest, TheClientsAlsoTakeTurnsInOvertaking) {
  wait("c1");
  for (const char* name : {"a1", "a2", "a3", "b1"}) {
    wait(name, 200);
  }
  receive("a1");
  receive(granted.back());
  EXPECT_THAT(granted, testing::Contains("b1"));
}

TEST_F(MemoryQueueTest, ASlowClientLetsTheOthersGoFirst) {
  for (const char* name : {"a1", "a2", "b1", "b2", "b3"}) {
    wait(name);
  }
  memory->postpone(client_of("a"));
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("b1", "b2", "b3", "a1", "a2"));
}

TEST_F(MemoryQueueTest, AResponseThatTurnsOutSmallerReturnsTheRest) {
  wait("a1");
  huge->resize(250);
  EXPECT_THAT(granted, ElementsAre("a1"));
}

TEST_F(MemoryQueueTest, AWaiterThatHasLeftNeitherCountsNorGetsAPermit) {
  wait("a1")();
  EXPECT_EQ(memory->waiting(), 0U);
  huge.reset();
  EXPECT_THAT(granted, IsEmpty());
}

TEST_F(MemoryQueueTest, AConnectionNeedsNoMinimumRateForItsOwnQueue) {
  huge.reset();
  wait("a1", 400, 1);
  wait("a2", 700, 1);
  EXPECT_FALSE(permits.at("a1")->is_too_slow(1));
  wait("a3", 700, 2);
  EXPECT_TRUE(permits.at("a1")->is_too_slow(40));
  EXPECT_FALSE(permits.at("a1")->is_too_slow(41));
}

TEST_F(MemoryQueueTest, TheConnectionsOfAClientTakeTurns) {
  for (const char* name : {"a1", "a2", "a3"}) {
    wait(name, 1000, 1);
  }
  wait("a4", 1000, 2);
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("a1", "a4", "a2", "a3"));
}

TEST_F(MemoryQueueTest, AFrozenConnectionLeavesRoomForAnotherOneOfItsClient) {
  huge.reset();
  for (int i = 0; i < 10; ++i) {
    wait("a" + std::to_string(i), 100, 1);
  }
  EXPECT_EQ(granted.size(), 6U);
  EXPECT_TRUE(memory->try_acquire({client_of("a"), 2}, 100));
}

}  // namespace
}  // namespace quorate::rpc
