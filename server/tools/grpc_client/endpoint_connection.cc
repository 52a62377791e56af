#include "server/tools/grpc_client/endpoint_connection.h"

#include <span>
#include <utility>

#include <fmt/format.h>

#include "quorate/raft/bytes.h"

namespace quorate::client {
namespace {

// The connection takes no more data from the session while the stream has this many unsent bytes.
constexpr std::size_t kMaxUnsent = std::size_t{256} << 10U;

}  // namespace

EndpointConnection::EndpointConnection(env::Actor& actor, env::TimerWheel& wheel,
                                       const ClientOptions& options, const env::Address& to,
                                       EndpointConnectionOwner& owner)
    : wheel_(wheel),
      options_(options),
      peer_(describe(to)),
      owner_(owner),
      session_(std::make_unique<GrpcSession>(options.session)),
      stream_(options.layer.connect(actor.connect(to), to)),
      received_at_(owner.now()),
      dial_alarm_([this](Instant) {
        close(fmt::format("{}: the server did not respond within the dial timeout", peer_));
      }),
      alive_alarm_([this](Instant) { check_alive(); }) {
  stream_->listen(*this);
  wheel_.set(dial_alarm_, received_at_ + options.dial_timeout);
}

EndpointConnection::~EndpointConnection() { close("the client was closed"); }

void EndpointConnection::opened() {
  has_opened_ = true;
  owner_.connection_changed();
}

void EndpointConnection::closed(const Error& error) {
  const bool is_refusal =
      !session_->is_ready() && (has_opened_ || error.message.contains("certificate"));
  close(error.message + (is_refusal ? options_.advice_on_refusal : ""));
}

void EndpointConnection::received(std::string_view bytes) {
  if (is_closed_) {
    return;
  }
  received_at_ = owner_.now();
  ping_sent_ = false;
  session_->receive(bytes);
  if (session_->is_ready() && dial_alarm_.is_set()) {
    dial_alarm_.cancel();
    wheel_.set(alive_alarm_, received_at_ + options_.keepalive_time);
  }
  owner_.connection_changed();
}

void EndpointConnection::flush() {
  while (!is_closed_ && stream_->unsent() < kMaxUnsent) {
    const std::string_view piece = session_->produce();
    if (piece.empty()) {
      break;
    }
    const Bytes part = Bytes::copy_of(piece);
    stream_->send(std::span{&part, 1});
  }
  if (!is_closed_ && session_->is_over()) {
    const std::string& words = session_->shutdown_reason();
    if (!session_->is_ready()) {
      close(fmt::format("{}: the server does not speak HTTP/2 on this connection{}", peer_,
                        options_.advice_on_refusal));
    } else {
      close(fmt::format("{}: the server closed the connection{}{}", peer_,
                        words.empty() ? "" : ": ", words));
    }
  }
}

void EndpointConnection::check_alive() {
  const Instant now = owner_.now();
  if (ping_sent_) {
    close(fmt::format("{}: the server does not respond to pings", peer_));
    return;
  }
  Instant next = received_at_ + options_.keepalive_time;
  if (next <= now) {
    next = now + options_.keepalive_time;
    if (session_->has_calls()) {
      session_->ping();
      ping_sent_ = true;
      next = now + options_.keepalive_timeout;
    }
  }
  wheel_.set(alive_alarm_, next);
  owner_.connection_changed();
}

void EndpointConnection::close(const std::string& why) {
  if (is_closed_) {
    return;
  }
  is_closed_ = true;
  why_ = why;
  dial_alarm_.cancel();
  alive_alarm_.cancel();
  session_->lost(why);
  owner_.connection_changed();
}

}  // namespace quorate::client
