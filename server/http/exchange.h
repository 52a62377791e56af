// Exchange: one HTTP request and its response, independent of the HTTP version.
//
// The session creates an Exchange when the head of a request is complete, and gets a Receiver for
// it from the HttpRouter. The session owns both until the exchange is over. All calls run on the
// connection's actor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "quorate/raft/bytes.h"
#include "server/grpc/async_reply.h"
#include "server/http/headers.h"

namespace quorate::http {

// Writes count in the write queue (write_queue.h).
enum class RequestKind : std::uint8_t { kWrite, kWriteWithPermit, kOther };

// Receives the body of a request, and the events of its exchange.
class Receiver {
 public:
  Receiver() = default;
  Receiver(const Receiver&) = delete;
  Receiver& operator=(const Receiver&) = delete;
  virtual ~Receiver() = default;

  // Called for each part of the body. `bytes` are valid only during the call.
  virtual void received(std::string_view bytes) = 0;
  // Called when the body is complete.
  virtual void ended() = 0;
  // Returns the size of the buffer for the unprocessed parts of the body, unless it has a permit.
  [[nodiscard]] virtual std::size_t buffered() const { return 0; }
  // Called when a part of the response was sent. Exchange::unsent() returns the size of the rest.
  // This can also happen after finish(). The receiver must not write in this function.
  virtual void on_sent() {}
  // Called when the client cancels the request or the connection is lost. Only on_sent() can
  // follow.
  virtual void lost() = 0;
};

// The connection on which a request has arrived.
class ClientConnection {
 public:
  ClientConnection() = default;
  ClientConnection(const ClientConnection&) = delete;
  ClientConnection& operator=(const ClientConnection&) = delete;
  virtual ~ClientConnection() = default;

  [[nodiscard]] virtual std::string peer() const = 0;
  // Returns the user that the client's certificate names, or an empty string.
  [[nodiscard]] virtual std::string user() const = 0;
  // Reports that a caller is authenticated, which also authenticates the connection.
  virtual void on_authenticated() = 0;
  // Returns a ticket for a request message of this size, or null if too many requests are pending
  // (fair_shares.h).
  virtual rpc::RequestTicket admit_request(std::size_t bytes, RequestKind kind) = 0;
  // Returns the owner to which permits are charged.
  [[nodiscard]] virtual rpc::MemoryOwner memory_owner() const = 0;
  // Returns whether received bytes wait for the server, so that a delay is not the client's fault.
  [[nodiscard]] virtual bool is_input_waiting() const = 0;
};

class Exchange {
 public:
  Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;
  virtual ~Exchange() = default;

  [[nodiscard]] virtual const Headers& request() const = 0;
  [[nodiscard]] virtual ClientConnection& connection() const = 0;
  // Returns whether the response can have trailers. gRPC needs them, so it requires HTTP/2.
  [[nodiscard]] virtual bool has_trailers() const = 0;
  // Makes the client wait with the rest of the request.
  virtual void pause_request() = 0;
  // Lets the client send a message of this size.
  virtual void resume_request(std::size_t bytes) = 0;

  // ---- The response: a head, any number of parts, and the end

  virtual void respond(int status, const Headers& fields) = 0;
  // Sends a part of the body. It is buffered until the client can receive it.
  virtual void write(rpc::Message part) = 0;
  virtual void finish(const Headers& trailers) = 0;
  // Sends a complete response without a body.
  virtual void respond_only(int status, const Headers& fields) = 0;
  // Drops the unsent rest of the response. The client sees a reset stream or a closed connection.
  virtual void reset_call() = 0;

  // Returns the number of response bytes that are not sent yet.
  [[nodiscard]] virtual std::size_t unsent() const = 0;
  // Returns the counter of unsent bytes that all exchanges of the connection share. Returns null if
  // the connection serves one request at a time.
  [[nodiscard]] virtual std::shared_ptr<rpc::SendBacklog> backlog() const { return nullptr; }
};

}  // namespace quorate::http
