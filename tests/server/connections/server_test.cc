// Tests the HTTP server with real connections. server/http/session_fixture_test.h tests single
// sessions in memory.
#include "server/http/server.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <string>
#include <thread>

#include "base/assert.h"
#include "env/posix/env.h"

namespace quorate::http {
namespace {

// A client with a blocking socket.
class Peer {
 public:
  explicit Peer(std::uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    QUORATE_ASSERT(::connect(socket_, reinterpret_cast<sockaddr*>(&to), sizeof to) == 0);
  }
  ~Peer() { ::close(socket_); }
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  void say(std::string_view text) const { ::send(socket_, text.data(), text.size(), MSG_NOSIGNAL); }
  void say_no_more() const { ::shutdown(socket_, SHUT_WR); }
  // Returns everything that the server sends until it closes the connection.
  [[nodiscard]] std::string all() const {
    std::string all;
    for (std::string part = some(); !part.empty(); part = some()) {
      all += part;
    }
    return all;
  }
  // Returns the next data, or an empty string if the server has closed the connection.
  [[nodiscard]] std::string some() const {
    std::string part(65'536, '\0');
    const ssize_t count = ::recv(socket_, part.data(), part.size(), 0);
    part.resize(count > 0 ? static_cast<std::size_t>(count) : 0);
    return part;
  }

 private:
  int socket_;
};

constexpr std::string_view kGet = "GET /page HTTP/1.1\r\nHost: a\r\n\r\n";

class ServerTest : public ::testing::Test {
 protected:
  ServerTest() {
    router_.add_page("/page", [](const rpc::PageRequest&, const rpc::Reply& reply) {
      reply.send_page({200, "text/plain", "page"});
    });
    router_.add_page("/later", [this](const rpc::PageRequest&, const rpc::Reply& reply) {
      held_.set_value(reply);
    });
    router_.add_page("/large", [](const rpc::PageRequest&, const rpc::Reply& reply) {
      reply.send_page({200, "text/plain", std::string(std::size_t{8} << 20U, 'x')});
    });
  }
  void start(const HttpOptions& options = {}) {
    auto started = start_server(env_, options, router_, {{{"127.0.0.1", 0}, {}, {}}});
    ASSERT_TRUE(started) << started.error().message;
    server_ = std::move(started.value().server);
    port_ = started.value().addresses.at(0).port;
  }

