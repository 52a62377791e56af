#include "server/http/http1_session.h"

#include <gtest/gtest.h>

#include <deque>

#include "server/http/session_fixture_test.h"

namespace quorate::http::testing {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

std::string post(const std::string& path, const std::string& body, const std::string& fields = {}) {
  return "POST " + path + " HTTP/1.1\r\nHost: a\r\n" + fields +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}
const std::string kGetHealth = "GET /health HTTP/1.1\r\nHost: a\r\n\r\n";

// Removes the headers that every response contains.
std::string bare(std::string text) {
  for (const std::string name :
       {"grpc-metadata-content-type", "content-type", "access-control-allow-headers",
        "access-control-allow-methods", "access-control-allow-origin"}) {
    for (std::size_t at = 0; (at = text.find(name + ": ")) != std::string::npos;) {
      text.erase(at, text.find('\n', at) - at + 1);
    }
  }
  return text;
}

std::string answer_to(const std::string& request, std::size_t piece = SIZE_MAX) {
  World world;
  Client<Http1Session> client{world, piece};
  client.give(request);
  return bare(client.collect());
}

TEST(Http1Session, TheResponseNamesTheOriginOfABrowserIfItIsAllowed) {
  HttpOptions options;
  options.allow_origins = {"http://a", "http://b"};
  const auto allowed = [&](const std::string& origin) {
    World world{options};
    Client<Http1Session> client{world};
    client.give("GET /health HTTP/1.1\r\nHost: a\r\nOrigin: " + origin + "\r\n\r\n");
    const std::string answer = client.collect();
    const std::string name = "access-control-allow-origin: ";
    const std::size_t at = answer.find(name);
    return at == std::string::npos ? "" : answer.substr(at + name.size(), 8);
  };
  EXPECT_EQ(allowed("http://b"), "http://b");
  EXPECT_EQ(allowed("http://c"), "");
  options.allow_origins = {"*"};
  EXPECT_EQ(allowed("http://c").front(), '*');
}

TEST(Http1Session, ByDefaultOnlyBrowsersAreRestrictedToTheNamesAndPagesOfTheServer) {
  HttpOptions options;
  options.advertised_hosts = {"Own.test"};
  const auto status_of = [&](const std::string& request, const std::string& host,
                             const std::string& origin = {}) {
    World world{options};
    Client<Http1Session> client{world};
    client.give(request + " HTTP/1.1\r\nContent-Length: 0\r\nHost: " + host + "\r\n");
    client.give(origin.empty() ? "\r\n" : "Origin: http://" + origin + "\r\n\r\n");
    return client.collect().substr(9, 3);
  };
  const std::string call = "POST /v3/kv/range";
  for (const char* host : {"own.test:2379", "localhost", "10.0.0.1:2379", "[::1]:2379"}) {
    EXPECT_EQ(status_of(call, host, host), "200") << host;
    EXPECT_EQ(status_of(call, host, "evil.test"), "403") << host;
  }
  EXPECT_EQ(status_of(call, "evil.test", "evil.test"), "421");
  EXPECT_EQ(status_of("GET /console", "evil.test"), "421");
  EXPECT_EQ(status_of(call, "balancer.test"), "200");
  EXPECT_EQ(status_of("GET /health", "balancer.test"), "200");
}

TEST(Http1Session, ARequestIsAnsweredForEveryPieceSize) {
  const std::string request = post("/v3/kv/range", R"({"key":"Zm91cg=="})");
  for (std::size_t piece = 1; piece <= request.size(); ++piece) {
    EXPECT_EQ(answer_to(request, piece),
              "HTTP/1.1 200 OK\r\ncontent-length: 13\r\n\r\n{\"count\":\"4\"}");
  }
}

TEST(Http1Session, PipelinedRequestsAreAnsweredInOrder) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"aG9sZA=="})") + kGetHealth + kGetHealth);
  EXPECT_EQ(client.collect(), "");
  world.seen.held.at(0).finish({rpc::Code::kNotFound, "no"});
  const std::string first = bare(client.collect());
  EXPECT_TRUE(first.starts_with("HTTP/1.1 404 Not Found\r\n")) << first;
  const std::string rest = first + bare(client.collect()) + bare(client.collect());
  EXPECT_EQ(rest.find("well"), rest.rfind("well", rest.rfind("well") - 1)) << rest;
  EXPECT_NE(rest.find("well"), rest.rfind("well")) << rest;
  EXPECT_FALSE(client.session().is_over());
}

