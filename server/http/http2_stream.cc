#include "server/http/http2_stream.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/text.h"
#include "server/http/http2_session.h"
#include "server/http/http_router.h"

namespace quorate::http {
namespace {

// Returns whether a header describes the connection. HTTP/2 forbids such headers (RFC 9113, 8.2.2).
bool is_of_connection(std::string_view name) {
  return name == "connection" || name == "keep-alive" || name == "proxy-connection" ||
         name == "transfer-encoding" || name == "upgrade";
}

bool first(bool& seen) { return !std::exchange(seen, true); }

bool is_path(std::string_view value) {
  return !value.empty() && (value.front() == '/' || value == "*") &&
         std::ranges::all_of(value, [](char each) { return each > ' ' && each != '\x7f'; });
}

}  // namespace

void Http2HeadCheck::field(std::string_view name, std::string_view value) {
  const auto* name_bytes = reinterpret_cast<const std::uint8_t*>(name.data());
  const auto* value_bytes = reinterpret_cast<const std::uint8_t*>(value.data());
  const bool readable = nghttp2_check_header_name(name_bytes, name.size()) != 0 &&
                        nghttp2_check_header_value(value_bytes, value.size()) != 0;
  const bool is_pseudo = name.starts_with(':');
  is_valid_ =
      is_valid_ && readable && (is_pseudo ? pseudo_field(name, value) : plain_field(name, value));
}

// Returns whether a pseudo-header is valid. Each may occur once, and before all other headers.
bool Http2HeadCheck::pseudo_field(std::string_view name, std::string_view value) {
  if (plain_began_) {
    return false;
  }
  if (name == ":authority") {
    return first(authority_);
  }
  if (name == ":path") {
    return first(path_) && is_path(value);
  }
  return !value.empty() &&
         ((name == ":method" && first(method_)) || (name == ":scheme" && first(scheme_)));
}

bool Http2HeadCheck::plain_field(std::string_view name, std::string_view value) {
  plain_began_ = true;
  if (name == "te") {
    return value == "trailers";
  }
  if (name != "content-length") {
    return !is_of_connection(name);
  }
  const auto length = parse_integer<std::uint64_t>(value);
  const bool is_new = !content_length_;
  content_length_ = length.value_or(0);
  return is_new && length;
}

namespace {

constexpr std::size_t kMaxFields = 16;

class NameValues {
 public:
  // NOLINTBEGIN(cppcoreguidelines-pro-type-member-init): only the first size_ values are read
  explicit NameValues(const Headers& fields) {
    for (std::size_t i = 0; i < fields.size(); ++i) {
      add(fields.name(i), fields.value(i));
    }
  }
  NameValues(std::string_view status, const Headers& fields) {
    add(":status", status);
    for (std::size_t i = 0; i < fields.size(); ++i) {
      add(fields.name(i), fields.value(i));
    }
  }
  // NOLINTEND(cppcoreguidelines-pro-type-member-init)
  [[nodiscard]] const nghttp2_nv* data() const { return values_.data(); }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  void add(std::string_view name, std::string_view value) {
    QUORATE_ASSERT(size_ < kMaxFields);
    values_[size_++] = name_and_value(name, value);
  }
  std::array<nghttp2_nv, kMaxFields> values_;
  std::size_t size_ = 0;
};

ssize_t read_from_stream(nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* buffer,
                         std::size_t length, std::uint32_t* flags, nghttp2_data_source* source,
                         void* /*user*/) {
  return static_cast<Http2Stream*>(source->ptr)->read({buffer, length}, *flags);
}

}  // namespace

Http2Stream::Http2Stream(Http2Session& session, std::int32_t id)
    : session_(session), id_(id), queue_(session.context().run_in_background) {
  request_.reserve(kUsualHead);
}

Http2Stream::~Http2Stream() {
  session_.count_request(request_bytes_, 0);
  queue_.clear();
  count_unsent();
}

// ---- The request

void Http2Stream::count_request() {
  const std::size_t bytes =
      kOverhead + 2 * request_.bytes() + (receiver_ ? receiver_->buffered() : 0);
  session_.count_request(std::exchange(request_bytes_, bytes), bytes);
}

void Http2Stream::add_field(std::string_view name, std::string_view value) {
  if (headers_too_large_) {
    return;  // header compression can turn a few bytes into thousands of headers
  }
  head_.field(name, value);
  if (request_.bytes() + name.size() + value.size() + 32 >
      session_.context().options.max_header_bytes) {
    headers_too_large_ = true;
  } else {
    request_.add(name, value);
  }
}

void Http2Stream::begin() {
  count_request();
  if (headers_too_large_) {
    respond_only(431, {});
    return;
  }
  if (!head_.well_formed()) {
    refuse_malformed();
    return;
  }
  receiver_ = session_.context().router.begin(*this);
}

void Http2Stream::received(std::string_view bytes) {
  received_bytes_ += bytes.size();
  if (receiver_ && !finished_) {
    receiver_->received(bytes);
    count_request();
  }
  if (is_paused_ && !finished_) {  // the other calls still need the window of the connection
    withheld_bytes_ += bytes.size();
    nghttp2_session_consume_connection(session_.handle(), bytes.size());
  } else {
    session_.consume(id_, bytes.size());
  }
  dropped_ += finished_ ? bytes.size() : 0;
  if (drops_request_ && dropped_ > kMaxDiscardedBytes) {
    drops_request_ = false;
    session_.reset_stream(id_);
  }
  if (received_bytes_ > head_.content_length().value_or(received_bytes_)) {
    refuse_malformed();
  }
}

void Http2Stream::pause_request() {
  is_paused_ = true;
  count_request();
  session_.has_output();
}

// Opens the window for the whole message, so that a distant client needs no further round trips.
void Http2Stream::resume_request(std::size_t bytes) {
  is_paused_ = false;
  count_request();
  nghttp2_session_consume_stream(session_.handle(), id_, std::exchange(withheld_bytes_, 0));
  const std::size_t window = bytes + session_.context().options.stream_window;
  nghttp2_session_set_local_window_size(
      session_.handle(), NGHTTP2_FLAG_NONE, id_,
      static_cast<std::int32_t>(std::min<std::size_t>(window, INT32_MAX)));
  session_.has_output();
}

bool Http2Stream::keeps_reading_request() {
  drops_request_ = !request_.get("content-type").starts_with("application/grpc") &&
                   dropped_ <= kMaxDiscardedBytes;
  return drops_request_;
}

void Http2Stream::remote_ended() {
  if (received_bytes_ != head_.content_length().value_or(received_bytes_)) {
    refuse_malformed();
    return;
  }
  if (receiver_ && !finished_) {
    receiver_->ended();
  }
}

void Http2Stream::lost() {
  if (receiver_ && !finished_) {
    finished_ = true;
    receiver_->lost();
  }
}

// ---- The response

ClientConnection& Http2Stream::connection() const { return session_.owner(); }

std::shared_ptr<rpc::SendBacklog> Http2Stream::backlog() const { return session_.backlog(); }

void Http2Stream::count_unsent() {
  const std::size_t bytes = queue_.memory();
  rpc::SendBacklog& backlog = *session_.backlog();
  backlog.set_unsent(backlog.unsent() + bytes - std::exchange(in_backlog_, bytes));
}

void Http2Stream::submit_head(int status, const Headers& fields, bool is_all) {
  QUORATE_ASSERT(!responded_);
  responded_ = true;
  std::array<char, 8> digits{};
  const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), status).ptr;
  const NameValues values{{digits.data(), end}, fields};
  nghttp2_data_provider provider{};
  provider.source.ptr = this;
  provider.read_callback = read_from_stream;
  // This call fails only if the stream is being closed. nghttp2 then calls stream_close().
  nghttp2_submit_response(session_.handle(), id_, values.data(), values.size(),
                          is_all ? nullptr : &provider);
  session_.has_output();
}