  env::PosixEnv env_;
  rpc::Router router_;
  std::promise<rpc::Reply> held_;
  std::unique_ptr<Server> server_;
  std::uint16_t port_ = 0;
};

TEST_F(ServerTest, SeveralRequestsUseTheSameConnection) {
  start();
  const Peer peer{port_};
  for (int i = 0; i < 3; ++i) {
    peer.say(kGet);
    EXPECT_TRUE(peer.some().ends_with("page"));
  }
}

TEST_F(ServerTest, AnotherThreadCanSendTheResponse) {
  start();
  const Peer peer{port_};
  peer.say("GET /later HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  std::thread other{
      [reply = held_.get_future().get()] { reply.send_page({200, "text/plain", "from afar"}); }};
  EXPECT_TRUE(peer.all().ends_with("from afar"));
  other.join();
}

TEST_F(ServerTest, AClientThatHasClosedItsSendingSideGetsTheResponse) {
  start();
  const Peer peer{port_};
  peer.say("GET /later HTTP/1.1\r\nHost: a\r\n\r\n");
  const rpc::Reply reply = held_.get_future().get();
  peer.say_no_more();
  reply.send_page({200, "text/plain", "at last"});
  EXPECT_TRUE(peer.all().ends_with("at last"));
}

TEST_F(ServerTest, ALargeResponseIsSentWhileTheClientReads) {
  start();
  const Peer peer{port_};
  peer.say("GET /large HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  EXPECT_GT(peer.all().size(), std::size_t{8} << 20U);
}

TEST_F(ServerTest, AboveTheLimitTheOldestUnauthenticatedConnectionIsClosed) {
  HttpOptions options;
  options.max_connections = 2;
  start(options);
  const Peer first{port_};
  first.say(kGet);
  EXPECT_NE(first.some(), "");
  const Peer second{port_};
  second.say(kGet);
  EXPECT_NE(second.some(), "");
  const Peer third{port_};
  EXPECT_EQ(first.all(), "");
  second.say(kGet);
  EXPECT_NE(second.some(), "");
}

TEST_F(ServerTest, TheMetricsPortHasItsOwnConnectionLimit) {
  HttpOptions options;
  options.max_connections = options.max_page_connections = 1;
  const env::Address anywhere{"127.0.0.1", 0};
  const auto started = start_server(
      env_, options, router_, {{anywhere, {}, {}}, {anywhere, HttpRouter::Serves::kPages, {}}});
  ASSERT_TRUE(started);
  const std::uint16_t port = started.value().addresses.at(0).port;
  const std::uint16_t for_pages = started.value().addresses.at(1).port;
  const Peer client{port};
  client.say(kGet);
  EXPECT_TRUE(client.some().ends_with("page"));
  const Peer kubelet{for_pages};
  kubelet.say(kGet);
  EXPECT_TRUE(kubelet.some().ends_with("page"));
  const Peer next_kubelet{for_pages};
  EXPECT_EQ(kubelet.all(), "");
  client.say(kGet);
  EXPECT_TRUE(client.some().ends_with("page"));
}

TEST_F(ServerTest, AnIdleConnectionIsClosed) {
  HttpOptions options;
  options.header_deadline = std::chrono::milliseconds{30};
  start(options);
  const Peer silent{port_};
  EXPECT_EQ(silent.all(), "");
  const Peer half{port_};
  half.say("PRI * HTTP/2.0\r\n");
  EXPECT_EQ(half.all(), "");
}

TEST_F(ServerTest, AnInvalidRequestIsAnsweredBeforeTheConnectionIsClosed) {
  start();
  const Peer peer{port_};
  peer.say("nonsense\r\n" + std::string(200'000, 'x'));
  EXPECT_TRUE(peer.some().starts_with("HTTP/1.1 400 Bad Request\r\n"));
}

TEST_F(ServerTest, DrainingAnswersOpenRequestsAndAcceptsNoNewOnes) {
  start();
  const Peer idle{port_};
  idle.say(kGet);
  EXPECT_NE(idle.some(), "");
  const Peer busy{port_};
  busy.say("GET /later HTTP/1.1\r\nHost: a\r\n\r\n");
  const rpc::Reply reply = held_.get_future().get();
  std::promise<void> drained;
  server_->drain([&] { drained.set_value(); });
  EXPECT_EQ(idle.all(), "");
  reply.send_page({200, "text/plain", "at last"});
  EXPECT_TRUE(busy.all().ends_with("at last"));
  drained.get_future().wait();
}

TEST_F(ServerTest, DrainingEndsAtItsDeadline) {
  HttpOptions options;
  options.drain_deadline = std::chrono::milliseconds{50};
  start(options);
  const Peer busy{port_};
  busy.say("GET /later HTTP/1.1\r\nHost: a\r\n\r\n");
  const rpc::Reply reply = held_.get_future().get();
  stop_server(std::move(server_));
  EXPECT_EQ(busy.all(), "");
  EXPECT_TRUE(reply.over());
}

TEST_F(ServerTest, APortInUseIsAnError) {
  start();
  const auto second = start_server(env_, {}, router_, {{{"127.0.0.1", port_}, {}, {}}});
  ASSERT_FALSE(second);
  EXPECT_NE(second.error().message.find("in use"), std::string::npos);
}

TEST_F(ServerTest, TheMetricsPortServesNoCalls) {
  auto started =
      start_server(env_, {}, router_, {{{"127.0.0.1", 0}, HttpRouter::Serves::kPages, {}}});
  ASSERT_TRUE(started);
  const Peer peer{started.value().addresses.at(0).port};
  peer.say("POST /v3/kv/range HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_TRUE(peer.some().starts_with("HTTP/1.1 404"));
}

}  // namespace
}  // namespace quorate::http
