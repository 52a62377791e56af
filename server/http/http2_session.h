// Http2Session: serves HTTP/2 on one connection with the library nghttp2.
//
// nghttp2 implements the protocol: frames, header compression, flow control and stream states. This
// class adds limits for clients and a shutdown that loses no calls:
//
//     open -> noticed -> going -> over
//
// - `noticed`: a first GOAWAY asks the client to open no more streams. The client may not have read
//   it yet.
// - `going`: the client has answered the ping that followed the first GOAWAY, or has had enough
//   time for it. A second GOAWAY names the last stream that the server accepts.
//
// In both states, the server finishes the running calls.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <nghttp2/nghttp2.h>

#include "base/time.h"
#include "server/http/http2_stream.h"
#include "server/http/nghttp2_helpers.h"
#include "server/http/session.h"

namespace quorate::http {

// ---- Limits for clients. A client that exceeds them gets GOAWAY with the error ENHANCE_YOUR_CALM.

// PingPolicy: limits how often a client may ping the server.
//
// A ping is a strike if it arrives sooner than `min_interval` after the previous ping. The third
// strike is an error, unless the server has sent headers or data in between. Clients with the
// shortest keepalive interval that gRPC allows (5 s with etcd's options) never get a strike.
class PingPolicy {
 public:
  explicit PingPolicy(Duration min_interval) : min_interval_(min_interval) {}

  // The server calls this when it sends headers or data. It resets the limit on the client's pings.
  void served() { reset_strikes_ = true; }
  // Counts a ping. Returns false if the client has sent too many.
  bool ping(Instant now, bool has_streams) {
    const Instant before = last_;
    last_ = now;
    if (reset_strikes_) {
      reset_strikes_ = false;
      strikes_ = 0;
      return true;
    }
    const Duration interval = has_streams ? min_interval_ : kWithoutStreams;
    if (before != Instant{} && now < before + interval) {
      ++strikes_;
    }
    return strikes_ <= kMaxStrikes;
  }

 private:
  static constexpr int kMaxStrikes = 2;
  static constexpr Duration kWithoutStreams = std::chrono::hours{2};

  Duration min_interval_;
  Instant last_;
  bool reset_strikes_ = false;
  int strikes_ = 0;
};

// ResetPolicy: limits how many calls a client may cancel before it has received any part of the
// response. Such calls cost the client nothing, but the server does their work. The client may
// cancel `burst` calls without a pause, and after that `per_second` calls per second.
class ResetPolicy {
 public:
  ResetPolicy(std::uint64_t burst, std::uint64_t per_second)
      : cost_per_reset_(Duration{std::chrono::seconds{1}} / std::max<std::uint64_t>(per_second, 1)),
        burst_(cost_per_reset_ * burst) {}

  // Counts a cancelled call. Returns false if the client has cancelled too many.
  bool reset(Instant now) {
    paid_at_ = std::max(paid_at_, now) + cost_per_reset_;
    return paid_at_ <= now + burst_;
  }

 private:
  // This is a token bucket in which each reset costs a certain time.
  Duration cost_per_reset_;
  Duration burst_;
  Instant paid_at_;
};

class Http2Session final : public Session, public CallbackExceptions<Http2Session> {
 public:
  Http2Session(SessionContext& context, SessionOwner& owner);
  ~Http2Session() override;

  void receive(std::string_view bytes) override;
  std::string_view produce() override;
  [[nodiscard]] bool reads_while_full() const override;
  [[nodiscard]] std::size_t memory() const override;
  [[nodiscard]] bool is_over() const override;
  [[nodiscard]] bool has_read_everything() const override { return state_ == Http2State::kGoing; }
  void drain() override;
  void lost() override;

  // ---- Called by the streams

  [[nodiscard]] nghttp2_session* handle() { return handle_; }
  [[nodiscard]] SessionContext& context() { return context_; }
  [[nodiscard]] SessionOwner& owner() const { return owner_; }
  void has_output() { owner_.has_output(); }
  // Reports that the memory for the request of a stream has changed.
  void count_request(std::size_t before, std::size_t after) { request_bytes_ += after - before; }
  // Reports that the receiver has processed `bytes` bytes. This opens the flow-control windows of
  // the stream and the connection again.
  void consume(std::int32_t stream, std::size_t bytes);
  // Resets a stream whose response is complete, because the rest of the request is not needed.
  void reset_stream(std::int32_t id);
  // Returns the counter of unsent bytes. The streams update it.
  [[nodiscard]] const std::shared_ptr<rpc::SendBacklog>& backlog() const { return backlog_; }

 private:
  enum class Http2State : std::uint8_t { kOpen, kNoticed, kGoing, kEnding, kBroken };

  // The callbacks that nghttp2 calls. Their `user` is this session.
  struct Callbacks;

  void begin_stream(std::int32_t id);
  std::unique_ptr<Http2Stream> remove_stream(Http2Stream& stream);
  void end_stream(std::int32_t id);
  void frame_received(const nghttp2_frame& frame);
  void frame_sent(const nghttp2_frame& frame);
  void on_head_timeout(Instant now);
  void ping_received(bool is_answer);
  void refuse_pings();
  void send_last_goaway();
  void check_alive(Instant now);
  [[nodiscard]] Http2Stream* stream(std::int32_t id);

  SessionContext& context_;
  SessionOwner& owner_;
  nghttp2_session* handle_ = nullptr;
  Http2Stream* streams_ = nullptr;  // a linked list, newest first; owned
  std::size_t stream_count_ = 0;
  std::size_t peak_stream_count_ = 0;
  std::size_t request_bytes_ = 0;  // the memory for the requests of all streams
  Http2State state_ = Http2State::kOpen;
  PingPolicy pings_;
  ResetPolicy resets_;
  const std::shared_ptr<rpc::SendBacklog> backlog_;
  Instant last_received_;          // when the client last sent data
  bool pinged_ = false;            // no data has arrived since the last keepalive ping
  bool has_said_goodbye_ = false;  // the client has sent a GOAWAY that nghttp2 rejects
  env::CallbackTimer head_alarm_;  // timeout for incomplete request headers
  env::CallbackTimer keepalive_alarm_;
  env::CallbackTimer notice_alarm_;
};

}  // namespace quorate::http
