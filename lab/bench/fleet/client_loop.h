// ClientLoop: an event loop with gRPC connections, which runs on the caller's thread. It serves
// clients that put load on a server.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "env/posix/descriptor.h"
#include "env/tls/credentials.h"
#include "server/tools/grpc_client/grpc_session.h"

namespace quorate::bench {

// The client port of a server on 127.0.0.1.
struct ClientPort {
  std::uint16_t number = 0;
  std::shared_ptr<const tls::Credentials> tls;  // null without TLS
};

// Connects a socket to a port of 127.0.0.1, each time from another loopback address. A read from
// the socket blocks for at most `timeout`.
Result<env::Descriptor> connect_to_loopback(std::uint16_t port, Duration timeout);

// One connection to a server. Its functions never block. ClientLoop calls them when the socket is
// ready.
class GrpcConnection {
 public:
  // Connects to the port, each time from another loopback address. Blocks until the TLS handshake
  // is complete.
  static Result<std::unique_ptr<GrpcConnection>> open(const ClientPort& port);

  // Starts a call of `/package.Service/Method`. If `stays_open` is set, the client can send more
  // messages, as in a watch. `events` must live until the call or this connection ends.
  void begin(std::string_view path, std::string_view message, bool stays_open,
             client::CallListener& events);

  // Writes data until the socket accepts no more.
  Result<void> write();
  // Reads the available data. After an error, the connection is lost, and all of its calls have
  // ended.
  Result<void> read();
  // Ends all calls, and returns an error with this reason.
  Error lose(const std::string& why);
  // Returns whether unsent data waits for the socket.
  [[nodiscard]] bool is_blocked() const { return written_ < unsent_.size(); }
  [[nodiscard]] int socket() const { return socket_.number(); }

 private:
  using TlsState = std::unique_ptr<SSL, decltype(&SSL_free)>;

  GrpcConnection(env::Descriptor socket, TlsState tls);
  ssize_t send(const char* from, std::size_t size);
  ssize_t receive(char* into, std::size_t size);

  env::Descriptor socket_;
  TlsState tls_;  // null without TLS
  client::GrpcSession session_;
  client::CallHead head_;
  std::string unsent_;
  std::size_t written_ = 0;
};

class ClientLoop {
 public:
  ClientLoop();
  ClientLoop(const ClientLoop&) = delete;
  ClientLoop& operator=(const ClientLoop&) = delete;

  // Opens a connection to the port. It exists until drop() or the end of this loop.
  Result<GrpcConnection*> connect(const ClientPort& port);
  void drop(GrpcConnection* connection);
  // Returns false if the connection was dropped. Requires: no connect() since then.
  [[nodiscard]] bool has(const GrpcConnection* connection) const;
  // Sends all requests, waits up to `timeout` for data, and reads the data. If a connection is
  // lost, drops it and returns an error.
  Result<void> turn(Duration timeout);

  // Makes a call, and returns the response. Meanwhile, other calls continue.
  Result<std::string> ask(GrpcConnection& connection, std::string_view path,
                          std::string_view message, Duration timeout);

 private:
  struct Driven {
    std::unique_ptr<GrpcConnection> connection;
    bool waits_to_write = false;
  };
  Result<void> write_all();
  Result<void> write(Driven& driven);

  env::Descriptor epoll_;
  std::vector<std::unique_ptr<Driven>> all_;
};

// Makes a call, and returns the response as a Protobuf message.
template <class Response, class Request>
Result<Response> ask(ClientLoop& loop, GrpcConnection& connection, std::string_view path,
                     const Request& request, Duration timeout = std::chrono::seconds{60}) {
  const auto bytes = loop.ask(connection, path, request.SerializeAsString(), timeout);
  if (!bytes) {
    return bytes.error();
  }
  Response response;
  if (!response.ParseFromString(bytes.value())) {
    return Error{ErrorCode::kCorrupt, "the answer to " + std::string{path} + " is not a valid " +
                                          std::string{response.GetTypeName()}};
  }
  return response;
}

// Makes a call on a new connection.
template <class Response, class Request>
Result<Response> ask(const ClientPort& port, std::string_view path, const Request& request,
                     Duration timeout = std::chrono::seconds{60}) {
  ClientLoop loop;
  const auto connection = loop.connect(port);
  QUORATE_RETURN_IF_ERROR(connection);
  return ask<Response>(loop, *connection.value(), path, request, timeout);
}

}  // namespace quorate::bench
