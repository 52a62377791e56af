#include "server/http/fair_shares.h"

#include <gtest/gtest.h>

#include <algorithm>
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
    void close() override {
      is_closed = true;
      test.shares.remove(*this);
    }

    FairSharesTest& test;
    Duration turn_takes{100};
    bool sends = false;
    bool is_closed = false;
    int turns = 0;
  };

  BusyConnection& connect(const std::string& address) {
    shares.add(connections.emplace_back(*this), address + ":" + std::to_string(connections.size()));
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
  const std::shared_ptr<rpc::ResponseMemory> memory = std::make_shared<rpc::ResponseMemory>(
      rpc::ResponseLimits{.memory_with_index = std::uint64_t{1} << 30U});
  rpc::ResponseMemory& responses = *memory;
  FairShares shares{options, 200, responses};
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
  first.close();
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
  options.max_connection_memory = 100;
  BusyConnection& small = connect("a");
  BusyConnection& medium = connect("a");
  BusyConnection& large = connect("b");
  shares.set_memory(small, 25);
  shares.set_memory(medium, 35);
  shares.set_memory(large, 40);
  EXPECT_FALSE(medium.is_closed);
  shares.set_memory(large, 45);
  EXPECT_TRUE(medium.is_closed);
  EXPECT_FALSE(small.is_closed || large.is_closed);
}

TEST_F(FairSharesTest, ConnectionsKeepAQuarterOfTheirMemoryIfTheIndexAndResponsesNeedTheRest) {
  options.max_connection_memory = 100;
  BusyConnection& small = connect("a");
  BusyConnection& large = connect("b");
  responses.set_index_bytes(responses.limits().memory_with_index);
  shares.set_memory(large, 20);
  shares.set_memory(small, 5);
  EXPECT_FALSE(large.is_closed);
  shares.set_memory(small, 6);
  EXPECT_TRUE(large.is_closed);
  EXPECT_FALSE(small.is_closed);
}

TEST_F(FairSharesTest, AnOrdinaryListDoesNotPayForStalledWatchesWhileTheIndexIsFull) {
  options.max_connection_memory = 100;
  BusyConnection& listing = connect("a");
  BusyConnection& stalled = connect("b");
  responses.set_index_bytes(responses.limits().memory_with_index);
  const rpc::Permit permit = responses.try_acquire(shares.admit_request(listing, 1)->client, 75);
  shares.set_memory(stalled, 30);
  EXPECT_TRUE(stalled.is_closed);
  EXPECT_FALSE(listing.is_closed);
}

TEST_F(FairSharesTest, TheClientWhoseLargeResponseTakesTheMemoryLosesItsConnection) {
  options.max_connection_memory = 100;
  BusyConnection& frozen = connect("a");
  BusyConnection& honest = connect("b");
  const rpc::Permit permit = responses.try_acquire(shares.admit_request(frozen, 1)->client,
                                                   responses.limits().memory_with_index);
  shares.set_memory(honest, 50);
  EXPECT_TRUE(frozen.is_closed);
  EXPECT_FALSE(honest.is_closed);
}

}  // namespace
}  // namespace quorate::http
