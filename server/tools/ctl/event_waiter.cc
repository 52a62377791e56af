#include "server/tools/ctl/event_waiter.h"

#include <fmt/format.h>

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iostream>
#include <system_error>
#include <tuple>
#include <utility>

#include "server/proto/lease.pb.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;
using client::CallEvent;

constexpr int kStopSignal = SIGUSR2;  // ends the thread that receives the signals

sigset_t waited_for() {
  sigset_t set;
  ::sigemptyset(&set);
  for (const int signal : {SIGINT, SIGTERM, SIGCHLD, kStopSignal}) {
    ::sigaddset(&set, signal);
  }
  return set;
}

// Returns whether our child has received the signal as well. A terminal sends its signals to all
// processes of the foreground group, which includes the child unless it has created its own group.
bool child_received(const siginfo_t& info) {
  siginfo_t unused{};
  const auto ours = static_cast<id_t>(::getpgrp());
  return info.si_code == SI_KERNEL &&
         ::waitid(P_PGID, ours, &unused, WEXITED | WNOHANG | WNOWAIT) == 0;
}

}  // namespace

// ---- SignalForwarder

SignalForwarder::SignalForwarder(std::shared_ptr<client::CallEventQueue> queue) {
  const sigset_t set = waited_for();
  ::pthread_sigmask(SIG_BLOCK, &set, &before_);
  // Enables SIGCHLD, which the parent process may have set to be ignored.
  struct sigaction usual{};
  usual.sa_handler = SIG_DFL;
  ::sigaction(SIGCHLD, &usual, &child_before_);
  thread_ = std::thread{[set, queue = std::move(queue)] {
    for (;;) {
      siginfo_t info{};
      const int signal = ::sigwaitinfo(&set, &info);
      if (signal == kStopSignal) {
        return;
      }
      if (signal > 0) {
        queue->wake_up(child_received(info) ? 0 : signal);
      }
    }
  }};
}

SignalForwarder::~SignalForwarder() {
  ::pthread_kill(thread_.native_handle(), kStopSignal);
  thread_.join();
  ::sigaction(SIGCHLD, &child_before_, nullptr);
  ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

// ---- A lease

LeaseKeeper::LeaseKeeper(Context& context, std::shared_ptr<client::CallEventQueue> queue,
                         std::int64_t seconds)
    : context_(context), queue_(std::move(queue)) {
  pb::LeaseGrantRequest request;
  request.set_ttl(seconds);
  const auto granted = context.call<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant",
                                                            request, CallKind::kWrite);
  lease_ = granted.id();
  confirmed_ = true;
  length_ = std::chrono::seconds{granted.ttl()};
  expires_ = context_.env().now() + length_;
  open();
}

LeaseKeeper::LeaseKeeper(
    Context& context, std::shared_ptr<client::CallEventQueue> queue, std::int64_t lease,
    std::function<void(const pb::ResponseHeader&, std::int64_t ttl)> on_renewed)
    : context_(context),
      queue_(std::move(queue)),
      lease_(lease),
      length_(context.command_timeout()),
      on_renewed_(std::move(on_renewed)),
      expires_(context.env().now() + length_) {
  open();
}

void LeaseKeeper::open() {
  client::CallRequest request;
  request.path = "/etcdserverpb.Lease/LeaseKeepAlive";
  pb::LeaseKeepAliveRequest first;
  first.set_id(lease_);
  request.message = first.SerializeAsString();
  request.is_stream = true;
  request.needs_leader = true;
  call_ = context_.client().begin(std::move(request), queue_);
  next_ = context_.env().now() + length_ / 3;
  awaits_response_ = true;
}

Duration LeaseKeeper::time_until_tick() const {
  return std::max(std::min(next_, expires_) - context_.env().now(), Duration{0});
}

