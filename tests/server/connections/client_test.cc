// Tests the gRPC client on real sockets, against the project's own server in the same process.
// server/tools/grpc_client/grpc_session_test.cc tests single connections in memory.
#include "server/tools/grpc_client/cluster_client.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "env/posix/env.h"
#include "server/grpc/typed_handlers.h"
#include "server/http/server.h"
#include "server/http/session_fixture_test.h"

namespace quorate::client {
namespace {

using http::testing::EchoStream;
using http::testing::EventStream;
using http::testing::kKeepAlive;
using http::testing::kRange;
using http::testing::kWatch;
namespace pb = etcdserverpb;

constexpr const char* kPut = "/etcdserverpb.KV/Put";
constexpr Duration kWaitTimeout = std::chrono::minutes{2};

// A server. Range returns its name, and every Put fails with Unavailable.
class Host {
 public:
  explicit Host(env::Env& env, std::string name) : name_(std::move(name)) {
    router_.add(rpc::unary<pb::RangeRequest, pb::RangeResponse>(
        kRange, [this](rpc::Call& call, const pb::RangeRequest& request,
                       const rpc::TypedReply<pb::RangeResponse>& answer) {
          ++asked;
          if (request.key() == "hold") {
            held.push_back(call.reply());
          } else if (request.key() == "no leader" && asked == 1) {
            answer({rpc::Code::kUnavailable, "etcdserver: no leader"});
          } else {
            pb::RangeResponse response;
            response.add_kvs()->set_key(request.key() == "token" ? call.metadata().token : name_);
            answer(response);
          }
        }));
    router_.add(rpc::unary<pb::PutRequest, pb::PutResponse>(
        kPut,
        [this](rpc::Call&, const pb::PutRequest&, const rpc::TypedReply<pb::PutResponse>& answer) {
          ++asked;
          answer({rpc::Code::kUnavailable, "etcdserver: request timed out"});
        }));
    router_.add({kKeepAlive,
                 [this](rpc::Call& call) { return std::make_unique<EchoStream>(call, seen_); }});
    router_.add(
        {kWatch, [this](rpc::Call& call) { return std::make_unique<EventStream>(call, seen_); }});
    auto started = http::start_server(env, {}, router_, {{{"127.0.0.1", 0}, {}, {}}});
    QUORATE_ASSERT(started.has_value());
    server_ = std::move(started.value().server);
    address = started.value().addresses.at(0);
  }
  void stop() { server_.reset(); }
  void drain() { http::stop_server(std::move(server_)); }

  env::Address address;
  std::atomic<int> asked = 0;
  std::vector<rpc::Reply> held;  // unanswered requests for the key `hold`

 private:
  std::string name_;
  http::testing::Seen seen_;
  rpc::Router router_;
  std::unique_ptr<http::Server> server_;
};

class ClientTest : public ::testing::Test {
 protected:
  ClientOptions options(std::vector<env::Address> endpoints) {
    ClientOptions options;
    options.endpoints = std::move(endpoints);
    options.dial_timeout = kWaitTimeout;
    return options;
  }
  // Returns the address of a server that has ended.
  env::Address nowhere() {
    Host gone{env_, "gone"};
    return gone.address;
  }
  // Returns the name of the server that answered, or the error.
  static std::string range(ClusterClient& client, const std::string& key, bool may_repeat = true,
                           Duration timeout = kWaitTimeout) {
    CallRequest request;
    request.path = kRange;
    request.message = http::testing::range_of(key);
    request.timeout = timeout;
    request.may_repeat = may_repeat;
    std::string answer;
    const rpc::Status status = client.call(request, answer);
    pb::RangeResponse response;
    return status.ok() && response.ParseFromString(answer) ? response.kvs(0).key()
                                                           : describe(status);
  }
  static std::string put(ClusterClient& client) {
    CallRequest request;
    request.path = kPut;
    request.timeout = kWaitTimeout;
    std::string answer;
    return describe(client.call(request, answer));
  }

