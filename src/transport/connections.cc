#include "transport/connections.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "raft/using_raft.h"

namespace quorate::net {
namespace {

// This node answers no pings while more bytes than this are unsent. Otherwise a peer that sends
// pings but reads no pongs could fill the memory.
constexpr std::size_t kMaxUnsent = 4096;

}  // namespace

// ---- Outbound connections

OutboundConnection::OutboundConnection(TransportContext& context, NodeId peer, Channel channel,
                                       std::vector<env::Address> addresses)
    : context_(context),
      peer_(peer),
      channel_(channel),
      addresses_(std::move(addresses)),
      due_(context.env.now()),
      queue_(context.options.queue[place_of(channel)]) {
  context_.reschedule();
}

void OutboundConnection::end() {
  stream_.close();
  queue_.clear();
  set_state(OutboundState::kEnded, kNever);
}

void OutboundConnection::set_state(OutboundState state, Instant due) {
  state_ = state;
  due_ = due;
  context_.reschedule();
}

std::string OutboundConnection::name() const {
  return node_label(peer_) + " at " + env::describe(address());
}

// ---- Connecting

bool OutboundConnection::set_addresses(const std::vector<env::Address>& addresses) {
  const auto found = std::ranges::find(addresses, address());
  if (found == addresses.end() && state_ != OutboundState::kUp) {
    return false;
  }
  address_index_ =
      found == addresses.end() ? 0 : static_cast<std::size_t>(found - addresses.begin());
  addresses_ = addresses;
  return true;
}

void OutboundConnection::connect_now() {
  // The peer has just connected to this node, so it can probably be reached at its first address.
  // Abandons the current attempt if it uses another address, or if it has taken so long that the
  // operating system would wait for seconds before it tries again. Then dials the first address
  // now.
  const bool is_late = context_.env.now() - dialed_ >= context_.options.dial_timeout;
  if (state_ == OutboundState::kDialing && (address_index_ != 0 || is_late)) {
    stream_.close();
    address_index_ = 0;
    state_ = OutboundState::kWaiting;
  }
  if (state_ == OutboundState::kWaiting) {
    set_state(OutboundState::kWaiting, context_.env.now());
  }
  // A slow dial extends the timeout of the handshake. The peer may have restarted since the dial,
  // and would then never answer, so this node cancels the extension.
  if (state_ == OutboundState::kGreeting) {
    set_state(state_, std::min(due_, context_.env.now() + context_.options.greeting_timeout));
  }
}

void OutboundConnection::dial() {
  // The timeout doubles after each failure, up to four times its initial value. During one dial,
  // the operating system waits longer and longer between its attempts. So with a longer timeout,
  // this node would notice later that a broken link works again.
  constexpr int kMaxDoublings = 2;
  ++context_.counters.dials;
  dialed_ = context_.env.now();
  const int factor = 1 << std::min(failures_, kMaxDoublings);
  set_state(OutboundState::kDialing, dialed_ + factor * context_.options.dial_timeout);
  stream_.begin(context_.options.layer.connect(context_.actor.connect(address()), address()));
}

Hello OutboundConnection::hello() const {
  Hello hello = context_.self;
  hello.to = peer_;
  hello.to_address = env::describe(address());
  hello.channel = channel_;
  hello.proof = context_.events.proof_for(hello);
  return hello;
}

void OutboundConnection::line_opened() {
  const Instant now = context_.env.now();
  // After the dial's deadline, this process must have been suspended, so the time is no round trip.
  if (now <= due_) {
    round_trip_ = now - dialed_;
  }
  set_state(OutboundState::kGreeting, now + round_trip_ + context_.options.greeting_timeout);
  stream_.send_frame(FrameType::kHello, false, encode(hello()));
}

void OutboundConnection::line_received(Frame frame) {
  context_.request_turn();
  if (state_ == OutboundState::kGreeting && frame.type == FrameType::kWelcome) {
    on_welcome(frame.body);
    return;
  }
  if (state_ == OutboundState::kGreeting && frame.type == FrameType::kRefusal) {
    on_refusal(frame.body);
    return;
  }
  if (state_ == OutboundState::kUp && frame.type == FrameType::kPong) {
    pong();
    return;
  }
  if (state_ == OutboundState::kUp && frame.type == FrameType::kReading) {
    unanswered_ = 0;
    return;
  }
  if (frame.skippable) {
    ++context_.counters.frames_skipped;
    return;
  }
  ++context_.counters.malformed;
  fail(invalid(name() + " sent an unexpected frame of type " +
               std::to_string(static_cast<unsigned>(frame.type))));
}

void OutboundConnection::on_welcome(const Bytes& body) {
  const auto host = decode_hello(body);
  if (!host) {
    ++context_.counters.malformed;
    fail(invalid(name() + ": " + host.error().message));
    return;
  }
  if (const auto refusal = check_accepting_node(hello(), *host)) {
    refuse(*refusal);
    return;
  }
  if (const auto verdict = context_.events.admit(*host); !verdict) {
    refuse({RefusalReason::kNotAdmitted, verdict.error().message});
    return;
  }
  // admit() may have removed this peer, and so closed the connection.
  if (state_ == OutboundState::kGreeting) {
    on_connected(*host);
  }
}

void OutboundConnection::on_refusal(const Bytes& body) {
  const auto refusal = decode_refusal(body);
  if (!refusal) {
    ++context_.counters.malformed;
    fail(invalid(name() + ": " + refusal.error().message));
    return;
  }
  refuse(*refusal);
}

void OutboundConnection::refuse(const HandshakeRefusal& why) {
  const bool has_moved = why.reason == RefusalReason::kWrongNode && address_index_ != 0;
  // It is not a mistake if another node uses a former address of the peer, so it is not reported.
  if (!has_moved) {
    context_.notice(Problem::kRefused, peer_,
                    "the connection to " + name() + " is refused: " + why.text, why.text);
  }
  const bool elsewhere =
      why.reason == RefusalReason::kWrongNode && address_index_ + 1 < addresses_.size();
  lose(Error{ErrorCode::kInvalid, why.text},
       elsewhere ? next_delay() : context_.options.retry_after_refusal);
  context_.events.refused(peer_, channel_, why);
}

void OutboundConnection::on_connected(const Hello& host) {
  const Instant now = context_.env.now();
  up_since_ = now;
  unanswered_ = 0;
  unsent_at_ping_ = 0;
  sent_bytes_ = moved_at_ping_ = 0;
  pongs_due_ = 0;
  timed_since_.reset();
  set_state(OutboundState::kUp, context_.next_beat(now));
  context_.events.connected(peer_, channel_, host.incarnation);
}

// ---- Sending

SendResult OutboundConnection::send(FrameType type, bool skippable, FrameBody body) {
  if (state_ != OutboundState::kUp) {
    return SendResult::kNotConnected;
  }
  if (channel_ == Channel::kControl) {
    context_.counters.frames_dropped += queue_.add_dropping_oldest(type, skippable, body);
  } else if (!queue_.add(type, skippable, body)) {
    return SendResult::kQueueFull;
  }
  context_.request_turn();
  return SendResult::kQueued;
}

void OutboundConnection::flush() {
  if (queue_.empty() || stream_.unsent() >= context_.options.window) {
    return;
  }
  const std::size_t before = queue_.bytes();
  queue_.take(context_.options.window - stream_.unsent(), context_.pieces);
  sent_bytes_ += before - queue_.bytes();
  stream_.send(context_.pieces);
  context_.pieces.clear();
}

void OutboundConnection::line_drained() {
  if (!queue_.empty()) {
    context_.request_turn();
  }
}

std::size_t OutboundConnection::queued() const {
  return queue_.bytes() + (stream_.is_open() ? stream_.unsent() : 0);
}

// ---- Timers

void OutboundConnection::run(Instant now) {
  if (now < due_) {
    return;
  }
  switch (state_) {
    case OutboundState::kWaiting:
      dial();
      return;
    case OutboundState::kDialing:
      time_out("cannot connect to " + name() + ": no response");
      return;
    case OutboundState::kGreeting:
      time_out(name() + " does not respond to the handshake");
      return;
    case OutboundState::kUp:
      ping(now);
      return;
    case OutboundState::kEnded:
      return;
  }
}

// Returns whether the peer has accepted some of the bytes that were unsent at the last ping. A
// large transfer can delay a pong, so this progress also shows that the peer is alive.
bool OutboundConnection::is_moving() {
  const std::size_t unsent = stream_.unsent();
  const std::uint64_t moved = sent_bytes_ - std::min<std::uint64_t>(sent_bytes_, unsent);
  const bool moving = unsent_at_ping_ > 0 && moved > moved_at_ping_;
  unsent_at_ping_ = unsent;
  moved_at_ping_ = moved;
  return moving;
}

void OutboundConnection::ping(Instant now) {
  if (is_moving()) {
    unanswered_ = 0;
  }
  const auto& options = context_.options;
  if (unanswered_ >= options.max_unanswered + round_trip_ / options.ping_interval) {
    ++context_.counters.silent;
    time_out(name() + " did not answer " + std::to_string(unanswered_) + " consecutive pings");
    return;
  }
  ++unanswered_;
  if (pongs_due_++ == 0) {
    timed_since_ = now;
  }
  stream_.send_frame(FrameType::kPing, true, {});
  set_state(OutboundState::kUp, context_.next_beat(now));
}

// Handles a pong. The round trip is measured only for a ping that was sent while no other ping was
// outstanding, because the next pong then certainly belongs to this ping.
void OutboundConnection::pong() {
  unanswered_ = 0;
  --pongs_due_;
  if (const auto since = std::exchange(timed_since_, std::nullopt)) {
    const Duration took = context_.env.now() - *since;
    round_trip_ = std::min(round_trip_, took);  // the dial may have included a lost packet
    context_.events.answered(peer_, channel_, took);
  }
}

// ---- Disconnecting

void OutboundConnection::line_lost(const Error& why) { fail(why); }

void OutboundConnection::line_corrupt(const Error& why) {
  ++context_.counters.malformed;
  context_.notice(Problem::kMalformed, peer_,
                  name() + " sent invalid data: " + why.message +
                      "; check which process runs there, and its version");
  lose(why, next_delay());
}

Duration OutboundConnection::next_delay() {
  const auto& options = context_.options;
  Duration delay = options.first_retry;
  for (int i = 0; i < failures_ && delay < options.max_retry_delay; ++i) {
    delay *= 2;
  }
  delay = std::min(delay, options.max_retry_delay);
  // A connection that lasted longer than the delay does not count as a failure. The next attempt
  // follows quickly, because heartbeats depend on it.
  if (state_ == OutboundState::kUp && context_.env.now() - up_since_ >= delay) {
    failures_ = 0;
    delay = options.first_retry;
  }
  ++failures_;
  return context_.random.between(delay / 2, delay);
}

void OutboundConnection::time_out(std::string why) {
  context_.events.timed_out(peer_, channel_);
  fail({ErrorCode::kIo, std::move(why)});
}

void OutboundConnection::fail(const Error& why) {
  if (state_ != OutboundState::kUp) {
    context_.notice(Problem::kUnreachable, peer_, why.message);
    context_.events.connect_failed(peer_, channel_);
  }
  lose(why, next_delay());
}

void OutboundConnection::lose(const Error& why, Duration retry) {
  const bool was_up = state_ == OutboundState::kUp;
  // After an established connection is lost, the next attempt uses the same address.
  address_index_ = was_up ? address_index_ : (address_index_ + 1) % addresses_.size();
  stream_.close();
  queue_.clear();
  set_state(OutboundState::kWaiting, context_.env.now() + retry);
  if (was_up) {
    context_.events.disconnected(peer_, channel_, why);
  }
}

// ---- Inbound connections

InboundConnection::InboundConnection(TransportContext& context, std::unique_ptr<env::Stream> stream,
                                     Greeted greeted)
    : context_(context),
      on_greeted_(std::move(greeted)),
      from_(stream->peer()),
      due_(context.env.now() + context.options.greeting_timeout) {
  stream_.begin(std::move(stream));
  context_.reschedule();
}

void InboundConnection::set_state(InboundState state, Instant due) {
  state_ = state;
  due_ = due;
  context_.reschedule();
}

void InboundConnection::end() {
  stream_.close();
  set_state(InboundState::kEnded, kNever);
}

// ---- Receiving

void InboundConnection::line_received(Frame frame) {
  context_.request_turn();
  if (state_ == InboundState::kUp && is_owners(frame.type)) {
    context_.events.received(caller_.from, caller_.channel, std::move(frame));
    return;
  }
  if (state_ == InboundState::kGreeting) {
    hello(frame);
    return;
  }
  if (state_ == InboundState::kUp) {
    transport_frame(frame);
  }
}

void InboundConnection::transport_frame(const Frame& frame) {
  if (frame.type == FrameType::kPing) {
    pinged_ = true;
    if (stream_.unsent() < kMaxUnsent) {
      stream_.send_frame(FrameType::kPong, true, {});
    }
  } else if (frame.skippable) {
    ++context_.counters.frames_skipped;
  } else {
    give_up("an unexpected frame of type " + std::to_string(static_cast<unsigned>(frame.type)));
  }
}

// ---- Handshake

void InboundConnection::hello(const Frame& frame) {
  if (frame.type == FrameType::kEnquiry) {
    on_enquiry(frame);
    return;
  }
  if (frame.type != FrameType::kHello) {
    give_up("a frame of type " + std::to_string(static_cast<unsigned>(frame.type)) +
            " instead of a hello");
    return;
  }
  auto caller = decode_hello(frame.body);
  if (!caller) {
    refuse({RefusalReason::kMalformed, caller.error().message});
    return;
  }
  caller_ = std::move(*caller);
  if (const auto refusal = check_connecting_node(context_.self, caller_)) {
    refuse(*refusal);
    context_.events.refused_caller(caller_);
    return;
  }
  if (const auto verdict = context_.events.admit(caller_); !verdict) {
    refuse({RefusalReason::kNotAdmitted, verdict.error().message});
    return;
  }
  if (state_ == InboundState::kGreeting) {
    welcome();
  }
}

// Answers a node that has no cluster yet. That node closes the connection after it has read the
// response.
void InboundConnection::on_enquiry(const Frame& frame) {
  const auto report = context_.events.on_discovery_request(frame.body);
  if (!report) {
    refuse({RefusalReason::kNotAdmitted, report.error().message});
    return;
  }
  stream_.send_frame(FrameType::kReport, false, *report);
  set_state(InboundState::kLeaving, context_.env.now() + context_.options.greeting_timeout);
}

void InboundConnection::welcome() {
  const std::uint64_t version = *common_version(context_.self.versions, caller_.versions);
  Hello host = context_.self;
  host.to = caller_.from;
  host.to_address = caller_.address;
  host.proof = context_.events.proof_for(host);
  host.versions = {version, version};
  host.channel = caller_.channel;
  host.features &= caller_.features;
  stream_.send_frame(FrameType::kWelcome, false, encode(host));
  stream_.set_max_body(context_.options.max_frame);
  set_state(InboundState::kUp, context_.next_beat(context_.env.now()));
  on_greeted_(*this);
}

// Sends the refusal. The connection stays open until the peer closes it or a timeout expires,
// because closing it immediately could discard the refusal.
void InboundConnection::refuse(const HandshakeRefusal& why) {
  // This node does not report a wrong address, because the connecting node does so if necessary.
  if (why.reason != RefusalReason::kWrongNode) {
    context_.notice(Problem::kRefused, caller_.from,
                    "a connection from " + from_ + " is refused: " + why.text, why.text);
  }
  stream_.send_frame(FrameType::kRefusal, false, encode(why));
  set_state(InboundState::kLeaving, context_.env.now() + context_.options.greeting_timeout);
}

// ---- Closing

void InboundConnection::give_up(const std::string& why) {
  ++context_.counters.malformed;
  const bool known = state_ == InboundState::kUp;
  context_.notice(Problem::kMalformed, known ? caller_.from : kNoNode,
                  "a connection from " + (known ? node_label(caller_.from) + " at " : "") + from_ +
                      " is closed: it sent " + why +
                      "; check which process runs there, and its version");
  end();
}

void InboundConnection::run(Instant now) {
  if (now < due_) {
    return;
  }
  if (state_ != InboundState::kUp) {
    end();
    return;
  }
  // On a slow connection, a large frame can take longer than several ping intervals, and the peer's
  // pings wait behind it. kReading tells the peer that this node is alive.
  const bool has_received = stream_.has_received();
  const bool pinged = std::exchange(pinged_, false);
  if (has_received && !pinged && stream_.unsent() < kMaxUnsent) {
    stream_.send_frame(FrameType::kReading, true, {});
  }
  missed_heartbeats_ = has_received ? 0 : missed_heartbeats_ + 1;
  // This node waits for pings longer than the peer waits for their answers, because the first ping
  // arrives late on a slow connection.
  if (missed_heartbeats_ > 2 * context_.options.max_unanswered) {
    ++context_.counters.silent;
    end();
    return;
  }
  set_state(InboundState::kUp, context_.next_beat(now));
}

}  // namespace quorate::net
