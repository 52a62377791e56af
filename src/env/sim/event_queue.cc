#include "env/sim/event_queue.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate::simenv {
namespace {

class Scheduled final : public EventHandler {
 public:
  explicit Scheduled(std::function<void()> what) : what_(std::move(what)) {}
  void on_event(std::uint32_t /*what*/) override { what_(); }

 private:
  std::function<void()> what_;
};

}  // namespace

void EventQueue::schedule(Instant at, std::shared_ptr<EventHandler> target, std::uint32_t what) {
  queue_.push_back(Event{std::max(at, now_), ++order_, std::move(target), what});
  std::push_heap(queue_.begin(), queue_.end(), LaterFirst{});
}

void EventQueue::schedule(Instant at, std::function<void()> what) {
  schedule(at, std::make_shared<Scheduled>(std::move(what)), 0);
}

bool EventQueue::step(Instant until) {
  QUORATE_ASSERT(running == nullptr, "the world is run from within itself");
  if (queue_.empty() || queue_.front().at > until) {
    now_ = std::max(now_, until);
    return false;
  }
  std::pop_heap(queue_.begin(), queue_.end(), LaterFirst{});
  const Event event = std::move(queue_.back());
  queue_.pop_back();
  now_ = event.at;
  event.target->on_event(event.what);
  return true;
}

void EventQueue::defer(std::function<void()> what) {
  deferred_.push_back(std::move(what));
  if (running == nullptr) {
    run_deferred();
  }
}

void EventQueue::run_deferred() {
  while (!deferred_.empty()) {
    const auto todo = std::exchange(deferred_, {});
    for (const auto& what : todo) {
      what();
    }
  }
}

std::unique_ptr<Fiber> EventQueue::take_fiber() {
  if (fibers_.empty()) {
    return std::make_unique<Fiber>();
  }
  auto fiber = std::move(fibers_.back());
  fibers_.pop_back();
  return fiber;
}

}  // namespace quorate::simenv
