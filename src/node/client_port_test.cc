#include "node/client_port.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/posix/env.h"
#include "node/node_implementation.h"
#include "quorate/session.h"
#include "tests/support/raw_client.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using ::testing::HasSubstr;

class ClientPortTest : public TypedApiTest {
 protected:
  static constexpr Duration kNoTimeout = std::chrono::hours{1};

  // Opens a port whose node has no groups, and so refuses each request as not ready.
  void open_port(const ClientPortLimits& limits, std::size_t max_clients = 100) {
    NodeOptions options;
    options.client_port.address = address_;
    options.client_port.max_clients = max_clients;
    auto opened = ClientPort::open(port_env_, options, *closed_node_, tls_, limits);
    port_ = std::move(opened.value());
    port_->begin();
  }

  const std::string address_ = "127.0.0.1:" + std::to_string(free_port());
  const std::shared_ptr<NodeImplementation> closed_node_ =
      NodeImplementation::make_closed(std::make_shared<env::PosixEnv>());
  env::PosixEnv port_env_;
  NodeTls tls_{port_env_, [](const std::string&) {}};
  std::unique_ptr<ClientPort> port_;
};

TEST_F(ClientPortTest, ASessionWithALongerLifetimeThanThatOfAClientIsRefused) {
  begin_accounts();
  deposit(0, 1);
  const std::string open = request_frame(Session::open_command(kSessionLifetime.count() + 1));
  EXPECT_THAT(RawClient{client_ports_[0]}.call(open).value().detail, HasSubstr("lifetime"));
}

TEST_F(ClientPortTest, SilentConnectionsAndIncompleteRequestsTimeOutButIdleClientsDoNot) {
  open_port({.receive_timeout = std::chrono::milliseconds{50}});
  std::optional<RawClient> idle;
  wait_until([&] { return idle.emplace(address_).call(request_frame()).has_value(); });
  EXPECT_TRUE(RawClient{address_}.wait_for_close());
  for (const std::size_t size : {std::size_t{1}, net::kFrameHead + 1}) {
    const RawClient slow{address_};
    slow.send(request_frame() + request_frame().substr(0, size));
    EXPECT_TRUE(slow.wait_for_close());
  }
  EXPECT_TRUE(idle->call(request_frame()));
}

