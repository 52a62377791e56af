// Tests the client's session against the project's own server, in memory.
#include "server/tools/grpc_client/grpc_session.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/http/session_fixture_test.h"

namespace quorate::client {
namespace {

using http::testing::kKeepAlive;
using http::testing::kRange;
using http::testing::kWatch;
namespace pb = etcdserverpb;

struct RecordingListener final : CallListener {
  void on_message(std::string_view bytes) override {
    messages.emplace_back(bytes);
    if (after_message) {
      after_message();
    }
  }
  void on_end(const CallEnd& how) override { ends.push_back(how); }
  [[nodiscard]] std::string end() const {
    return ends.size() == 1 ? rpc::describe(ends[0].status) : std::to_string(ends.size()) + " ends";
  }

  std::vector<std::string> messages;
  std::vector<CallEnd> ends;
  std::function<void()> after_message;
};

class ClientSessionTest : public ::testing::Test {
 protected:
  GrpcSession::Id begin(const char* path, RecordingListener& listener, const std::string& first,
                        bool all = true) {
    const auto id = session_.begin({"a:1", path, {}, {}}, listener);
    session_.send(id, first);
    if (all) {
      session_.close_sending(id);
    }
    return id;
  }
  // Transfers data in both directions until neither side has more to send.
  void exchange() {
    bool moved = true;
    while (moved) {
      moved = false;
      for (auto piece = session_.produce(); !piece.empty(); piece = session_.produce()) {
        server_.give(piece);
        moved = true;
      }
      if (const std::string said = server_.collect(); !said.empty()) {
        session_.receive(said);
        moved = true;
      }
    }
  }

