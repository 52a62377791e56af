// EndpointConnection: a connection to one endpoint. Only the client's actor uses it.
//
//     connecting -> ready -> closed
//
// The connection is ready when the server has sent its HTTP/2 settings. So no call goes to a server
// that does not support HTTP/2. While calls are in progress, the connection sends pings to a silent
// server.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "env/actor.h"
#include "env/timer_wheel.h"
#include "server/http/session.h"
#include "server/tools/grpc_client/grpc_session.h"

namespace quorate::client {

// Options of ClusterClient. The defaults are those of etcd's client.
struct ClientOptions {
  std::vector<env::Address> endpoints;  // at least one
  // Time limit until the server has sent its HTTP/2 settings.
  Duration dial_timeout = std::chrono::seconds{2};
  // The client sends a ping if calls are in progress and the server has been silent for
  // `keepalive_time`. If no answer arrives within `keepalive_timeout`, it closes the connection.
  // Servers close connections that send pings more often than every 5 s.
  Duration keepalive_time = std::chrono::seconds{10};
  Duration keepalive_timeout = std::chrono::seconds{6};
  // The client pauses when all endpoints have failed. Each pause is twice as long as the previous
  // one, up to `max_pause`.
  Duration first_pause = std::chrono::milliseconds{50};
  Duration max_pause = std::chrono::seconds{1};
  // Maximum size of a call's unread messages, in bytes. When it is exceeded, the server must wait.
  std::size_t max_queued_bytes = std::size_t{1} << 20U;
  GrpcSession::SessionOptions session;
  env::StreamLayer layer;  // adds TLS to the connections
  // Follows the error if a server accepts the connection, but refuses to speak on it.
  std::string advice_on_refusal;
};

// The functions of the client that its connections call.
class EndpointConnectionOwner {
 public:
  EndpointConnectionOwner() = default;
  EndpointConnectionOwner(const EndpointConnectionOwner&) = delete;
  EndpointConnectionOwner& operator=(const EndpointConnectionOwner&) = delete;
  virtual ~EndpointConnectionOwner() = default;

  // Schedules a turn of the actor, because the connection has data to send or is closed.
  virtual void connection_changed() = 0;
  [[nodiscard]] virtual Instant now() = 0;
};

class EndpointConnection final : private env::StreamEvents {
 public:
  EndpointConnection(env::Actor& actor, env::TimerWheel& wheel, const ClientOptions& options,
                     const env::Address& to, EndpointConnectionOwner& owner);
  ~EndpointConnection() override;

  [[nodiscard]] bool is_ready() const { return !is_closed_ && session_->is_ready(); }
  // Returns true if new calls can begin.
  [[nodiscard]] bool takes_calls() const { return is_ready() && !session_->is_leaving(); }
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  // Returns the reason why the connection is closed, for error messages.
  [[nodiscard]] const std::string& why() const { return why_; }
  [[nodiscard]] GrpcSession& session() { return *session_; }
  // Sends all pending data. The client calls this once per turn.
  void flush();

 private:
  void opened() override;
  void received(std::string_view bytes) override;
  void drained() override { owner_.connection_changed(); }
  void closed(const Error& error) override;
  void close(const std::string& why);
  void check_alive();

  env::TimerWheel& wheel_;
  const ClientOptions& options_;
  const std::string peer_;
  EndpointConnectionOwner& owner_;
  std::unique_ptr<GrpcSession> session_;
  std::unique_ptr<env::Stream> stream_;
  Instant received_at_;
  bool ping_sent_ = false;  // a ping is not yet answered
  bool has_opened_ = false;
  bool is_closed_ = false;
  std::string why_;
  env::CallbackTimer dial_alarm_;
  env::CallbackTimer alive_alarm_;
};

}  // namespace quorate::client