TEST(Http1Session, ReadingPausesWhileManyBytesWaitBehindASlowResponse) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"aG9sZA=="})"));
  client.give(std::string(10'000, 'G'));
  EXPECT_FALSE(client.is_wanted);
  world.seen.held.at(0).finish({});
  client.collect();
  EXPECT_TRUE(client.is_wanted);
}

TEST(Http1Session, ReadingPausesUntilMostPipelinedRequestsAreAnswered) {
  World world;
  Client<Http1Session> client{world};
  for (int i = 0; i < 100; ++i) {
    client.give(kGetHealth);
  }
  for (int answered = 1; answered <= 100; ++answered) {
    ASSERT_TRUE(client.collect().ends_with("well "));
    ASSERT_TRUE(answered > 50 || !client.is_wanted);
  }
  EXPECT_TRUE(client.is_wanted);
}

TEST(Http1Session, APipelinedRequestStartsWhenThePreviousResponseIsSent) {
  World world;
  Client<Http1Session> client{world};
  client.give(kGetHealth + kGetHealth + kGetHealth);
  world.deliver();
  world.deliver();
  EXPECT_EQ(world.seen.pages, 1);
  client.collect();
  EXPECT_EQ(world.seen.pages, 2);
  client.collect();
  EXPECT_EQ(world.seen.pages, 3);
}

TEST(Http1Session, AnInvalidTimeoutIsRefused) {
  const std::string answer = answer_to(post("/v3/kv/range", "{}", "Grpc-Timeout: 1x\r\n"));
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 400 ")) << answer;
  EXPECT_NE(answer.find("invalid grpc-timeout: 1x"), std::string::npos) << answer;
}

TEST(Http1Session, ATimeoutOfZeroMeansNoTimeoutInTheGateway) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"aG9sZA=="})", "Grpc-Timeout: 0S\r\n"));
  world.pass(std::chrono::minutes{1});
  EXPECT_EQ(client.collect(), "");
  const std::string answer = answer_to(post("/v3/kv/range", "{}", "Grpc-Timeout: 123456789S\r\n"));
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200 ")) << answer;
}

TEST(Http1Session, MetadataOfAJsonRequestReachesTheService) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", "{}", "Grpc-Metadata-Token: secret\r\n"));
  EXPECT_EQ(world.seen.metadata.token, "secret");
}

TEST(Http1Session, AStreamHasOneObjectPerLine) {
  const std::string answer = answer_to(post("/v3/lease/keepalive", R"({"ID":"7"} {"ID":8})"));
  EXPECT_EQ(answer,
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n"
            "16\r\n{\"result\":{\"ID\":\"7\"}}\n\r\n16\r\n{\"result\":{\"ID\":\"8\"}}\n\r\n"
            "0\r\n\r\n");
}

TEST(Http1Session, AnErrorAfterTheFirstMessageIsALineOfTheStream) {
  const std::string answer = answer_to(post("/v3/lease/keepalive", R"({"ID":"7"}{"ID":"0"})"));
  EXPECT_NE(answer.find(R"({"error":{"grpc_code":5,"http_code":404,"message":"no lease 0",)"
                        R"("http_status":"Not Found"}})"),
            std::string::npos)
      << answer;
}

TEST(Http1Session, TheClientMayWaitFor100ContinueBeforeTheBody) {
  World world;
  Client<Http1Session> client{world};
  const std::string whole = post("/v3/kv/range", "{}", "Expect: 100-continue\r\n");
  client.give(whole.substr(0, whole.size() - 2));
  EXPECT_EQ(client.collect(), "HTTP/1.1 100 Continue\r\n\r\n");
  client.give("{}");
  EXPECT_TRUE(client.collect().starts_with("HTTP/1.1 200 OK"));
}

TEST(Http1Session, AMalformedRequestIsAnsweredAndEndsTheConnection) {
  World world;
  Client<Http1Session> client{world};
  client.give("GET / HTTP/9.9\r\n\r\n");
  const std::string answer = client.collect();
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 505 HTTP Version Not Supported\r\n")) << answer;
  EXPECT_NE(answer.find("connection: close\r\n"), std::string::npos);
  EXPECT_TRUE(client.session().is_over());
}

TEST(Http1Session, AnInvalidChunkIsReportedIfTheResponseHasNotBegun) {
  const std::string answer = answer_to(
      "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n{}\r\n");
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 400 Bad Request\r\n")) << answer;
  EXPECT_NE(answer.find("connection: close\r\n"), std::string::npos);
}

TEST(Http1Session, TheClientDecidesWhetherTheConnectionStaysOpen) {
  EXPECT_EQ(answer_to("GET /health HTTP/1.0\r\n\r\n"),
            "HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nwell ");
  EXPECT_EQ(answer_to("GET /health HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"),
            "HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: keep-alive\r\n\r\nwell ");
  EXPECT_EQ(answer_to("GET /health HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"),
            "HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nwell ");
}

