#include "server/http/connection.h"

#include <algorithm>
#include <span>
#include <utility>

#include "server/http/http1_session.h"
#include "server/http/http2_session.h"

namespace quorate::http {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
// How long the client has to close the connection after the session has ended.
constexpr Duration kLeavingTime = std::chrono::seconds{2};
// How much longer a closing connection stays open while the client still reads the last output.
constexpr Duration kReadingTime = std::chrono::seconds{30};
// Input is processed in parts of this size. After each part, the connection may have to wait.
constexpr std::size_t kInputPart = 1024;
// The client is charged this time for the decryption of each TLS record. Otherwise, it could occupy
// the event loop with records that contain almost no input.
constexpr Duration kRecordTime{1};

}  // namespace

Connection::Connection(SessionContext& context, ConnectionOwner& owner, FairShares& shares,
                       std::unique_ptr<env::Stream> stream, bool uses_tls)
    : context_(context),
      owner_(owner),
      shares_(shares),
      stream_(std::move(stream)),
      alarm_([this](Instant) { on_timeout(); }) {
  stream_->listen(*this);
  context_.wheel.set(alarm_, context_.now() + context_.options.header_deadline);
  shares_.add(*this, stream_->peer());
  if (uses_tls && !shares_.admit_handshake(*this, context_.now())) {
    update_reading();
  }
}

Connection::~Connection() {
  shares_.remove(*this);
  if (session_ && state_ != ConnectionState::kClosed) {
    session_->lost();
  }
}

// ---- Input

void Connection::received(std::string_view bytes) {
  if (state_ == ConnectionState::kListening && begun_.empty() && delayed_.empty()) {
    shares_.identify(*this, stream_->user());
  }
  if (const std::uint64_t records = stream_->records(); records > records_) {
    const auto count = static_cast<Duration::rep>(records - std::exchange(records_, records));
    shares_.charge(*this, context_.now(), count * kRecordTime, 0);
  }
  delayed_ += is_waiting() ? bytes : process(bytes, false);
  if (is_waiting()) {
    update_reading();
    count_memory();
    owner_.flush_later(*this);  // makes the owner call FairShares::run()
  }
}

void Connection::resume() {
  const std::string_view rest = process(std::string_view{delayed_}.substr(resumed_), true);
  resumed_ = delayed_.size() - rest.size();
  if (rest.empty()) {
    std::string{}.swap(delayed_);  // frees the memory
    resumed_ = 0;
    count_memory();
  }
  update_reading();
}

// Passes input to the session until the client exceeds its fair share, and returns the rest. If
// `is_admitted` is true, the first kInputPart bytes skip the check.
std::string_view Connection::process(std::string_view bytes, bool is_admitted) {
  Instant now = context_.now();
  while (!bytes.empty() && state_ <= ConnectionState::kSpeaking) {
    if (!std::exchange(is_admitted, false) && !shares_.admit_input(*this, now)) {
      return bytes;
    }
    const std::string_view part = bytes.substr(0, kInputPart);
    bytes.remove_prefix(part.size());
    state_ == ConnectionState::kListening ? detect_protocol(part) : session_->receive(part);
    const Instant began = std::exchange(now, context_.now());
    shares_.charge(*this, now, now - began, part.size());
    count_memory();
  }
  return {};
}

void Connection::count_memory() {
  shares_.set_memory(*this,
                     delayed_.size() + stream_->unsent() + (session_ ? session_->memory() : 0));
}

void Connection::count_response(std::size_t bytes) {
  shares_.charge(*this, context_.now(), Duration{0}, bytes);
}

void Connection::detect_protocol(std::string_view bytes) {
  begun_ += bytes;
  const std::size_t known = std::min(begun_.size(), kPreface.size());
  const bool may_be_2 = kPreface.starts_with(std::string_view{begun_}.substr(0, known));
  if (may_be_2 && known < kPreface.size()) {
    return;
  }
  state_ = ConnectionState::kSpeaking;
  SessionOwner& owner = *this;
  if (may_be_2) {
    session_ = std::make_unique<Http2Session>(context_, owner);
  } else {
    session_ = std::make_unique<Http1Session>(context_, owner);
  }
  session_->receive(std::exchange(begun_, {}));
}