void LeaseKeeper::tick() {
  const Instant now = context_.env().now();
  if (now >= expires_ && !std::exchange(lost_, true) && !last_error_.empty()) {
    std::cerr << "quorate ctl: the lease could not be renewed: " << last_error_ << '\n';
  }
  if (lost_ || now < next_) {
    return;
  }
  if (call_ && awaits_response_ && !previous_call_) {  // the server may hang; try another
    context_.client().use_next_endpoint(*call_);
    previous_call_ = std::exchange(call_, std::nullopt);
  }
  if (!call_) {
    open();
    return;
  }
  pb::LeaseKeepAliveRequest again;
  again.set_id(lease_);
  context_.client().send(*call_, again.SerializeAsString());
  next_ = now + length_ / 3;
  awaits_response_ = true;
}

void LeaseKeeper::on_stream_lost(const rpc::Status& why) {
  call_.reset();
  const Instant now = context_.env().now();
  // The next stream may fail for the same reason, so it is not opened immediately.
  next_ = now + std::min<Duration>(length_ / 10, std::chrono::milliseconds{500});
  lost_ = lost_ || why.code == rpc::Code::kNotFound;
  if (lost_ || why.ok() || why.code == rpc::Code::kUnavailable) {
    return;
  }
  // While this login waits for the server, signals are not handled. So its timeout is at most
  // --command-timeout. If it fails, the next stream fails as well, and causes another login.
  const rpc::Status left = context_.renew_token(
      why, std::min(std::max(expires_ - now, Duration{1}), context_.command_timeout()));
  if (!confirmed_) {
    context_.check(context_.client(), left);
  }
  last_error_ = left.message;
}

bool LeaseKeeper::handle_event(const CallEvent& news) {
  const bool ended = news.kind == CallEvent::CallEventKind::kEnded;
  if (news.kind == CallEvent::CallEventKind::kWakeUp ||
      (news.call != call_ && news.call != previous_call_)) {
    return false;
  }
  if (news.call == previous_call_) {
    if (ended) {
      previous_call_.reset();
      return true;
    }
    std::swap(call_, previous_call_);  // the previous stream was only slow
  }
  if (!ended && previous_call_) {
    context_.client().cancel(*previous_call_);
    previous_call_.reset();
  }
  if (ended) {
    on_stream_lost(news.status);
    return true;
  }
  pb::LeaseKeepAliveResponse answer;
  std::ignore = answer.ParseFromString(news.bytes);
  awaits_response_ = false;
  lost_ = lost_ || answer.ttl() <= 0;
  if (!lost_) {
    const Instant now = context_.env().now();
    confirmed_ = true;
    last_error_.clear();
    length_ = std::chrono::seconds{answer.ttl()};
    expires_ = now + length_;
    next_ = now + length_ / 3;
    if (on_renewed_) {
      on_renewed_(answer.header(), answer.ttl());
    }
  }
  return true;
}

// ---- Waiting for all events

EventWaiter::WaitResult EventWaiter::next(CallEvent& news, LeaseKeeper* lease) {
  for (;;) {
    if (lease != nullptr) {
      lease->tick();
      if (lease->is_lost()) {
        return WaitResult::kExpired;
      }
    }
    auto came =
        queue_->next(lease != nullptr ? std::optional{lease->time_until_tick()} : std::nullopt);
    if (!came || (lease != nullptr && lease->handle_event(*came))) {
      continue;
    }
    news = std::move(*came);
    if (news.kind != CallEvent::CallEventKind::kWakeUp) {
      return WaitResult::kCallEvent;
    }
    if (news.value == SIGCHLD) {
      return WaitResult::kChild;
    }
    signal_ = news.value;
    return WaitResult::kSignal;
  }
}

// ---- A watch

ResumingWatch::ResumingWatch(Context& context, std::shared_ptr<client::CallEventQueue> queue,
                             pb::WatchCreateRequest what)
    : context_(context), queue_(std::move(queue)), what_(std::move(what)) {
  open();
}

ResumingWatch::~ResumingWatch() { context_.client().cancel(call_); }

void ResumingWatch::open() {
  client::CallRequest request;
  request.path = "/etcdserverpb.Watch/Watch";
  pb::WatchRequest first;
  *first.mutable_create_request() = what_;
  request.message = first.SerializeAsString();
  request.is_stream = true;
  request.needs_leader = true;
  call_ = context_.client().begin(std::move(request), queue_);
}

