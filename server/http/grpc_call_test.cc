// Tests gRPC in one process, with nghttp2's client, the server's session, and a service with a few
// methods.
#include "server/http/grpc_call.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/http/session_fixture_test.h"

namespace quorate::http::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

std::int64_t count_in(const Heard& heard) {
  pb::RangeResponse response;
  EXPECT_EQ(heard.messages().size(), 1U);
  EXPECT_TRUE(response.ParseFromString(heard.messages().at(0)));
  return response.count();
}

TEST(GrpcCall, AUnaryCallIsAnsweredForEveryPieceSize) {
  for (const std::size_t piece : {1UL, 2UL, 3UL, 7UL, 25UL, SIZE_MAX}) {
    World world;
    Http2Client client{world, piece};
    const auto first = client.call(kRange, {range_of("four")});
    const auto second = client.call(kRange, {range_of("seven!!")});
    client.exchange();
    EXPECT_EQ(client.heard(first).fields["content-type"], "application/grpc");
    EXPECT_EQ(client.heard(first).status(), "0");
    EXPECT_EQ(count_in(client.heard(first)), 4);
    EXPECT_EQ(count_in(client.heard(second)), 7);
    EXPECT_TRUE(client.heard(first).closed);
    EXPECT_EQ(client.heard(first).error, NGHTTP2_NO_ERROR);
    EXPECT_TRUE(client.server().is_greeted);
  }
}

TEST(GrpcCall, AnErrorHasNoBody) {
  World world;
  Http2Client client{world};
  const auto id = client.call(kRange, {range_of("fail")});
  client.exchange();
  EXPECT_EQ(client.heard(id).status(), "9");
  EXPECT_EQ(client.heard(id).fields["grpc-message"], "100%25 wrong%0A");
  EXPECT_EQ(client.heard(id).body, "");
}

TEST(GrpcCall, MetadataReachesTheService) {
  World world;
  Http2Client client{world};
  client.call(kRange, {range_of("a")}, {{"token", "secret"}, {"hasleader", "true"}});
  client.exchange();
  EXPECT_EQ(world.seen.metadata.token, "secret");
  EXPECT_TRUE(world.seen.metadata.needs_leader);
}

TEST(GrpcCall, UnknownMethodsAndEncodingsGetTheCodeUnimplemented) {
  World world;
  Http2Client client{world};
  const auto method = client.call("/etcdserverpb.KV/Fly", {range_of("a")});
  const auto encoding = client.call(kRange, {range_of("a")}, {{"grpc-encoding", "gzip"}});
  const auto compressed = client.call(kRange, {}, {}, false);
  client.say(compressed, std::string{"\x01\0\0\0\0", 5}, true);
  client.exchange();
  EXPECT_EQ(client.heard(method).status(), "12");
  EXPECT_EQ(client.heard(method).fields["grpc-message"],
            "unknown method Fly for service etcdserverpb.KV");
  EXPECT_EQ(client.heard(encoding).status(), "12");
  EXPECT_EQ(client.heard(encoding).fields["grpc-accept-encoding"], "identity");
  EXPECT_EQ(client.heard(compressed).status(), "12");
}

TEST(GrpcCall, AMessageThatIsTooLargeIsRefused) {
  HttpOptions options;
  options.max_message_bytes = 100;
  World world{options};
  Http2Client client{world};
  const auto fits = client.call(kRange, {range_of(std::string(98, 'x'))});
  const auto large = client.call(kRange, {range_of(std::string(99, 'x'))});
  client.exchange();
  EXPECT_EQ(client.heard(fits).status(), "0");
  EXPECT_EQ(client.heard(large).status(), "8");
}

TEST(GrpcCall, AResponseThatIsTooLargeIsAnError) {
  HttpOptions options;
  options.max_answer_bytes = 2;
  options.max_json_answer_bytes = 1;
  World world{options};
  Http2Client client{world};
  const auto fits = client.call(kRange, {range_of(std::string(127, 'x'))});
  const auto large = client.call(kRange, {range_of(std::string(128, 'x'))});
  client.exchange();
  EXPECT_EQ(client.heard(fits).status(), "0");
  EXPECT_EQ(client.heard(large).status(), "8");
  EXPECT_EQ(client.heard(large).body, "");
}

