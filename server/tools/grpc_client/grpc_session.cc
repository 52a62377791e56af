#include "server/tools/grpc_client/grpc_session.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/text.h"
#include "server/http/grpc_headers.h"

namespace quorate::client {
namespace {

using http::name_and_value;
using http::view_of;

// Maps an HTTP status to a gRPC code, as gRPC's specification requires.
rpc::Code code_of_http(std::string_view status) {
  if (status == "400") {
    return rpc::Code::kInternal;
  }
  if (status == "401") {
    return rpc::Code::kUnauthenticated;
  }
  if (status == "403") {
    return rpc::Code::kPermissionDenied;
  }
  if (status == "404") {
    return rpc::Code::kUnimplemented;
  }
  if (status == "429" || status == "502" || status == "503" || status == "504") {
    return rpc::Code::kUnavailable;
  }
  return rpc::Code::kUnknown;
}

rpc::Code code_of_reset(std::uint32_t error) {
  switch (error) {
    case NGHTTP2_REFUSED_STREAM:
      return rpc::Code::kUnavailable;
    case NGHTTP2_CANCEL:
      return rpc::Code::kCancelled;
    case NGHTTP2_ENHANCE_YOUR_CALM:
      return rpc::Code::kResourceExhausted;
    case NGHTTP2_INADEQUATE_SECURITY:
      return rpc::Code::kPermissionDenied;
    default:
      return rpc::Code::kInternal;
  }
}

std::optional<rpc::Status> reported_status(const http::Headers& fields) {
  const auto text = fields.find("grpc-status");
  if (!text) {
    return std::nullopt;
  }
  const unsigned code = parse_integer<unsigned>(*text).value_or(UINT32_MAX);
  if (code > static_cast<unsigned>(rpc::Code::kUnauthenticated)) {
    return rpc::Status{rpc::Code::kUnknown,
                       fmt::format("the server sent an unknown gRPC status: {}", *text)};
  }
  return rpc::Status{static_cast<rpc::Code>(code),
                     http::percent_decode(fields.get("grpc-message"))};
}

}  // namespace

CallEnd end_of(const http::Headers& fields, std::uint32_t error) {
  if (auto reported = reported_status(fields)) {
    return {std::move(*reported), false, true};
  }
  if (error == NGHTTP2_REFUSED_STREAM) {
    return {
        {rpc::Code::kUnavailable, "the server refused the call without processing it"}, true, true};
  }
  if (const auto status = fields.get(":status"); !status.empty() && status != "200") {
    return {
        {code_of_http(status),
         fmt::format("the server does not support gRPC: it responded with HTTP status {}", status)},
        false,
        true};
  }
  if (error != NGHTTP2_NO_ERROR) {
    return {{code_of_reset(error), fmt::format("the server ended the call with the HTTP/2 error {}",
                                               nghttp2_http2_strerror(error))},
            false,
            true};
  }
  return {{rpc::Code::kUnknown, "the server ended the call without a status"}, false, true};
}

// ---- nghttp2's callbacks

struct GrpcSession::Callbacks {
  static int header(nghttp2_session* /*handle*/, const nghttp2_frame* frame,
                    const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                    std::size_t value_size, std::uint8_t /*flags*/, void* user) {
    return guarded(user, [&](GrpcSession& session) {
      if (CallStream* stream = session.find(frame->hd.stream_id)) {
        stream->fields.add(view_of(name, name_size), view_of(value, value_size));
      }
    });
  }

  static int data_chunk(nghttp2_session* /*handle*/, std::uint8_t /*flags*/, Id id,
                        const std::uint8_t* data, std::size_t size, void* user) {
    return guarded(user, [&](GrpcSession& session) { session.on_data(id, view_of(data, size)); });
  }

  static int frame_recv(nghttp2_session* /*handle*/, const nghttp2_frame* frame, void* user) {
    return guarded(user, [&](GrpcSession& session) {
      if (frame->hd.type == NGHTTP2_SETTINGS) {
        session.ready_ = true;
      } else if (frame->hd.type == NGHTTP2_GOAWAY) {
        session.on_goaway(frame->goaway);
      }
    });
  }

  static int frame_send(nghttp2_session* /*handle*/, const nghttp2_frame* frame, void* user) {
    return guarded(user, [&](GrpcSession& session) {
      CallStream* stream = session.find(frame->hd.stream_id);
      if (stream != nullptr && frame->hd.type == NGHTTP2_HEADERS) {
        stream->head_sent = true;
      }
    });
  }

  static int frame_not_send(nghttp2_session* /*handle*/, const nghttp2_frame* frame, int /*error*/,
                            void* user) {
    return guarded(user, [&](GrpcSession& session) {
      if (frame->hd.type == NGHTTP2_HEADERS) {
        session.on_not_sent(frame->hd.stream_id);
      }
    });
  }

  static int stream_close(nghttp2_session* /*handle*/, Id id, std::uint32_t error, void* user) {
    return guarded(user, [&](GrpcSession& session) { session.on_stream_closed(id, error); });
  }