TEST(Http1Session, UnknownPathsAndMethodsGetAnError) {
  EXPECT_TRUE(answer_to("GET /nope HTTP/1.1\r\nHost: a\r\n\r\n").starts_with("HTTP/1.1 404"));
  EXPECT_TRUE(answer_to("POST /health HTTP/1.1\r\nHost: a\r\n\r\n").starts_with("HTTP/1.1 405"));
  EXPECT_TRUE(
      answer_to("GET /v3/kv/range HTTP/1.1\r\nHost: a\r\n\r\n").starts_with("HTTP/1.1 405"));
  EXPECT_TRUE(answer_to(post("/v3/kv/fly", "{}")).starts_with("HTTP/1.1 404"));
  EXPECT_TRUE(answer_to(post("/v3/kv/put", "{}")).starts_with("HTTP/1.1 501"));
  EXPECT_EQ(answer_to("HEAD /metrics HTTP/1.1\r\nHost: a\r\n\r\n"),
            "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\n");
  const std::string head = answer_to("HEAD /health HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_TRUE(head.starts_with("HTTP/1.1 405"));
  EXPECT_TRUE(head.ends_with("\r\n\r\n")) << head;
}

TEST(Http1Session, JsonRequestsAreRefusedIfTheGatewayIsDisabled) {
  HttpOptions options;
  options.json = false;
  World world{options};
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"Zm91cg=="})"));
  EXPECT_TRUE(client.collect().starts_with("HTTP/1.1 404"));
}

TEST(Http1Session, ABodyThatIsTooLargeIsRefused) {
  HttpOptions options;
  options.max_message_bytes = 100;
  World world{options};
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":")" + std::string(200, 'A') + R"("})"));
  const std::string answer = client.collect();
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 429")) << answer;
}

TEST(Http1Session, AResponseThatIsTooLargeIsAnError) {
  HttpOptions options;
  options.max_json_answer_bytes = 1;
  World world{options};
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"Zm91cg=="})"));
  const std::string answer = client.collect();
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 429")) << answer;
}

// The JSON text is longer than the message, because it contains base64.
TEST(Http1Session, TheLimitAppliesToTheMessageAndNotToItsJsonText) {
  HttpOptions options;
  options.max_message_bytes = 100;
  World world{options};
  const auto answer_to = [&world](std::size_t bytes) {
    Client<Http1Session> client{world};
    const std::string key(bytes / 3 * 4, 'A');
    client.give(post("/v3/kv/range", R"({"key":")" + key + R"("})"));
    return client.collect().substr(0, 12);
  };
  EXPECT_EQ(answer_to(96), "HTTP/1.1 200");
  EXPECT_EQ(answer_to(102), "HTTP/1.1 429");
}

TEST(Http1Session, EveryWaitForTheClientHasATimeout) {
  const auto is_cut = [](std::string_view bytes, Duration after) {
    World world;
    Client<Http1Session> client{world};
    client.give(bytes);
    client.collect();
    world.pass(after);
    client.collect();
    return client.is_cut || client.session().is_over();
  };
  EXPECT_FALSE(is_cut("GET / HT", seconds{9}));
  EXPECT_TRUE(is_cut("GET / HT", seconds{11}));
  EXPECT_FALSE(is_cut(kGetHealth, minutes{4}));
  EXPECT_TRUE(is_cut(kGetHealth, minutes{6}));
  const std::string begun = "POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{";
  EXPECT_FALSE(is_cut(begun, seconds{50}));
  EXPECT_TRUE(is_cut(begun, seconds{70}));
}

// The client is still reading the response when the idle deadline expires.
TEST(Http1Session, AClientThatReadsSlowlyIsNotIdle) {
  World world;
  Client<Http1Session> client{world};
  client.give(kGetHealth);
  client.collect();
  client.reads_slowly = true;
  world.pass(minutes{6});
  EXPECT_FALSE(client.is_cut);
  client.reads_slowly = false;
  world.pass(minutes{6});
  EXPECT_TRUE(client.is_cut);
}

TEST(Http1Session, SlowlySentHeadersDoNotExtendTheDeadline) {
  World world;
  Client<Http1Session> client{world};
  client.give("GET / HTTP/1.1\r\n");
  for (int i = 0; i < 12 && !client.is_cut; ++i) {
    client.give("a: b\r\n");
    world.pass(seconds{1});
  }
  EXPECT_TRUE(client.is_cut);
}

