// RawClient: a connection to a client port, on which a test can send any bytes.
#pragma once

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <optional>
#include <string>

#include "env/address.h"
#include "node/client_protocol.h"

namespace quorate::testing {

inline std::string request_frame(const ClientRequest& request) {
  const std::string body = encode_client_message(request);
  const auto head = net::frame_head(kClientRequestFrame, false, Bytes::copy_of(body));
  return std::string{head.data(), head.size()} + body;
}
inline std::string request_frame(const std::string& command = {}) {
  return request_frame({1, kFirstGroup, ClientRequestKind::kCommand, true, command});
}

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
  // Returns the next response, or nullopt if the connection has ended.
  [[nodiscard]] std::optional<Outcome> receive() const {
    net::FrameReader reader{kMaxClientRequest};
    net::Frame frame;
    std::array<char, 16384> buffer{};
    for (bool is_complete = false; !is_complete;) {
      // Only peeks at first, so that the bytes of the next response stay in the socket.
      const ssize_t size = ::recv(socket_, buffer.data(), buffer.size(), MSG_PEEK);
      if (size <= 0) {
        return std::nullopt;
      }
      std::string_view input{buffer.data(), static_cast<std::size_t>(size)};
      is_complete = reader.next(input, frame) == net::FrameReader::FoundFrame::kFrame;
      ::recv(socket_, buffer.data(), static_cast<std::size_t>(size) - input.size(), 0);
    }
    return decode_client_message<ClientResponse>(frame, kClientResponseFrame)->outcome;
  }
  [[nodiscard]] std::optional<Outcome> call(const std::string& bytes) const {
    send(bytes);
    return receive();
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

}  // namespace quorate::testing
