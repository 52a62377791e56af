#include "server/http/http2_session.h"

#include <gtest/gtest.h>

#include "server/http/session_fixture_test.h"

namespace quorate::http::testing {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Http2Session, StreamsAboveTheLimitWait) {
  HttpOptions options;
  options.max_streams = 2;
  World world{options};
  Http2Client client{world};
  client.exchange();
  for (int i = 0; i < 3; ++i) {
    client.call(kRange, {range_of("hold")});
  }
  client.exchange();
  EXPECT_EQ(world.seen.held.size(), 2U);
  world.seen.held.at(0).finish({rpc::Code::kAborted, ""});
  client.exchange();
  EXPECT_EQ(world.seen.held.size(), 3U);
}

// A full socket stops the output in the middle of a message, although the window has room.
TEST(Http2Session, ACallSeesEachSentFrameEvenAfterItsEnd) {
  World world;
  Http2Client client{world};
  client.call(kRange, {range_of("hold")});
  client.exchange();
  const rpc::Reply reply = world.seen.held.at(0);
  reply.send(Bytes::copy_of(std::string(60'000, 'v')));
  world.deliver();
  Http2Session& session = client.server().session();
  ASSERT_FALSE(session.produce().empty());  // the head
  ASSERT_FALSE(session.produce().empty());
  EXPECT_LT(reply.unsent_bytes(), 45'000U);
  reply.finish({});
  world.deliver();
  ASSERT_FALSE(session.produce().empty());
  EXPECT_LT(reply.unsent_bytes(), 30'000U);
  EXPECT_GT(reply.unsent_bytes(), 0U);
}

TEST(Http2Session, AResponseCountsAsMemoryUntilItsLastByteIsSentOrItsCallIsCancelled) {
  World world;
  Http2Client client{world, SIZE_MAX, /*window=*/60'004};
  client.reads = false;
  const std::int32_t call = client.call(kRange, {range_of("hold")});
  client.exchange();
  const rpc::Reply reply = world.seen.held.at(0);
  reply.send(Bytes::copy_of(std::string(60'000, 'v')));
  reply.finish({});
  client.exchange();
  ASSERT_EQ(reply.unsent_bytes(), 1U);
  EXPECT_GT(client.server().session().memory(), 60'000U);
  client.cancel(call);
  client.exchange();
  EXPECT_EQ(reply.unsent_bytes(), 0U);
  EXPECT_EQ(client.server().session().memory(), 0U);
}

// The call lives on, because its client does not read the error.
TEST(Http2Session, AJsonCallThatEndsDuringAConversionDropsItsMessages) {
  World world;
  std::vector<std::function<void()>> background;
  world.use_background(background);
  Http2Client client{world, SIZE_MAX, /*window=*/0};
  client.request({{":method", "POST"},
                  {":scheme", "http"},
                  {":path", "/v3/watch"},
                  {":authority", "a"},
                  {"grpc-timeout", "1S"}},
                 R"({"create_request":{"key":"cGFjZWQ="}})", true);
  client.exchange();
  const rpc::Reply reply = world.seen.streams.at(0);
  pb::WatchResponse response;
  response.set_cancel_reason(std::string(100'000, 'x'));
  reply.send(rpc::encode(response));
  reply.send(rpc::encode(response));
  client.exchange();
  world.pass(std::chrono::seconds{1});
  ASSERT_TRUE(reply.over());
  background.at(0)();
  client.exchange();
  EXPECT_LT(reply.unsent_bytes(), 1000U);
}

TEST(Http2Session, AHeadThatIsTooLargeIsRefused) {
  HttpOptions options;
  options.max_header_bytes = 1000;
  World world{options};
  Http2Client client{world};
  const auto id = client.call(kRange, {range_of("a")}, {{"token", std::string(2000, 'x')}});
  client.exchange();
  EXPECT_EQ(client.heard(id).fields[":status"], "431");
}

Headers head_of_a_call(std::string_view authority) {
  return {{":method", "POST"},       {":scheme", "http"}, {":path", kRange},
          {":authority", authority}, {"te", "trailers"},  {"content-type", "application/grpc"}};
}

// etcdctl 3.4 sends the endpoint as the user wrote it, such as a whole URL.
TEST(Http2Session, TheAuthorityMayHaveAnyValue) {
  World world;
  Http2Client client{world};
  for (const char* name : {"http://127.0.0.1:2379", "", "#initially=[a;b]", "localhost"}) {
    const auto id = client.request(head_of_a_call(name), framed(range_of("a")), true);
    client.exchange();
    EXPECT_EQ(client.heard(id).fields[":status"], "200") << name;
  }
}

TEST(Http2Session, AMalformedHeadIsRefused) {
  const std::vector<Headers> heads{
      {{":method", "POST"}, {":scheme", "http"}},
      {{":method", "POST"}, {":path", kRange}},
      {{":scheme", "http"}, {":path", kRange}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", ""}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "a"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/a b"}},
      {{":method", ""}, {":scheme", "http"}, {":path", "/"}},
      {{":method", "POST"}, {":method", "GET"}, {":scheme", "http"}, {":path", "/"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {":path", "/"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {":status", "200"}},
      {{":method", "POST"}, {":scheme", "http"}, {"te", "trailers"}, {":path", "/"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {"te", "gzip"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {"connection", "close"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {"to ken", "a"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {"token", "a\nb"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {"content-length", "-1"}},
      {{":method", "POST"}, {":scheme", "http"}, {":path", "/"}, {"content-length", "1x"}},
  };
  World world;
  Http2Client client{world};
  for (const Headers& head : heads) {
    const auto id = client.request(head, "", true);
    client.exchange();
    EXPECT_TRUE(client.heard(id).closed);
    EXPECT_EQ(client.heard(id).error, static_cast<std::uint32_t>(NGHTTP2_PROTOCOL_ERROR))
        << head.name(head.size() - 1) << ": " << head.value(head.size() - 1);
  }
  const auto id = client.call(kRange, {range_of("a")});
  client.exchange();
  EXPECT_EQ(client.heard(id).fields[":status"], "200") << "the connection goes on";
}

TEST(Http2Session, ABodyMustHaveItsContentLength) {
  World world;
  Http2Client client{world};
  const std::string body = framed(range_of("a"));
  const auto answer = [&](std::size_t length) {
    Headers head = head_of_a_call("localhost");
    head.add("content-length", std::to_string(length));
    const auto id = client.request(head, body, true);
    client.exchange();
    return client.heard(id);
  };
  EXPECT_EQ(answer(body.size()).fields[":status"], "200");
  for (const std::size_t wrong : {std::size_t{0}, body.size() - 1, body.size() + 1}) {
    EXPECT_EQ(answer(wrong).error, static_cast<std::uint32_t>(NGHTTP2_PROTOCOL_ERROR)) << wrong;
  }
}

TEST(Http2Session, AnIncompleteHeadTimesOut) {
  World world;
  Client<Http2Session> server{world};
  server.give("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  server.give(std::string_view{"\0\0\0\4\0\0\0\0\0", 9});
  // An incomplete request head: HEADERS without END_HEADERS on stream 1.
  server.give(std::string_view{"\0\0\1\1\0\0\0\0\1\x83", 10});
  world.pass(seconds{9});
  EXPECT_FALSE(server.is_cut);
  world.pass(seconds{2});
  EXPECT_TRUE(server.is_cut);
}

TEST(Http2Session, RapidResetsEndTheConnection) {
  HttpOptions options;
  options.reset_burst = 50;
  options.resets_a_second = 1;
  World world{options};
  Http2Client client{world};
  for (int i = 0; i < 200 && client.goaways.empty(); ++i) {
    const auto id = client.call(kRange, {range_of("hold")}, {}, false);
    client.exchange();
    client.cancel(id);
    client.exchange();
  }
  ASSERT_EQ(client.goaways.size(), 1U);
  EXPECT_EQ(client.goaways[0].second, static_cast<std::uint32_t>(NGHTTP2_ENHANCE_YOUR_CALM));
  EXPECT_LE(world.seen.held.size(), 60U);
  EXPECT_TRUE(client.server().session().is_over());
}

TEST(Http2Session, ResetsThatArriveTogetherWithTheirRequestsAreLimited) {
  HttpOptions options;
  options.reset_burst = 50;
  options.resets_a_second = 1;
  World world{options};
  Http2Client client{world};
  client.exchange();
  for (int i = 0; i < 100; ++i) {
    const auto id = client.call(kKeepAlive, {lease_of(1)}, {}, false);
    client.speak();
    client.cancel(id);
    client.exchange();
  }
  ASSERT_EQ(client.goaways.size(), 1U);
  EXPECT_EQ(client.goaways[0].second, static_cast<std::uint32_t>(NGHTTP2_ENHANCE_YOUR_CALM));
}

// To renew a lease once, Go's client sends a request, reads the response, and cancels the call.
TEST(Http2Session, ResetsOfAnsweredCallsAreNotLimited) {
  HttpOptions options;
  options.reset_burst = 50;
  options.resets_a_second = 1;
  World world{options};
  Http2Client client{world};
  for (int i = 0; i < 2000; ++i) {
    const auto id = client.call(kKeepAlive, {lease_of(1)}, {}, false);
    client.exchange();
    ASSERT_EQ(client.heard(id).messages().size(), 1U);
    client.cancel(id);
    client.exchange();
  }
  EXPECT_EQ(client.goaways.size(), 0U);
}

TEST(Http2Session, FrequentPingsEndTheConnection) {
  World world;
  Http2Client client{world};
  client.call(kRange, {range_of("hold")});
  client.exchange();
  for (int i = 0; i < 10 && client.goaways.empty(); ++i) {
    client.ping();
    client.exchange();
    world.pass(seconds{1});
  }
  ASSERT_EQ(client.goaways.size(), 1U);
  EXPECT_EQ(client.goaways[0].second, static_cast<std::uint32_t>(NGHTTP2_ENHANCE_YOUR_CALM));
  EXPECT_EQ(client.goaway_text, "too_many_pings");
}

TEST(Http2Session, ASilentClientIsDisconnectedIfItDoesNotAnswerAPing) {
  World world;
  Http2Client client{world};
  client.exchange();
  world.pass(hours{2});
  client.exchange();
  world.pass(seconds{21});
  EXPECT_FALSE(client.server().is_cut);
  world.pass(hours{2});
  world.pass(hours{2});
  EXPECT_TRUE(client.server().is_cut);
}

TEST(Http2Session, ShutdownSendsTwoGoawaysAndFinishesTheRunningCalls) {
  World world;
  Http2Client client{world};
  const auto running = client.call(kRange, {range_of("hold")});
  client.exchange();
  client.server().session().drain();
  const auto crossing = client.call(kRange, {range_of("four")});
  client.exchange();
  ASSERT_EQ(client.goaways.size(), 2U);
  EXPECT_EQ(client.goaways[0].first, 0x7fffffff);
  EXPECT_EQ(client.goaways[1].first, crossing);
  EXPECT_EQ(client.heard(crossing).status(), "0");
  EXPECT_FALSE(client.server().session().is_over());
  world.seen.held.at(0).finish({rpc::Code::kUnavailable, "leaving"});
  client.exchange();
  EXPECT_EQ(client.heard(running).status(), "14");
  EXPECT_TRUE(client.server().session().is_over());
}

TEST(Http2Session, TheGoodbyeOfAGoClientIsNoProtocolViolation) {
  int violations = 0;
  HttpOptions options;
  options.on_cut_off = [&](const std::string& /*client*/, rpc::CutOff /*why*/) { ++violations; };
  World world{options};
  const auto violations_after = [&](std::string_view frame) {
    Http2Client client{world};
    client.exchange();
    client.server().give(frame);
    client.exchange();
    EXPECT_TRUE(client.server().session().is_over());
    return violations;
  };
  const std::string_view goaway_with_odd_stream{"\0\0\x08\7\0\0\0\0\0\x7f\xff\xff\xff\0\0\0\0", 17};
  const std::string_view data_without_stream{"\0\0\0\0\0\0\0\0\0", 9};
  EXPECT_EQ(violations_after(goaway_with_odd_stream), 0);
  EXPECT_EQ(violations_after(data_without_stream), 1);
}

TEST(Http2Session, AnInvalidFrameEndsTheSession) {
  World world;
  Client<Http2Session> server{world};
  server.give("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  server.give(std::string_view{"\xff\xff\xff\0\0\0\0\0\0", 9});
  server.collect();
  EXPECT_TRUE(server.session().is_over());
}

TEST(Http2Session, ALostConnectionEndsItsCalls) {
  World world;
  Http2Client client{world};
  client.call(kKeepAlive, {lease_of(1)}, {}, false);
  client.call(kRange, {range_of("hold")});
  client.exchange();
  client.server().session().lost();
  EXPECT_TRUE(world.seen.streams.at(0).over());
  EXPECT_TRUE(world.seen.held.at(0).over());
}

TEST(Http2Session, PagesAndJsonAreServedToo) {
  World world;
  Http2Client client{world};
  const auto page = client.request(
      {{":method", "GET"}, {":scheme", "http"}, {":authority", "a"}, {":path", "/health?x=1"}}, "",
      true);
  const auto json = client.request({{":method", "POST"},
                                    {":scheme", "http"},
                                    {":authority", "a"},
                                    {":path", "/v3/kv/range"},
                                    {"content-type", "application/json"}},
                                   R"({"key":"Zm91cg=="})", true);
  client.exchange();
  EXPECT_EQ(client.heard(page).fields[":status"], "200");
  EXPECT_EQ(client.heard(page).error, 0U);
  EXPECT_EQ(client.heard(page).body, "well x=1");
  EXPECT_EQ(client.heard(json).body, R"({"count":"4"})");
}

class EarlyResponse : public ::testing::Test {
 protected:
  World world;
  Http2Client client{world};
  std::int32_t id = client.request({{":method", "POST"},
                                    {":scheme", "http"},
                                    {":authority", "a"},
                                    {":path", "/v3/kv/fly"},
                                    {"content-type", "application/json"}},
                                   "", false);

  void SetUp() override {
    client.exchange();
    ASSERT_EQ(client.heard(id).fields[":status"], "404");
    ASSERT_FALSE(client.heard(id).closed);
  }
};

TEST_F(EarlyResponse, ToAJsonRequestLetsTheClientFinish) {
  client.say(id, "{}", true);
  client.exchange();
  EXPECT_TRUE(client.heard(id).closed);
  EXPECT_EQ(client.heard(id).error, NGHTTP2_NO_ERROR);
}

TEST_F(EarlyResponse, IsFollowedByAResetIfTheClientSendsTooMuch) {
  for (int i = 0; i < 40 && !client.heard(id).closed; ++i) {
    client.say(id, std::string(64U << 10U, ' '), false);
    client.exchange();
  }
  EXPECT_TRUE(client.heard(id).closed);
  EXPECT_EQ(client.heard(id).error, NGHTTP2_NO_ERROR);
}

}  // namespace
}  // namespace quorate::http::testing
