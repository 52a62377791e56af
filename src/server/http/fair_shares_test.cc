#include "server/http/fair_shares.h"

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <string>

namespace quorate::http {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class FairSharesTest : public ::testing::Test {
 protected:
  // A connection whose client always has more input. Each part of it takes 100 microseconds.
  struct BusyConnection final : MeteredConnection {
    explicit BusyConnection(FairSharesTest& of) : test(of) {}
    ~BusyConnection() override { test.shares.remove(*this); }
    void resume() override {
      ++resumed;
      if (sends) {
        process();
      }
    }
    void close() override {
      is_closed = true;
      test.shares.remove(*this);
    }
    void process() {
      test.now += Duration{100};
      test.shares.charge(*this, test.now, Duration{100}, 0);
      ++parts;
    }
    using MeteredConnection::is_waiting;

    FairSharesTest& test;
    bool sends = false;
    bool is_closed = false;
    int resumed = 0;
    int parts = 0;
  };

  BusyConnection& connect(const std::string& address) {
    shares.add(connections.emplace_back(*this), address + ":" + std::to_string(connections.size()));
    return connections.back();
  }
  BusyConnection& send_from(const std::string& address, const std::string& user = {}) {
    BusyConnection& connection = connect(address);
    shares.identify(connection, user);
    connection.sends = true;
    return connection;
  }
  void run_for(Duration time) {
    for (const Instant end = now + time; now < end; now += Duration{10}) {
      for (BusyConnection& each : connections) {
        if (each.sends && !each.is_waiting() && shares.admit_input(each, now)) {
          each.process();
        }
      }
      shares.run([this] { return now; });
    }
  }

  HttpOptions options;
  FairShares shares{options, 200};
  Instant now{seconds{100}};
  std::deque<BusyConnection> connections;
};

TEST_F(FairSharesTest, TheOnlyClientNeverWaits) {
  const BusyConnection& only = send_from("a");
  send_from("a");
  run_for(seconds{1});
  EXPECT_EQ(only.resumed, 0);
}

TEST_F(FairSharesTest, AClientWithManyConnectionsGetsNoMoreTimeThanAClientWithOne) {
  const BusyConnection& single = send_from("a");
  for (int i = 0; i < 100; ++i) {
    send_from("b");
  }
  run_for(seconds{2});
  int parts = 0;
  for (const BusyConnection& each : connections) {
    parts += &each == &single ? 0 : each.parts;
    EXPECT_GT(each.parts, 10) << "the connections of a client take turns";
  }
  EXPECT_NEAR(parts, single.parts, single.parts / 10);
  EXPECT_LT(parts * Duration{100}, milliseconds{500});
}

TEST_F(FairSharesTest, UsersAtTheSameAddressAreDifferentClients) {
  const BusyConnection& alice = send_from("a", "alice");
  run_for(seconds{1});
  EXPECT_EQ(alice.resumed, 0);
  send_from("a", "bob").sends = false;
  run_for(seconds{1});
  EXPECT_GT(alice.resumed, 0);
}

TEST_F(FairSharesTest, AClientGetsAllTheTimeSoonAfterTheOthersHaveLeft) {
  BusyConnection& other = send_from("b");
  other.sends = false;
  other.close();
  const BusyConnection& busy = send_from("a");
  run_for(seconds{5});
  EXPECT_GT(busy.resumed, 0) << "a client with short connections also has a share";
  run_for(seconds{16});
  const int resumed = busy.resumed;
  run_for(seconds{1});
  EXPECT_EQ(busy.resumed, resumed);
}

TEST_F(FairSharesTest, AnAddressBeginsALimitedNumberOfHandshakesPerSecond) {
  options.handshakes_a_second = 100;
  int begun = 0;
  for (int i = 0; i < 190; ++i) {
    begun += shares.admit_handshake(connect("a"), now) ? 1 : 0;
  }
  EXPECT_EQ(begun, 21);
  EXPECT_TRUE(shares.admit_handshake(connect("b"), now));
  run_for(milliseconds{1005});
  for (const BusyConnection& each : connections) {
    begun += each.resumed;
  }
  EXPECT_EQ(begun, 121);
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

}  // namespace
}  // namespace quorate::http
