#include "env/posix/event_loop.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "env/posix/system.h"

namespace quorate::env {
namespace {

// If an actor blocks the loop's thread for this long, a helper thread takes the loop over. So one
// helper checks the loop at this interval.
constexpr Duration kTakeoverDelay = std::chrono::milliseconds{5};
// Helpers stop checking the loop if no actor that may block has run on it for this long.
constexpr Duration kWatchPeriod = std::chrono::milliseconds{100};
// If the calls of an actor take longer than this on average, it always runs on a helper thread.
constexpr Duration kSlowCall{500};
// An idle helper thread ends after this time, unless it is the only idle one. The time is short,
// because idle helpers take turns: periodic work would otherwise keep all of them alive.
constexpr std::chrono::seconds kIdleTimeout{2};
// Actors can wake each other. Woken actors run at most this many times before the loop polls the
// sockets again.
constexpr int kMaxRounds = 8;

constexpr const char* kLoopName = "loop";
constexpr const char* kHelperName = "worker";

// The actor that this thread is running, or null.
thread_local const EventLoop::ActorState* this_actor = nullptr;
// The loop that this thread is running. Null while the thread runs an actor that may block.
thread_local const EventLoop* this_loop = nullptr;

}  // namespace

// ---- Actors

void EventLoop::ActorState::call(Instant now) {
  woken_ = false;
  if (alarm_ <= micros(now)) {
    alarm_ = micros(kNever);
  }
  this_actor = this;
  work_();
  this_actor = nullptr;
}

std::shared_ptr<EventLoop::ActorState> EventLoop::start(std::string name, ActorKind kind,
                                                        Actor::Work work) {
  auto actor = std::make_shared<ActorState>(std::move(name), kind, std::move(work));
  const MutexLock lock{mutex_};
  if (threads_.empty()) {
    threads_.push_back(env::start_thread(kLoopName, [this] { run_thread(); }));
    loop_thread_ = threads_.front().native_handle();
  }
  if (kind != ActorKind::kPrompt && threads_.size() == 1) {
    start_thread();
  }
  new_actors_.push_back(actor);
  return actor;
}

void EventLoop::wake(ActorState& actor) {
  if (!actor.woken_.exchange(true)) {
    wake_loop();
  }
}

void EventLoop::wake_loop() {
  woken_ = true;
  if (asleep_.exchange(false)) {
    reactor_->interrupt();
  }
}

void EventLoop::end(const std::shared_ptr<ActorState>& actor, const Actor::Work& last) {
  QUORATE_ASSERT(this_actor != actor.get(), "an actor cannot end itself");
  MutexLock lock{mutex_};
  if (actor->ended_) {
    return;
  }
  const bool is_on_loop = owns_loop() && blocking_actor_ == nullptr;
  if (actor->kind_ == ActorKind::kPrompt && !is_on_loop) {
    ending_.push_back({actor, &last});
    wake_loop();
    while (!actor->ended_) {
      lock.wait(actor_released_);
    }
    return;
  }
  actor->ended_ = true;
  while (actor->busy_) {
    lock.wait(actor_released_);
  }
  lock.unlock();
  if (last) {
    last();
  }
}

// ---- The loop

bool EventLoop::is_on_loop_thread() const { return this_loop == this; }

void EventLoop::turn() {
  this_loop = this;
  wait_for_events();
  reactor_->dispatch();
  const Instant until = read_clock() + kTakeoverDelay;  // when the sockets are polled again
  for (int round = 0; round < kMaxRounds; ++round) {
    woken_ = false;  // reset before the actors are checked, so that no wake-up is lost
    add_and_remove_actors();
    run_prompt_actors(until);
    reactor_->end_turn();
    if (!run_blocking_actors() || !woken_ || read_clock() >= until) {
      return;
    }
  }
}

void EventLoop::wait_for_events() {
  std::int64_t next = micros(kNever);
  {
    const MutexLock lock{mutex_};
    for (const auto& actor : actors_) {
      if (!actor->busy_) {  // the thread of a busy actor wakes the loop afterwards
        next = std::min(next, actor->alarm_.load());
      }
    }
  }
  asleep_ = true;  // set before `woken_` is read (see the header)
  reactor_->wait(woken_ ? Instant::min() : instant(next));
  asleep_ = false;
}

// Adds new actors and removes ended ones. This only happens between two rounds, so that a round can
// iterate over `actors_`.
void EventLoop::add_and_remove_actors() {
  MutexLock lock{mutex_};
  std::ranges::move(new_actors_, std::back_inserter(actors_));
  new_actors_.clear();
  while (!ending_.empty()) {
    const std::vector<Ending> ending = std::exchange(ending_, {});
    lock.unlock();
    for (const Ending& each : ending) {
      if (*each.last) {
        (*each.last)();
      }
    }
    lock.lock();
    for (const Ending& each : ending) {
      each.actor->ended_ = true;
    }
    actor_released_.notify_all();
  }
  std::erase_if(actors_, [](const auto& actor) { return actor->ended_; });
}

void EventLoop::run_prompt_actors(Instant until) {
  bool again = true;
  for (int round = 0; round < kMaxRounds && again; ++round) {
    again = false;
    const Instant now = read_clock();
    if (round > 0 && now >= until) {
      return;
    }
    for (const auto& actor : actors_) {
      if (actor->kind_ == ActorKind::kPrompt && !actor->ended_ && actor->wants_call(now)) {
        actor->call(now);
        again = true;
      }
    }
  }
}

// Runs the actors that may block. Returns false if another thread has taken the loop over
// meanwhile. Then this thread must not access `actors_` any more.
bool EventLoop::run_blocking_actors() {
  const Instant now = read_clock();
  for (const auto& actor : actors_) {
    if (actor->kind_ != ActorKind::kPrompt && actor->wants_call(now) && !run(actor)) {
      return false;
    }
  }
  return true;
}

bool EventLoop::run(std::shared_ptr<ActorState> actor) {
  MutexLock lock{mutex_};
  if (actor->busy_ || actor->ended_) {
    return true;
  }
  actor->busy_ = true;
  if (actor->kind_ == ActorKind::kLong || actor->average_duration_ > kSlowCall) {
    waiting_.push_back(std::move(actor));
    start_missing_helpers();
    helpers_.notify_one();
    return true;
  }
  blocking_actor_ = actor.get();
  blocking_since_ = read_clock();
  start_missing_helpers();
  if (!watched_) {
    helpers_.notify_one();
  }
  this_loop = nullptr;
  call(*actor);
  if (owns_loop()) {
    this_loop = this;
    blocking_actor_ = nullptr;
    release_actor(*actor);
    return true;
  }
  run_until_idle(*actor);
  ::pthread_setname_np(::pthread_self(), kHelperName);
  return false;
}

// ---- All threads

void EventLoop::run_thread() {
  MutexLock lock{mutex_};
  idle_ -= owns_loop() ? 0 : 1;
  while (!stopping_) {
    if (owns_loop()) {
      lock.unlock();
      turn();
      lock.lock();
    } else if (!run_helper_step(lock) && !stopping_) {
      const auto self = std::ranges::find_if(threads_, [](std::thread& each) {
        return ::pthread_equal(each.native_handle(), ::pthread_self()) != 0;
      });
      ended_threads_.push_back(std::move(*self));
      threads_.erase(self);
      return;
    }
  }
}

bool EventLoop::owns_loop() const { return ::pthread_equal(loop_thread_, ::pthread_self()) != 0; }

void EventLoop::call(ActorState& actor) {
  mutex_.unlock();
  const Instant before = read_clock();
  actor.call(before);
  const Duration took = std::min(read_clock() - before, kTakeoverDelay);
  mutex_.lock();
  // The average falls faster than it rises, because a single long call may only mean that the
  // thread was preempted.
  actor.average_duration_ +=
      (took - actor.average_duration_) / (took > actor.average_duration_ ? 8 : 2);
}

// Calls the actor until it has nothing more to do, and then releases it.
void EventLoop::run_until_idle(ActorState& actor) {
  while (!actor.ended_ && actor.wants_call(read_clock())) {
    call(actor);
  }
  release_actor(actor);
  if (actor.alarm_ != micros(kNever)) {
    wake_loop();  // the loop has not taken this alarm into account
  }
}

void EventLoop::release_actor(ActorState& actor) {
  actor.busy_ = false;
  if (actor.ended_) {
    actor_released_.notify_all();
  }
}

// Runs one step of a helper thread: it runs a waiting actor, checks the loop, or waits. Returns
// false if the thread is not needed any more.
bool EventLoop::run_helper_step(MutexLock& lock) {
  const Instant now = read_clock();
  const bool should_watch =
      !watched_ && (blocking_actor_ != nullptr || now - blocking_since_ < kWatchPeriod);
  if (!waiting_.empty()) {
    const std::shared_ptr<ActorState> actor = std::move(waiting_.front());
    waiting_.pop_front();
    if (should_watch) {
      helpers_.notify_one();
    }
    run_until_idle(*actor);
    return true;
  }
  if (blocking_actor_ != nullptr && now - blocking_since_ >= kTakeoverDelay) {
    take_over();
    return true;
  }
  ++idle_;
  watched_ = watched_ || should_watch;
  const std::chrono::microseconds timeout = should_watch ? kTakeoverDelay : Duration{kIdleTimeout};
  const bool was_notified = lock.wait_for(helpers_, timeout);
  watched_ = watched_ && !should_watch;
  --idle_;
  // wait_for() can report a timeout although the thread was notified at that moment. So the thread
  // looks for work once more.
  if (was_notified || should_watch || !waiting_.empty() || blocking_actor_ != nullptr) {
    return true;
  }
  flush_thread_cache();
  return idle_ == 0;
}

// Makes this thread the owner of the loop. The previous owner is running an actor that may block,
// and does not access the loop meanwhile. It notices the change in run(), when the actor's call
// returns.
void EventLoop::take_over() {
  QUORATE_ASSERT(blocking_actor_ != nullptr);
  ::pthread_setname_np(loop_thread_, blocking_actor_->name_.c_str());
  blocking_actor_ = nullptr;
  loop_thread_ = ::pthread_self();
  ::pthread_setname_np(loop_thread_, kLoopName);
  woken_ = true;  // the previous owner may not have run all actors
}

// Starts helper threads until there is one for each waiting actor, and one more that can take the
// loop over. If the system cannot create a thread, the actors wait for the existing ones.
void EventLoop::start_missing_helpers() {
  try {
    while (idle_ <= waiting_.size()) {
      start_thread();
    }
  } catch (const std::system_error&) {
    return;
  }
}

void EventLoop::start_thread() {
  for (std::thread& each : std::exchange(ended_threads_, {})) {
    each.join();
  }
  threads_.push_back(env::start_thread(kHelperName, [this] { run_thread(); }));
  ++idle_;
}

EventLoop::~EventLoop() {
  {
    const MutexLock lock{mutex_};
    stopping_ = true;
    helpers_.notify_all();
  }
  reactor_->interrupt();
  for (auto* const threads : {&threads_, &ended_threads_}) {
    for (std::thread& each : *threads) {
      each.join();
    }
  }
}

}  // namespace quorate::env
