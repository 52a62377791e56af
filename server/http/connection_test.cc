#include "server/http/connection.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/http/session_fixture_test.h"

namespace quorate::http::testing {
namespace {

// A connection over a simulated socket. The test decides when the client reads.
class ConnectionTest : public ::testing::Test, private ConnectionOwner {
 protected:
  ConnectionTest() { shares.add(connection, "10.0.0.1:1", /*uses_tls=*/false); }

  void say(std::string_view bytes) {
    events->received(bytes);
    flush();
  }
  void read_some() {
    unsent = 0;
    events->drained();
    flush();
  }
  void read_all() {
    while (unsent > 0) {
      read_some();
    }
  }
  void flush() {
    shares.run(world.context().now);
    world.deliver();
    while (std::exchange(connection.flush_scheduled, false)) {
      connection.flush();
    }
  }

  rpc::PortUsage& usage() {
    shares.publish(world.router().port_usage());
    return world.router().port_usage();
  }

  World world{options(), {.ordinary_bytes = 500'000}};
  env::StreamEvents* events = nullptr;
  std::string heard;
  std::size_t unsent = 0;
  bool is_read = true;
  FairShares shares{world.options(), {1, world.options().max_connection_memory}, &world.memory()};
  Connection connection{world.context(), *this, shares, std::make_unique<Wire>(*this), {}};

 private:
  struct Wire final : env::Stream {
    explicit Wire(ConnectionTest& test) : test(test) {}
    void listen(env::StreamEvents& events) override { test.events = &events; }
    void send(std::span<const Bytes> parts) override {
      for (const Bytes& part : parts) {
        test.heard += part.text();
        test.unsent += part.size();
      }
    }
    [[nodiscard]] std::size_t unsent() const override { return test.unsent; }
    [[nodiscard]] std::string peer() const override { return "a test"; }
    void want(bool more) override { test.is_read = more; }
    ConnectionTest& test;
  };
  static HttpOptions options() {
    HttpOptions options;
    options.max_unsent = 10;
    options.max_waiting_frames = 10;
    options.max_queued_writes = 10;
    return options;
  }
  void flush_later(Connection& connection) override { connection.flush_scheduled = true; }
  void closed(Connection& /*connection*/) override {}
  BytesBuilder& output_buffer() override { return builder_; }

  BytesBuilder builder_{std::size_t{2} << 20U};
};

TEST_F(ConnectionTest, ReadsFromASlowClientUnlessTooManyFramesAreUnsent) {
  const std::string settings("\0\0\0\4\0\0\0\0\0", 9);
  say("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings);
  ASSERT_GE(unsent, world.options().max_unsent);
  EXPECT_TRUE(is_read);
  for (int i = 0; i < 10; ++i) {
    say(settings);
  }
  EXPECT_FALSE(is_read);
  read_all();
  EXPECT_TRUE(is_read);
}

// Some clients, such as `nc -N`, close their sending side after the request.
TEST_F(ConnectionTest, AClientThatHasClosedItsSendingSideStillGetsItsPage) {
  events->received("GET /health HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_TRUE(events->half_closed());
  shares.run(world.context().now);
  EXPECT_TRUE(events->half_closed()) << "the socket repeats the event after the turn";
  flush();
  EXPECT_TRUE(heard.ends_with("well ")) << heard;
  EXPECT_TRUE(events->half_closed()) << "not all of it has left";
  EXPECT_FALSE(connection.is_closed());
  read_all();
  EXPECT_TRUE(connection.is_closed());
}

TEST_F(ConnectionTest, AClientThatClosesItsSendingSideDuringACallIsDisconnected) {
  say("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 18\r\n\r\n{\"key\":\"aG9sZA==\"}");
  ASSERT_EQ(world.seen.held.size(), 1U);
  EXPECT_FALSE(events->half_closed());
}

TEST_F(ConnectionTest, ClosesIfItsLargeJsonResponseStalls) {
  say("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 18\r\n\r\n{\"key\":\"aG9sZA==\"}");
  pb::RangeResponse response;
  response.add_kvs()->set_value(std::string(750'000, 'v'));
  const std::weak_ptr permit = [&] {
    rpc::Permit granted = world.memory().responses(750'000).try_acquire({}, 750'000);
    world.seen.held.at(0).send(rpc::encode(response), granted);
    return granted;
  }();
  world.seen.held.at(0).finish({});
  flush();
  EXPECT_GT(permit.lock()->bytes(), 1'000'000U) << "the permit must cover the JSON";
  for (int i = 0; i < 3; ++i) {
    read_some();
    world.pass(world.memory().limits().stall_timeout);
  }
  EXPECT_FALSE(connection.is_closed());
  world.pass(world.memory().limits().stall_timeout);
  EXPECT_TRUE(connection.is_closed());
}

TEST_F(ConnectionTest, AClientThatStopsReadingItsLastResponseIsDisconnected) {
  say("POST /v3/kv/range HTTP/1.0\r\nContent-Length: 14\r\n\r\n{\"key\":\"Ymln\"}");
  read_some();
  world.pass(world.options().idle_deadline);
  EXPECT_FALSE(connection.is_closed());
  world.pass(world.options().idle_deadline);
  EXPECT_TRUE(connection.is_closed());
}

TEST_F(ConnectionTest, AnUnauthenticatedSocketIsNotReadWhileEarlierInputWaits) {
  events->received("GET /health HTTP/1.1\r\n");
  events->received("Host: a\r\n\r\n");
  EXPECT_FALSE(is_read);
  flush();
  read_all();
  EXPECT_TRUE(heard.ends_with("well ")) << heard;
  EXPECT_TRUE(is_read);
}

TEST_F(ConnectionTest, ReadsAheadOnlyIfItIsAuthenticatedAndMemoryIsPlentiful) {
  say("GET /health HTTP/1.1\r\nHost: a\r\n\r\n");
  read_all();
  EXPECT_EQ(events->receive_limit(), 4096U) << "a page is not a call";
  say("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}");
  EXPECT_EQ(events->receive_limit(), SIZE_MAX);
  shares.set_buffers(connection, world.options().max_connection_memory / 2);
  EXPECT_EQ(events->receive_limit(), 4096U);
}

TEST_F(ConnectionTest, InputCountsBeforeItsTurn) {
  events->received("GET /health HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_EQ(usage().unauthenticated.memory, 33U);
}

// Returns the frames of a gRPC call that stays open. Requires: all numbers and sizes are below 127.
std::string frames_of_call(int stream, const std::string& path, const std::string& message) {
  const auto frame = [stream](char type, char flags, const std::string& payload) {
    return std::string{0, 0, static_cast<char>(payload.size()), type, flags, 0,
                       0, 0, static_cast<char>(stream)} +
           payload;
  };
  const std::string head = std::string{"\x83\x86\x04"} + static_cast<char>(path.size()) + path +
                           "\x0f\x10\x10" + "application/grpc";
  return frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, head) +
         frame(NGHTTP2_DATA, 0, framed(message));
}

TEST_F(ConnectionTest, ALargeJsonRequestIsNotReadUntilItHasAPermit) {
  rpc::MemoryQueue& requests = world.memory().requests();
  rpc::Permit first = requests.try_acquire({1000}, SIZE_MAX / 2);
  const rpc::Permit second =
      requests.try_acquire({1001}, world.memory().limits().request_memory / 4);
  const std::string body = R"({"key":"YQ==",)" + std::string(100'000, ' ') + R"("limit":1})";
  say("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: " + std::to_string(body.size()) +
      "\r\n\r\n" + body);
  world.pass(2 * world.options().body_deadline);
  EXPECT_FALSE(is_read || connection.is_closed());
  EXPECT_EQ(requests.waiting(), 1U);
  first.reset();
  flush();
  flush();
  read_all();
  EXPECT_TRUE(heard.starts_with("HTTP/1.1 200")) << heard;
}

TEST_F(ConnectionTest, AJsonRequestWaitsForItsPermitFromItsFirstBytes) {
  rpc::MemoryQueue& requests = world.memory().requests();
  const std::size_t half = world.memory().limits().request_memory / 2;
  const std::array others{requests.try_acquire({1000}, half), requests.try_acquire({1001}, half)};
  say("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 20000\r\n\r\n{");
  EXPECT_FALSE(is_read);
  EXPECT_EQ(requests.waiting(), 1U);
}

TEST_F(ConnectionTest, ACompleteWriteWaitsWhileTheWriteQueueIsFull) {
  const std::string grant = "/etcdserverpb.Lease/LeaseGrant";
  say("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + std::string("\0\0\0\4\0\0\0\0\0", 9));
  say(frames_of_call(1, grant, ""));
  ASSERT_EQ(world.seen.grants, 1);
  const auto earlier = shares.admit_write(connection, {world.options().max_write_bytes / 2});
  rpc::MemoryQueue& requests = world.memory().requests();
  const std::size_t half = world.memory().limits().request_memory / 2;
  std::array others{requests.try_acquire({1000}, half), requests.try_acquire({1001}, half)};
  say(frames_of_call(3, grant, "\x08\x07") +
      frames_of_call(5, "/etcdserverpb.KV/Range", "\x0a\x04hold"));
  EXPECT_EQ(world.seen.grants, 1);
  EXPECT_EQ(world.seen.held.size(), 1U) << "a read does not wait";
  others[0].reset();
  flush();
  EXPECT_EQ(world.seen.grants, 2);
  flush();
  EXPECT_EQ(requests.granted(), half);
}

TEST_F(ConnectionTest, AFloodOfWritesIsRefusedButOtherCallsOfItsConnectionAreServed) {
  const std::string grant = "/etcdserverpb.Lease/LeaseGrant";
  say("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + std::string("\0\0\0\4\0\0\0\0\0", 9));
  shares.authenticate(connection);
  const std::string ignored_frame =
      std::string("\0\x10\0\x77\0\0\0\0\0", 9) + std::string(4096, 'x');
  for (int stream = 1; stream < 100; stream += 2) {
    events->received(frames_of_call(stream, grant, "") + ignored_frame);
  }
  events->received(frames_of_call(101, "/etcdserverpb.Lease/LeaseKeepAlive", "\x08\x07"));
  events->received(frames_of_call(103, "/etcdserverpb.KV/Range", "\x0a\x04hold"));
  EXPECT_TRUE(is_read);
  const auto slow_clock = [this] {
    world.pass(std::chrono::milliseconds{25});  // each write then takes 100 ms
    return world.context().now();
  };
  while (shares.run(slow_clock) != kNever) {
    world.deliver();
  }
  flush();
  read_all();
  EXPECT_EQ(world.seen.grants, 20) << "the limit, and the burst of one second";
  EXPECT_NE(heard.find(framed("\x10\x07")), std::string::npos) << "the lease was not renewed";
  EXPECT_EQ(world.seen.held.size(), 1U);
  say(frames_of_call(105, grant, ""));
  EXPECT_EQ(world.seen.grants, 21);
}

}  // namespace
}  // namespace quorate::http::testing
