#include "lab/bench/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"

extern char** environ;  // NOLINT(readability-redundant-declaration)

namespace quorate::bench {

void each_line(int in, const std::function<bool(const std::string&)>& take) {
  std::string waiting;
  std::array<char, 4096> buffer{};
  while (true) {
    const ssize_t got = ::read(in, buffer.data(), buffer.size());
    if (got <= 0) {
      return;
    }
    waiting.append(buffer.data(), static_cast<std::size_t>(got));
    for (std::size_t end = waiting.find('\n'); end != std::string::npos; end = waiting.find('\n')) {
      if (!take(waiting.substr(0, end))) {
        return;
      }
      waiting.erase(0, end + 1);
    }
  }
}

// Ignores errors. They mean that the other process has closed the pipe, and will kill this one.
void LineWriter::say(const std::string& line) {
  const std::scoped_lock hold{mutex_};
  if (out_ >= 0) {
    const std::string whole = line + "\n";
    either_is_legal(::write(out_, whole.data(), whole.size()) ==
                    static_cast<ssize_t>(whole.size()));
  }
}

namespace {

constexpr Duration kToStart = std::chrono::seconds{120};  // a long log may have to be read
constexpr Duration kSlice = std::chrono::milliseconds{100};
constexpr std::size_t kNews = 20;

struct Pipe {
  env::Descriptor read;
  env::Descriptor write;
};

Result<Pipe> make_pipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
    return env::refused("make", "a pipe", errno);
  }
  return Pipe{env::Descriptor{ends[0]}, env::Descriptor{ends[1]}};
}

Result<pid_t> spawn(const std::vector<std::string>& arguments, int in, int out) {
  std::vector<char*> words;
  for (const std::string& argument : arguments) {
    words.push_back(const_cast<char*>(argument.c_str()));
  }
  words.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
  pid_t process = 0;
  const int error =
      ::posix_spawn(&process, "/proc/self/exe", &actions, nullptr, words.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) {
    return env::refused("start", "a member's process", error);
  }
  return process;
}

}  // namespace

void kill_and_wait(pid_t& process) {
  if (process > 0) {
    ::kill(process, SIGKILL);
    while (::waitpid(process, nullptr, 0) < 0 && errno == EINTR) {
    }
    process = 0;
  }
}

Child::Child(pid_t process, env::Descriptor in, env::Descriptor out,
             const std::atomic<bool>& interrupted)
    : process_(process), in_(std::move(in)), out_(std::move(out)), interrupted_(interrupted) {}

Child::~Child() { kill_and_wait(process_); }

Result<std::unique_ptr<Child>> Child::start(const std::vector<std::string>& arguments,
                                            const std::atomic<bool>& interrupted) {
  auto requests = make_pipe();
  auto answers = make_pipe();
  if (!requests || !answers) {
    return requests ? answers.error() : requests.error();
  }
  const auto process =
      spawn(arguments, requests.value().read.number(), answers.value().write.number());
  if (!process) {
    return process.error();
  }
  std::unique_ptr<Child> child{new Child{process.value(), std::move(requests.value().write),
                                         std::move(answers.value().read), interrupted}};
  answers.value().write = env::Descriptor{};
  const Instant end = env::read_clock() + kToStart;
  while (!std::ranges::contains(child->news_, "ready")) {
    QUORATE_RETURN_IF_ERROR(child->read_some(end - env::read_clock()));
  }
  return child;
}

Result<std::string> Child::ask(const std::string& request, Duration timeout) {
  return await(send(request), timeout);
}

std::string Child::send(const std::string& request) {
  const std::string tag = std::to_string(++tags_);
  const std::string line = tag + " " + request + "\n";
  // Ignores errors of this write. If the child has ended, await() returns an error.
  either_is_legal(::write(in_.number(), line.data(), line.size()) ==
                  static_cast<ssize_t>(line.size()));
  return tag;
}

Result<std::string> Child::await(const std::string& tag, Duration timeout) {
  const Instant end = env::read_clock() + timeout;
  Result<std::string> answer{std::string{}};
  while (!answered(tag, answer)) {
    QUORATE_RETURN_IF_ERROR(read_some(end - env::read_clock()));
  }
  return answer;
}

bool Child::answered(const std::string& tag, Result<std::string>& answer) {
  const auto at = std::ranges::find(answers_, tag, &std::pair<std::string, std::string>::first);
  if (at == answers_.end()) {
    return false;
  }
  const std::string rest = std::move(at->second);
  answers_.erase(at);
  if (rest.starts_with("ok")) {
    answer = rest.size() > 3 ? rest.substr(3) : std::string{};
  } else {
    answer = Error{ErrorCode::kIo, "process " + std::to_string(process_) + ": " + rest};
  }
  return true;
}

// Reads the next output of the process. Returns an error if none arrives in time.
Result<void> Child::read_some(Duration timeout) {
  const Instant end = env::read_clock() + timeout;
  const std::string name = "process " + std::to_string(process_);
  while (true) {
    if (interrupted_.load()) {
      return Error{ErrorCode::kIo, "interrupted"};
    }
    const Duration left = end - env::read_clock();
    if (left <= Duration{0}) {
      return Error{ErrorCode::kIo, name + " does not answer"};
    }
    pollfd event{out_.number(), POLLIN, 0};
    const auto slice = std::chrono::ceil<std::chrono::milliseconds>(std::min(left, kSlice));
    if (::poll(&event, 1, static_cast<int>(slice.count())) > 0) {
      break;
    }
  }
  std::array<char, 4096> buffer{};
  const ssize_t got = ::read(out_.number(), buffer.data(), buffer.size());
  if (got <= 0) {
    return Error{
        ErrorCode::kIo,
        name + " has ended" + (news_.empty() ? "" : "; its last notice was: " + news_.back())};
  }
  waiting_.append(buffer.data(), static_cast<std::size_t>(got));
  for (std::size_t at = waiting_.find('\n'); at != std::string::npos; at = waiting_.find('\n')) {
    take(waiting_.substr(0, at));
    waiting_.erase(0, at + 1);
  }
  return {};
}

void Child::take(const std::string& line) {
  const std::size_t space = std::min(line.find(' '), line.size());
  const std::string first = line.substr(0, space);
  const std::string rest = line.substr(std::min(space + 1, line.size()));
  if (first != "*") {
    answers_.emplace_back(first, rest);
    return;
  }
  if (news_.size() == kNews) {
    news_.erase(news_.begin());
  }
  news_.push_back(rest);
}

Result<std::size_t> Child::first_to_answer(std::span<Child* const> children,
                                           const std::string& request, Duration timeout) {
  const Instant end = env::read_clock() + timeout;
  std::vector<std::string> tags;
  std::vector<pollfd> events;
  for (Child* child : children) {
    tags.push_back(child->send(request));
    events.push_back({child->out_.number(), POLLIN, 0});
  }
  while (env::read_clock() < end) {
    ::poll(events.data(), events.size(), static_cast<int>(kSlice.count() / 1000));
    for (std::size_t i = 0; i < children.size(); ++i) {
      Child& child = *children[i];
      if (events[i].revents != 0) {
        QUORATE_RETURN_IF_ERROR(child.read_some(kSlice));
      }
      Result<std::string> answer{std::string{}};
      if (child.answered(tags[i], answer) && answer) {
        return i;
      }
    }
    if (children.front()->interrupted_.load()) {
      return Error{ErrorCode::kIo, "interrupted"};
    }
  }
  return Error{ErrorCode::kIo, "no process has answered '" + request + "' in time"};
}

}  // namespace quorate::bench
