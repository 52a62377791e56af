#include "server/http/fair_shares.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <string>

namespace quorate::http {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class FairSharesTest : public ::testing::Test {
 protected:
  // A connection whose client always has more input, if `sends` is set.
  struct BusyConnection final : MeteredConnection {
    explicit BusyConnection(FairSharesTest& of) : test(of) {}
    ~BusyConnection() override { test.shares.remove(*this); }
    void take_turn() override {
      ++turns;
      if (sends) {
        test.now += turn_takes;
        test.shares.request_turn(*this);
      }
    }
    void cut_off(rpc::CutOff /*why*/) override {
      is_closed = true;
      test.shares.remove(*this);
    }

    FairSharesTest& test;
    Duration turn_takes{100};
    bool sends = false;
    bool is_closed = false;
    int turns = 0;
  };

  // Adds a connection that has sent no request.
  BusyConnection& accept(const std::string& address, std::size_t memory = 0) {
    shares.add(connections.emplace_back(*this), address + ":" + std::to_string(connections.size()));
    shares.set_memory(connections.back(), {.fixed = memory});
    return connections.back();
  }
  BusyConnection& connect(const std::string& address, std::size_t memory = 0) {
    shares.on_request(accept(address, memory));
    return connections.back();
  }
  BusyConnection& send_from(const std::string& address, const std::string& user = {}) {
    BusyConnection& connection = connect(address);
    shares.identify(connection, user);
    connection.sends = true;
    shares.request_turn(connection);
    return connection;
  }
  void run_for(Duration time) {
    for (const Instant end = now + time; now < end;) {
      const Instant next = shares.run([this] { return now; });
      now = std::max(now, std::min(next, end));
    }
  }

