#include "server/http/http2_session.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"

namespace quorate::http {
namespace {

// How long a client has to read the first GOAWAY of a shutdown.
constexpr Duration kNoticeTime = std::chrono::milliseconds{250};
constexpr std::string_view kTooManyPings = "too_many_pings";
constexpr std::array<std::uint8_t, 8> kNoticePing{'n', 'o', 't', 'i', 'c', 'e', 'd', 0};

}  // namespace

// ---- nghttp2's callbacks

struct Http2Session::Callbacks {
  static int begin_headers(nghttp2_session* /*handle*/, const nghttp2_frame* frame, void* user) {
    return guarded(user, [&](Http2Session& session) {
      session.context_.wheel.set(session.head_alarm_,
                                 session.last_received_ + session.context_.options.header_deadline);
      if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        session.begin_stream(frame->hd.stream_id);
      }
    });
  }

  static int header(nghttp2_session* /*handle*/, const nghttp2_frame* frame,
                    const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                    std::size_t value_size, std::uint8_t /*flags*/, void* user) {
    return guarded(user, [&](Http2Session& session) {
      Http2Stream* stream = session.stream(frame->hd.stream_id);
      if (stream != nullptr && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        stream->add_field(view_of(name, name_size), view_of(value, value_size));
      }
    });
  }

  static int data_chunk(nghttp2_session* /*handle*/, std::uint8_t /*flags*/, std::int32_t id,
                        const std::uint8_t* data, std::size_t size, void* user) {
    return guarded(user, [&](Http2Session& session) {
      if (Http2Stream* stream = session.stream(id)) {
        stream->received(view_of(data, size));
      } else {
        nghttp2_session_consume_connection(session.handle_, size);
      }
    });
  }

  static int frame_recv(nghttp2_session* /*handle*/, const nghttp2_frame* frame, void* user) {
    return guarded(user, [&](Http2Session& session) { session.frame_received(*frame); });
  }

  // Cancels the deadline for a request head that nghttp2 has refused. Go's gRPC client closes every
  // connection with a GOAWAY whose stream ID nghttp2 rejects, which isn't worth reporting.
  static int invalid_frame(nghttp2_session* /*handle*/, const nghttp2_frame* frame, int /*error*/,
                           void* user) {
    auto& session = *static_cast<Http2Session*>(user);
    session.head_alarm_.cancel();
    if (frame->hd.type == NGHTTP2_GOAWAY) {
      session.has_said_goodbye_ = true;
    }
    return 0;
  }

  static int frame_send(nghttp2_session* /*handle*/, const nghttp2_frame* frame, void* user) {
    return guarded(user, [&](Http2Session& session) { session.frame_sent(*frame); });
  }

  static int stream_close(nghttp2_session* /*handle*/, std::int32_t id, std::uint32_t /*error*/,
                          void* user) {
    return guarded(user, [&](Http2Session& session) { session.end_stream(id); });
  }

