// OnceCallback: answers a request exactly once. The first of these events decides: the outcome
// arrives, the deadline passes, the request is cancelled, or the object is destroyed.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "env/executor.h"
#include "node/event_publisher.h"
#include "runtime/common/request_outcome.h"
#include "runtime/common/user_callback.h"

namespace quorate {

// A request that can end before its outcome is known.
class Interruptible {
 public:
  Interruptible() = default;
  Interruptible(const Interruptible&) = delete;
  Interruptible& operator=(const Interruptible&) = delete;
  virtual ~Interruptible() = default;

  // Ends the request, unless it is already answered. `refusal` is the outcome if the request can't
  // have had an effect. Thread-safe.
  virtual void interrupt(Outcome refusal) = 0;

  std::unique_ptr<std::stop_callback<std::function<void()>>> on_cancel;
};

// Interrupts requests at their deadlines, and when they are cancelled.
class Interrupter {
 public:
  explicit Interrupter(env::Env& env) : env_(env), loop_(env, "deadlines") {}
  ~Interrupter() {
    loop_.end([this] { timer_.cancel(); });
  }
  Interrupter(const Interrupter&) = delete;
  Interrupter& operator=(const Interrupter&) = delete;

  // Interrupts the request when its deadline passes, or when its stop token is triggered.
  // Thread-safe.
  void watch(const std::shared_ptr<Interruptible>& request, const RequestOptions& options) {
    const std::weak_ptr<Interruptible> weak = request;
    if (options.timeout) {
      loop_.post([this, weak, at = env_.now() + *timeout_of(options)] { add(at, weak); });
    }
    if (options.cancel.stop_possible()) {
      request->on_cancel = std::make_unique<std::stop_callback<std::function<void()>>>(
          options.cancel, [weak] { interrupt(weak, cancelled()); });
    }
  }
  // Returns the deadline of a request. Limits it to a year, so that no sum overflows.
  static std::optional<Duration> timeout_of(const RequestOptions& options) {
    constexpr std::chrono::milliseconds kYear = std::chrono::years{1};
    return options.timeout ? std::optional<Duration>{std::clamp(*options.timeout, {}, kYear)}
                           : std::nullopt;
  }

 private:
  static void interrupt(const std::weak_ptr<Interruptible>& weak, Outcome refusal) {
    if (const auto request = weak.lock()) {
      request->interrupt(std::move(refusal));
    }
  }
  void add(Instant at, const std::weak_ptr<Interruptible>& request) {
    if (deadlines_.size() >= clean_up_at_) {
      std::erase_if(deadlines_, [](const auto& each) { return each.second.expired(); });
      clean_up_at_ = 2 * deadlines_.size() + kMinCleanUp;
    }
    deadlines_.emplace(at, request);
    loop_.set(timer_, deadlines_.begin()->first);
  }
  void expire(Instant now) {
    while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
      interrupt(deadlines_.extract(deadlines_.begin()).mapped(),
                refused(Refusal::kTimedOut, "the request timed out"));
    }
    loop_.set(timer_, deadlines_.empty() ? kNever : deadlines_.begin()->first);
  }

  static constexpr std::size_t kMinCleanUp = 1024;

  env::Env& env_;
  env::Executor loop_;
  env::CallbackTimer timer_{[this](Instant now) { expire(now); }};
  std::multimap<Instant, std::weak_ptr<Interruptible>> deadlines_;
  std::size_t clean_up_at_ = kMinCleanUp;  // at this size, the answered requests are removed
};

// Calls the callback of a request exactly once. `Rest` are its extra arguments: a read passes the
// state machine. `publisher` counts the request, and reports an exception from the callback as an
// event, because the caller cannot catch it on a thread of the library.
template <class... Rest>
class OnceCallback final : public Interruptible {
 public:
  using Function = std::function<void(Outcome, Rest...)>;

  OnceCallback(Function&& callback, EventPublisher& publisher, EventPublisher::RequestKind kind)
      : callback_(std::move(callback)), publisher_(publisher), request_(publisher.begin(kind)) {}
  ~OnceCallback() override {
    if (!is_answered_) {
      answer(unknown("the node was closed before the request had an outcome"), Rest{}...);
    }
  }

  void interrupt(Outcome refusal) override {
    const bool is_read = request_.what == EventPublisher::RequestKind::kRead ||
                         request_.what == EventPublisher::RequestKind::kWait;
    answer(is_read ? std::move(refusal) : unknown(refusal.detail), Rest{}...);
  }
  void answer(Outcome outcome, Rest... rest) {
    if (is_answered_.exchange(true)) {
      return;
    }
    // This scope also covers the destruction of `callback`, whose captures can run user code.
    const UserCallbackScope inside;
    publisher_.settled(request_, outcome.status);
    Function callback = std::exchange(callback_, nullptr);
    const auto called = call_user_code("a callback", [&] {
      callback(std::move(outcome), rest...);
      return Result<void>{};
    });
    if (!called) {
      publisher_.on_callback_error(called.error());
    }
  }

 private:
  Function callback_;
  EventPublisher& publisher_;
  EventPublisher::TimedRequest request_;
  std::atomic<bool> is_answered_ = false;
};

}  // namespace quorate