  env::PosixEnv env_;
};

TEST_F(ClientTest, CallsShareAConnection) {
  Host host{env_, "one"};
  ClusterClient client{env_, options({host.address})};
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(range(client, "a"), "one");
  }
  EXPECT_EQ(client.last_error(), "");
}

TEST_F(ClientTest, EveryCallContainsTheToken) {
  Host host{env_, "one"};
  ClusterClient client{env_, options({host.address})};
  client.set_token("secret");
  EXPECT_EQ(range(client, "token"), "secret");
}

TEST_F(ClientTest, AWriteSkipsAnUnreachableEndpoint) {
  Host host{env_, "two"};
  ClusterClient client{env_, options({nowhere(), host.address})};
  EXPECT_EQ(range(client, "a", false), "two");
}

TEST_F(ClientTest, ACallWithoutAReachableEndpointEndsAtItsTimeout) {
  ClusterClient client{env_, options({nowhere()})};
  EXPECT_EQ(range(client, "a", true, std::chrono::milliseconds{50}),
            "DeadlineExceeded: context deadline exceeded");
  EXPECT_NE(client.last_error().find("cannot connect to 127.0.0.1:"), std::string::npos);
}

TEST_F(ClientTest, ACallWithoutAResponseEndsAtItsTimeout) {
  Host host{env_, "one"};
  ClusterClient client{env_, options({host.address})};
  EXPECT_EQ(range(client, "hold", true, std::chrono::milliseconds{50}),
            "DeadlineExceeded: context deadline exceeded");
  EXPECT_EQ(range(client, "a"), "one");
}

TEST_F(ClientTest, AReadIsRepeatedAtTheNextEndpointIfThereIsNoLeader) {
  Host one{env_, "one"};
  Host two{env_, "two"};
  two.asked = 1;
  ClusterClient client{env_, options({one.address, two.address})};
  EXPECT_EQ(range(client, "no leader"), "two");
  EXPECT_EQ(one.asked, 1);
}

TEST_F(ClientTest, AWriteThatTheServerReceivedIsNeverRepeated) {
  Host one{env_, "one"};
  Host two{env_, "two"};
  ClusterClient client{env_, options({one.address, two.address})};
  EXPECT_EQ(put(client), "Unavailable: etcdserver: request timed out");
  EXPECT_EQ(one.asked + two.asked, 1);
}

TEST_F(ClientTest, AWriteIsNotRepeatedWhenItsConnectionIsLost) {
  Host one{env_, "one"};
  Host two{env_, "two"};
  ClusterClient client{env_, options({one.address, two.address})};
  auto queue = std::make_shared<CallEventQueue>();
  CallRequest write;
  write.path = kRange;  // `may_repeat` is false, so the client treats it as a write
  write.message = http::testing::range_of("hold");
  write.timeout = kWaitTimeout;
  client.begin(write, queue);
  while (one.asked < 1) {
    std::this_thread::yield();
  }
  one.stop();
  const auto news = queue->next(kWaitTimeout);
  ASSERT_TRUE(news.has_value());
  EXPECT_EQ(news->status.code, rpc::Code::kUnavailable);
  EXPECT_EQ(two.asked, 0);
  EXPECT_EQ(range(client, "a"), "two");
}

TEST_F(ClientTest, TheClientChangesTheEndpointWithoutAnErrorWhenAServerShutsDown) {
  Host one{env_, "one"};
  Host two{env_, "two"};
  ClusterClient client{env_, options({one.address, two.address})};
  EXPECT_EQ(range(client, "a", false), "one");
  one.drain();
  EXPECT_EQ(range(client, "a", false), "two");
}

TEST_F(ClientTest, AStreamTransfersMessagesInBothDirections) {
  Host host{env_, "one"};
  ClusterClient client{env_, options({host.address})};
  auto queue = std::make_shared<CallEventQueue>();
  CallRequest request;
  request.path = kKeepAlive;
  request.is_stream = true;
  const CallId call = client.begin(request, queue);
  for (int i = 1; i <= 3; ++i) {
    client.send(call, http::testing::lease_of(i));
    const auto news = queue->next(kWaitTimeout);
    ASSERT_TRUE(news && news->kind == CallEvent::CallEventKind::kMessage);
    pb::LeaseKeepAliveResponse answer;
    ASSERT_TRUE(answer.ParseFromString(news->bytes));
    EXPECT_EQ(answer.id(), i);
  }
  client.close_sending(call);
  const auto news = queue->next(kWaitTimeout);
  ASSERT_TRUE(news.has_value());
  EXPECT_EQ(news->kind, CallEvent::CallEventKind::kEnded);
  EXPECT_TRUE(news->status.ok());
}

// Otherwise a caller that starts the stream again at once would get the same error in a loop.
TEST_F(ClientTest, AfterAnInternalErrorTheNextCallUsesAnotherEndpoint) {
  Host one{env_, "one"};
  Host two{env_, "two"};
  ClusterClient client{env_, options({one.address, two.address})};
  auto queue = std::make_shared<CallEventQueue>();
  CallRequest request;
  request.path = kRange;
  request.is_stream = true;
  client.close_sending(client.begin(request, queue));  // without the message that the method needs
  EXPECT_EQ(queue->next()->status.code, rpc::Code::kInternal);
  EXPECT_EQ(range(client, "a"), "two");
}

TEST_F(ClientTest, ASlowReceiverGetsEveryMessageInOrder) {
  Host host{env_, "one"};
  ClientOptions small = options({host.address});
  small.max_queued_bytes = 30'000;
  small.session.stream_window = 65'535;
  ClusterClient client{env_, small};
  auto queue = std::make_shared<CallEventQueue>();
  CallRequest request;
  request.path = kWatch;
  request.message = http::testing::watch_of("a", 500);
  request.is_stream = true;
  client.begin(request, queue);
  for (std::int64_t left = 500; left > 0; --left) {
    const auto news = queue->next(kWaitTimeout);
    ASSERT_TRUE(news && news->kind == CallEvent::CallEventKind::kMessage);
    pb::WatchResponse event;
    ASSERT_TRUE(event.ParseFromString(news->bytes));
    ASSERT_EQ(event.header().revision(), left);
  }
  EXPECT_EQ(queue->next(kWaitTimeout)->kind, CallEvent::CallEventKind::kEnded);
}

TEST_F(ClientTest, ACancelledCallSendsNoMoreEvents) {
  Host host{env_, "one"};
  ClusterClient client{env_, options({host.address})};
  auto queue = std::make_shared<CallEventQueue>();
  CallRequest request;
  request.path = kWatch;
  request.message = http::testing::watch_of("a", 1'000);
  request.is_stream = true;
  const CallId call = client.begin(request, queue);
  ASSERT_TRUE(queue->next(kWaitTimeout).has_value());
  client.cancel(call);
  queue->wake_up(7);
  const auto news = queue->next(kWaitTimeout);
  ASSERT_TRUE(news.has_value());
  EXPECT_EQ(news->value, 7);
}

TEST_F(ClientTest, AStreamWithoutAReachableEndpointEndsWithTheReason) {
  ClusterClient client{env_, options({nowhere()})};
  auto queue = std::make_shared<CallEventQueue>();
  CallRequest request;
  request.path = kWatch;
  request.is_stream = true;
  request.start_within = std::chrono::milliseconds{50};
  client.begin(request, queue);
  const auto news = queue->next(kWaitTimeout);
  ASSERT_TRUE(news.has_value());
  EXPECT_EQ(news->status.code, rpc::Code::kUnavailable);
  EXPECT_NE(news->status.message.find("cannot connect"), std::string::npos);
}

}  // namespace
}  // namespace quorate::client
