// Task<T>: a coroutine that returns a T. The scenarios of the MIT labs are tasks.
//
//     const Index index = co_await tester.one(101, 3);  // runs the task, and waits for its result
//     task.start();                                     // runs the task concurrently
//     co_await task;                                    // waits for its result
//
// A task runs only when it is awaited or started. An exception in it reaches the coroutine that
// awaits it. Destroying a task destroys its coroutine, and all tasks for which that coroutine
// waits.
#pragma once

#include <coroutine>
#include <exception>
#include <optional>
#include <utility>
#include <vector>

#include "base/assert.h"

namespace quorate::lab {

namespace detail {

// The base class of all promises: the coroutine that waits for the result, and an exception.
class PromiseBase {
 public:
  struct Final {
    [[nodiscard]] bool await_ready() const noexcept { return false; }
    template <class Promise>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> done) const noexcept {
      return done.promise().awaiting_;
    }
    void await_resume() const noexcept {}
  };

  [[nodiscard]] std::suspend_always initial_suspend() const noexcept { return {}; }
  [[nodiscard]] Final final_suspend() const noexcept { return {}; }
  void unhandled_exception() { thrown_ = std::current_exception(); }

  // Returns true at the first call. Then the caller must resume the coroutine.
  bool first_start() { return !std::exchange(started_, true); }
  void set_awaiting(std::coroutine_handle<> who) { awaiting_ = who; }
  void rethrow() const {
    if (thrown_) {
      std::rethrow_exception(thrown_);
    }
  }

 private:
  std::coroutine_handle<> awaiting_ = std::noop_coroutine();
  std::exception_ptr thrown_;
  bool started_ = false;
};

template <class T>
class Promise;

}  // namespace detail

template <class T = void>
class [[nodiscard]] Task {
 public:
  using promise_type = detail::Promise<T>;  // NOLINT(readability-identifier-naming)
  using Handle = std::coroutine_handle<promise_type>;

  explicit Task(Handle handle) : handle_(handle) {}
  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  Task(const Task&) = delete;
  Task& operator=(const Task&) = delete;
  Task& operator=(Task&&) = delete;
  ~Task() {
    if (handle_) {
      handle_.destroy();
    }
  }

  // Runs the coroutine until it waits for the first time. Does nothing if it was already started.
  void start() {
    if (handle_.promise().first_start()) {
      handle_.resume();
    }
  }
  [[nodiscard]] bool done() const { return handle_.done(); }
  // Returns the result, or throws the exception of the coroutine. Requires: done().
  T result() const {
    QUORATE_ASSERT(done());
    return handle_.promise().take();
  }

  // ---- Functions that co_await calls
  [[nodiscard]] bool await_ready() const { return handle_.done(); }
  // Starts the task. Returns false if the task is already done, so that the awaiting coroutine
  // continues without a nested call. So a loop over many short tasks does not exhaust the stack.
  bool await_suspend(std::coroutine_handle<> awaiting) {
    start();
    if (handle_.done()) {
      return false;
    }
    handle_.promise().set_awaiting(awaiting);
    return true;
  }
  T await_resume() const { return result(); }

 private:
  Handle handle_;
};

namespace detail {

template <class T>
class Promise : public PromiseBase {
 public:
  Task<T> get_return_object() {
    return Task<T>{std::coroutine_handle<Promise>::from_promise(*this)};
  }
  void return_value(T value) { value_ = std::move(value); }
  T take() {
    rethrow();
    return std::move(*value_);
  }

 private:
  std::optional<T> value_;
};

template <>
class Promise<void> : public PromiseBase {
 public:
  Task<void> get_return_object();
  void return_void() const noexcept {}
  void take() const { rethrow(); }
};

inline Task<void> Promise<void>::get_return_object() {
  return Task<void>{std::coroutine_handle<Promise>::from_promise(*this)};
}

}  // namespace detail

// Runs several tasks at the same time.
class TaskGroup {
 public:
  void start(Task<> task) {
    task.start();
    tasks_.push_back(std::move(task));
  }
  // Waits for all tasks. Throws the exception of the first one that failed, in the order of
  // start().
  Task<> all() {
    for (Task<>& task : tasks_) {  // NOLINT(misc-const-correctness): to await one changes it
      co_await task;
    }
  }

 private:
  std::vector<Task<>> tasks_;
};

}  // namespace quorate::lab
