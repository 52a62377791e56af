#include "server/http/fair_shares.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <string>
#include <vector>

namespace quorate::http {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class FairSharesTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kConnections = 200;
  static constexpr std::size_t kMemory = 1'200'000;  // of the authenticated connections
  static constexpr std::size_t kUnauthenticatedMemory = 400'000;

  // A connection whose client always has more input, if `sends` is set.
  struct TestConnection final : MeteredConnection {
    explicit TestConnection(FairSharesTest& of) : test(of) {}
    ~TestConnection() override { test.shares.remove(*this); }
    bool take_turn() override {
      ++turns;
      test.now += sends ? turn_takes : Duration{0};
      test.shares.set_awaits_tls_thread(*this, needs_tls_thread);
      return sends;
    }
    void cut_off(rpc::CutOff /*why*/) override {
      is_closed = true;
      test.shares.remove(*this);
    }

    FairSharesTest& test;
    Duration turn_takes{100};
    bool sends = false;
    bool needs_tls_thread = false;
    bool is_closed = false;
    int turns = 0;
  };

  // Adds an unauthenticated connection.
  TestConnection& accept(const std::string& address, std::size_t buffers = 0,
                         bool uses_tls = false) {
    TestConnection& connection = connections.emplace_back(*this);
    shares.add(connection, address + ":" + std::to_string(connections.size()), uses_tls);
    shares.set_buffers(connection, buffers);
    return connection;
  }
  TestConnection& log_in(const std::string& address = "a", std::size_t buffers = 0) {
    TestConnection& connection = accept(address);
    shares.authenticate(connection);
    shares.set_buffers(connection, buffers);
    return connection;
  }
  TestConnection& keep_busy(TestConnection& connection) {
    connection.sends = true;
    shares.request_turn(connection);
    return connection;
  }
  TestConnection& send_client_hello() {
    TestConnection& connection = accept("a", 0, /*uses_tls=*/true);
    connection.needs_tls_thread = true;
    shares.request_turn(connection);
    return connection;
  }
  void run_for(Duration time) {
    for (const Instant end = now + time; now < end;) {
      const Instant next = shares.run([this] { return now; });
      now = std::max(now, std::min(next, end));
    }
  }
  // Adds requests of 10 kB until one is refused. Returns their number.
  int fill_with_requests(const TestConnection& connection) {
    int count = 0;
    while (auto ticket = shares.admit_request(connection, 10'000 - kRequestOverhead)) {
      tickets.push_back(std::move(ticket));
      ++count;
    }
    return count;
  }
  [[nodiscard]] std::size_t open_connections() const {
    return static_cast<std::size_t>(
        std::ranges::count(connections, false, &TestConnection::is_closed));
  }
  static HttpOptions small_queues() {
    HttpOptions options;
    options.pause_at_pending_bytes = 100'000;
    options.max_pending_bytes = 300'000;
    options.max_write_bytes = 100'000;
    return options;
  }

  const HttpOptions options = small_queues();
  rpc::MessageMemory messages;
  FairShares shares{options, {kConnections, kMemory}, &messages};
  Instant now{seconds{100}};
  std::deque<TestConnection> connections;
  std::vector<rpc::RequestTicket> tickets;
};

// ---- Time

TEST_F(FairSharesTest, ABusyConnectionGetsAllTheTimeBesideIdleOnes) {
  shares.request_turn(log_in());
  const TestConnection& busy = keep_busy(log_in());
  run_for(seconds{1});
  EXPECT_EQ(busy.turns, 10'000);
}

TEST_F(FairSharesTest, AFloodLetsOtherActorsRun) {
  const TestConnection& busy = keep_busy(log_in());
  shares.run([this] { return now; });
  EXPECT_EQ(busy.turns, 5);
}

TEST_F(FairSharesTest, BusyConnectionsGetEqualTimeWhateverTheirAddress) {
  for (int i = 0; i < 100; ++i) {
    keep_busy(log_in(i == 0 ? "a" : "b"));
  }
  run_for(seconds{1});
  for (const TestConnection& each : connections) {
    EXPECT_EQ(each.turns, 100);
  }
}

TEST_F(FairSharesTest, AConnectionWithExpensiveInputGetsNoMoreTimeThanOthers) {
  keep_busy(log_in()).turn_takes = milliseconds{10};
  const TestConnection& cheap = keep_busy(log_in());
  run_for(seconds{1});
  EXPECT_NEAR(cheap.turns, 5000, 100);
}

TEST_F(FairSharesTest, AnIdleConnectionSavesUpNoTime) {
  keep_busy(log_in());
  TestConnection& late = log_in();
  run_for(seconds{5});
  keep_busy(late);
  run_for(seconds{1});
  EXPECT_NEAR(late.turns, 5000, 2);
}

TEST_F(FairSharesTest, AllUnauthenticatedConnectionsTogetherGetHalfOfTheTime) {
  const TestConnection& authenticated = keep_busy(log_in());
  run_for(seconds{1});
  for (int i = 0; i < 100; ++i) {
    keep_busy(accept(std::to_string(i)));
  }
  run_for(seconds{1});
  EXPECT_NEAR(authenticated.turns, 15'000, 2);
}

TEST_F(FairSharesTest, AConnectionThatAuthenticatesDuringAFloodKeepsItsTurnAndOwesNoTime) {
  keep_busy(accept("b"));
  run_for(seconds{5});
  keep_busy(log_in());
  TestConnection& late = keep_busy(accept("a"));
  shares.authenticate(late);
  run_for(seconds{1});
  EXPECT_NEAR(late.turns, 2500, 2);
}

TEST_F(FairSharesTest, AHandshakeBeginsOnlyWhileFewStepsAwaitTheTlsThread) {
  for (int i = 0; i < 100; ++i) {
    send_client_hello();
  }
  const auto begun = [this] {
    run_for(milliseconds{1});
    return 100 - std::ranges::count(connections, 0, &TestConnection::turns);
  };
  EXPECT_EQ(begun(), 32);
  connections[0].needs_tls_thread = false;
  shares.request_turn(connections[0]);
  connections[1].cut_off(rpc::CutOff::kTimeout);
  EXPECT_EQ(begun(), 34);
}

// ---- Pending requests

TEST_F(FairSharesTest, AConnectionWithManyPendingRequestsPausesUntilTheyEnd) {
  const TestConnection& busy = keep_busy(log_in());
  auto ticket = shares.admit_request(busy, options.pause_at_pending_bytes);
  run_for(seconds{1});
  EXPECT_EQ(busy.turns, 100);
  ticket.reset();
  run_for(seconds{1});
  EXPECT_GE(busy.turns, 10'000);
}

TEST_F(FairSharesTest, PendingRequestsHaveALimitPerConnectionAndPerGroupAndAFiniteReserve) {
  EXPECT_EQ(fill_with_requests(log_in()), 30);
  EXPECT_EQ(fill_with_requests(log_in()), 10);
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(fill_with_requests(log_in()), 2);
  }
  EXPECT_EQ(fill_with_requests(log_in()), 0);
}

TEST_F(FairSharesTest, RequestsStayPendingAfterTheirConnectionIsClosed) {
  TestConnection& first = log_in();
  auto ticket = shares.admit_request(first, kMemory / 2);
  first.cut_off(rpc::CutOff::kTimeout);
  EXPECT_FALSE(shares.admit_request(log_in(), 1));
  ticket.reset();
  EXPECT_TRUE(shares.admit_request(log_in(), 1));
}

TEST_F(FairSharesTest, UnauthenticatedRequestsTakeNothingFromAuthenticatedOnes) {
  TestConnection& anonymous = accept("a");
  while (auto ticket = shares.admit_write(anonymous, {10'000 - kRequestOverhead})) {
    tickets.push_back(std::move(ticket));
  }
  EXPECT_EQ(tickets.size(), 5U);
  EXPECT_FALSE(shares.admit_write(log_in(), {1})->needs_permit);
  EXPECT_EQ(fill_with_requests(log_in()) + fill_with_requests(log_in()), 40);
}

TEST_F(FairSharesTest, AWriteThatCannotWaitIsRefusedBeforeAConnectionIsClosed) {
  TestConnection& writer = log_in();
  tickets.push_back(shares.admit_write(writer, {options.max_write_bytes / 2}));
  EXPECT_TRUE(shares.admit_write(writer, {1})->needs_permit);
  shares.set_buffers(writer, kMemory / 4 * 3);
  EXPECT_FALSE(shares.admit_write(writer, {1}));
  EXPECT_TRUE(shares.admit_write(writer, {.bytes = 1, .has_permit = true}));
  tickets.clear();
  EXPECT_TRUE(shares.admit_write(writer, {1}));
}

// ---- Connections

TEST_F(FairSharesTest, AFullPortKeepsItsAuthenticatedConnectionsAndNamesTheTopAddress) {
  while (!shares.is_full()) {
    log_in(connections.size() % 4 == 0 ? "a" : "b");
  }
  EXPECT_TRUE(accept("c").is_closed);
  EXPECT_EQ(open_connections(), kConnections);
  const rpc::FullPort port = shares.describe_full_port();
  EXPECT_EQ(port.top_address, "b");
  EXPECT_EQ(port.top_connections, 150U);
}

TEST_F(FairSharesTest, SilentConnectionsDoNotBlockAFullPort) {
  while (!shares.is_full()) {
    accept(std::to_string(connections.size()));
  }
  EXPECT_FALSE(accept("a").is_closed);
  EXPECT_TRUE(connections.front().is_closed);
}

TEST_F(FairSharesTest, AFloodFromOneAddressDisplacesOnlyItsOwnOldestConnections) {
  const TestConnection& established = log_in("a", kMemory);
  const TestConnection& newcomer = accept("b", 8000);
  for (const std::size_t buffers : {8000U, 1U}) {  // the memory limit, then the connection limit
    for (int i = 0; i < 300; ++i) {
      EXPECT_FALSE(accept("a", buffers).is_closed);
    }
    EXPECT_EQ(open_connections(), buffers == 1 ? kConnections : 1 + kUnauthenticatedMemory / 8000);
  }
  EXPECT_FALSE(established.is_closed || newcomer.is_closed);
}

TEST_F(FairSharesTest, AFloodFromManyAddressesDisplacesItsOldConnectionsButNoIdleOne) {
  const TestConnection& idle = accept("a");
  for (int i = 0; i < 100; ++i) {
    accept(std::to_string(i), 8000);
  }
  const std::array newcomers{&accept("a", 16'000), &accept("a", 16'000)};
  for (int i = 100; i < 103; ++i) {
    accept(std::to_string(i), 8000);
  }
  EXPECT_FALSE(idle.is_closed || newcomers[0]->is_closed || newcomers[1]->is_closed);
}

// ---- Memory

TEST_F(FairSharesTest, AboveTheLimitTheLargestAuthenticatedConnectionIsClosed) {
  const TestConnection& unauthenticated = accept("a", kUnauthenticatedMemory);
  const TestConnection& large = log_in("a", 450'000);
  const TestConnection& medium = log_in("b", 400'000);
  TestConnection& small = log_in("b", 350'000);
  EXPECT_FALSE(large.is_closed);
  tickets.push_back(shares.admit_request(small, 1));  // pending reads share the account
  shares.set_buffers(small, 350'000);
  EXPECT_TRUE(large.is_closed);
  EXPECT_FALSE(medium.is_closed || small.is_closed || unauthenticated.is_closed);
}

TEST_F(FairSharesTest, InputAndSmallResponsesWaitLongBeforeAConnectionIsClosed) {
  accept("b", kUnauthenticatedMemory);
  TestConnection& slow = log_in("a", kMemory / 4);
  EXPECT_EQ(messages.room(SIZE_MAX, 1), SIZE_MAX);
  EXPECT_TRUE(shares.may_read_ahead(slow, 0));
  shares.set_buffers(slow, kMemory / 4 + 1);
  EXPECT_EQ(messages.room(SIZE_MAX, 1), messages.limits().small_bytes);
  EXPECT_FALSE(shares.may_read_ahead(slow, 0));
  shares.remove(slow);
  EXPECT_EQ(messages.room(SIZE_MAX, 1), SIZE_MAX);
}

TEST_F(FairSharesTest, TheBuffersOfAConnectionMoveWithItToTheOtherAccount) {
  accept("a", 100);
  shares.authenticate(accept("a", 20));
  rpc::PortUsage usage;
  shares.publish(usage);
  EXPECT_EQ(usage.unauthenticated.memory, 100U);
  EXPECT_EQ(usage.authenticated.memory, 20U);
  EXPECT_EQ(usage.authenticated.connections, 1U);
}

}  // namespace
}  // namespace quorate::http
