#include "server/grpc/response_memory.h"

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

class ResponseMemoryTest : public ::testing::Test {
 protected:
  void TearDown() override {
    huge.reset();
    receive_all();
  }
  // Queues a response of the client that the first letter of its name stands for.
  ResponseMemory::WaiterNumber wait(const std::string& name, std::size_t bytes = 1000) {
    return memory->acquire(client_of(name), bytes, [this, name](Permit permit) {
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

  std::vector<std::string> slow_clients;
  const std::shared_ptr<ResponseMemory> memory = std::make_shared<ResponseMemory>(
      ResponseLimits{.small_bytes = 10, .large_memory = 1000, .memory_with_index = 5000},
      [this](const std::string& client, std::size_t, std::size_t) {
        slow_clients.push_back(client);
      });
  std::vector<std::string> granted;
  std::map<std::string, Permit> permits;
  Permit huge = memory->try_acquire(0, 4000);
};

TEST_F(ResponseMemoryTest, AQuarterRemainsForSmallerResponses) {
  ASSERT_TRUE(huge);
  EXPECT_FALSE(memory->try_acquire(0, 251));
  EXPECT_TRUE(memory->try_acquire(0, 250));
}

TEST_F(ResponseMemoryTest, AResponseThatFitsOvertakesOnesThatDoNot) {
  wait("a1");
  wait("a2", 100);
  wait("b1", 100);
  EXPECT_THAT(granted, ElementsAre("a2", "b1"));
  EXPECT_EQ(memory->waiting(), 1U);
}

TEST_F(ResponseMemoryTest, SmallResponsesDoNotStarveALargeOne) {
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

TEST_F(ResponseMemoryTest, OneClientCannotTakeAllOfTheMemory) {
  huge.reset();
  for (int i = 0; i < 10; ++i) {
    wait("a" + std::to_string(i), 100);
  }
  EXPECT_EQ(memory->granted_to(client_of("a")), 800U);
  wait("b1", 200);
  EXPECT_EQ(granted.back(), "b1");
  receive("a0");
  EXPECT_EQ(granted.back(), "a8");
}

TEST_F(ResponseMemoryTest, TheClientsTakeTurns) {
  for (const char* name : {"a1", "a2", "a3", "b1", "b2"}) {
    wait(name);
  }
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("a1", "b1", "a2", "b2", "a3"));
}

TEST_F(ResponseMemoryTest, TheClientsAlsoTakeTurnsInOvertaking) {
  wait("c1");
  for (const char* name : {"a1", "a2", "a3", "b1"}) {
    wait(name, 200);
  }
  receive("a1");
  receive(granted.back());
  EXPECT_THAT(granted, testing::Contains("b1"));
}

TEST_F(ResponseMemoryTest, ASlowClientIsReportedAndLetsTheOthersGoFirst) {
  for (const char* name : {"a1", "a2", "b1", "b2", "b3"}) {
    wait(name);
  }
  memory->report_slow_client(client_of("a"), "a", 4000);
  huge.reset();
  receive_all();
  EXPECT_THAT(granted, ElementsAre("b1", "b2", "b3", "a1", "a2"));
  EXPECT_THAT(slow_clients, ElementsAre("a"));
}

TEST_F(ResponseMemoryTest, AResponseThatTurnsOutSmallerReturnsTheRest) {
  wait("a1");
  huge->resize(250);
  EXPECT_THAT(granted, ElementsAre("a1"));
}

TEST_F(ResponseMemoryTest, AWaiterThatHasLeftNeitherCountsNorGetsAPermit) {
  memory->withdraw(client_of("a"), wait("a1"));
  EXPECT_EQ(memory->waiting(), 0U);
  huge.reset();
  EXPECT_THAT(granted, IsEmpty());
}

TEST_F(ResponseMemoryTest, TheIndexAndThePermitsLeaveTheRestUnused) {
  memory->set_index_bytes(600);
  EXPECT_EQ(memory->unused_bytes(), 400U);
  memory->set_index_bytes(1600);
  EXPECT_EQ(memory->unused_bytes(), 0U);
  huge.reset();
  EXPECT_EQ(memory->unused_bytes(), 3400U);
}

}  // namespace
}  // namespace quorate::rpc