TEST(GrpcCall, AMethodWithoutAClientStreamNeedsExactlyOneMessage) {
  World world;
  Http2Client client{world};
  const auto none = client.call(kRange, {});
  const auto two = client.call(kRange, {range_of("hold"), range_of("b")});
  const auto torn = client.call(kRange, {}, {}, false);
  client.say(torn, framed(range_of("abc")).substr(0, 6), true);
  const auto garbage = client.call(kRange, {"\xff\xff"});
  client.exchange();
  EXPECT_EQ(client.heard(none).status(), "13");
  EXPECT_EQ(client.heard(two).status(), "13");
  EXPECT_EQ(client.heard(torn).status(), "13");
  EXPECT_EQ(client.heard(garbage).status(), "13");
}

TEST(GrpcCall, ACallEndsAtItsDeadlineAndIgnoresALaterReply) {
  World world;
  Http2Client client{world};
  const auto id = client.call(kRange, {range_of("hold")}, {{"grpc-timeout", "100m"}});
  client.exchange();
  world.pass(milliseconds{90});
  client.exchange();
  EXPECT_FALSE(client.heard(id).ended);
  EXPECT_FALSE(world.seen.held.at(0).over());
  world.pass(milliseconds{20});
  client.exchange();
  EXPECT_EQ(client.heard(id).status(), "4");
  EXPECT_TRUE(world.seen.held.at(0).over());
  world.seen.held.at(0).finish({});
  client.exchange();
}

TEST(GrpcCall, ACallWithAZeroOrInvalidTimeoutIsNotStarted) {
  World world;
  Http2Client client{world};
  const auto none = client.call(kRange, {range_of("hold")}, {{"grpc-timeout", "0n"}});
  const auto word = client.call(kRange, {range_of("hold")}, {{"grpc-timeout", "abc"}});
  const auto less = client.call(kRange, {range_of("hold")}, {{"grpc-timeout", "-1S"}});
  client.exchange();
  EXPECT_EQ(client.heard(none).status(), "4");
  EXPECT_EQ(client.heard(word).status(), "13");
  EXPECT_EQ(client.heard(word).fields["grpc-message"], "malformed grpc-timeout: \"abc\"");
  EXPECT_EQ(client.heard(less).status(), "13");
  EXPECT_TRUE(world.seen.held.empty());
}

TEST(GrpcCall, ACancelledCallIsOverForTheService) {
  World world;
  Http2Client client{world};
  const auto id = client.call(kKeepAlive, {lease_of(7)}, {}, false);
  client.exchange();
  EXPECT_EQ(client.heard(id).messages().size(), 1U);
  client.cancel(id);
  client.exchange();
  EXPECT_TRUE(world.seen.streams.at(0).over());
}

TEST(GrpcCall, BothSidesOfAStreamSendIndependently) {
  World world;
  Http2Client client{world, 3};
  const auto id = client.call(kKeepAlive, {lease_of(1), lease_of(2)}, {}, false);
  client.exchange();
  EXPECT_EQ(client.heard(id).messages().size(), 2U);
  EXPECT_FALSE(client.heard(id).ended);
  client.say(id, framed(lease_of(3)), true);
  client.exchange();
  EXPECT_EQ(client.heard(id).messages().size(), 3U);
  EXPECT_EQ(client.heard(id).status(), "0");
  EXPECT_EQ(world.seen.half_closed, 1);
}

TEST(GrpcCall, AStreamThatEndsBeforeTheRequestIsResetWithoutAnError) {
  World world;
  Http2Client client{world};
  const auto id = client.call(kKeepAlive, {lease_of(0)}, {}, false);
  client.exchange();
  EXPECT_EQ(client.heard(id).status(), "5");
  EXPECT_TRUE(client.heard(id).closed);
  EXPECT_EQ(client.heard(id).error, NGHTTP2_NO_ERROR);
}

// The client of one call reads slowly, and its response of 100 kB has a permit.
class LargeResponseTest : public ::testing::Test {
 protected:
  LargeResponseTest() {
    client.reads = false;
    client.exchange();
    const rpc::Reply reply = world.seen.held.at(0);
    reply.send(Bytes::copy_of(std::string(kLarge, 'v')),
               world.memory().responses(kLarge).try_acquire({}, kLarge));
    reply.finish({});
    client.exchange();
  }
  // Lets the client receive one window of 4 kB for each of `windows`, within one stall timeout.
  void read_for_a_while(int windows) {
    for (int i = 0; i < windows; ++i) {
      client.consume();
      client.exchange();
    }
    world.pass(world.memory().limits().stall_timeout);
    client.exchange();
  }
  void let_another_response_wait() {
    world.memory().responses(kLarge).acquire(
        {2}, kLarge, [this](const rpc::Permit&) { is_other_granted = true; });
  }

