#include "env/posix/reactor.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"

namespace quorate::env {
namespace {

epoll_event event_of(std::uint32_t what, EventHandler* by) {
  epoll_event event{};
  event.events = what;
  event.data.ptr = by;
  return event;
}

// The timer may still be set to an earlier time than wait() needs. wait() corrects this only if the
// timer would expire within kSoon, because one unnecessary turn costs less than setting the timer
// in each wait.
constexpr Duration kSoon = std::chrono::milliseconds{5};

}  // namespace

Reactor::Reactor()
    : epoll_(checked_descriptor("an epoll set", ::epoll_create1(EPOLL_CLOEXEC))),
      wake_event_(checked_descriptor("an eventfd", ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))),
      timer_(checked_descriptor("a timer", ::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC))),
      events_{},
      receive_buffer_(new char[kReceiveBuffer]) {
  epoll_event event = event_of(EPOLLIN | EPOLLET, nullptr);
  ::epoll_ctl(epoll_.number(), EPOLL_CTL_ADD, wake_event_.number(), &event);
  ::epoll_ctl(epoll_.number(), EPOLL_CTL_ADD, timer_.number(), &event);
}

Reactor::~Reactor() = default;

void Reactor::interrupt() {
  const std::uint64_t one = 1;
  // The result is ignored, because the write can only fail after 2^64 calls.
  (void)!::write(wake_event_.number(), &one, sizeof one);
}

bool Reactor::wait(Instant until) {
  const Instant now = read_clock();
  const bool sleeps = until > now && ending_.empty();
  if (sleeps && (until < timer_at_ || timer_at_ < now + kSoon)) {
    set_timer(until);
  }
  const int count = ::epoll_wait(epoll_.number(), events_.data(), kMaxEvents, sleeps ? -1 : 0);
  QUORATE_ASSERT(count >= 0 || errno == EINTR, refused("wait on", "an epoll set", errno).message);
  found_ = static_cast<std::size_t>(std::max(count, 0));
  return std::any_of(events_.begin(), events_.begin() + found_,
                     [](const epoll_event& event) { return event.data.ptr != nullptr; });
}

void Reactor::set_timer(Instant at) {
  if (at == timer_at_) {
    return;
  }
  timer_at_ = at;
  const std::int64_t time = at == kNever ? 0 : micros(at);  // 0 stops the timer
  const itimerspec when{.it_interval = {}, .it_value = {time / 1'000'000, time % 1'000'000 * 1000}};
  const int result = ::timerfd_settime(timer_.number(), TFD_TIMER_ABSTIME, &when, nullptr);
  QUORATE_ASSERT(result == 0, refused("set", "a timer", errno).message);
}

void Reactor::dispatch() {
  const std::size_t found = std::exchange(found_, 0);
  for (std::size_t i = 0; i < found; ++i) {
    const epoll_event event = events_.at(i);
    if (event.data.ptr != nullptr) {  // neither interrupt() nor the timer
      static_cast<EventHandler*>(event.data.ptr)->ready(event.events);
    }
  }
}

void Reactor::end_turn() {
  ended_.swap(ending_);
  for (EventHandler* watched : ended_) {
    watched->turn_ended();
  }
  ended_.clear();
  // A destroyed object must not be called at the end of the next turn.
  if (!to_destroy_.empty()) {
    std::erase_if(ending_, [this](const EventHandler* watched) {
      return std::ranges::any_of(to_destroy_,
                                 [&](const auto& dead) { return dead.get() == watched; });
    });
    const auto dead = std::exchange(to_destroy_, {});
  }
}

void Reactor::watch(int descriptor, std::uint32_t what, EventHandler& by) {
  epoll_event event = event_of(what, &by);
  const int result = ::epoll_ctl(epoll_.number(), EPOLL_CTL_ADD, descriptor, &event);
  QUORATE_ASSERT(result == 0, refused("watch", "a descriptor", errno).message);
}

void Reactor::change(int descriptor, std::uint32_t what, EventHandler& by) {
  epoll_event event = event_of(what, &by);
  const int result = ::epoll_ctl(epoll_.number(), EPOLL_CTL_MOD, descriptor, &event);
  QUORATE_ASSERT(result == 0, refused("watch", "a descriptor", errno).message);
}

void Reactor::unwatch(int descriptor) {
  ::epoll_ctl(epoll_.number(), EPOLL_CTL_DEL, descriptor, nullptr);
}

void Reactor::at_turn_end(EventHandler& by) { ending_.push_back(&by); }

void Reactor::destroy_later(std::unique_ptr<EventHandler> dead) {
  to_destroy_.push_back(std::move(dead));
}

}  // namespace quorate::env
