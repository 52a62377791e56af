// The virtual time of the clusters that run the MIT labs.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "lab/course/cluster.h"

namespace quorate::lab {

// Returns a time in seconds for a trace, such as `12.345678`.
inline std::string stamp(Instant at) {
  std::string fraction = std::to_string(micros(at) % 1'000'000);
  fraction.insert(0, 6 - fraction.size(), '0');
  return std::to_string(micros(at) / 1'000'000) + "." + fraction;
}

// Timeline: the clock and the event queue of a virtual cluster. It runs events in the order of
// their times, or else of their insertion. The clock jumps to the time of the next event.
class Timeline {
 public:
  using Callback = std::function<void()>;

  [[nodiscard]] Instant now() const { return now_; }

  // Adds an event. If the time is in the past, the event runs now.
  void at(Instant when, Callback what) {
    heap_.push_back({when < now_ ? now_ : when, said_++, std::move(what)});
    std::ranges::push_heap(heap_, later);
  }
  void after(Duration delay, Callback what) { at(now_ + delay, std::move(what)); }

  [[nodiscard]] bool empty() const { return heap_.empty(); }
  [[nodiscard]] Instant next() const { return heap_.front().when; }

  // Runs the next event. Requires: !empty().
  void step() {
    std::ranges::pop_heap(heap_, later);
    Item item = std::move(heap_.back());
    heap_.pop_back();
    now_ = item.when;
    item.what();
  }

 private:
  struct Item {
    Instant when;
    std::uint64_t order = 0;
    Callback what;
  };
  static bool later(const Item& a, const Item& b) {
    return a.when != b.when ? a.when > b.when : a.order > b.order;
  }

  std::vector<Item> heap_;
  std::uint64_t said_ = 0;
  Instant now_{};
};

// The base class of clusters in virtual time. Peers and scenarios share one timeline.
class VirtualTimeCluster : public Cluster {
 public:
  [[nodiscard]] Instant now() const final { return timeline_.now(); }
  void resume_at(Instant at, std::coroutine_handle<> who) final;
  void run(const Task<>& scenario) final;

 protected:
  Timeline& timeline() { return timeline_; }
  [[nodiscard]] const Timeline& timeline() const { return timeline_; }

 private:
  Timeline timeline_;
};

}  // namespace quorate::lab