  static std::unique_ptr<nghttp2_session_callbacks, FreeNghttp2> make() {
    nghttp2_session_callbacks* made = nullptr;
    QUORATE_ASSERT(nghttp2_session_callbacks_new(&made) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(made, begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(made, header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(made, data_chunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(made, frame_recv);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(made, invalid_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(made, frame_send);
    nghttp2_session_callbacks_set_on_stream_close_callback(made, stream_close);
    return std::unique_ptr<nghttp2_session_callbacks, FreeNghttp2>{made};
  }
};

// ---- Construction and end

Http2Session::Http2Session(SessionContext& context, SessionOwner& owner)
    : context_(context),
      owner_(owner),
      pings_(context.options.min_ping_interval),
      resets_(context.options.reset_burst, context.options.resets_a_second),
      backlog_(std::make_shared<rpc::SendBacklog>(context.memory.limits().connection_bytes,
                                                  context.memory)),
      last_received_(context.now()),
      head_alarm_([this](Instant now) { on_head_timeout(now); }),
      keepalive_alarm_([this](Instant now) { check_alive(now); }),
      notice_alarm_([this](Instant) { send_last_goaway(); }) {
  const auto callbacks = Callbacks::make();
  nghttp2_option* made = nullptr;
  QUORATE_ASSERT(nghttp2_option_new(&made) == 0);
  const std::unique_ptr<nghttp2_option, FreeNghttp2> options{made};
  nghttp2_option_set_no_auto_window_update(made, 1);
  nghttp2_option_set_no_closed_streams(made, 1);
  nghttp2_option_set_no_http_messaging(made, 1);  // Http2HeadCheck checks the headers
  // Disables nghttp2's limit for resets, which also counts answered calls. ResetPolicy limits only
  // resets of unanswered calls.
  nghttp2_option_set_stream_reset_rate_limit(made, UINT64_MAX, UINT64_MAX);
  QUORATE_ASSERT(nghttp2_session_server_new2(&handle_, callbacks.get(), this, made) == 0);

  const std::array<nghttp2_settings_entry, 3> settings{{
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, context.options.max_streams},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, context.options.stream_window},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE,
       static_cast<std::uint32_t>(context.options.max_header_bytes)},
  }};
  nghttp2_submit_settings(handle_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(
      handle_, NGHTTP2_FLAG_NONE, 0, static_cast<std::int32_t>(context.options.connection_window));
  context_.wheel.set(keepalive_alarm_, last_received_ + context.options.keepalive_interval);
  owner_.has_output();
}

Http2Session::~Http2Session() {
  lost();
  nghttp2_session_del(handle_);
}

void Http2Session::lost() {
  state_ = Http2State::kBroken;
  while (streams_ != nullptr) {
    remove_stream(*streams_)->lost();
  }
}

bool Http2Session::is_over() const {
  return state_ == Http2State::kBroken || state_ == Http2State::kEnding ||
         (nghttp2_session_want_read(handle_) == 0 && nghttp2_session_want_write(handle_) == 0);
}

// ---- Input and output

// Returns true even if much output is unsent, because a client that downloads much data may also
// renew a lease on this connection. Returns false if too many frames without a body are unsent,
// such as resets of refused streams.
bool Http2Session::reads_while_full() const {
  return nghttp2_session_get_outbound_queue_size(handle_) < context_.options.max_waiting_frames;
}

// A few compressed bytes can fill a head, and nghttp2 buffers its next field. So an unfinished head
// counts with the most that it can take. nghttp2's table of streams never shrinks, and the fixed
// cost of a connection covers only a small one.
std::size_t Http2Session::memory() const {
  constexpr std::size_t kFrameMemory = 256;
  constexpr std::size_t kTableMemoryPerStream = 64;
  constexpr std::size_t kSmallTable = 128;
  const std::size_t table =
      peak_stream_count_ > kSmallTable ? kTableMemoryPerStream * peak_stream_count_ : 0;
  const std::size_t head = head_alarm_.is_set() ? 3 * context_.options.max_header_bytes : 0;
  return request_bytes_ + table + head + backlog_->unsent() +
         kFrameMemory * nghttp2_session_get_outbound_queue_size(handle_);
}

void Http2Session::on_head_timeout(Instant now) {
  if (owner_.is_input_waiting()) {
    context_.wheel.set(head_alarm_, now + context_.options.header_deadline);
  } else {
    owner_.cut_off(rpc::CutOff::kTimeout);
  }
}

void Http2Session::receive(std::string_view bytes) {
  if (state_ == Http2State::kBroken || state_ == Http2State::kEnding) {
    return;
  }
  last_received_ = context_.now();
  pinged_ = false;
  const ssize_t used = nghttp2_session_mem_recv(
      handle_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  rethrow(state_, Http2State::kBroken);
  if (used < 0) {
    // The client has sent an invalid preface or too many frames. The session does not wait until
    // the GOAWAY is sent, because this may take long.
    state_ = Http2State::kEnding;
    nghttp2_session_terminate_session(handle_, NGHTTP2_PROTOCOL_ERROR);
  }
  owner_.has_output();
}

std::string_view Http2Session::produce() {
  if (state_ == Http2State::kBroken) {
    return {};
  }
  backlog_->resume_waiting();
  const std::uint8_t* data = nullptr;
  const ssize_t size = nghttp2_session_mem_send(handle_, &data);
  rethrow(state_, Http2State::kBroken);
  if (size < 0) {
    state_ = Http2State::kBroken;
    return {};
  }
  return view_of(data, static_cast<std::size_t>(size));
}

void Http2Session::consume(std::int32_t stream, std::size_t bytes) {
  nghttp2_session_consume(handle_, stream, bytes);
  owner_.has_output();
}

// ---- Streams and frames

Http2Stream* Http2Session::stream(std::int32_t id) {
  return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(handle_, id));
}

void Http2Session::begin_stream(std::int32_t id) {
  auto made = std::make_unique<Http2Stream>(*this, id);
  nghttp2_session_set_stream_user_data(handle_, id, made.get());
  made->older = streams_;
  if (streams_ != nullptr) {
    streams_->newer = made.get();
  }
  streams_ = made.release();
  peak_stream_count_ = std::max(peak_stream_count_, ++stream_count_);
}

std::unique_ptr<Http2Stream> Http2Session::remove_stream(Http2Stream& stream) {
  (&stream == streams_ ? streams_ : stream.newer->older) = stream.older;
  if (stream.older != nullptr) {
    stream.older->newer = stream.newer;
  }
  --stream_count_;
  return std::unique_ptr<Http2Stream>{&stream};
}

void Http2Session::end_stream(std::int32_t id) {
  Http2Stream* found = stream(id);
  if (found == nullptr) {
    return;
  }
  const auto ended = remove_stream(*found);
  ended->lost();
  if (!ended->seen && !resets_.reset(last_received_)) {
    // The client has cancelled too many calls, so the session ends and ignores all further input.
    nghttp2_session_terminate_session(handle_, NGHTTP2_ENHANCE_YOUR_CALM);
  }
}

void Http2Session::frame_received(const nghttp2_frame& frame) {
  const bool ends = (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  switch (frame.hd.type) {
    case NGHTTP2_SETTINGS:
      owner_.confirm_protocol();
      return;
    case NGHTTP2_PING:
      ping_received((frame.hd.flags & NGHTTP2_FLAG_ACK) != 0);
      return;
    case NGHTTP2_HEADERS:
      head_alarm_.cancel();
      if (Http2Stream* begun = stream(frame.hd.stream_id);
          begun != nullptr && frame.headers.cat == NGHTTP2_HCAT_REQUEST) {
        begun->begin();
      }
      break;
    case NGHTTP2_DATA:
      break;
    default:
      return;
  }
  if (Http2Stream* ended = stream(frame.hd.stream_id); ended != nullptr && ends) {
    ended->remote_ended();
  }
}

void Http2Session::frame_sent(const nghttp2_frame& frame) {
  if (frame.hd.type == NGHTTP2_GOAWAY && frame.goaway.error_code != NGHTTP2_NO_ERROR &&
      !has_said_goodbye_) {
    context_.options.on_cut_off(owner_.peer(), rpc::CutOff::kProtocol);
  }
  if (frame.hd.type != NGHTTP2_HEADERS && frame.hd.type != NGHTTP2_DATA) {
    return;
  }
  pings_.served();
  Http2Stream* answered = stream(frame.hd.stream_id);
  if (answered != nullptr) {
    answered->seen = true;
  }
  const bool ends = (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  if (ends && nghttp2_session_get_stream_remote_close(handle_, frame.hd.stream_id) == 0) {
    if (answered == nullptr || !answered->keeps_reading_request()) {
      reset_stream(frame.hd.stream_id);
    }
  }
}

// The error code NO_ERROR means that the response is valid (RFC 9113, 8.1).
void Http2Session::reset_stream(std::int32_t id) {
  nghttp2_submit_rst_stream(handle_, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
  owner_.has_output();
}

// ---- Pings

void Http2Session::ping_received(bool is_answer) {
  if (is_answer) {
    if (state_ == Http2State::kNoticed) {
      send_last_goaway();
    }
  } else if (!pings_.ping(last_received_, streams_ != nullptr)) {
    refuse_pings();
  }
}

// Disconnects a client that pings too often. gRPC clients recognize the text kTooManyPings, and
// ping less often after they reconnect.
void Http2Session::refuse_pings() {
  state_ = Http2State::kEnding;
  nghttp2_submit_goaway(handle_, NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(handle_), NGHTTP2_ENHANCE_YOUR_CALM,
                        reinterpret_cast<const std::uint8_t*>(kTooManyPings.data()),
                        kTooManyPings.size());
}

void Http2Session::check_alive(Instant now) {
  const HttpOptions& options = context_.options;
  if (pinged_) {  // the client may still be reading data that was sent before the ping
    if (owner_.client_is_reading()) {
      context_.wheel.set(keepalive_alarm_, now + options.keepalive_timeout);
    } else {
      owner_.cut_off(rpc::CutOff::kTimeout);
    }
    return;
  }
  if (now < last_received_ + options.keepalive_interval) {
    context_.wheel.set(keepalive_alarm_, last_received_ + options.keepalive_interval);
    return;
  }
  pinged_ = true;
  nghttp2_submit_ping(handle_, NGHTTP2_FLAG_NONE, nullptr);
  context_.wheel.set(keepalive_alarm_, now + options.keepalive_timeout);
  owner_.has_output();
}

// ---- Shutdown

void Http2Session::drain() {
  if (state_ != Http2State::kOpen) {
    return;
  }
  state_ = Http2State::kNoticed;
  nghttp2_submit_shutdown_notice(handle_);
  nghttp2_submit_ping(handle_, NGHTTP2_FLAG_NONE, kNoticePing.data());
  context_.wheel.set(notice_alarm_, context_.now() + kNoticeTime);
  owner_.has_output();
}

void Http2Session::send_last_goaway() {
  state_ = Http2State::kGoing;
  notice_alarm_.cancel();
  nghttp2_submit_goaway(handle_, NGHTTP2_FLAG_NONE,
                        nghttp2_session_get_last_proc_stream_id(handle_), NGHTTP2_NO_ERROR, nullptr,
                        0);
  owner_.has_output();
}

}  // namespace quorate::http