void Http2Stream::respond(int status, const Headers& fields) { submit_head(status, fields, false); }

void Http2Stream::respond_only(int status, const Headers& fields) {
  finished_ = true;
  submit_head(status, fields, true);
}

void Http2Stream::write(rpc::Message part) {
  QUORATE_ASSERT(responded_);
  QUORATE_ASSERT(!finished_);
  if (!part.bytes.empty()) {
    queue_.push(std::move(part));
    count_unsent();
    resume();
  }
}

void Http2Stream::finish(const Headers& trailers) {
  QUORATE_ASSERT(responded_);
  QUORATE_ASSERT(!finished_);
  finished_ = true;
  trailers_ = trailers;
  resume();
}

// After this error code, etcd's clients resume a watch, and do not repeat a write.
void Http2Stream::reset_call() {
  session_.context().options.on_cut_off(connection().peer(), rpc::CutOff::kSlowCall);
  finished_ = true;
  is_aborted_ = true;
  queue_.clear();
  count_unsent();
  nghttp2_submit_rst_stream(session_.handle(), NGHTTP2_FLAG_NONE, id_, NGHTTP2_INTERNAL_ERROR);
  session_.has_output();
}

// Resets the stream of an invalid request, unless the response is already complete.
void Http2Stream::refuse_malformed() {
  if (!std::exchange(finished_, true)) {
    if (receiver_) {
      receiver_->lost();
    }
    nghttp2_submit_rst_stream(session_.handle(), NGHTTP2_FLAG_NONE, id_, NGHTTP2_PROTOCOL_ERROR);
    session_.has_output();
  }
}

void Http2Stream::resume() {
  if (std::exchange(deferred_, false)) {
    nghttp2_session_resume_data(session_.handle(), id_);
  }
  session_.has_output();
}

ssize_t Http2Stream::read(std::span<std::uint8_t> into, std::uint32_t& flags) {
  if (is_aborted_) {
    return NGHTTP2_ERR_DEFERRED;
  }
  const std::size_t filled = queue_.read({reinterpret_cast<char*>(into.data()), into.size()});
  count_unsent();
  if (receiver_) {
    receiver_->on_sent();
  }
  if (!finished_) {
    deferred_ = filled == 0;
    return deferred_ ? static_cast<ssize_t>(NGHTTP2_ERR_DEFERRED) : static_cast<ssize_t>(filled);
  }
  if (queue_.unsent() == 0) {
    flags |= NGHTTP2_DATA_FLAG_EOF;
    if (trailers_.size() > 0) {
      flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      const NameValues values{trailers_};
      nghttp2_submit_trailer(session_.handle(), id_, values.data(), values.size());
    }
  }
  return static_cast<ssize_t>(filled);
}

}  // namespace quorate::http
