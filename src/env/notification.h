// Notification: lets threads wait until something has happened once. Env creates it, so that the
// simulator can run other threads in the meantime. Thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "env/env.h"

namespace quorate::env {

class Notification {
 public:
  Notification() = default;
  Notification(const Notification&) = delete;
  Notification& operator=(const Notification&) = delete;
  virtual ~Notification() = default;

  // Ends all current and later waits. Further calls have no effect.
  virtual void notify() = 0;
  // Blocks until notify() has been called. An actor of the event loop must not call this.
  virtual void wait() = 0;
};

// Lets a thread wait for the value that a callback receives.
template <class Value>
class Awaited {
 public:
  explicit Awaited(Env& env) : arrived_(env.make_notification()) {}

  // Returns the callback, which may outlive this object. It must be called exactly once.
  [[nodiscard]] auto callback() const {
    return [arrived = arrived_, stored = value_](Value value) {
      stored->emplace(std::move(value));
      // The waiting thread may destroy this callback as soon as it wakes up.
      std::shared_ptr<Notification>{arrived}->notify();
    };
  }
  // Blocks until the value has arrived, and returns it.
  Value take() {
    arrived_->wait();
    return std::move(value_->value());
  }

 private:
  std::shared_ptr<Notification> arrived_;
  std::shared_ptr<std::optional<Value>> value_ = std::make_shared<std::optional<Value>>();
};

}  // namespace quorate::env