  http::testing::World world_;
  http::testing::Client<http::Http2Session> server_{world_};
  GrpcSession session_{{.max_message_bytes = 64'000, .stream_window = 65'535}};
};

TEST_F(ClientSessionTest, ACallReceivesItsResponse) {
  EXPECT_FALSE(session_.is_ready());
  RecordingListener listener;
  begin(kRange, listener, http::testing::range_of("abc"));
  exchange();
  EXPECT_TRUE(session_.is_ready());
  ASSERT_EQ(listener.messages.size(), 1U);
  pb::RangeResponse answer;
  ASSERT_TRUE(answer.ParseFromString(listener.messages[0]));
  EXPECT_EQ(answer.count(), 3);
  EXPECT_EQ(listener.end(), "OK");
  EXPECT_FALSE(session_.has_calls());
}

TEST_F(ClientSessionTest, AnErrorHasTheServersCodeAndText) {
  RecordingListener listener;
  begin(kRange, listener, http::testing::range_of("fail"));
  exchange();
  EXPECT_EQ(listener.end(), "FailedPrecondition: 100% wrong\n");
  EXPECT_TRUE(listener.ends[0].from_server);
  EXPECT_FALSE(listener.ends[0].not_executed);
}

TEST_F(ClientSessionTest, AnUnknownMethodIsUnimplemented) {
  RecordingListener listener;
  begin("/etcdserverpb.KV/Nothing", listener, "");
  exchange();
  EXPECT_EQ(listener.ends.at(0).status.code, rpc::Code::kUnimplemented);
}

TEST_F(ClientSessionTest, AStreamTransfersMessagesInBothDirections) {
  RecordingListener listener;
  const auto id = begin(kKeepAlive, listener, http::testing::lease_of(7), false);
  exchange();
  EXPECT_EQ(listener.messages.size(), 1U);
  session_.send(id, http::testing::lease_of(8));
  exchange();
  EXPECT_EQ(listener.messages.size(), 2U);
  EXPECT_TRUE(listener.ends.empty());
  session_.close_sending(id);
  exchange();
  EXPECT_EQ(listener.end(), "OK");
}

TEST_F(ClientSessionTest, MetadataAndDeadlineReachTheServer) {
  RecordingListener listener;
  http::Headers metadata{{"token", "secret"}, {"hasleader", "true"}};
  const auto id = session_.begin({"a:1", kRange, std::chrono::seconds{5}, metadata}, listener);
  session_.send(id, http::testing::range_of("a"));
  session_.close_sending(id);
  exchange();
  EXPECT_EQ(world_.seen.metadata.token, "secret");
  EXPECT_TRUE(world_.seen.metadata.needs_leader);
}

TEST_F(ClientSessionTest, MessagesWaitAtTheServerDuringAPause) {
  RecordingListener listener;
  const auto id = begin(kWatch, listener, http::testing::watch_of("a", 300));
  listener.after_message = [&] { session_.accept_messages(id, false); };
  exchange();
  EXPECT_EQ(listener.messages.size(), 1U);
  EXPECT_GT(world_.seen.streams.at(0).unsent_bytes(), 0U);
  for (std::size_t i = 2; i <= 300; ++i) {
    EXPECT_TRUE(listener.ends.empty());
    session_.accept_messages(id, true);
    exchange();
    ASSERT_EQ(listener.messages.size(), i);
  }
  EXPECT_EQ(listener.end(), "OK");
}

TEST_F(ClientSessionTest, APausedCallFailsIfItsMessagesAreLostWithTheConnection) {
  RecordingListener listener;
  session_.accept_messages(begin(kRange, listener, http::testing::range_of("a")), false);
  exchange();
  session_.lost("reset");
  EXPECT_TRUE(listener.messages.empty());
  EXPECT_EQ(listener.ends.at(0).status.code, rpc::Code::kUnavailable);
  EXPECT_FALSE(listener.ends.at(0).not_executed);
}

TEST_F(ClientSessionTest, ACallCanBeCancelledWhileItReceivesAMessage) {
  RecordingListener listener;
  const auto id = begin(kWatch, listener, http::testing::watch_of("a", 300));
  listener.after_message = [&] { session_.cancel(id); };
  exchange();
  EXPECT_EQ(listener.messages.size(), 1U);
  EXPECT_TRUE(listener.ends.empty());
  EXPECT_FALSE(session_.has_calls());
  EXPECT_TRUE(world_.seen.streams.at(0).over());
}

TEST_F(ClientSessionTest, AMessageThatIsTooLongEndsOnlyItsCall) {
  world_.seen.held.clear();
  RecordingListener listener;
  begin(kRange, listener, http::testing::range_of("hold"));
  exchange();
  pb::RangeResponse answer;
  answer.add_kvs()->set_value(std::string(100'000, 'v'));
  world_.seen.held.at(0).send(Bytes::copy_of(answer.SerializeAsString()));
  exchange();
  EXPECT_EQ(listener.ends.at(0).status.code, rpc::Code::kResourceExhausted);
  RecordingListener next;
  begin(kRange, next, http::testing::range_of("abc"));
  exchange();
  EXPECT_EQ(next.end(), "OK");
}

TEST_F(ClientSessionTest, UnsentCallsAreUntouchedWhenTheConnectionIsLost) {
  exchange();
  RecordingListener sent;
  begin(kRange, sent, http::testing::range_of("hold"));
  exchange();
  RecordingListener unsent;
  begin(kRange, unsent, http::testing::range_of("a"));
  session_.lost("cut");
  EXPECT_EQ(sent.end(), "Unavailable: cut");
  EXPECT_FALSE(sent.ends[0].not_executed);
  EXPECT_EQ(unsent.end(), "Unavailable: cut");
  EXPECT_TRUE(unsent.ends[0].not_executed);
}

TEST_F(ClientSessionTest, NoCallBeginsWhileTheServerShutsDown) {
  RecordingListener listener;
  begin(kRange, listener, http::testing::range_of("hold"));
  exchange();
  server_.session().drain();
  exchange();
  world_.pass(std::chrono::seconds{2});
  exchange();
  EXPECT_TRUE(session_.is_leaving());
  EXPECT_TRUE(listener.ends.empty());
  world_.seen.held.at(0).finish({});
  exchange();
  EXPECT_EQ(listener.ends.size(), 1U);
}

TEST(ClientSession, BytesThatAreNotHttp2EndTheSession) {
  GrpcSession session{{}};
  while (!session.produce().empty()) {
  }
  session.receive("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n");
  while (!session.produce().empty()) {
  }
  EXPECT_FALSE(session.is_ready());
  EXPECT_TRUE(session.is_over());
}

TEST(EndOf, ReturnsTheStatusThatTheServerSent) {
  const auto of = [](const http::Headers& fields, std::uint32_t error = 0) {
    return end_of(fields, error);
  };
  EXPECT_EQ(rpc::describe(of({{"grpc-status", "5"}, {"grpc-message", "no%0Ait"}}).status),
            "NotFound: no\nit");
  EXPECT_EQ(of({{"grpc-status", "99"}}).status.code, rpc::Code::kUnknown);
  EXPECT_EQ(of({{"grpc-status", "x"}}).status.code, rpc::Code::kUnknown);
  EXPECT_EQ(of({{":status", "404"}}).status.code, rpc::Code::kUnimplemented);
  EXPECT_EQ(of({{":status", "503"}}).status.code, rpc::Code::kUnavailable);
  EXPECT_EQ(of({{":status", "200"}}).status.code, rpc::Code::kUnknown);
  EXPECT_TRUE(of({}, NGHTTP2_REFUSED_STREAM).not_executed);
  EXPECT_FALSE(of({}, NGHTTP2_INTERNAL_ERROR).not_executed);
  EXPECT_EQ(of({}, NGHTTP2_CANCEL).status.code, rpc::Code::kCancelled);
}

}  // namespace
}  // namespace quorate::client
