#include "env/posix/listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "env/posix/dns_lookup.h"
#include "env/posix/stream.h"

namespace quorate::env {
namespace {

// The maximum number of connections that are accepted in one turn, so that other events do not wait
// too long.
constexpr int kMaxAccepts = 64;
constexpr timespec kPause{.tv_sec = 0, .tv_nsec = 100'000'000};

// The listening socket. The reactor destroys it when no event of the turn can refer to it any more.
class ListeningSocket final : public EventHandler {
 public:
  ListeningSocket(const std::shared_ptr<Reactor>& reactor, Descriptor socket, Descriptor clock,
                  Actor::Accept accept)
      : reactor_(reactor),
        socket_(std::move(socket)),
        clock_(std::move(clock)),
        accept_(std::move(accept)) {
    reactor->watch(socket_.number(), EPOLLIN, *this);
    reactor->watch(clock_.number(), EPOLLIN | EPOLLET, *this);
  }

  void close() {
    reactor_.lock()->unwatch(socket_.number());
    reactor_.lock()->unwatch(clock_.number());
    socket_ = Descriptor{};
  }

  void ready(std::uint32_t /*what*/) override {
    if (std::exchange(pauses_, false) && socket_.valid()) {
      reactor_.lock()->change(socket_.number(), EPOLLIN, *this);
    }
    if (!spare_.valid()) {
      spare_ = open_spare();
    }
    for (int i = 0; i < kMaxAccepts && socket_.valid(); ++i) {
      SocketAddress from;
      from.size = sizeof from.storage;
      Descriptor accepted{
          ::accept4(socket_.number(), from.get(), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC)};
      if (accepted.valid() && from.family() == AF_UNIX) {
        // The client's socket has no path, so log lines show the listener's path instead.
        from.size = sizeof from.storage;
        ::getsockname(accepted.number(), from.get(), &from.size);
      }
      if (accepted.valid()) {
        accept_(PosixStream::adopt(reactor_.lock(), std::move(accepted), from));
      } else if (errno == EMFILE || errno == ENFILE) {
        reject_connection();
        return;
      } else if (errno == EAGAIN) {
        return;
      }
      // After any other error, the loop continues, because only this connection has failed.
    }
  }
  void turn_ended() override {}

 private:
  // Rejects a connection when the process has no free descriptor: closes the spare descriptor,
  // accepts the connection, and closes it. Otherwise the waiting connection would keep the loop
  // busy. If another thread takes the descriptor first, the listener pauses.
  void reject_connection() {
    spare_ = Descriptor{};
    if (!Descriptor{::accept4(socket_.number(), nullptr, nullptr, SOCK_CLOEXEC)}.valid()) {
      pauses_ = true;
      reactor_.lock()->change(socket_.number(), 0, *this);
      const itimerspec once{.it_interval = {}, .it_value = kPause};
      ::timerfd_settime(clock_.number(), 0, &once, nullptr);
    }
    spare_ = open_spare();
  }
  static Descriptor open_spare() { return Descriptor{::open("/dev/null", O_RDONLY | O_CLOEXEC)}; }

  std::weak_ptr<Reactor> reactor_;
  Descriptor socket_;
  Descriptor clock_;  // a timer that expires when the pause is over
  bool pauses_ = false;
  Descriptor spare_ = open_spare();
  Actor::Accept accept_;
};

class PosixListener final : public Listener {
 public:
  PosixListener(std::shared_ptr<Reactor> reactor, std::unique_ptr<ListeningSocket> listening,
                Address address)
      : reactor_(std::move(reactor)),
        listening_(std::move(listening)),
        address_(std::move(address)) {}
  ~PosixListener() override {
    if (address_.is_path()) {
      ::unlink(address_.host.c_str());
    }
    listening_->close();
    reactor_->destroy_later(std::move(listening_));
  }

  [[nodiscard]] Address address() const override { return address_; }

 private:
  std::shared_ptr<Reactor> reactor_;
  std::unique_ptr<ListeningSocket> listening_;
  Address address_;
};

Error cannot_listen(const Address& at, int number) {
  std::string why = std::generic_category().message(number);
  if (number == EADDRINUSE && at.is_path()) {
    why = "another process listens there, or the path names another file";
  } else if (number == EADDRINUSE) {
    const std::string port = std::to_string(at.port);
    why = "the port is in use by another process; stop it (`ss -ltnp 'sport = :" + port +
          "'` shows it), or choose another port";
  } else if (number == EADDRNOTAVAIL) {
    why = "no interface of this machine has this address; `ip address` lists them";
  } else if (number == EACCES) {
    why = at.is_path() ? "this user may not create a file in the directory"
                       : "ports below 1024 need root privileges; choose a higher port";
  }
  return {ErrorCode::kIo, "cannot listen at " + describe(at) + ": " + why};
}

// Deletes a stale UNIX socket file, on which no program listens, for example after a crash. Never
// deletes a file that is not a socket.
void delete_old_socket(const SocketAddress& at, const std::string& path) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) != 0 || !S_ISSOCK(status.st_mode)) {
    return;  // connect() returns ECONNREFUSED for all other files, too
  }
  const Descriptor socket{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  if (::connect(socket.number(), at.get(), at.size) != 0 && errno == ECONNREFUSED) {
    ::unlink(path.c_str());
  }
}

// Opens a listening socket. `bound` becomes its address, with the port that the system has chosen.
Result<Descriptor> open_port(const Address& at, SocketAddress& bound) {
  const auto address = resolve_without_dns(at);
  if (!address && at.is_path()) {
    return invalid("cannot listen at " + describe(at) + ": the path is too long for a socket");
  }
  if (!address) {
    return invalid("cannot listen at " + describe(at) +
                   ": give an IP address of this machine, 0.0.0.0 for all of them, or localhost");
  }
  Descriptor socket{::socket(address->family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  if (!socket.valid()) {
    return cannot_listen(at, errno);
  }
  // Allows reuse of the port while old connections of a previous process are in TIME_WAIT.
  const int yes = 1;
  ::setsockopt(socket.number(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  // `::` also accepts IPv4, regardless of the system's default.
  if (address->family() == AF_INET6) {
    const int no = 0;
    ::setsockopt(socket.number(), IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
  }
  if (at.is_path()) {
    delete_old_socket(*address, at.host);
  }
  bound.size = sizeof bound.storage;
  if (::bind(socket.number(), address->get(), address->size) != 0 ||
      ::listen(socket.number(), SOMAXCONN) != 0 ||
      ::getsockname(socket.number(), bound.get(), &bound.size) != 0) {
    return cannot_listen(at, errno);
  }
  return socket;
}

}  // namespace

Result<void> can_listen(const Address& at) {
  SocketAddress bound;
  QUORATE_RETURN_IF_ERROR(open_port(at, bound));
  return {};
}

Result<std::unique_ptr<Listener>> listen_at(std::shared_ptr<Reactor> reactor, const Address& at,
                                            Actor::Accept accept) {
  SocketAddress bound;
  auto socket = open_port(at, bound);
  QUORATE_RETURN_IF_ERROR(socket);
  Descriptor clock{::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)};
  if (!clock.valid()) {
    return cannot_listen(at, errno);
  }
  auto listening = std::make_unique<ListeningSocket>(reactor, std::move(*socket), std::move(clock),
                                                     std::move(accept));
  return std::unique_ptr<Listener>{std::make_unique<PosixListener>(
      std::move(reactor), std::move(listening), Address{at.host, address_of(bound).port})};
}

}  // namespace quorate::env