  HttpOptions options;
  rpc::MessageMemory messages;
  FairShares shares{options, {.connections = 200, .memory = 1000}, &messages};
  Instant now{seconds{100}};
  std::deque<BusyConnection> connections;
};

TEST_F(FairSharesTest, ABusyClientGetsAllTheTimeBesideIdleClients) {
  send_from("b").sends = false;
  const BusyConnection& busy = send_from("a");
  run_for(seconds{1});
  EXPECT_EQ(busy.turns, 10'000);
}

TEST_F(FairSharesTest, AFloodLetsOtherActorsRun) {
  const BusyConnection& busy = send_from("a");
  shares.run([this] { return now; });
  EXPECT_EQ(busy.turns, 5);
}

TEST_F(FairSharesTest, AClientWithManyConnectionsGetsNoMoreTimeThanAClientWithOne) {
  const BusyConnection& single = send_from("a", "alice");
  for (int i = 0; i < 100; ++i) {
    send_from("a", "bob");
  }
  run_for(seconds{1});
  for (const BusyConnection& each : connections) {
    EXPECT_EQ(each.turns, &each == &single ? 5000 : 50);
  }
}

TEST_F(FairSharesTest, AClientWithExpensiveInputGetsNoMoreTimeThanOthers) {
  send_from("a").turn_takes = milliseconds{10};
  const BusyConnection& cheap = send_from("b");
  run_for(seconds{1});
  EXPECT_NEAR(cheap.turns, 5000, 100);
}

TEST_F(FairSharesTest, AnIdleClientSavesUpNoTime) {
  send_from("a");
  send_from("b").sends = false;
  run_for(seconds{5});
  const BusyConnection& late = send_from("b");
  run_for(seconds{1});
  EXPECT_NEAR(late.turns, 5000, 2);
}

TEST_F(FairSharesTest, AClientWithManyPendingRequestsPausesUntilTheyEnd) {
  const BusyConnection& busy = send_from("a");
  auto ticket = shares.admit_request(busy, options.pause_at_pending_bytes);
  run_for(seconds{1});
  EXPECT_EQ(busy.turns, 100);
  ticket.reset();
  run_for(seconds{1});
  EXPECT_GE(busy.turns, 10'000);
}

TEST_F(FairSharesTest, RequestsStayPendingAfterTheirConnectionIsClosed) {
  BusyConnection& first = connect("a");
  auto ticket = shares.admit_request(first, options.max_pending_bytes);
  first.cut_off(rpc::CutOff::kTimeout);
  run_for(seconds{60});
  EXPECT_FALSE(shares.admit_request(connect("a"), 1));
  EXPECT_TRUE(shares.admit_request(connect("b"), 1));
  ticket.reset();
  EXPECT_TRUE(shares.admit_request(connect("a"), 1));
}

TEST_F(FairSharesTest, AnAddressBeginsALimitedNumberOfHandshakesPerSecond) {
  options.handshakes_a_second = 100;
  for (int i = 0; i < 190; ++i) {
    BusyConnection& connection = connect(i < 189 ? "a" : "b");
    shares.begin_handshake(connection, now);
    shares.request_turn(connection);
  }
  run_for(milliseconds{1});
  EXPECT_EQ(connections.back().turns, 1);
  EXPECT_EQ(std::ranges::count(connections, 1, &BusyConnection::turns), 22);
  run_for(seconds{1});
  EXPECT_EQ(std::ranges::count(connections, 1, &BusyConnection::turns), 122);
}

TEST_F(FairSharesTest, AtTheLimitTheClientWithTheMostConnectionsLosesOne) {
  const BusyConnection& modest = connect("a");
  while (shares.make_room_for("b:1")) {
    connect("b");
  }
  EXPECT_EQ(connections.size(), 200U);
  EXPECT_TRUE(shares.make_room_for("a:1"));
  EXPECT_TRUE(connections.back().is_closed);
  EXPECT_FALSE(modest.is_closed);
}

TEST_F(FairSharesTest, AtTheLimitTheClientWithTheMostMemoryLosesItsLargestConnection) {
  BusyConnection& small = connect("a");
  BusyConnection& medium = connect("a");
  BusyConnection& large = connect("b");
  shares.set_memory(small, {.buffers = 250});
  shares.set_memory(medium, {.buffers = 350});
  shares.set_memory(large, {.buffers = 400});
  EXPECT_FALSE(medium.is_closed || shares.may_wait(small));
  EXPECT_TRUE(shares.may_wait(large));
  shares.set_memory(large, {.buffers = 450});
  EXPECT_TRUE(medium.is_closed);
  EXPECT_FALSE(small.is_closed || large.is_closed);
}

TEST_F(FairSharesTest, SmallResponsesWaitEarlierLongBeforeAConnectionIsClosed) {
  BusyConnection& slow = connect("a", 200);
  shares.set_memory(slow, {.fixed = 200, .buffers = 250});
  EXPECT_EQ(messages.room(SIZE_MAX, 1), SIZE_MAX);
  shares.set_memory(slow, {.fixed = 200, .buffers = 251});
  EXPECT_EQ(messages.room(SIZE_MAX, 1), messages.limits().small_bytes);
  shares.remove(slow);
  EXPECT_EQ(messages.room(SIZE_MAX, 1), SIZE_MAX);
}

TEST_F(FairSharesTest, ManyClientsTogetherHaveALimitForPendingRequests) {
  options.max_pending_bytes = 100'000;
  std::vector<rpc::RequestTicket> tickets;
  for (int i = 0; i < 10; ++i) {
    const BusyConnection& connection = connect(std::to_string(i));
    while (auto ticket = shares.admit_request(connection, 19'000)) {
      tickets.push_back(std::move(ticket));
    }
  }
  EXPECT_EQ(tickets.size(), 2 * 5 + 8U) << "each further client gets only one request";
}

TEST_F(FairSharesTest, AFloodFromManyAddressesDisplacesItsOldConnections) {
  for (int i = 0; i < 100; ++i) {
    accept(std::to_string(i), 5);
  }
  const std::array honest{&accept("a", 10), &accept("a", 10)};
  for (int i = 100; i < 103; ++i) {
    accept(std::to_string(i), 5);
  }
  EXPECT_FALSE(honest[0]->is_closed || honest[1]->is_closed);
}

TEST_F(FairSharesTest, IdleConnectionsFillThePortWithHalfOfItsMemory) {
  while (shares.make_room_for("a:1")) {
    connect("a", 100);
  }
  EXPECT_EQ(connections.size(), 5U);
}

TEST_F(FairSharesTest, AFloodOfNewConnectionsDisplacesOnlyItsOwnOldestOnes) {
  const BusyConnection& established = connect("a", 200);
  const BusyConnection& honest = accept("b", 5);
  for (const std::size_t memory : {5U, 1U}) {  // the limit of the memory, and that of the number
    for (int i = 0; i < 300; ++i) {
      ASSERT_TRUE(shares.make_room_for("a:1"));
      EXPECT_FALSE(accept("a", memory).is_closed);
    }
    const auto open = std::ranges::count(connections, false, &BusyConnection::is_closed);
    EXPECT_EQ(open, memory == 1 ? 200 : 51);
  }
  EXPECT_FALSE(established.is_closed || honest.is_closed);
}

}  // namespace
}  // namespace quorate::http
