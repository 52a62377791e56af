#include "lab/bench/fleet/client_loop.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"

namespace quorate::bench {
namespace {

constexpr Duration kAskSlice = std::chrono::milliseconds{100};
constexpr Duration kHandshakeTimeout = std::chrono::seconds{30};

constexpr std::size_t kReadAtOnce = std::size_t{256} << 10U;
// The windows are large, so that flow control never stops the server.
constexpr client::GrpcSession::SessionOptions kWindows{
    .max_message_bytes = INT32_MAX,
    .stream_window = std::uint32_t{4} << 20U,
    .connection_window = std::uint32_t{64} << 20U,
};

// Binds the socket to the next of the addresses 127.0.0.2 to 127.0.0.251. The server then sees
// several clients, as it does in a real network.
bool bind_to_next_address(int socket) {
  static std::atomic<std::uint32_t> count = 0;
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1 + count++ % 250);
  const int yes = 1;
  ::setsockopt(socket, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &yes, sizeof yes);
  return ::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

// Receives the response of a call without streams.
class OneAnswer final : public client::CallListener {
 public:
  void on_message(std::string_view message) override { message_ = message; }
  void on_end(const client::CallEnd& end) override { end_ = end; }
  [[nodiscard]] bool over() const { return end_.has_value(); }
  Result<std::string> take(std::string_view path) {
    if (!end_->status.ok()) {
      return Error{ErrorCode::kIo,
                   std::string{path} + " was answered with " + describe(end_->status)};
    }
    return std::move(message_);
  }

