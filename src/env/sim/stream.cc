#include "env/sim/stream.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "env/sim/machine.h"

namespace quorate::simenv {

namespace {

constexpr std::size_t kMaxPiece = std::size_t{64} << 10U;
constexpr Duration kRetry{200'000};           // the longest delay after a link was repaired
constexpr Duration kNameNotFound{1000};       // the duration of a failed name lookup
constexpr Duration kConnectAgain{1'000'000};  // the first pause; each further one is twice as long
constexpr std::uint32_t kMaxAttempts = 5;

}  // namespace

StreamEnd::StreamEnd(Network& network, std::shared_ptr<SimulatedActor> actor, std::string peer)
    : network_(network), actor_(std::move(actor)), peer_(std::move(peer)) {}

bool StreamEnd::reaches() const { return !drops_data_ && network_.open(machine(), *other_); }
bool StreamEnd::is_reached() const { return !drops_data_ && network_.open(*other_, machine()); }

bool StreamEnd::suffers_from(Sickness sickness) const {
  return other_ != &machine() &&
         (machine().sickness() == sickness || other_->sickness() == sickness);
}

bool StreamEnd::is_first_piece_blocked() const {
  const bool loses_large_packets =
      suffers_from(Sickness::kLosesLargePackets) ||
      (other_ != &machine() && other_->sickness() == Sickness::kReceivesNoLargePackets);
  return !reaches() ||
         (loses_large_packets && !wire_.empty() && wire_.front().bytes.size() > kPacketBytes);
}

void StreamEnd::on_event(std::uint32_t what) {
  switch (static_cast<What>(what)) {
    case kConnect:
      try_to_connect();
      return;
    case kRefused:
      fail({ErrorCode::kIo, "cannot connect to " + peer_ + ": Connection refused"});
      return;
    case kOpened:
      if (state_ == State::kConnecting) {
        state_ = State::kOpen;
        opened_ = true;
        notify_actor();
      }
      return;
    case kAccept:
      accepted();
      return;
    case kArrive:
      arrive();
      return;
    case kCredit:
      take_credit();
      return;
    case kReset:
      fail_by_reset();
      return;
  }
}

// ---- Connecting

void StreamEnd::connect(const env::Address& to) {
  target_ = to;
  other_ = network_.find(to.host, machine());
  const Instant at = other_ == nullptr ? event_queue().now() + kNameNotFound
                                       : network_.arrival(machine(), *other_, 0);
  event_queue().schedule(at, shared_from_this(), kConnect);
}

void StreamEnd::try_to_connect() {
  if (closed() || failure_) {
    return;
  }
  if (other_ == nullptr) {
    fail({ErrorCode::kIo, "cannot connect to " + peer_ + ": unknown host name"});
    return;
  }
  if (!reaches() || !is_reached() || !other_->powered()) {
    if (++attempts_ > kMaxAttempts) {
      fail({ErrorCode::kIo, "cannot connect to " + peer_ + ": Connection timed out"});
      return;
    }
    event_queue().schedule(event_queue().now() + kConnectAgain * (1U << (attempts_ - 1)),
                           shared_from_this(), kConnect);
    return;
  }
  if (const auto port = network_.port(*other_, target_->port)) {
    create_peer(port);
  } else {
    event_queue().schedule(network_.arrival(*other_, machine(), 0), shared_from_this(), kRefused);
  }
}

// Creates the other side of this stream, and passes it to the actor that listens on the port.
void StreamEnd::create_peer(const std::shared_ptr<Port>& port) {
  const env::Address here{machine().name(), network_.free_port(machine())};
  auto far = std::make_shared<StreamEnd>(network_, port->actor(), describe(here));
  far->state_ = State::kAccepted;
  far->other_ = &machine();
  far->far_ = weak_from_this();
  far->port_ = port;
  far_ = far;
  network_.add(far);
  far->last_arrival_ = network_.arrival(*other_, machine(), 0);
  last_arrival_ =
      far->last_arrival_ + network_.link(machine(), *other_).draw_latency(network_.random());
  event_queue().schedule(far->last_arrival_, shared_from_this(), kOpened);
  event_queue().schedule(last_arrival_, std::move(far), kAccept);
}

void StreamEnd::accepted() {
  const auto port = std::exchange(port_, nullptr);
  if (closed()) {
    return;
  }
  if (port->open()) {
    port->on_connection(shared_from_this());
  } else {
    end_by_system(true);
  }
}

// ---- Closing

void StreamEnd::forget_output() {
  queue_.clear();
  sent_of_first_ = unsent_ = 0;
  must_notify_drained_ = false;
}

void StreamEnd::close() {
  events_ = nullptr;
  if (!closed() && !failure_ && actor_->alive()) {
    end_by_system(!received_.empty());
  }
  state_ = State::kClosed;
}

void StreamEnd::end_by_system(bool reset) {
  events_ = nullptr;
  state_ = State::kClosed;
  forget_output();
  const auto far = far_.lock();
  if (far == nullptr) {
    return;
  }
  if (reset) {
    wire_.clear();
    far->be_reset();
  } else {
    put_on_the_wire(Piece{{}, true});
  }
}

// Simulates the reset that the peer's operating system sends for an unknown connection.
void StreamEnd::be_reset() {
  if (is_reached()) {
    const Instant at = network_.arrival(*other_, machine(), 0);
    event_queue().schedule(at, shared_from_this(), kReset);
  }
}

void StreamEnd::vanish() {
  events_ = nullptr;
  state_ = State::kClosed;
  forget_output();
  received_.clear();
  if (stalled_ > 0) {
    wire_.clear();  // the machine can no longer send this data again when the link works
  }
}

void StreamEnd::fail_by_reset() {
  fail({ErrorCode::kIo, "the connection to " + peer_ + " is lost: Connection reset by peer"});
}

void StreamEnd::fail(Error why) {
  if (closed() || failure_) {
    return;
  }
  failure_ = std::move(why);
  forget_output();
  wire_.clear();
  if (network_.random().one_in(2)) {
    received_.clear();  // Received data that the actor has not read can be lost.
  }
  notify_actor();
}

// ---- Output

void StreamEnd::at_turn_end() {
  if (!std::exchange(at_turn_end_, true)) {
    actor_->at_turn_end(shared_from_this());
  }
}

void StreamEnd::send(std::span<const Bytes> parts) {
  if (closed() || failure_ || !actor_->open()) {
    return;
  }
  if (!actor_->runs_now()) {  // for example, another actor continues a TLS handshake
    const SimulatedThread* running = actor_->machine().event_queue().running;
    QUORATE_ASSERT(
        running != nullptr && running->is_loop_actor() && &running->machine() == &actor_->machine(),
        peer_ + ": used outside of the event loop");
    // The data leaves at the end of the owner's turn, so an idle owner needs one.
    if (!std::exchange(is_ready_, true)) {
      actor_->add_event_source(shared_from_this());
    }
  }
  actor_->count_call();
  for (const Bytes& part : parts) {
    if (!part.empty()) {
      unsent_ += part.size();
      queue_.push_back(part);
    }
  }
  must_notify_drained_ = true;
  at_turn_end();
}

void StreamEnd::turn_ended() {
  at_turn_end_ = false;
  if (state_ != State::kOpen || failure_) {
    return;
  }
  send_queued();
  if (unsent_ == 0 && std::exchange(must_notify_drained_, false) && events_ != nullptr) {
    events_->drained();
  }
}

void StreamEnd::send_queued() {
  const auto far = far_.lock();
  if (far != nullptr && is_reached()) {
    in_system_ -= std::exchange(far->consumed_, 0);
  }
  while (unsent_ > 0 && in_system_ < Network::kWindow) {
    put_on_the_wire(cut_piece(Network::kWindow - in_system_));
  }
}

void StreamEnd::take_credit() {
  credit_scheduled_ = false;
  if (state_ != State::kOpen || failure_) {
    return;
  }
  send_queued();
  if (unsent_ == 0 && std::exchange(must_notify_drained_, false)) {
    drained_ = true;
    notify_actor();
  }
}

void StreamEnd::request_credit() {
  if (unsent_ > 0 && state_ == State::kOpen && !credit_scheduled_ && is_reached()) {
    credit_scheduled_ = true;
    event_queue().schedule(network_.arrival(*other_, machine(), 0), shared_from_this(), kCredit);
  }
}

// Takes a random number of bytes from the queue, because TCP can divide data anywhere.
StreamEnd::Piece StreamEnd::cut_piece(std::size_t max_bytes) {
  Random& random = network_.random();
  const std::uint64_t kind = random.below(16);
  const std::size_t drawn = kind == 0   ? random.between(1, 32)
                            : kind <= 2 ? random.between(1, 1500)
                                        : kMaxPiece;
  const std::size_t size = std::min({max_bytes, unsent_, drawn});
  Piece piece;
  piece.bytes.reserve(size);
  while (piece.bytes.size() < size) {
    const std::string_view rest = queue_.front().text().substr(sent_of_first_);
    const std::string_view part = rest.substr(0, size - piece.bytes.size());
    piece.bytes += part;
    sent_of_first_ += part.size();
    if (part.size() == rest.size()) {
      queue_.pop_front();
      sent_of_first_ = 0;
    }
  }
  unsent_ -= size;
  return piece;
}

// Returns the delay of the packet that is lost most often. TCP's timeout doubles each time.
Duration StreamEnd::draw_retransmissions(std::size_t bytes) {
  Duration longest{0};
  for (std::size_t packet = 0; packet <= bytes / kPacketBytes; ++packet) {
    Duration delay{0};
    while (network_.random().one_in(5)) {
      delay = 2 * delay + kRetry;
    }
    longest = std::max(longest, delay);
  }
  return longest;
}

void StreamEnd::put_on_the_wire(Piece piece) {
  const std::size_t bytes = piece.bytes.size();
  in_system_ += bytes;
  Instant arrival = network_.arrival(machine(), *other_, bytes);
  if (suffers_from(Sickness::kLosesPackets)) {
    arrival += draw_retransmissions(bytes);
  }
  last_arrival_ = std::max(last_arrival_, arrival);
  if (suffers_from(Sickness::kNarrowLink)) {
    last_arrival_ += static_cast<Duration::rep>(bytes) * kNarrowByteTime;
  }
  wire_.push_back(std::move(piece));
  event_queue().schedule(last_arrival_, shared_from_this(), kArrive);
}

void StreamEnd::arrive() {
  if (drops_data_ || wire_.empty()) {
    wire_.clear();
    return;
  }
  if (stalled_ > 0 || is_first_piece_blocked()) {
    if (stalled_++ == 0) {
      network_.wait_for_link(shared_from_this());
    }
    return;
  }
  Piece piece = std::move(wire_.front());
  wire_.pop_front();
  if (!other_->powered()) {
    return;
  }
  const auto far = far_.lock();
  if (far != nullptr && !far->closed()) {
    deliver(*far, std::move(piece));
  } else if (!piece.last && !closed()) {
    be_reset();
  }
}

bool StreamEnd::try_again() {
  if (!drops_data_ && is_first_piece_blocked()) {
    return false;
  }
  last_arrival_ =
      std::max(last_arrival_, event_queue().now() + network_.random().between(Duration{0}, kRetry));
  for (; stalled_ > 0; --stalled_) {
    event_queue().schedule(last_arrival_, shared_from_this(), kArrive);
  }
  return true;
}

// ---- Input

void StreamEnd::deliver(StreamEnd& to, Piece piece) {
  event_queue().hash.add((machine().index() << 8U) + other_->index());
  // The hash omits the content, because TLS encrypts it with new keys in each run.
  event_queue().hash.add(static_cast<std::uint64_t>(micros(event_queue().now())));
  event_queue().hash.add(piece.bytes.size());
  if (piece.last) {
    to.last_piece_received_ = true;
  } else {
    to.received_.push_back(std::move(piece.bytes));
  }
  to.notify_actor();
}

void StreamEnd::notify_actor() {
  const bool readable = want_ && (!received_.empty() || last_piece_received_);
  const bool anything = opened_ || drained_ || failure_ || readable;
  if (anything && !is_ready_ && !closed() && state_ != State::kAccepted) {
    is_ready_ = true;
    actor_->add_event_source(shared_from_this());
  }
}

void StreamEnd::want(bool more) {
  want_ = more;
  notify_actor();
}

void StreamEnd::deliver_events() {
  is_ready_ = false;
  if (closed()) {
    return;
  }
  QUORATE_ASSERT(events_ != nullptr, "no listen() on the stream to " + peer_);
  if (std::exchange(opened_, false)) {
    at_turn_end();  // Sends the data that was passed before the connection was established.
    events_->opened();
  }
  if (std::exchange(drained_, false) && events_ != nullptr) {
    events_->drained();
  }
  deliver_received();
  if (events_ == nullptr) {
    return;
  }
  if (failure_) {
    finish(Error{*failure_});
  } else if (last_piece_received_ && want_ && received_.empty()) {
    finish({ErrorCode::kIo, peer_ + " closed the connection"});
  }
}

void StreamEnd::deliver_received() {
  while (events_ != nullptr && want_ && !received_.empty()) {
    const std::string bytes = std::move(received_.front());
    received_.pop_front();
    consumed_ += bytes.size();
    if (const auto far = far_.lock()) {
      far->request_credit();
    }
    events_->received(bytes);
  }
}

void StreamEnd::finish(const Error& why) {
  state_ = State::kClosed;
  forget_output();
  std::exchange(events_, nullptr)->closed(why);
}

// ---- The stream object that the actor owns

namespace {

class SimulatedStream final : public env::Stream {
 public:
  explicit SimulatedStream(std::shared_ptr<StreamEnd> end) : end_(std::move(end)) {}
  ~SimulatedStream() override { end_->close(); }

  void listen(env::StreamEvents& events) override { end_->listen(events); }
  void send(std::span<const Bytes> parts) override { end_->send(parts); }
  [[nodiscard]] std::size_t unsent() const override { return end_->unsent(); }
  [[nodiscard]] std::string peer() const override { return end_->peer(); }
  void want(bool more) override { end_->want(more); }

 private:
  std::shared_ptr<StreamEnd> end_;
};

}  // namespace

std::unique_ptr<env::Stream> own(std::shared_ptr<StreamEnd> end) {
  return std::make_unique<SimulatedStream>(std::move(end));
}

// ---- Ports

void Port::close() {
  open_ = false;
  for (const auto& end : std::exchange(waiting_, {})) {
    end->end_by_system(true);
  }
}

void Port::on_connection(const std::shared_ptr<StreamEnd>& end) {
  waiting_.push_back(end);
  actor_->add_event_source(shared_from_this());
}

void Port::deliver_events() {
  for (const auto& end : std::exchange(waiting_, {})) {
    if (end->closed()) {
      continue;
    }
    if (!open_) {
      end->end_by_system(true);
      continue;
    }
    end->begin();
    accept_(own(end));
    end->notify_actor();
  }
}

}  // namespace quorate::simenv
