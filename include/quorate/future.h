// The three ways to receive the outcome of a request: wait for it, pass a callback, or await it in
// a coroutine.
//
//     Outcome outcome = group.propose("+1").get();
//     group.propose("+1", [](Outcome outcome) { ... });
//     Outcome outcome = co_await group.propose("+1");
//
// Callbacks and coroutines continue on a thread of the library, which must not block. Future::on()
// moves them to a thread of the application:
//
//     const quorate::Scheduler pool = [&io](auto task) { asio::post(io, std::move(task)); };
//     Outcome outcome = co_await group.propose("+1").on(pool);
//
// Asio's own coroutine type awaits only Asio's operations. examples/redirect shows an adapter.
#pragma once

#include <chrono>
#include <concepts>
#include <condition_variable>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>

#include "quorate/export.h"
#include "quorate/outcome.h"
#include "quorate/result.h"

namespace quorate {

// Receives the outcome of a request. The node calls this function exactly once, on one of its
// threads. If the node refuses a request immediately, for example because too many are pending, the
// call happens on the caller's thread instead, before the function that sends the request returns.
// A callback must not block. It must not lock a mutex that the application holds while it sends a
// request.
//
// A callback may send another request. If the node refuses that request immediately, its callback
// runs after the first one has returned, so that retries do not exhaust the stack. Retry only if
// Outcome::may_retry() is true: a stopped node refuses all requests, and Node::stop() waits until
// the retries end.
//
// Unlike a std::function, a Callback also accepts move-only functions.
template <class... Arguments>
class Callback : public std::function<void(Arguments...)> {
 public:
  template <class Function>
    requires(!std::same_as<Function, Callback> && std::invocable<Function&, Arguments...>)
  Callback(Function function)  // NOLINT(google-explicit-constructor)
      : std::function<void(Arguments...)>(copyable(std::move(function))) {}

 private:
  template <class Function>
  static auto copyable(Function function) {
    if constexpr (std::is_copy_constructible_v<Function>) {
      return function;
    } else {
      return [shared = std::make_shared<Function>(std::move(function))](Arguments... arguments) {
        (*shared)(std::forward<Arguments>(arguments)...);
      };
    }
  }
};

// Runs a task later, on a thread that the application chooses. Any thread may call it.
using Scheduler = std::function<void(std::function<void()> task)>;

// The value that a request has returned, or the reason why there is none.
template <class T>
struct Response {
  Outcome outcome;
  std::optional<T> value = {};  // exists only if the outcome is done

  explicit operator bool() const { return value.has_value(); }
  // Returns the value. If there is none, throws std::logic_error with the reason.
  const T& operator*() const& { return *operator->(); }
  T operator*() && { return std::move(const_cast<T&>(*operator->())); }  // NOLINT: not const here
  const T* operator->() const {
    if (!value.has_value()) {
      fail_result(describe(outcome));
    }
    return &*value;
  }
  // Prints the value. Prints the outcome instead if there is no value, or if T has no operator<<.
  template <class Char, class Traits>
  friend std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& out,
                                                      const Response& response) {
    if constexpr (requires { out << *response; }) {
      if (response) {
        return out << *response;
      }
    }
    return out << describe(response.outcome);
  }
};

namespace detail {

// Returns whether the caller may wait for a Future. A callback or a state machine must not wait,
// because the library needs its thread to complete requests.
QUORATE_API bool may_wait();
// Returns the unknown outcome that Future::get() reports if the caller may not wait.
QUORATE_API Outcome cannot_wait();

}  // namespace detail

// The outcome of a request that is already in progress. Take the outcome only once: with get(),
// then(), co_await, or the conversion to std::future.
template <class T>
class [[nodiscard]] Future {
 public:
  // Returns a new future, and calls `send` with the callback that completes it.
  template <class Send>
  static Future of(Send&& send) {
    Future future;
    std::forward<Send>(send)(
        Callback<T>{[state = future.state_](T value) { state->complete(std::move(value)); }});
    return future;
  }