  static std::unique_ptr<nghttp2_session_callbacks, http::FreeNghttp2> make() {
    nghttp2_session_callbacks* made = nullptr;
    QUORATE_ASSERT(nghttp2_session_callbacks_new(&made) == 0);
    nghttp2_session_callbacks_set_on_header_callback(made, header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(made, data_chunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(made, frame_recv);
    nghttp2_session_callbacks_set_on_frame_send_callback(made, frame_send);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(made, frame_not_send);
    nghttp2_session_callbacks_set_on_stream_close_callback(made, stream_close);
    return std::unique_ptr<nghttp2_session_callbacks, http::FreeNghttp2>{made};
  }
};

// ---- Connection

GrpcSession::GrpcSession(const SessionOptions& options) : options_(options) {
  const auto callbacks = Callbacks::make();
  nghttp2_option* made = nullptr;
  QUORATE_ASSERT(nghttp2_option_new(&made) == 0);
  const std::unique_ptr<nghttp2_option, http::FreeNghttp2> option{made};
  nghttp2_option_set_no_auto_window_update(made, 1);
  QUORATE_ASSERT(nghttp2_session_client_new2(&handle_, callbacks.get(), this, made) == 0);
  const std::array<nghttp2_settings_entry, 2> settings{{
      {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, options.stream_window},
  }};
  nghttp2_submit_settings(handle_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(handle_, NGHTTP2_FLAG_NONE, 0,
                                        static_cast<std::int32_t>(options.connection_window));
}

GrpcSession::~GrpcSession() { nghttp2_session_del(handle_); }

void GrpcSession::lost(std::string_view why) {
  broken_ = true;
  for (auto& [id, stream] : std::exchange(streams_, {})) {
    // A paused call loses its undelivered messages, so it must not report a success.
    if (stream->end && (stream->held.empty() || !stream->end->status.ok())) {
      finish(*stream, *stream->end);
    } else {
      finish(*stream, {{rpc::Code::kUnavailable, std::string{why}}, !stream->head_sent, false});
    }
  }
}

bool GrpcSession::is_leaving() const {
  return broken_ || nghttp2_session_check_request_allowed(handle_) == 0;
}

bool GrpcSession::is_over() const {
  return broken_ ||
         (nghttp2_session_want_read(handle_) == 0 && nghttp2_session_want_write(handle_) == 0);
}

void GrpcSession::ping() { nghttp2_submit_ping(handle_, NGHTTP2_FLAG_NONE, nullptr); }

void GrpcSession::on_goaway(const nghttp2_goaway& frame) {
  shutdown_reason_ = nghttp2_http2_strerror(frame.error_code);
  if (frame.opaque_data_len > 0) {
    shutdown_reason_ += ", ";
    shutdown_reason_ += view_of(frame.opaque_data, frame.opaque_data_len);
  }
}

// ---- Bytes in and out

void GrpcSession::receive(std::string_view bytes) {
  if (broken_) {
    return;
  }
  const ssize_t used = nghttp2_session_mem_recv(
      handle_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  rethrow(broken_, true);
  if (used < 0) {
    shutdown_reason_ = nghttp2_strerror(static_cast<int>(used));
    broken_ = true;
  }
}

std::string_view GrpcSession::produce() {
  if (broken_) {
    return {};
  }
  const std::uint8_t* data = nullptr;
  const ssize_t size = nghttp2_session_mem_send(handle_, &data);
  rethrow(broken_, true);
  if (size < 0) {
    shutdown_reason_ = nghttp2_strerror(static_cast<int>(size));
    broken_ = true;
    return {};
  }
  return view_of(data, static_cast<std::size_t>(size));
}

// ---- Sending

GrpcSession::Id GrpcSession::begin(const CallHead& head, CallListener& listener) {
  std::vector<nghttp2_nv> fields{name_and_value(":method", "POST"),
                                 name_and_value(":scheme", "http"),
                                 name_and_value(":path", head.path),
                                 name_and_value(":authority", head.authority),
                                 name_and_value("te", "trailers"),
                                 name_and_value("content-type", "application/grpc"),
                                 name_and_value("user-agent", "quorate-ctl")};
  std::string timeout;
  if (head.timeout) {
    timeout = http::format_grpc_timeout(*head.timeout);
    fields.push_back(name_and_value("grpc-timeout", timeout));
  }
  for (std::size_t i = 0; i < head.metadata.size(); ++i) {
    fields.push_back(name_and_value(head.metadata.name(i), head.metadata.value(i)));
  }
  nghttp2_data_provider body{};
  body.read_callback = read_body;
  const Id id =
      nghttp2_submit_request(handle_, nullptr, fields.data(), fields.size(), &body, nullptr);
  QUORATE_ASSERT(id > 0);  // the caller has checked is_leaving()
  auto stream = std::make_unique<CallStream>(options_.max_message_bytes);
  stream->listener = &listener;
  streams_.emplace(id, std::move(stream));
  return id;
}

void GrpcSession::send(Id id, std::string_view message) {
  CallStream* stream = find(id);
  if (stream == nullptr || stream->sending_closed) {
    return;
  }
  const Bytes prefix = http::grpc_prefix(message.size());
  stream->outgoing.append(prefix.text()).append(message);
  if (std::exchange(stream->deferred, false)) {
    nghttp2_session_resume_data(handle_, id);
  }
}

void GrpcSession::close_sending(Id id) {
  CallStream* stream = find(id);
  if (stream != nullptr && !std::exchange(stream->sending_closed, true) &&
      std::exchange(stream->deferred, false)) {
    nghttp2_session_resume_data(handle_, id);
  }
}

ssize_t GrpcSession::read_body(nghttp2_session* /*handle*/, Id id, std::uint8_t* buffer,
                               std::size_t length, std::uint32_t* flags,
                               nghttp2_data_source* /*source*/, void* user) {
  CallStream* stream = static_cast<GrpcSession*>(user)->find(id);
  if (stream == nullptr) {
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  }
  const std::size_t count = std::min(length, stream->outgoing.size() - stream->sent);
  if (count == 0 && !stream->sending_closed) {
    stream->deferred = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  std::copy_n(stream->outgoing.data() + stream->sent, count, buffer);
  stream->sent += count;
  if (stream->sent == stream->outgoing.size()) {
    stream->outgoing.clear();
    stream->sent = 0;
    if (stream->sending_closed) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
  }
  return static_cast<ssize_t>(count);
}

void GrpcSession::cancel(Id id) {
  if (CallStream* stream = find(id)) {
    stream->listener = nullptr;
    if (stream->end && !stream->feeding) {
      nghttp2_session_consume_connection(handle_, stream->held.size());
      streams_.erase(id);
    } else if (!stream->end) {
      nghttp2_submit_rst_stream(handle_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
    }
  }
}

// ---- Receiving

GrpcSession::CallStream* GrpcSession::find(Id id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second.get();
}

void GrpcSession::on_data(Id id, std::string_view bytes) {
  CallStream* stream = find(id);
  if (stream == nullptr || stream->listener == nullptr) {
    nghttp2_session_consume(handle_, id, bytes.size());
    return;
  }
  const std::size_t taken = stream->wanted ? feed(id, *stream, bytes) : 0;
  if (taken < bytes.size()) {
    stream->held += bytes.substr(taken);
  }
  nghttp2_session_consume(handle_, id, taken);
}

std::size_t GrpcSession::feed(Id id, CallStream& stream, std::string_view bytes) {
  const std::size_t all = bytes.size();
  std::string_view message;
  stream.feeding = true;
  while (stream.wanted && stream.listener != nullptr && stream.reader.next(bytes, message)) {
    stream.listener->on_message(message);
  }
  stream.feeding = false;
  if (stream.listener == nullptr) {
    return all;
  }
  if (stream.reader.failed()) {
    fail(id, stream, *stream.reader.failed());
    return all;
  }
  return all - bytes.size();
}

void GrpcSession::accept_messages(Id id, bool more) {
  CallStream* stream = find(id);
  if (stream == nullptr || stream->wanted == more) {
    return;
  }
  stream->wanted = more;
  if (!more || stream->listener == nullptr) {
    return;
  }
  const std::string held = std::exchange(stream->held, {});
  const std::size_t taken = feed(id, *stream, held);
  nghttp2_session_consume(handle_, id, taken);
  stream->held = held.substr(taken);
  if (stream->end && (stream->held.empty() || stream->listener == nullptr)) {
    const auto over = std::move(streams_.extract(id).mapped());
    finish(*over, *over->end);
  }
}

void GrpcSession::fail(Id id, CallStream& stream, rpc::Status status) {
  nghttp2_submit_rst_stream(handle_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
  finish(stream, {std::move(status), false, false});
}

void GrpcSession::finish(CallStream& stream, const CallEnd& end) {
  if (CallListener* listener = std::exchange(stream.listener, nullptr)) {
    listener->on_end(end);
  }
}

void GrpcSession::on_not_sent(Id id) {
  if (find(id) != nullptr) {
    const auto over = std::move(streams_.extract(id).mapped());
    finish(*over, {{rpc::Code::kUnavailable, "the server accepts no new calls"}, true, false});
  }
}

void GrpcSession::on_stream_closed(Id id, std::uint32_t error) {
  CallStream* stream = find(id);
  if (stream == nullptr) {
    return;
  }
  CallEnd end = end_of(stream->fields, error);
  if (stream->listener != nullptr && !stream->held.empty()) {
    stream->end = std::move(end);  // reported after the held messages
    return;
  }
  nghttp2_session_consume_connection(handle_, stream->held.size());
  const auto over = std::move(streams_.extract(id).mapped());
  if (end.status.ok() && over->reader.is_within()) {
    end.status = {rpc::Code::kInternal, "the server ended the call in the middle of a message"};
  }
  finish(*over, end);
}

}  // namespace quorate::client
