// EventQueue: the time of the simulation, and the queue of its future events. Events of the same
// time occur in the order in which they were scheduled.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/fingerprint.h"
#include "base/random.h"
#include "base/time.h"
#include "env/sim/fiber.h"

namespace quorate::simenv {

class SimulatedThread;

class EventHandler {
 public:
  EventHandler() = default;
  EventHandler(const EventHandler&) = delete;
  EventHandler& operator=(const EventHandler&) = delete;
  virtual ~EventHandler() = default;
  // Handles an event. `what` says which one. Each class has its own numbers.
  virtual void on_event(std::uint32_t what) = 0;
};

// An exception that a simulated program did not catch.
struct Violation {
  Instant at;
  std::string machine;
  std::string actor;
  std::string what;
};

class EventQueue {
 public:
  explicit EventQueue(std::uint64_t seed) : scheduling(seed * 0x9e3779b97f4a7c15U + 11) {}

  [[nodiscard]] Instant now() const { return now_; }
  void schedule(Instant at, std::shared_ptr<EventHandler> target, std::uint32_t what);
  void schedule(Instant at, std::function<void()> what);
  // Handles the next event if it is due until `until`, and returns true. Otherwise, advances the
  // time to `until`, and returns false.
  bool step(Instant until);
  // Calls the function when no simulated thread is running: at once, or when the running thread has
  // ended or is suspended.
  void defer(std::function<void()> what);
  // Calls the functions that were passed to defer(). Requires: no thread is running.
  void run_deferred();

  std::unique_ptr<Fiber> take_fiber();
  void return_fiber(std::unique_ptr<Fiber> fiber) { fibers_.push_back(std::move(fiber)); }

  // ---- Shared by the whole simulation
  SimulatedThread* running = nullptr;
  Random scheduling;
  Fingerprint hash;
  std::vector<Violation> violations;

 private:
  struct Event {
    Instant at;
    std::uint64_t order = 0;
    std::shared_ptr<EventHandler> target;
    std::uint32_t what = 0;
  };
  struct LaterFirst {
    bool operator()(const Event& a, const Event& b) const {
      return a.at != b.at ? a.at > b.at : a.order > b.order;
    }
  };
  Instant now_;
  std::uint64_t order_ = 0;
  std::vector<Event> queue_;
  std::vector<std::function<void()>> deferred_;
  std::vector<std::unique_ptr<Fiber>> fibers_;
};

}  // namespace quorate::simenv
