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

ConnectionId connection_of(const std::string& name) {
  return static_cast<ConnectionId>(name.front());
}

class MemoryQueueTest : public ::testing::Test {
 protected:
  void TearDown() override {
    huge.reset();
    receive_all();
  }
  // Queues a message. The first letter of its name stands for the connection.
  MemoryQueue::Withdraw wait(const std::string& name, std::size_t bytes = 1000,
                             AddressHash address = 0) {
    return memory->acquire({connection_of(name), address}, bytes, [this, name](Permit permit) {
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
  EXPECT_FALSE(memory->try_acquire({1}, 251));
  EXPECT_TRUE(memory->try_acquire({1}, 250));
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
  for (const char* name : {"a1", "a2", "a3", "a4", "a5", "a6"}) {
    wait(name, 100);
  }
  EXPECT_THAT(granted, ElementsAre("a1", "a2"));
  receive("a1");
  huge.reset();
  EXPECT_THAT(granted, ElementsAre("a1", "a2", "a3", "a0"));
}

TEST_F(MemoryQueueTest, AFrozenConnectionLeavesRoomForTheOthers) {
  huge.reset();
  for (int i = 0; i < 10; ++i) {
    wait("a" + std::to_string(i), 100);
  }
  EXPECT_EQ(granted.size(), 6U);
  EXPECT_EQ(memory->granted(), 600U);
  EXPECT_EQ(permits.at("a0")->demand(connection_of("a")), GrantedMemory::Demand::kOwnConnection);
  EXPECT_EQ(memory->try_acquire({connection_of("b")}, 100)->demand(connection_of("b")),
            GrantedMemory::Demand::kNobody);
  wait("b1", 400);
  EXPECT_EQ(granted.back(), "b1");
  receive("a0");
  EXPECT_EQ(granted.back(), "a6");
}

TEST_F(MemoryQueueTest, OneAddressMayUseAllOfTheMemoryButMustThenKeepTheMinimumRate) {
  huge.reset();
  for (const char* name : {"a1", "b1", "c1", "d1"}) {
    wait(name, 250);
  }
  EXPECT_EQ(memory->granted(), 1000U);
  EXPECT_FALSE(permits.at("a1")->is_too_slow(connection_of("a"), 1));
  wait("e1", 250);
  EXPECT_TRUE(permits.at("a1")->is_too_slow(connection_of("a"), 1));
}

TEST_F(MemoryQueueTest, AWatcherThatSharesAPermitMustNotHoldUpItsOwner) {
  huge.reset();
  wait("a1", 600);
  EXPECT_FALSE(permits.at("a1")->is_too_slow(connection_of("b"), 1));
  wait("a2", 100);
  EXPECT_FALSE(permits.at("a1")->is_too_slow(connection_of("a"), 1));
  EXPECT_TRUE(permits.at("a1")->is_too_slow(connection_of("b"), 1));
}

TEST_F(MemoryQueueTest, ASteadyStreamOfSmallerMessagesDoesNotStarveALargeOne) {
  wait("a1");
  wait("b0", 400);
  wait("c0", 400);
  huge.reset();
  for (int i = 1; i < 20 && !permits.contains("a1"); ++i) {
    const std::string oldest = permits.begin()->first;
    wait(oldest.substr(0, 1) + std::to_string(i), 400);
    receive(oldest);
  }
  EXPECT_TRUE(permits.contains("a1"));
}

TEST_F(MemoryQueueTest, CallsThatShareAMessageShareItsJson) {
  huge->resize(100);
  const Bytes message = Bytes::copy_of(std::string(100, 'm'));
  int conversions = 0;
  const auto convert = [&conversions] {
    ++conversions;
    return Bytes::copy_of(std::string(150, 'j'));
  };
  huge->json_of(message, convert);
  EXPECT_EQ(huge->json_of(message, convert).size(), 150U);
  EXPECT_EQ(conversions, 1);
  EXPECT_EQ(memory->granted(), 250U);
}

TEST_F(MemoryQueueTest, TheConnectionsTakeTurns) {
  for (const char* name : {"a1", "a2", "a3", "b1", "b2"}) {
    wait(name);
  }
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("a1", "b1", "a2", "b2", "a3"));
}

TEST_F(MemoryQueueTest, MessagesOvertakeInTheOrderOfTheirArrival) {
  wait("c1", 260);
  for (const char* name : {"b1", "a1", "b2"}) {
    wait(name, 250);
  }
  receive("b1");
  EXPECT_THAT(granted, ElementsAre("b1", "a1"));
}

TEST_F(MemoryQueueTest, TheConnectionsOfASlowHostLetTheOthersGoFirst) {
  constexpr AddressHash kSlowHost = 7;
  for (const char* name : {"a1", "b1", "c1"}) {
    wait(name, 1000, kSlowHost);
  }
  wait("d1");
  memory->postpone(kSlowHost);
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("d1", "a1", "b1", "c1"));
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
  wait("a1", 400);
  wait("a2", 700);
  EXPECT_FALSE(permits.at("a1")->is_too_slow(connection_of("a"), 1));
  wait("b1", 700);
  EXPECT_TRUE(permits.at("a1")->is_too_slow(connection_of("a"), 40));
  EXPECT_FALSE(permits.at("a1")->is_too_slow(connection_of("a"), 41));
}

}  // namespace
}  // namespace quorate::rpc
