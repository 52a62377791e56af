#include "env/posix/stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"

namespace quorate::env {
namespace {

// The maximum number of buffers for one system call.
constexpr std::size_t kMaxPieces = 256;
// If this many bytes are waiting, send() passes them to the system immediately. Otherwise they are
// sent at the end of the turn.
constexpr std::size_t kSendAtOnce = std::size_t{256} << 10U;
// The maximum number of writes to one connection in a turn, so that others need not wait for it.
constexpr int kMaxWrites = 8;

Error lost(const std::string& peer, int number) {
  return {ErrorCode::kIo,
          "the connection to " + peer + " is lost: " + std::generic_category().message(number)};
}

Error unreachable(const std::string& peer, int number) {
  return {ErrorCode::kIo,
          "cannot connect to " + peer + ": " + std::generic_category().message(number)};
}

// Disables Nagle's algorithm, because each write contains complete messages.
void send_without_delay(int socket) {
  const int yes = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
}

// Enables keepalive probes, so that a vanished client is noticed within two minutes. While sent
// data is unacknowledged, Linux sends no probes, but retransmits the data for about 15 minutes
// (tcp_retries2).
void notice_when_gone(int socket) {
  const int yes = 1;
  const int seconds = 30;
  const int probes = 3;
  ::setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &yes, sizeof yes);
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
  ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

// Lets Linux accept little more than it can send at once. It would otherwise buffer megabytes for a
// client that has stopped reading. A container's limit counts them, but the program cannot. The
// data in flight is not limited, so a distant client gets the whole bandwidth.
void limit_unsent_bytes(int socket) {
  const int bytes = 128 << 10;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

int pending_error(int socket) {
  int number = 0;
  socklen_t size = sizeof number;
  ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &number, &size);
  return number;
}

}  // namespace

// ---- Connecting

void Connection::connect(const Address& to) {
  if (const auto address = resolve_without_dns(to)) {
    try_each({*address});
  } else if (auto known = reactor_.address_cache().find(to, read_clock()); !known.empty()) {
    try_each(std::move(known));
  } else {
    look_up(to);
  }
}

void Connection::adopt(Descriptor socket) {
  socket_ = std::move(socket);
  send_without_delay(socket_.number());
  notice_when_gone(socket_.number());
  limit_unsent_bytes(socket_.number());
  state_ = SocketState::kOpen;
  watch_for();
}

void Connection::look_up(const Address& to) {
  auto lookup = DnsLookup::start(to);
  if (!lookup) {
    failure_ = lookup.error();
    end_turn_later();
    return;
  }
  state_ = SocketState::kLookingUp;
  lookup_ = std::move(*lookup);
  reactor_.watch(lookup_->descriptor(), EPOLLIN, *this);
}

void Connection::looked_up() {
  reactor_.unwatch(lookup_->descriptor());
  const auto lookup = std::exchange(lookup_, nullptr);
  state_ = SocketState::kConnecting;
  if (!lookup->answer()) {
    fail(lookup->answer().error());
    return;
  }
  try_each(lookup->answer().value());
}

// Connects to the first address that responds.
void Connection::try_each(std::vector<SocketAddress> found) {
  reactor_.address_cache().sort_by_responsiveness(found);
  candidates_ = std::move(found);
  std::ranges::reverse(candidates_);
  connect_next();
}

void Connection::connect_next() {
  const SocketAddress& to = candidates_.back();
  drop_socket();
  socket_ = Descriptor{::socket(to.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  int number = 0;
  if (!socket_.valid() || (::connect(socket_.number(), to.get(), to.size) != 0 &&
                           errno != EINPROGRESS && errno != EINTR)) {
    number = errno;
  }
  if (number == 0) {
    watch_for();
    return;
  }
  candidates_.pop_back();
  if (!candidates_.empty()) {
    connect_next();
    return;
  }
  failure_ = unreachable(peer_, number);
  end_turn_later();
}

void Connection::drop_socket() {
  if (std::exchange(watched_, 0) != 0) {
    reactor_.unwatch(socket_.number());
  }
  socket_ = Descriptor{};
}

void Connection::connected() {
  const int number = pending_error(socket_.number());
  if (number == 0) {
    send_without_delay(socket_.number());
    state_ = SocketState::kOpen;
    watch_for();
    if (!queue_.empty()) {
      end_turn_later();
    }
    events_->opened();
    return;
  }
  candidates_.pop_back();
  if (!candidates_.empty()) {
    connect_next();
    return;
  }
  fail(unreachable(peer_, number));
}

// ---- Sending and receiving

void Connection::ready(std::uint32_t what) {
  switch (state_) {
    case SocketState::kLookingUp:
      looked_up();
      return;
    case SocketState::kConnecting:
      connected();
      return;
    case SocketState::kClosed:
      return;
    case SocketState::kOpen:
      break;
  }
  const bool over = (what & (EPOLLERR | EPOLLHUP)) != 0;
  if (wants_input_ && (over || (what & EPOLLIN) != 0)) {
    receive();
  } else if (over) {
    fail(lost(peer_, pending_error(socket_.number())));
  }
  if (state_ == SocketState::kOpen && (what & EPOLLOUT) != 0) {
    full_ = false;
    flush();
  }
}

void Connection::receive() {
  const std::span<char> buffer = reactor_.receive_buffer();
  const std::size_t limit = std::min(buffer.size(), events_->receive_limit());
  const ssize_t count = ::recv(socket_.number(), buffer.data(), limit, 0);
  if (count > 0) {
    events_->received({buffer.data(), static_cast<std::size_t>(count)});
  } else if (count == 0 && send_failure_ != 0) {
    fail(lost(peer_, send_failure_));
  } else if (count == 0 && events_->half_closed()) {
    want(false);
  } else if (count == 0) {
    fail({ErrorCode::kIo, peer_ + " closed the connection"});
  } else if (errno != EAGAIN && errno != EINTR) {
    fail(lost(peer_, errno));
  }
}

void Connection::send(std::span<const Bytes> parts) {
  if (state_ == SocketState::kClosed || send_failure_ != 0) {
    return;
  }
  for (const Bytes& part : parts) {
    if (!part.empty()) {
      unsent_ += part.size();
      queue_.push_back(part);
    }
  }
  if (state_ == SocketState::kOpen && unsent_ >= kSendAtOnce && !full_) {
    write_some();
  }
  end_turn_later();
}

void Connection::turn_ended() {
  at_turn_end_ = false;
  if (state_ == SocketState::kClosed) {
    return;
  }
  if (failure_) {
    fail(*std::exchange(failure_, std::nullopt));
    return;
  }
  if (state_ == SocketState::kOpen && full_) {
    watch_for();
  } else if (state_ == SocketState::kOpen) {
    flush();
  }
}

// Sends the queued bytes, and reports drained() when none are left.
void Connection::flush() {
  int writes = 0;
  while (!queue_.empty() && !full_ && writes++ < kMaxWrites) {
    write_some();
  }
  full_ = !queue_.empty();
  watch_for();
  if (queue_.empty() && send_failure_ == 0) {
    events_->drained();
  }
}

void Connection::write_some() {
  std::array<iovec, kMaxPieces> vectors;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  const std::size_t count = std::min(queue_.size(), kMaxPieces);
  std::size_t requested = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const std::string_view text = queue_[i].text();
    const std::size_t skip = i == 0 ? sent_of_first_ : 0;
    vectors[i] = {const_cast<char*>(text.data()) + skip, text.size() - skip};
    requested += text.size() - skip;
  }
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = count;
  const ssize_t taken = ::sendmsg(socket_.number(), &message, MSG_NOSIGNAL);
  if (taken < 0) {
    if (errno == EAGAIN) {
      full_ = true;
    } else if (errno != EINTR) {
      sending_failed(errno);
    }
    return;
  }
  sent(static_cast<std::size_t>(taken));
  full_ = std::cmp_less(taken, requested);
}

void Connection::sent(std::size_t bytes) {
  unsent_ -= bytes;
  bytes += sent_of_first_;
  while (!queue_.empty() && bytes >= queue_.front().size()) {
    bytes -= queue_.front().size();
    queue_.pop_front();
  }
  sent_of_first_ = bytes;
}

// Handles a failed send. The peer may have sent data before it closed the connection, such as an
// error message. So the stream reads this data first, and then reports closed().
void Connection::sending_failed(int number) {
  send_failure_ = number;
  queue_.clear();
  unsent_ = sent_of_first_ = 0;
  ::shutdown(socket_.number(), SHUT_RDWR);
  if (!wants_input_) {
    failure_ = lost(peer_, number);
    end_turn_later();
  }
}

void Connection::want(bool more) {
  wants_input_ = more;
  if (state_ == SocketState::kOpen) {
    watch_for();
  }
}

// Updates the events that epoll reports for the socket, if they have changed.
void Connection::watch_for() {
  std::uint32_t what = EPOLLOUT;
  if (state_ == SocketState::kOpen) {
    what = (wants_input_ ? EPOLLIN : 0U) | (full_ ? EPOLLOUT : 0U);
    what |= EPOLLERR;  // epoll always reports this event; with it, `watched_` is never 0
  }
  if (watched_ == 0) {
    reactor_.watch(socket_.number(), what, *this);
  } else if (watched_ != what) {
    reactor_.change(socket_.number(), what, *this);
  }
  watched_ = what;
}

void Connection::end_turn_later() {
  if (!std::exchange(at_turn_end_, true)) {
    reactor_.at_turn_end(*this);
  }
}

// ---- Closing

void Connection::fail(const Error& why) {
  QUORATE_ASSERT(events_ != nullptr, "no listen() on " + peer_);
  close();
  events_->closed(why);
}

void Connection::close() {
  if (state_ == SocketState::kConnecting && !candidates_.empty()) {
    reactor_.address_cache().mark_unresponsive(candidates_.back());
  }
  state_ = SocketState::kClosed;
  drop_socket();
  if (lookup_) {
    reactor_.unwatch(lookup_->descriptor());
    reactor_.address_cache().keep(std::exchange(lookup_, nullptr));
  }
  queue_.clear();
  unsent_ = sent_of_first_ = 0;
}

std::unique_ptr<Stream> PosixStream::connect(std::shared_ptr<Reactor> reactor, const Address& to) {
  auto connection = std::make_unique<Connection>(*reactor, describe(to));
  connection->connect(to);
  return std::make_unique<PosixStream>(std::move(reactor), std::move(connection));
}

std::unique_ptr<Stream> PosixStream::adopt(std::shared_ptr<Reactor> reactor, Descriptor socket,
                                           const SocketAddress& from) {
  auto connection = std::make_unique<Connection>(*reactor, describe(address_of(from)));
  connection->adopt(std::move(socket));
  return std::make_unique<PosixStream>(std::move(reactor), std::move(connection));
}

PosixStream::PosixStream(std::shared_ptr<Reactor> reactor, std::unique_ptr<Connection> connection)
    : reactor_(std::move(reactor)), connection_(std::move(connection)) {}

PosixStream::~PosixStream() {
  connection_->close();
  reactor_->destroy_later(std::move(connection_));
}

void PosixStream::listen(StreamEvents& events) { connection_->listen(events); }
void PosixStream::send(std::span<const Bytes> parts) { connection_->send(parts); }
std::size_t PosixStream::unsent() const { return connection_->unsent(); }
std::string PosixStream::peer() const { return connection_->peer(); }
void PosixStream::want(bool more) { connection_->want(more); }

}  // namespace quorate::env
