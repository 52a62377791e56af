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
constexpr Duration kLingerTime = std::chrono::seconds{2};
// How much longer a closing connection stays open while the client still reads the last output.
constexpr Duration kReadingLingerTime = std::chrono::seconds{30};
// While memory is short, a socket gets no further output if it has this many unsent bytes.
constexpr std::size_t kUnsentInShortage = std::size_t{4} << 10U;

}  // namespace

Connection::Connection(SessionContext& context, ConnectionOwner& owner, FairShares& shares,
                       std::unique_ptr<env::Stream> socket, const env::StreamLayer& layer)
    : context_(context), owner_(owner), shares_(shares), alarm_([this](Instant) { on_timeout(); }) {
  auto input = std::make_unique<BufferedStream>(std::move(socket), shares, *this,
                                                [this](bool has_grown) { on_input(has_grown); });
  input_ = input.get();
  stream_ = layer.accept(std::move(input));
  stream_->listen(*this);
  context_.wheel.set(alarm_, context_.now() + context_.options.header_deadline);
}

Connection::~Connection() {
  shares_.remove(*this);
  if (session_ && state_ != ConnectionState::kClosed) {
    session_->lost();
  }
}

// ---- Input

// Counts new input immediately, because a flood can delay the turn and the flush for a long time.
// Without new input, the caller may be the session, which counting must not close under its feet.
void Connection::on_input(bool has_grown) {
  shares_.request_turn(*this);
  owner_.flush_later(*this);  // makes the owner call FairShares::run()
  if (has_grown) {
    count_memory();
  }
}

bool Connection::take_turn() {
  input_->deliver();
  // Before the protocol is known, only TLS stops the input, and only during a handshake step.
  shares_.set_awaits_tls_thread(*this,
                                state_ == ConnectionState::kListening && !input_->is_wanted());
  count_memory();
  return input_->can_deliver();
}

void Connection::received(std::string_view bytes) {
  if (state_ == ConnectionState::kListening) {
    if (!stream_->user().empty()) {
      on_authenticated();
    }
    detect_protocol(bytes);
  } else if (state_ == ConnectionState::kSpeaking) {
    session_->receive(bytes);
  }
}

rpc::RequestTicket Connection::admit_request(std::size_t bytes, RequestKind kind) {
  if (kind == RequestKind::kOther) {
    return shares_.admit_request(*this, bytes);
  }
  return shares_.admit_write(*this,
                             {bytes, input_->arrival(), kind == RequestKind::kWriteWithPermit});
}

void Connection::count_memory() {
  const std::size_t in_streams =
      input_->buffered() + stream_->unsent() + stream_->handshake_memory();
  shares_.set_buffers(*this, in_streams + (session_ ? session_->memory() : 0));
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
  const std::uint64_t taken = sent_bytes_ - stream_->unsent();
  return std::exchange(drained_bytes_, taken) != taken && taken < sent_bytes_;
}

// Ends the wait for the client's first bytes, or for the end of a connection that is leaving.
void Connection::on_timeout() {
  if (state_ != ConnectionState::kLeaving && is_input_waiting()) {
    context_.wheel.set(alarm_, context_.now() + context_.options.header_deadline);
  } else if (state_ != ConnectionState::kLeaving) {
    cut_off(rpc::CutOff::kTimeout);
  } else if (client_is_reading()) {
    context_.wheel.set(alarm_, context_.now() + kReadingLingerTime);
  } else {
    close();
  }
}

void Connection::want(bool more) {
  session_wants_input_ = more;
  update_reading();
}

void Connection::update_reading() {
  if (state_ != ConnectionState::kClosed) {
    stream_->want(session_wants_input_ && reads_);
  }
}

// ---- Output

void Connection::flush() {
  if (state_ != ConnectionState::kSpeaking) {
    count_memory();
    return;
  }
  const std::size_t bound = std::min(context_.options.max_unsent,
                                     shares_.is_short_of_memory() ? kUnsentInShortage : SIZE_MAX);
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
    sent_bytes_ += gathered.size();
    stream_->send(std::span{&gathered, 1});
  }
}

void Connection::drained() {
  if (state_ == ConnectionState::kLeaving && closes_when_sent_) {
    close();
  } else if (state_ == ConnectionState::kLeaving) {
    context_.wheel.set(alarm_, context_.now() + kLingerTime);
  } else if (state_ == ConnectionState::kSpeaking && full_) {
    full_ = false;
    owner_.flush_later(*this);
  }
  count_memory();
}

bool Connection::half_closed() {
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
    close();
    return;
  }
  stream_->want(true);
  context_.wheel.set(alarm_, context_.now() + kLingerTime);
}

void Connection::cut_off(rpc::CutOff why) {
  if (state_ != ConnectionState::kClosed) {
    context_.options.on_cut_off(peer(), why);
    close();
  }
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