void Connection::confirm_protocol() {
  if (!std::exchange(protocol_confirmed_, true)) {
    alarm_.cancel();
  }
}

bool Connection::client_is_reading() {
  const std::uint64_t taken = handed_ - stream_->unsent();
  return std::exchange(taken_, taken) != taken && taken < handed_;
}

void Connection::on_timeout() {
  if (state_ == ConnectionState::kLeaving && client_is_reading()) {
    return context_.wheel.set(alarm_, context_.now() + kReadingTime);
  }
  close();
}

void Connection::want(bool more) {
  session_wants_ = more;
  update_reading();
}

void Connection::update_reading() {
  if (state_ != ConnectionState::kClosed) {
    stream_->want(session_wants_ && reads_ && !is_waiting());
  }
}

// ---- Output

void Connection::flush() {
  if (state_ != ConnectionState::kSpeaking) {
    return;
  }
  const std::size_t bound = context_.options.max_unsent;
  std::size_t unsent = stream_->unsent();
  bool more = unsent < bound;
  while (more && unsent < bound) {
    const std::string_view piece = session_->produce();
    more = !piece.empty();
    if (more) {
      append(piece);
      unsent += piece.size();
    }
  }
  send_gathered();
  full_ = unsent >= bound;
  if (reads_ != (!full_ || session_->reads_while_full())) {
    reads_ = !reads_;
    update_reading();
  }
  if (!full_ && session_->is_over()) {
    leave();
  }
  count_memory();
}

// Copies `piece` to the output buffer. Other connections use the same buffer, so flush() must pass
// the buffer's content to the stream before it returns.
void Connection::append(std::string_view piece) {
  while (!piece.empty()) {
    BytesBuilder& room = owner_.output_buffer();
    const std::string_view part = piece.substr(0, room.room());
    if (part.empty()) {
      send_gathered();
    }
    room.append(part);
    piece.remove_prefix(part.size());
  }
}

void Connection::send_gathered() {
  if (const Bytes gathered = owner_.output_buffer().take(); !gathered.empty()) {
    handed_ += gathered.size();
    stream_->send(std::span{&gathered, 1});
  }
}

void Connection::drained() {
  if (state_ == ConnectionState::kLeaving && closes_when_sent_) {
    close();
  } else if (state_ == ConnectionState::kLeaving) {
    context_.wheel.set(alarm_, context_.now() + kLeavingTime);
  } else if (state_ == ConnectionState::kSpeaking && full_) {
    full_ = false;
    owner_.flush_later(*this);
  }
}

bool Connection::half_closed() {
  if (is_waiting()) {
    return true;  // the event occurs again when the connection continues to read
  }
  return state_ == ConnectionState::kSpeaking
             ? session_->on_half_close()
             : state_ == ConnectionState::kLeaving && closes_when_sent_;
}

void Connection::drain() {
  if (state_ == ConnectionState::kSpeaking) {
    session_->drain();
  } else if (state_ == ConnectionState::kListening) {
    close();
  }
}

// ---- End

void Connection::leave() {
  state_ = ConnectionState::kLeaving;
  session_->lost();
  closes_when_sent_ = session_->has_read_everything();
  if (closes_when_sent_ && stream_->unsent() == 0) {
    return close();
  }
  stream_->want(true);
  context_.wheel.set(alarm_, context_.now() + kLeavingTime);
}

void Connection::close() {
  if (state_ == ConnectionState::kClosed) {
    return;
  }
  if (session_ && state_ == ConnectionState::kSpeaking) {
    session_->lost();
  }
  state_ = ConnectionState::kClosed;
  alarm_.cancel();
  shares_.remove(*this);
  owner_.closed(*this);
}

}  // namespace quorate::http