  // Waits for the outcome. Within a callback or a state machine, it does not wait, and reports an
  // unknown outcome or an error instead.
  T get() {
    if (!detail::may_wait()) {
      return instead(detail::cannot_wait());
    }
    wait();
    return std::move(*state_->value);
  }
  // Blocks until the outcome is ready. Requires: the caller is not a callback or a state machine.
  void wait() const {
    std::unique_lock lock{state_->mutex};
    state_->completed.wait(lock, [this] { return state_->value.has_value(); });
  }
  [[nodiscard]] std::future_status wait_for(std::chrono::nanoseconds time) const {
    std::unique_lock lock{state_->mutex};
    return state_->completed.wait_for(lock, time, [this] { return state_->value.has_value(); })
               ? std::future_status::ready
               : std::future_status::timeout;
  }
  // Calls `callback` with the outcome. If the outcome is already there, and on() has not named a
  // scheduler, calls it immediately.
  void then(Callback<T> callback) {
    const auto state = state_;  // the callback may destroy this object
    if (scheduler_) {
      callback = in_task_of(scheduler_, std::move(callback));
    }
    if (!state->continue_with(callback)) {
      callback(std::move(*state->value));
    }
  }
  // Returns a future whose callback or coroutine always continues in a task of `scheduler`.
  Future on(Scheduler scheduler) {
    Future scheduled = *this;
    scheduled.scheduler_ = std::move(scheduler);
    return scheduled;
  }
  operator std::future<T>() && {  // NOLINT(google-explicit-constructor)
    scheduler_ = nullptr;         // the waiting thread may be the scheduler's only one
    std::promise<T> promise;
    std::future<T> future = promise.get_future();
    then([promise = std::move(promise)](T value) mutable { promise.set_value(std::move(value)); });
    return future;
  }

  // ---- For co_await

  [[nodiscard]] bool await_ready() const { return false; }
  // Suspends the coroutine until the outcome arrives. Returns false if the outcome is already
  // there, and the coroutine may continue on this thread.
  template <class Coroutine>
  bool await_suspend(Coroutine coroutine) {
    Callback<T> resume = [state = state_.get(), coroutine](T value) mutable {
      state->value.emplace(std::move(value));
      coroutine.resume();
    };
    if (scheduler_) {
      then(std::move(resume));
      return true;
    }
    const auto state = state_;  // another thread may resume the coroutine, and destroy this object
    return state->continue_with(resume);
  }
  // Returns the outcome as the value of the co_await expression.
  T await_resume() { return std::move(*state_->value); }

 private:
  // The state that the future shares with the callback of the request.
  struct SharedState {
    // Passes the result to the waiting callback, or stores it.
    void complete(T result) {
      std::unique_lock lock{mutex};
      if (!next) {
        value.emplace(std::move(result));
        completed.notify_all();
        return;
      }
      lock.unlock();
      std::exchange(next, nullptr)(std::move(result));
    }
    // Stores the callback and returns true. If the value is already set, only returns false.
    bool continue_with(Callback<T>& callback) {
      const std::scoped_lock lock{mutex};
      if (value) {
        return false;
      }
      next.swap(callback);
      return true;
    }

    std::mutex mutex;
    std::condition_variable completed;
    std::optional<T> value;
    std::function<void(T)> next;
  };

  Future() = default;
  // Returns a callback that calls `callback` in a task of `scheduler`.
  static Callback<T> in_task_of(Scheduler scheduler, Callback<T> callback) {
    return [scheduler = std::move(scheduler), callback = std::move(callback)](T value) {
      scheduler([callback, moved = std::make_shared<T>(std::move(value))] {
        callback(std::move(*moved));
      });
    };
  }
  static T instead(Outcome outcome) {
    if constexpr (std::is_constructible_v<T, Error>) {
      return Error{ErrorCode::kInvalid, std::move(outcome.detail)};
    } else {
      return T{std::move(outcome)};
    }
  }

  std::shared_ptr<SharedState> state_ = std::make_shared<SharedState>();
  Scheduler scheduler_;  // empty unless on() has returned this future
};

}  // namespace quorate