// If the server has canceled the watch because the token expired, logs in again, restarts the watch
// and returns true. Returns false in all other cases, and if the server refuses the new token.
bool ResumingWatch::restart_with_new_token(const pb::WatchResponse& answer) {
  const bool wants_token =
      answer.canceled() && answer.cancel_reason().ends_with("etcdserver: invalid auth token");
  if (!wants_token || std::exchange(has_new_token_, true)) {
    has_new_token_ = false;
    return false;
  }
  const rpc::Status left = context_.renew_token(
      {rpc::Code::kUnauthenticated, answer.cancel_reason()}, context_.command_timeout());
  if (left.code == rpc::Code::kDeadlineExceeded || left.code == rpc::Code::kUnavailable) {
    has_new_token_ = false;  // no server replied, so the next response may cause another login
  } else if (!left.ok()) {
    throw CommandError{kExitError, left.message};
  }
  context_.client().cancel(call_);
  open();
  return true;
}

std::optional<pb::WatchResponse> ResumingWatch::response_in(const CallEvent& news) {
  if (news.kind == CallEvent::CallEventKind::kWakeUp || news.call != call_) {
    return std::nullopt;
  }
  if (news.kind == CallEvent::CallEventKind::kEnded) {
    // A proxy may end an idle stream with kInternal, so this error only restarts the watch.
    if (!news.status.ok() && news.status.code != rpc::Code::kUnavailable &&
        news.status.code != rpc::Code::kInternal) {
      throw CommandError{kExitError, news.status.message};
    }
    std::cerr << "quorate ctl: restarting the watch: " << news.status.message << '\n';
    open();
    return std::nullopt;
  }
  pb::WatchResponse answer;
  std::ignore = answer.ParseFromString(news.bytes);
  if (restart_with_new_token(answer)) {
    return std::nullopt;
  }
  if (!answer.canceled()) {
    // If the stream breaks, the next one starts at the revision after this response. No event is
    // missed, because a response never ends in the middle of a revision.
    if (answer.events_size() > 0) {
      what_.set_start_revision(answer.events(answer.events_size() - 1).kv().mod_revision() + 1);
    } else if (what_.start_revision() == 0) {
      what_.set_start_revision(answer.header().revision() + 1);
    }
  }
  const bool says_something = answer.canceled() || answer.events_size() > 0 ||
                              (what_.progress_notify() && !answer.created());
  return says_something ? std::optional{std::move(answer)} : std::nullopt;
}

// ---- Children

pid_t start_child(const std::vector<std::string>& words,
                  const std::vector<std::string>& variables) {
  std::vector<char*> arguments;
  for (const std::string& word : words) {
    arguments.push_back(const_cast<char*>(word.c_str()));
  }
  arguments.push_back(nullptr);
  std::vector<char*> environment;
  for (char** each = environ; *each != nullptr; ++each) {
    environment.push_back(*each);
  }
  for (const std::string& variable : variables) {
    environment.push_back(const_cast<char*>(variable.c_str()));
  }
  environment.push_back(nullptr);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t none;
  ::sigemptyset(&none);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  pid_t child = 0;
  const int error = ::posix_spawnp(&child, words[0].c_str(), nullptr, &attributes, arguments.data(),
                                   environment.data());
  ::posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    throw CommandError{kExitError, fmt::format("cannot run {}: {}", in_quotes(words[0]),
                                               std::generic_category().message(error))};
  }
  return child;
}

std::optional<int> child_exit_code(pid_t child, bool wait) {
  int status = 0;
  pid_t done = 0;
  do {
    done = ::waitpid(child, &status, wait ? 0 : WNOHANG);
  } while (done < 0 && errno == EINTR);
  if (done < 0) {
    throw CommandError{kExitError, fmt::format("cannot get the exit code of the command: {}",
                                               std::generic_category().message(errno))};
  }
  if (done == 0) {
    return std::nullopt;
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace quorate::ctl
