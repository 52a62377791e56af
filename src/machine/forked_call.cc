#include "machine/forked_call.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <exception>
#include <span>
#include <utility>

namespace quorate {
namespace {

constexpr std::size_t kPieceBytes = std::size_t{1} << 20U;
constexpr int kPriority = 10;  // so that the child does not delay requests

// Precedes each message from the child. The child sends any number of pieces, and then either kEnd,
// or kException with the text of the exception.
struct Header {
  enum class Kind : std::uint64_t { kPiece, kEnd, kException };
  Kind kind = Kind::kPiece;
  std::uint64_t size = 0;
};

[[noreturn]] void end_process() {
  for (;;) {
    ::raise(SIGKILL);  // does not run the program's exit handlers, unlike exit()
  }
}

// Receives `into.size()` bytes. Returns false if the other process closes the connection earlier.
bool receive_all(int socket, std::span<char> into) {
  while (!into.empty()) {
    const ssize_t got = ::recv(socket, into.data(), into.size(), MSG_WAITALL);
    if (got == 0 || (got < 0 && errno != EINTR)) {
      return false;
    }
    into = into.subspan(got > 0 ? static_cast<std::size_t>(got) : 0);
  }
  return true;
}

void send_all(int socket, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0) {
      end_process();  // the parent no longer needs the result, or has ended
    }
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
}

// Separates the child from the resources of its parent. Returns the new number of the socket.
int isolate(int socket) {
  // The child must not run the program's signal handlers. SIGALRM ends the child.
  sigset_t signals;
  ::sigfillset(&signals);
  ::sigdelset(&signals, SIGALRM);
  ::signal(SIGALRM, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &signals, nullptr);
  // If the parent is killed, the child must not keep the lock of the node's directory.
  constexpr int kSocket = STDERR_FILENO + 1;
  ::dup2(socket, kSocket);
  ::close_range(kSocket + 1, ~0U, 0);
  (void)!::nice(kPriority);
  // If memory is short, the kernel should kill the child instead of its parent.
  if (const int score = ::open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC); score >= 0) {
    (void)!::write(score, "1000", 4);
    ::close(score);
  }
  return kSocket;
}

[[noreturn]] void run_child(int inherited, const ForkedCall::Function& function,
                            std::chrono::seconds limit) {
  const int socket = isolate(inherited);
  char begin = 0;
  if (!receive_all(socket, {&begin, 1})) {
    end_process();
  }
  const auto seconds = static_cast<unsigned>(limit.count());
  const auto send = [&](Header::Kind kind, std::string_view bytes) {
    ::alarm(0);  // the time limit does not apply while the parent is slow to read
    const Header header{kind, bytes.size()};
    send_all(socket, {reinterpret_cast<const char*>(&header), sizeof header});
    send_all(socket, bytes);
    ::alarm(seconds);
  };
  ::alarm(seconds);
  try {
    function([&send](std::string_view piece) { send(Header::Kind::kPiece, piece); });
    send(Header::Kind::kEnd, {});
  } catch (const std::exception& thrown) {
    send(Header::Kind::kException, thrown.what());
  } catch (...) {
    send(Header::Kind::kException, "an exception that is not a std::exception");
  }
  end_process();
}

}  // namespace

Result<std::shared_ptr<ForkedCall>> ForkedCall::begin(const Function& function,
                                                      std::chrono::seconds limit) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return env::refused("connect to", "a child process", errno);
  }
  env::Descriptor ours{ends[0]};
  const env::Descriptor child_socket{ends[1]};
  const pid_t child = ::fork();
  if (child < 0) {
    return env::refused("fork", "a child process", errno);
  }
  if (child == 0) {
    ::close(ours.number());  // otherwise the child would not notice the end of its parent
    run_child(child_socket.number(), function, limit);
  }
  return std::shared_ptr<ForkedCall>{new ForkedCall{std::move(ours), child, limit}};
}

ForkedCall::~ForkedCall() {
  socket_ = env::Descriptor{};
  if (child_ != 0) {
    ::waitpid(child_, nullptr, 0);
  }
}

Result<void> ForkedCall::finish(const Receive& receive) {
  if (::send(socket_.number(), "", 1, MSG_NOSIGNAL) != 1) {
    return reason_of_end();
  }
  Header header;
  std::string piece;
  while (header.kind == Header::Kind::kPiece) {
    if (header.size == 0 &&
        !receive_all(socket_.number(), {reinterpret_cast<char*>(&header), sizeof header})) {
      return reason_of_end();
    }
    piece.resize(std::min<std::uint64_t>(header.size, kPieceBytes));
    header.size -= piece.size();
    if (!receive_all(socket_.number(), piece)) {
      return reason_of_end();
    }
    if (header.kind == Header::Kind::kPiece) {
      QUORATE_RETURN_IF_ERROR(receive(piece));
    }
  }
  // Waits until the child has ended, so that it shares no pages with this process any more.
  socket_ = env::Descriptor{};
  ::waitpid(std::exchange(child_, 0), nullptr, 0);
  if (header.kind != Header::Kind::kEnd) {
    return invalid("the forked child process threw: " + piece);
  }
  return {};
}

// Returns why the child has ended too early. The program may have collected the child's status
// itself. Then the reason is unknown.
Error ForkedCall::reason_of_end() {
  int status = 0;
  const bool known = ::waitpid(std::exchange(child_, 0), &status, 0) > 0 && WIFSIGNALED(status);
  if (known && WTERMSIG(status) == SIGALRM) {
    return invalid("the forked child process sent nothing for " + std::to_string(limit_.count()) +
                   " s. If it waits for a lock that another thread held, let may_fork() return "
                   "false");
  }
  return invalid("the forked child process was killed" +
                 (known ? " by signal " + std::to_string(WTERMSIG(status)) : std::string{}));
}

}  // namespace quorate
