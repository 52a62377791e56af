// A timing wheel for many timers that are usually cancelled before they fire, such as the deadlines
// of requests. Setting and cancelling a timer costs a few instructions and allocates no memory.
//
// A tick lasts 4 ms. The slot of a timer is its tick modulo the number of slots. A timer never
// fires early, and it fires at most one tick late.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "base/time.h"

namespace quorate::env {

class TimerWheel;

// A timer, which the wheel links into a circular list. The destructor cancels the timer.
class Timer {
 public:
  Timer() = default;
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  virtual ~Timer() { cancel(); }

  void cancel();
  [[nodiscard]] bool is_set() const { return next_ != this; }

 protected:
  // Called when the timer fires. The timer is then not set any more. This function may set it again
  // or destroy it.
  virtual void due(Instant now) = 0;

 private:
  friend class TimerWheel;
  Timer* next_ = this;
  Timer* before_ = this;
  TimerWheel* wheel_ = nullptr;
  Instant at_;
};

// A timer that calls a function.
class CallbackTimer final : public Timer {
 public:
  explicit CallbackTimer(std::function<void(Instant now)> ring) : ring_(std::move(ring)) {}

 private:
  void due(Instant now) override { ring_(now); }
  std::function<void(Instant now)> ring_;
};

class TimerWheel {
 public:
  TimerWheel() = default;
  TimerWheel(const TimerWheel&) = delete;
  TimerWheel& operator=(const TimerWheel&) = delete;
  ~TimerWheel();

  // Sets the time at which the timer fires. Replaces the previous time. kNever cancels the timer.
  void set(Timer& timer, Instant at);
  // Calls due() for all timers whose time has come.
  void run(Instant now);
  // Returns the time at which run() must be called next, or kNever if no timer is set.
  [[nodiscard]] Instant next() const;

 private:
  friend class Timer;
  static constexpr std::int64_t kTick = 4096;  // microseconds
  static constexpr std::size_t kSlots = 2048;

  class ListHead final : public Timer {
    void due(Instant /*now*/) override {}
  };

  static std::int64_t tick_of(Instant at) { return micros(at) / kTick; }
  void run_slot(ListHead& slot, Instant now);
  void find_earliest();

  std::array<ListHead, kSlots> slots_;
  ListHead mark_;  // marks the end of the timers that run_slot() must handle
  std::size_t count_ = 0;
  std::int64_t done_ = -1;     // all ticks up to this one have been handled
  std::int64_t earliest_ = 0;  // no timer is set for an earlier tick
};

}  // namespace quorate::env