TEST(Http1Session, ADrainedConnectionEndsAfterTheRunningRequest) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"aG9sZA=="})"));
  client.session().drain();
  EXPECT_FALSE(client.session().is_over());
  world.seen.held.at(0).finish({rpc::Code::kUnavailable, "leaving"});
  const std::string answer = client.collect();
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 503")) << answer;
  EXPECT_NE(answer.find("connection: close\r\n"), std::string::npos);
  EXPECT_TRUE(client.session().is_over());
}

TEST(Http1Session, ALostConnectionEndsItsCall) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/watch", R"({"create_request":{"start_revision":"5","key":"Zmxvb2Q="}})")
                  .substr(0, 60));
  client.session().lost();
  EXPECT_TRUE(client.session().is_over());
}

TEST(Http1Session, LongMessagesOfAStreamAreConvertedInTheBackgroundAndKeepTheirOrder) {
  World world;
  std::vector<std::function<void()>> background;
  world.use_background(background);
  Client<Http1Session> client{world};
  client.give(post("/v3/watch", R"({"create_request":{"key":"cGFjZWQ="}})"));
  const rpc::Reply reply = world.seen.streams.at(0);
  for (const std::string& text : {std::string(100'000, 'x'), std::string{"short"}}) {
    pb::WatchResponse response;
    response.set_cancel_reason(text);
    reply.send(rpc::encode(response));
  }
  reply.finish({});
  EXPECT_EQ(client.collect(), "");
  EXPECT_GT(reply.unsent_bytes(), 100'000U);
  ASSERT_EQ(background.size(), 1U);
  background[0]();
  const std::string answer = client.collect();
  EXPECT_NE(answer.find("xxx"), std::string::npos);
  EXPECT_TRUE(answer.ends_with("\"short\"}}\n\r\n0\r\n\r\n"));
}

TEST(Http1Session, TheWatchersOfALongEventShareOneConversion) {
  World world;
  pb::WatchResponse event;
  event.set_cancel_reason(std::string(100'000, 'x'));
  const Bytes message = rpc::encode(event);
  const rpc::Permit permit = world.memory().responses(100'000).try_acquire({}, message.size());
  std::deque<Client<Http1Session>> watchers;
  for (int i = 0; i < 10; ++i) {
    watchers.emplace_back(world).give(
        post("/v3/watch", R"({"create_request":{"key":"cGFjZWQ="}})"));
    world.seen.streams.back().send(message, permit);
  }
  world.deliver();
  EXPECT_EQ(permit->bytes() / message.size(), 2U) << "the event and its JSON";
  for (Client<Http1Session>& watcher : watchers) {
    EXPECT_LT(watcher.session().memory(), 2000U);
    EXPECT_TRUE(watcher.collect().ends_with("xxx\"}}\n\r\n"));
  }
}

TEST(Http1Session, ALargeResponseCountsUntilItsLastPieceIsSent) {
  World world;
  Client<Http1Session> client{world};
  client.give(post("/v3/kv/range", R"({"key":"aG9sZA=="})") +
              post("/v3/kv/range", R"({"key":"YQ=="})"));
  const rpc::Reply reply = world.seen.held.at(0);
  pb::RangeResponse response;
  response.add_kvs()->set_value(std::string(300'000, 'v'));
  reply.send(rpc::encode(response));
  reply.finish({});
  world.deliver();
  ASSERT_FALSE(client.session().produce().empty());
  const std::size_t size = reply.unsent_bytes();
  for (std::size_t sent = 0; sent < size / 2;) {
    sent += client.session().produce().size();
    ASSERT_EQ(reply.unsent_bytes(), size - sent);
    EXPECT_GE(client.session().memory(), 400'000U);
  }
  client.collect();
  EXPECT_EQ(reply.unsent_bytes(), 0U);
  EXPECT_TRUE(client.collect().ends_with(R"({"count":"1"})")) << "the pipelined request follows";
  EXPECT_LT(client.session().memory(), 1000U);
}

TEST(Http1Session, ALongRequestIsParsedInTheBackground) {
  World world;
  std::vector<std::function<void()>> background;
  world.use_background(background);
  Client<Http1Session> client{world};
  for (const auto& [letter, expected] :
       {std::pair{'A', R"({"count":"30000"})"}, std::pair{'!', "not base64"}}) {
    client.give(post("/v3/kv/range", R"({"key":")" + std::string(40'000, letter) + R"("})"));
    EXPECT_EQ(client.collect(), "");
    EXPECT_EQ(client.ticket.use_count(), 2) << "the waiting request counts as pending";
    std::exchange(background, {}).at(0)();
    world.deliver();  // passes the request to the service
    EXPECT_NE(client.collect().find(expected), std::string::npos);
  }
}

}  // namespace
}  // namespace quorate::http::testing
