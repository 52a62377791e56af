#include "node/client_port.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "env/posix/env.h"
#include "node/node_implementation.h"
#include "quorate/session.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using ::testing::HasSubstr;

std::string request_frame(const std::string& bytes = {}) {
  const std::string body = encode_client_message(
      ClientRequest{1, kFirstGroup, ClientRequestKind::kCommand, true, bytes});
  const auto head = net::frame_head(kClientRequestFrame, false, body);
  return std::string{head.data(), head.size()} + body;
}

// A connection to a client port on which a test can send any bytes.
class RawClient {
 public:
  explicit RawClient(const std::string& address) {
    const sockaddr_in port{
        AF_INET, htons(env::Address::parse(address)->port), {htonl(INADDR_LOOPBACK)}, {}};
    const timeval timeout{30, 0};  // only a failing test waits this long
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    EXPECT_EQ(::connect(socket_, reinterpret_cast<const sockaddr*>(&port), sizeof port), 0);
  }
  RawClient(const RawClient&) = delete;
  RawClient& operator=(const RawClient&) = delete;
  ~RawClient() { ::close(socket_); }

  void send(const std::string& bytes) const {
    ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  }
  // Sends the bytes, and returns the next response, or nullopt if the connection has ended.
  [[nodiscard]] std::optional<Outcome> call(const std::string& bytes) const {
    send(bytes);
    net::FrameReader reader{kMaxClientRequest};
    net::Frame frame;
    for (char byte = 0; ::recv(socket_, &byte, 1, 0) == 1;) {
      std::string_view input{&byte, 1};
      if (reader.next(input, frame) == net::FrameReader::FoundFrame::kFrame) {
        return decode_client_message<ClientResponse>(frame, kClientResponseFrame)->outcome;
      }
    }
    return std::nullopt;
  }
  // Discards all responses, and returns whether the port then closes the connection.
  [[nodiscard]] bool wait_for_close() const {
    char byte = 0;
    ssize_t received = 1;
    while (received > 0) {
      received = ::recv(socket_, &byte, 1, 0);
    }
    return received == 0 || errno == ECONNRESET;
  }

 private:
  const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
};

class ClientPortTest : public TypedApiTest {
 protected:
  static constexpr Duration kNoTimeout = std::chrono::hours{1};

  // Opens a port whose node has no groups, and so refuses each request as not ready.
  void open_port(const ClientPortLimits& limits, std::size_t max_clients = 100) {
    NodeOptions options;
    options.client_address = address_;
    options.max_clients = max_clients;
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
  EXPECT_EQ(client.call(request_frame(std::string(10'000, 'x'))).value().why, Refusal::kBusy);
  EXPECT_EQ(client.call(request_frame(std::string(8000, 'x'))).value().why, Refusal::kNotReady);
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

}  // namespace
}  // namespace quorate::testing