 private:
  std::string message_;
  std::optional<client::CallEnd> end_;
};

}  // namespace

Result<env::Descriptor> connect_to_loopback(std::uint16_t port, Duration timeout) {
  env::Descriptor socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  if (!socket.valid() || !bind_to_next_address(socket.number()) ||
      ::connect(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address) !=
          0) {
    return env::refused("reach", "127.0.0.1:" + std::to_string(port), errno);
  }
  const int yes = 1;
  ::setsockopt(socket.number(), IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  const timeval wait{timeout.count() / 1'000'000, timeout.count() % 1'000'000};
  ::setsockopt(socket.number(), SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
  return socket;
}

// ---- GrpcConnection

Result<std::unique_ptr<GrpcConnection>> GrpcConnection::open(const ClientPort& port) {
  auto connected = connect_to_loopback(port.number, kHandshakeTimeout);
  QUORATE_RETURN_IF_ERROR(connected);
  env::Descriptor socket = std::move(connected.value());
  const std::string name = "127.0.0.1:" + std::to_string(port.number);
  TlsState tls{port.tls ? port.tls->connect() : nullptr, SSL_free};
  if (tls) {
    SSL_set_fd(tls.get(), socket.number());
    SSL_set_mode(tls.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    if (SSL_connect(tls.get()) != 1) {
      return Error{ErrorCode::kIo, "TLS with " + name + " failed: " + tls::take_openssl_error()};
    }
    SSL_set_read_ahead(tls.get(), 1);  // one system call can then read several records
  }
  if (::fcntl(socket.number(), F_SETFL, O_NONBLOCK) != 0) {
    return env::refused("set up", name, errno);
  }
  return std::unique_ptr<GrpcConnection>{new GrpcConnection{std::move(socket), std::move(tls)}};
}

GrpcConnection::GrpcConnection(env::Descriptor socket, TlsState tls)
    : socket_(std::move(socket)), tls_(std::move(tls)), session_(kWindows) {
  head_.authority = "127.0.0.1";
}

// send() and receive() use TLS if the port has it. Their results and errno are those of the system
// calls.
ssize_t GrpcConnection::send(const char* from, std::size_t size) {
  return tls_ ? SSL_write(tls_.get(), from, static_cast<int>(size))
              : ::send(socket_.number(), from, size, MSG_NOSIGNAL);
}

ssize_t GrpcConnection::receive(char* into, std::size_t size) {
  return tls_ ? SSL_read(tls_.get(), into, static_cast<int>(size))
              : ::recv(socket_.number(), into, size, 0);
}

void GrpcConnection::begin(std::string_view path, std::string_view message, bool stays_open,
                           client::CallListener& events) {
  head_.path = path;
  const client::GrpcSession::Id id = session_.begin(head_, events);
  session_.send(id, message);
  if (!stays_open) {
    session_.close_sending(id);
  }
}

Result<void> GrpcConnection::write() {
  for (auto piece = session_.produce(); !piece.empty(); piece = session_.produce()) {
    unsent_.append(piece);
  }
  while (is_blocked()) {
    const ssize_t sent = send(unsent_.data() + written_, unsent_.size() - written_);
    if (sent < 0 && errno == EAGAIN) {
      return {};
    }
    if (sent == 0 || (sent < 0 && errno != EINTR)) {
      return lose(std::strerror(errno));
    }
    written_ += static_cast<std::size_t>(std::max<ssize_t>(sent, 0));
  }
  unsent_.clear();
  written_ = 0;
  return {};
}

Result<void> GrpcConnection::read() {
  static thread_local std::array<char, kReadAtOnce> buffer;
  do {
    errno = 0;
    const ssize_t came = receive(buffer.data(), buffer.size());
    if (came < 0 && (errno == EAGAIN || errno == EINTR)) {
      return {};
    }
    if (came <= 0) {
      return lose(came == 0 ? "the server has closed the connection" : std::strerror(errno));
    }
    session_.receive({buffer.data(), static_cast<std::size_t>(came)});
  } while (tls_ && SSL_has_pending(tls_.get()) == 1);
  return session_.is_over() ? Result<void>{lose(session_.shutdown_reason())} : Result<void>{};
}

Error GrpcConnection::lose(const std::string& why) {
  session_.lost(why);
  return {ErrorCode::kIo, "the connection to a server is lost: " + why};
}

// ---- ClientLoop

ClientLoop::ClientLoop() : epoll_(::epoll_create1(EPOLL_CLOEXEC)) {
  QUORATE_ASSERT(epoll_.valid());
}

Result<GrpcConnection*> ClientLoop::connect(const ClientPort& port) {
  auto opened = GrpcConnection::open(port);
  if (!opened) {
    return opened.error();
  }
  all_.push_back(std::make_unique<Driven>(Driven{std::move(opened.value())}));
  GrpcConnection* connection = all_.back()->connection.get();
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.ptr = all_.back().get();
  if (::epoll_ctl(epoll_.number(), EPOLL_CTL_ADD, connection->socket(), &event) != 0) {
    return env::refused("watch", "a connection", errno);
  }
  return connection;
}

void ClientLoop::drop(GrpcConnection* connection) {
  std::erase_if(all_, [&](const auto& driven) { return driven->connection.get() == connection; });
}

bool ClientLoop::has(const GrpcConnection* connection) const {
  return std::ranges::any_of(
      all_, [&](const auto& driven) { return driven->connection.get() == connection; });
}

Result<void> ClientLoop::write(Driven& driven) {
  if (auto written = driven.connection->write(); !written) {
    drop(driven.connection.get());
    return written;
  }
  if (driven.connection->is_blocked() != driven.waits_to_write) {
    driven.waits_to_write = !driven.waits_to_write;
    epoll_event event{};
    event.events = EPOLLIN | (driven.waits_to_write ? EPOLLOUT : 0U);
    event.data.ptr = &driven;
    ::epoll_ctl(epoll_.number(), EPOLL_CTL_MOD, driven.connection->socket(), &event);
  }
  return {};
}

Result<void> ClientLoop::write_all() {
  for (const auto& each : all_) {
    if (auto written = write(*each); !written) {
      return written;
    }
  }
  return {};
}

Result<void> ClientLoop::turn(Duration timeout) {
  if (auto written = write_all(); !written) {
    return written;
  }
  std::array<epoll_event, 128> events{};
  const auto nanoseconds = std::max<std::int64_t>(0, std::chrono::nanoseconds{timeout}.count());
  const timespec wait{nanoseconds / 1'000'000'000, nanoseconds % 1'000'000'000};
  // Before version 2.35, glibc has no function for this system call.
  const auto ready =
      ::syscall(SYS_epoll_pwait2, epoll_.number(), events.data(), events.size(), &wait, nullptr, 0);
  for (int i = 0; i < ready; ++i) {
    const epoll_event& event = events[static_cast<std::size_t>(i)];
    auto& driven = *static_cast<Driven*>(event.data.ptr);
    if ((event.events & ~static_cast<std::uint32_t>(EPOLLOUT)) == 0) {
      continue;
    }
    if (auto read = driven.connection->read(); !read) {
      drop(driven.connection.get());
      return read;
    }
  }
  return {};
}

Result<std::string> ClientLoop::ask(GrpcConnection& connection, std::string_view path,
                                    std::string_view message, Duration timeout) {
  OneAnswer answer;
  connection.begin(path, message, false, answer);
  const Instant end = env::read_clock() + timeout;
  while (!answer.over()) {
    // Ignores the errors of turn(). If this connection is lost, `answer` has already received the
    // end of the call, and this call does not need the other connections.
    either_is_legal(turn(kAskSlice).has_value());
    if (!answer.over() && env::read_clock() >= end) {
      drop(&connection);  // also ends the call, which refers to `answer`
      return Error{ErrorCode::kIo, "the server has not answered " + std::string{path} + " in time"};
    }
  }
  return answer.take(path);
}

}  // namespace quorate::bench