TEST_F(ClientPortTest, AtTheMemoryLimitTheLargestIncompleteRequestIsDropped) {
  open_port({.receive_timeout = kNoTimeout, .buffered_bytes = 10'000});
  const std::string request = request_frame(std::string(4000, 'x'));
  const RawClient small{address_};
  for (int round = 0; round < 3; ++round) {  // each round must release its memory
    const RawClient large{address_};
    large.send(request_frame(std::string(7000, 'x')).substr(0, 100));
    small.send(request.substr(0, 100));
    ASSERT_TRUE(large.wait_for_close());
    EXPECT_TRUE(small.call(request.substr(100)));
  }
}

TEST_F(ClientPortTest, UnsentResponsesCountForTheMemoryLimit) {
  open_port({.receive_timeout = kNoTimeout, .buffered_bytes = 30});
  const RawClient client{address_};
  client.send(request_frame());
  EXPECT_TRUE(client.wait_for_close());
}

TEST_F(ClientPortTest, RequestsAreRefusedWhileTheRunningOnesNeedTooMuchMemory) {
  open_port({.receive_timeout = kNoTimeout, .running_bytes = 10'000});
  const RawClient client{address_};
  EXPECT_EQ(client.call(request_frame(std::string(10'000, 'x'))).value().refusal, Refusal::kBusy);
  EXPECT_EQ(client.call(request_frame(std::string(8000, 'x'))).value().refusal, Refusal::kNotReady);
}

TEST_F(ClientPortTest, SilentConnectionsDoNotPushOutAClient) {
  open_port({.receive_timeout = kNoTimeout}, 2);
  const RawClient client{address_};
  ASSERT_TRUE(client.call(request_frame()));
  const RawClient silent{address_};
  const RawClient next{address_};
  ASSERT_TRUE(next.call(request_frame()));
  ASSERT_TRUE(client.call(request_frame()));
  EXPECT_TRUE(silent.wait_for_close());
  // Without a silent connection, the client that has been idle for the longest time is replaced.
  EXPECT_TRUE(RawClient{address_}.call(request_frame()));
  EXPECT_TRUE(next.wait_for_close());
}

TEST(WaitCounts, EachIdentityHasItsOwnLimitsForOneGroupAndForAll) {
  WaitCounts counts;
  std::size_t admitted = 0;
  for (std::uint64_t group = 1; group <= 12; ++group) {
    for (std::size_t i = 0; i <= WaitCounts::kMaxInGroup; ++i) {
      admitted += counts.begin("eve", GroupId{group}).has_value() ? 1U : 0U;
    }
    EXPECT_EQ(admitted, std::min(group * WaitCounts::kMaxInGroup, WaitCounts::kMaxInAllGroups));
  }
  EXPECT_TRUE(counts.begin("ann", kFirstGroup));
  counts.end({"eve", kFirstGroup});
  EXPECT_TRUE(counts.begin("eve", kFirstGroup));
}

struct Fetch {
  std::size_t size = 0;
};
struct Touch {};
struct Blobs {
  using Commands = quorate::Commands<Fetch, Touch>;
  [[nodiscard]] std::string apply(Fetch fetch) const { return std::string(fetch.size, 'x'); }
  void apply(Touch /*command*/) { ++touches; }
  int touches = 0;
};

class ServingPortTest : public TypedApiTest {
 protected:
  ServingPortTest() {
    members_ = {new_member(1)};
    client_ports_ = {new_member(1).address};
    blobs_ = quorate::open<Blobs>(account_options(0)).value();
    EXPECT_TRUE(blobs_->propose(Touch{}).get());
  }
  static std::string fetch(std::size_t size) {
    return encode_command<Blobs>(Fetch{size}).substr(detail::kTimedHeadBytes);
  }

  std::optional<Replicated<Blobs>> blobs_;
};

TEST_F(ServingPortTest, AQueryCannotBeSentAsACommand) {
  const RawClient client{client_ports_[0]};
  auto session =
      Session::from_result(client.call(request_frame(Session::open_command(1000)))->result);
  const Outcome outcome = client.call(request_frame(session->command(fetch(1)).bytes)).value();
  EXPECT_THAT(outcome.detail, HasSubstr("Fetch is a query"));
}

TEST_F(ServingPortTest, QueriesAboveTheLimitForWaitsAreAnsweredAfterOneRead) {
  // No read can end while the state machine is blocked, so all waits are at the port at the same
  // time.
  const Group& group = blobs_->group();
  std::optional<BlockedMachine> blocked{group};
  const Index last = group.status().get()->last;
  auto touched = blobs_->propose(Touch{});
  wait_until([&] { return group.status().get()->committed > last; });
  const RawClient client{client_ports_[0]};
  const std::uint64_t known = digest_of_result(detail::encoding_of(std::string{}));
  constexpr std::size_t kWaits = 3 * WaitCounts::kMaxInGroup;
  for (std::size_t i = 0; i < kWaits; ++i) {
    client.send(request_frame({1, kFirstGroup, ClientRequestKind::kQuery, true, fetch(0), known}));
  }
  ASSERT_EQ(client.call(request_frame()).value().refusal, Refusal::kInvalid);
  blocked.reset();
  std::size_t waited = 0;  // the answer to a wait that has timed out has no position
  for (std::size_t i = 0; i < kWaits; ++i) {
    const Outcome outcome = client.receive().value();
    ASSERT_TRUE(outcome.done() && outcome.result.empty()) << describe(outcome);
    waited += outcome.position.index == Index{} ? 1U : 0U;
  }
  EXPECT_EQ(waited, WaitCounts::kMaxInGroup);
}

TEST_F(ServingPortTest, ABurstOfLargeResultsDoesNotCloseTheConnection) {
  const RawClient client{client_ports_[0]};
  const std::string query =
      request_frame({1, kFirstGroup, ClientRequestKind::kQuery, true, fetch(10'000'000)});
  std::string burst;
  for (int i = 0; i < 12; ++i) {
    burst += query;
  }
  client.send(burst);
  ASSERT_TRUE(blobs_->propose(Touch{}).get());
  for (int i = 0; i < 12; ++i) {
    const auto outcome = client.receive();
    ASSERT_TRUE(outcome);
    EXPECT_TRUE(outcome->done() || outcome->status == OutcomeStatus::kUnknown)
        << describe(*outcome);
  }
  EXPECT_TRUE(client.call(query).value().done());
}

}  // namespace
}  // namespace quorate::testing