  bool is_other_granted = false;
  World world{{}, {.ordinary_bytes = 50'000, .large_memory = kLarge, .connection_bytes = 20'000}};
  Http2Client client{world, SIZE_MAX, 4000};
  const std::int32_t large = client.call(kRange, {range_of("hold")});
};

TEST(OrdinaryResponse, MayStayUnreadOnlyUntilAnotherOneWaits) {
  World world{{}, {.ordinary_memory = 100'000}};
  rpc::MemoryQueue& queue = world.memory().responses(100'000);
  Http2Client client{world, SIZE_MAX, 4000};
  client.reads = false;
  const auto call = client.call(kRange, {range_of("hold")});
  client.exchange();
  world.seen.held.at(0).send(Bytes::copy_of(std::string(100'000, 'v')),
                             queue.try_acquire({1}, 100'000));
  const auto pass_a_check = [&] {
    client.exchange();
    world.pass(world.memory().limits().short_timeout());
    client.exchange();
  };
  for (int i = 0; i < 20; ++i) {
    pass_a_check();
  }
  EXPECT_FALSE(client.heard(call).closed);
  bool is_granted = false;
  queue.acquire({2}, 100'000, [&](const rpc::Permit&) { is_granted = true; });
  pass_a_check();
  EXPECT_TRUE(is_granted);
  EXPECT_EQ(client.heard(call).error, NGHTTP2_INTERNAL_ERROR);
}

// Another client holds the memory for requests.
class LargeRequestTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kBytes = 1'000'000;

  std::int32_t begin_request(std::size_t sent_bytes) {
    const std::string body = framed(range_of(std::string(kBytes, 'k')));
    const auto id = client.call(kRange, {}, {}, /*all=*/false);
    client.say(id, body.substr(0, sent_bytes), sent_bytes >= body.size());
    client.exchange();
    return id;
  }
  void pass(Duration time) {
    world.pass(time);
    client.exchange();
  }

  World world{{}, {.request_memory = kBytes}};
  rpc::MemoryQueue& requests = world.memory().requests();
  rpc::Permit other = requests.try_acquire({2}, kBytes);
  Http2Client client{world};
};

TEST_F(LargeRequestTest, WaitsWithoutADeadlineAndLetsSmallOnesPass) {
  std::vector<std::int32_t> large(300);  // their first parts exceed the window of the connection
  std::ranges::generate(large, [this] { return begin_request(100'000); });
  const auto whole = begin_request(SIZE_MAX);
  const auto small = client.call(kRange, {range_of("a")});
  pass(10 * world.options().body_deadline);
  EXPECT_EQ(client.heard(small).status(), "0");
  EXPECT_EQ(requests.waiting(), large.size() + 1);
  std::ranges::for_each(large, [this](std::int32_t id) { client.cancel(id); });
  client.exchange();
  other.reset();
  client.exchange();
  EXPECT_EQ(client.heard(whole).status(), "0");
  EXPECT_TRUE(requests.try_acquire({2}, kBytes));
}

TEST_F(LargeRequestTest, MustArriveAtAMinimumRateOnlyWhileAnotherOneWaits) {
  other.reset();
  const auto slow = begin_request(1000);
  const Duration interval = world.memory().limits().short_timeout() * 11 / 10;
  pass(interval);
  pass(interval);
  bool is_granted = false;
  requests.acquire({2}, kBytes, [&](const rpc::Permit&) { is_granted = true; });
  client.server().has_waiting_input = true;  // the server may be the slow one
  pass(interval);
  pass(interval);
  EXPECT_EQ(client.heard(slow).status(), "none");
  pass(interval);
  EXPECT_EQ(client.heard(slow).status(), "4");
  EXPECT_TRUE(is_granted);
}

TEST_F(LargeRequestTest, OfAnUnauthenticatedCallerFailsWithoutAPermit) {
  other.reset();
  world.seen.authentication = {rpc::Code::kUnauthenticated, "invalid token"};
  EXPECT_EQ(client.heard(begin_request(1000)).status(), "16");
  EXPECT_EQ(requests.granted(), 0U);
  EXPECT_FALSE(client.server().is_authenticated);
}

TEST_F(LargeRequestTest, WaitsUntilTheMemberKnowsItsCaller) {
  other.reset();
  world.seen.authentication = std::nullopt;
  for (const rpc::Code code : {rpc::Code::kUnauthenticated, rpc::Code::kOk}) {
    const auto id = begin_request(SIZE_MAX);
    EXPECT_EQ(client.heard(id).status(), "none");
    EXPECT_EQ(requests.granted(), 0U);
    EXPECT_FALSE(client.server().is_authenticated);
    world.seen.last_call->set_authentication(rpc::Status{code, ""});
    client.exchange();
    EXPECT_EQ(client.heard(id).status(), std::to_string(static_cast<int>(code)));
  }
  EXPECT_TRUE(client.server().is_authenticated);
}

TEST_F(LargeRequestTest, ThatFitsIntoTheWindowOfItsStreamDoesNotWait) {
  const rpc::Permit rest = requests.try_acquire({3}, kBytes / 4);
  const auto id = client.call(kRange, {range_of(std::string(60'000, 'k'))});
  client.exchange();
  EXPECT_EQ(client.heard(id).status(), "0");
  EXPECT_EQ(requests.waiting(), 0U);
}

TEST_F(LargeResponseTest, DelaysNoSmallResponseOfItsConnection) {
  client.call(kRange, {range_of("hold")});
  client.exchange();
  EXPECT_TRUE(world.seen.held.at(1).has_room());
  EXPECT_LT(client.server().session().memory(), 10'000U);
}

TEST_F(LargeResponseTest, KeepsItsPermitUntilItsLastByteIsSent) {
  let_another_response_wait();
  while (world.seen.held.at(0).unsent_bytes() > 0) {
    EXPECT_FALSE(is_other_granted);
    read_for_a_while(3);
  }
  EXPECT_TRUE(is_other_granted);
  EXPECT_EQ(client.heard(large).status(), "0");
}

TEST_F(LargeResponseTest, MayBeReadAsSlowlyAsTheClientLikesUntilAnotherResponseWaits) {
  for (int i = 0; i < 5; ++i) {
    read_for_a_while(1);
  }
  EXPECT_FALSE(client.heard(large).closed);
  let_another_response_wait();
  read_for_a_while(1);
  EXPECT_EQ(client.heard(large).error, NGHTTP2_INTERNAL_ERROR);
  EXPECT_TRUE(is_other_granted);
}

TEST_F(LargeResponseTest, EndsIfItsClientReadsNothing) {
  read_for_a_while(0);
  read_for_a_while(0);
  EXPECT_EQ(client.heard(large).error, NGHTTP2_INTERNAL_ERROR);
  EXPECT_TRUE(world.memory().responses(kLarge).try_acquire({}, kLarge));
}

TEST_F(LargeResponseTest, ACancelledCallLeavesTheQueue) {
  const auto waiter = client.call(kRange, {range_of("hold")});
  client.exchange();
  world.seen.held.at(1).reserve(kLarge, [](const rpc::Permit&) { ADD_FAILURE(); });
  client.exchange();
  EXPECT_EQ(world.memory().waiting_responses(), 1U);
  client.cancel(waiter);
  client.exchange();
  EXPECT_EQ(world.memory().waiting_responses(), 0U);
}

TEST_F(LargeResponseTest, WithoutAPermitFailsOnlyItsCall) {
  const auto careless = client.call(kRange, {range_of("big")});
  client.exchange();
  EXPECT_EQ(client.heard(careless).status(), "13");
  EXPECT_FALSE(client.heard(large).closed);
}

TEST(GrpcCall, ASenderThatHoldsAViewDoesNotWaitForAStalledClientButAWatchDoes) {
  World world{{}, {.call_bytes = 10'000}};
  Http2Client client{world, SIZE_MAX, 20'000};
  client.reads = false;
  const auto backup = client.call(kWatch, {watch_of("paced", 5)});
  client.call(kWatch, {watch_of("paced", 5)});
  client.exchange();
  world.seen.streams.at(0).when_room_unless_stalled([] { ADD_FAILURE(); });
  bool is_watch_resumed = false;
  world.seen.streams.at(1).when_room([&] { is_watch_resumed = true; });
  client.exchange();
  world.pass(minutes{1});
  EXPECT_FALSE(is_watch_resumed);
  client.reads = true;
  client.consume();
  client.exchange();
  client.exchange();
  EXPECT_EQ(client.heard(backup).status(), "4");
  EXPECT_TRUE(is_watch_resumed);
}

TEST(GrpcCall, ConcurrentLargeResponsesWaitForRoomAndAllArrive) {
  World world{{}, {.connection_bytes = 2 * kLarge}};
  Http2Client client{world, SIZE_MAX, 20'000};
  client.reads = false;
  std::vector<std::int32_t> ids;
  for (int i = 0; i < 20; ++i) {
    ids.push_back(client.call(kRange, {range_of("big")}));
  }
  client.exchange();
  EXPECT_GT(client.server().session().backlog()->unsent(), kLarge);
  EXPECT_LT(client.server().session().backlog()->unsent(), 4 * kLarge);
  client.reads = true;
  client.consume();
  client.exchange();
  for (const std::int32_t id : ids) {
    EXPECT_EQ(client.heard(id).status(), "0");
    EXPECT_GT(client.heard(id).body.size(), kLarge);
  }
}

TEST(GrpcCall, ACallThatIsCancelledWhileItWaitsForRoomReadsNothing) {
  World world{{}, {.connection_bytes = kLarge / 2}};
  Http2Client client{world, SIZE_MAX, 20'000};
  client.reads = false;
  const auto first = client.call(kRange, {range_of("big")});
  client.exchange();
  const auto second = client.call(kRange, {range_of("big")});
  client.exchange();
  client.cancel(second);
  client.reads = true;
  client.consume();
  client.exchange();
  EXPECT_EQ(client.heard(first).status(), "0");
  EXPECT_EQ(world.router().find(kRange)->counts->messages_sent, 1U);
}

TEST(GrpcCall, CallsAreCountedByStatusCode) {
  World world;
  Http2Client client{world};
  client.call(kRange, {range_of("four")});
  client.call(kRange, {range_of("fail")});
  const auto held = client.call(kRange, {range_of("hold")});
  client.exchange();
  client.cancel(held);
  client.exchange();
  const rpc::MethodCounts& counts = *world.router().find(kRange)->counts;
  EXPECT_EQ(counts.started, 3U);
  EXPECT_EQ(counts.messages_received, 3U);
  EXPECT_EQ(counts.messages_sent, 1U);
  EXPECT_GT(counts.bytes_received, 12U);
  EXPECT_EQ(counts.handled[0], 1U);
  EXPECT_EQ(counts.handled[1], 1U);
  EXPECT_EQ(counts.handled[9], 1U);
}

TEST(GrpcCall, AnIncompleteRequestTimesOut) {
  World world;
  Http2Client client{world};
  const auto id = client.call(kRange, {}, {}, false);
  client.say(id, framed(range_of("abc")).substr(0, 7), false);
  client.exchange();
  world.pass(minutes{2});
  client.exchange();
  EXPECT_EQ(client.heard(id).status(), "4");
}

TEST(GrpcCall, UnsupportedFormsOfGrpcAreRefused) {
  World world;
  Http2Client client{world};
  const auto json = client.request({{":method", "POST"},
                                    {":scheme", "http"},
                                    {":authority", "a"},
                                    {":path", kRange},
                                    {"content-type", "application/grpc+json"}},
                                   "", true);
  const auto get = client.request({{":method", "GET"},
                                   {":scheme", "http"},
                                   {":authority", "a"},
                                   {":path", kRange},
                                   {"content-type", "application/grpc"}},
                                  "", true);
  client.exchange();
  EXPECT_EQ(client.heard(json).fields[":status"], "415");
  EXPECT_EQ(client.heard(get).fields[":status"], "405");
}

TEST(GrpcCall, AnAbandonedRequestIsPendingWhileTheServiceKeepsItsReply) {
  World world;
  Http2Client client{world};
  client.call(kRange, {range_of("hold")});
  client.exchange();
  client.server().session().lost();
  EXPECT_EQ(client.server().ticket.use_count(), 2);
  world.seen.held.clear();
  EXPECT_EQ(client.server().ticket.use_count(), 1);
}

TEST(GrpcCall, AClientWithTooManyPendingRequestsIsRefused) {
  World world;
  Http2Client client{world};
  client.server().ticket = nullptr;
  const auto id = client.call(kRange, {range_of("hold")});
  client.exchange();
  EXPECT_EQ(client.heard(id).fields["grpc-message"], "etcdserver: too many requests");
  EXPECT_TRUE(world.seen.held.empty());
}

TEST(GrpcCall, AWebPageCannotUseTheCertificateOfTheBrowser) {
  HttpOptions options;
  options.allow_origins = {"*"};
  World world{options};
  Http2Client client{world};
  const auto id = client.call(kRange, {range_of("hold")}, {{"origin", "https://evil.test"}});
  client.exchange();
  EXPECT_EQ(client.heard(id).status(), "7");
  EXPECT_TRUE(world.seen.held.empty());
}

}  // namespace
}  // namespace quorate::http::testing
