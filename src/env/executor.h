// Executor: an actor that runs functions and timers, one after another.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "env/timer_wheel.h"

namespace quorate::env {

class Executor {
 public:
  using Function = std::function<void()>;

  Executor(Env& env, const std::string& name)
      : env_(env), actor_(env.start_actor(name, [this] { work(); })) {}
  Executor(const Executor&) = delete;
  Executor& operator=(const Executor&) = delete;
  ~Executor() { end(); }

  // Runs the function on the actor, after those that were posted before. Thread-safe.
  void post(Function function) { functions_.put(std::move(function), *actor_); }
  // Calls the function directly if the caller is on the event loop. Otherwise posts it.
  template <class F>
  void run(F function) {
    if (env_.is_on_loop()) {
      function();
    } else {
      post(std::move(function));
    }
  }
  // Ends the actor. `last`, if it is set, runs as the last function. Functions that have not run
  // yet are dropped, and no timer fires any more. Requires: not called by the actor itself.
  void end(const Function& last = {}) { actor_->end(last); }

  // ---- Only for actors of the event loop

  // Checks that the caller is such an actor.
  void assert_on_loop() const { QUORATE_ASSERT(env_.is_on_loop()); }
  // Sets the time at which the timer fires. Replaces the previous time. kNever cancels the timer.
  void set(Timer& timer, Instant at) {
    assert_on_loop();
    const Instant next = wheel_.next();
    wheel_.set(timer, at);
    if (wheel_.next() < next) {
      actor_->wake();
    }
  }
  [[nodiscard]] Instant now() { return env_.now(); }

 private:
  void work() {
    functions_.take(running_);
    for (const Function& function : running_) {
      function();
    }
    running_.clear();
    wheel_.run(env_.now());
    actor_->alarm(wheel_.next());
  }

  Env& env_;
  Mailbox<Function> functions_;
  std::vector<Function> running_;
  TimerWheel wheel_;
  std::unique_ptr<Actor> actor_;
};

}  // namespace quorate::env
