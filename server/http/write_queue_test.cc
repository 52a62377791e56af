#include "server/http/write_queue.h"

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <vector>

namespace quorate::http {
namespace {

// A model of a member, whose event loop and store each handle a certain number of writes.
class WriteQueueTest : public ::testing::Test {
 protected:
  struct PerMillisecond {
    int arrivals = 0;
    int loop = 0;
    int store = 0;
  };
  struct Input {
    PendingTotals* client = nullptr;
    ArrivedWrite write;
  };

  void run(int duration_ms, PerMillisecond rates) {
    answered = refused = 0;
    for (int ms = 0; ms < duration_ms; ++ms, now += std::chrono::milliseconds{1}) {
      for (int i = 0; i < rates.arrivals; ++i) {
        PendingTotals& client = busy_clients[arrivals++ % busy_clients.size()];
        input.push_back({&client, {1500, queue.accepted(client)}});
      }
      for (int accepted = 0; accepted < rates.loop && !input.empty(); input.pop_front()) {
        if (auto ticket = queue.admit(*input.front().client, input.front().write, now)) {
          tickets.push_back(ticket);
          ++accepted;
        } else {
          ++refused;
        }
      }
      if (input.empty()) {
        queue.on_input_drained();
      }
      for (int i = 0; i < rates.store && !tickets.empty(); ++i, ++answered) {
        tickets.pop_front();
      }
    }
  }
  bool admits_another_client() {
    return queue.admit(other_client, {1, queue.accepted(other_client)}, now) != nullptr;
  }

  HttpOptions options;
  WriteQueue queue{options};
  std::vector<PendingTotals> busy_clients{1};  // they send in turn
  PendingTotals other_client;
  Instant now = instant(1);
  std::deque<Input> input;
  std::size_t arrivals = 0;
  std::deque<rpc::RequestTicket> tickets;
  int answered = 0;
  int refused = 0;
};

TEST_F(WriteQueueTest, AtTwiceTheCapacityTheQueueIsBoundedAndTheThroughputRemains) {
  for (const PerMillisecond rates : {PerMillisecond{20, 100, 10}, PerMillisecond{20, 10, 100}}) {
    run(3000, rates);
    run(2000, rates);
    EXPECT_EQ(answered, 20'000);
    EXPECT_NEAR(refused, 20'000, 2000);
    EXPECT_LE(tickets.size(), options.max_queued_writes);
    EXPECT_LE(input.size(), 2 * options.max_queued_writes);
    EXPECT_TRUE(admits_another_client());
    run(1000, {0, 100, 100});
  }
}

TEST_F(WriteQueueTest, ABusyClientCannotDisplaceOneThatSendsLittle) {
  run(2000, {10, 10, 0});
  EXPECT_GT(refused, 0);
  EXPECT_TRUE(admits_another_client());
}

// A connection that was charged for a slow turn waits while all busy connections use as much time.
TEST_F(WriteQueueTest, AClientWithFewWritesIsServedHoweverLongItWaitsForItsTurn) {
  run(3000, {20, 10, 100});
  const AcceptedWrites arrival = queue.accepted(other_client);
  run(500, {20, 10, 100});
  ASSERT_GT(refused, 0);
  ASSERT_GT(queue.accepted(other_client).of_port - arrival.of_port, options.max_queued_writes);
  std::size_t admitted = 0;
  while (admitted < options.max_queued_writes && queue.admit(other_client, {1, arrival}, now)) {
    ++admitted;
  }
  EXPECT_EQ(admitted, options.max_queued_writes / 100);
}

TEST_F(WriteQueueTest, ManyBusyConnectionsDoNotLengthenTheQueue) {
  busy_clients.resize(100);
  run(10'000, {20, 10, 100});
  EXPECT_GT(refused, 0);
  EXPECT_LE(input.size(), 2 * options.max_queued_writes);
}

TEST_F(WriteQueueTest, NoRateIsRefusedWhileTheQueueIsShort) {
  run(1500, {200, 200, 200});
  EXPECT_EQ(refused, 0);
}

TEST_F(WriteQueueTest, RepeatedBurstsAreAccepted) {
  for (int burst = 0; burst < 5; ++burst) {
    run(1, {9000, 0, 0});
    run(900, {0, 20, 10});
    EXPECT_EQ(answered, 9000);
  }
}

TEST_F(WriteQueueTest, WritesWithoutAPermitUseHalfOfTheMemoryAndThenNeedOne) {
  const auto needs_permit = [this](bool has_permit) {
    return queue.admit(other_client, {1, queue.accepted(other_client), has_permit}, now)
        ->needs_permit;
  };
  const auto with_permit = queue.admit(busy_clients[0], {options.max_write_bytes, {}, true}, now);
  EXPECT_FALSE(needs_permit(false));
  auto without_permit = queue.admit(busy_clients[0], {options.max_write_bytes / 2}, now);
  const auto waiting = queue.admit(busy_clients[0], {options.max_write_bytes / 2}, now);
  EXPECT_TRUE(needs_permit(false));
  EXPECT_FALSE(needs_permit(true));
  without_permit.reset();
  EXPECT_FALSE(needs_permit(false));
}

}  // namespace
}  // namespace quorate::http
