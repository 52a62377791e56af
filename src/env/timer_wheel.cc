#include "env/timer_wheel.h"

#include <algorithm>

namespace quorate::env {

void Timer::cancel() {
  next_->before_ = before_;
  before_->next_ = next_;
  next_ = before_ = this;
  if (wheel_ != nullptr) {
    --wheel_->count_;
    wheel_ = nullptr;
  }
}

// Cancels all timers, because they may outlive the wheel.
TimerWheel::~TimerWheel() {
  for (ListHead& slot : slots_) {
    while (slot.is_set()) {
      slot.next_->cancel();
    }
  }
}

void TimerWheel::set(Timer& timer, Instant at) {
  timer.cancel();
  if (at == kNever) {
    return;
  }
  // run() has handled all past ticks. So a timer with a time in the past belongs to the next tick.
  const std::int64_t tick = std::max(tick_of(at), done_ + 1);
  ListHead& slot = slots_[static_cast<std::size_t>(tick) % kSlots];
  earliest_ = count_ == 0 ? tick : std::min(earliest_, tick);
  timer.at_ = at;
  timer.wheel_ = this;
  timer.next_ = &slot;
  timer.before_ = slot.before_;
  slot.before_->next_ = &timer;
  slot.before_ = &timer;
  ++count_;
}

void TimerWheel::run(Instant now) {
  const std::int64_t last = tick_of(now) - 1;
  // If more ticks than slots have passed, each slot is checked only once.
  const std::int64_t first = std::max(done_ + 1, last - static_cast<std::int64_t>(kSlots) + 1);
  for (std::int64_t tick = first; tick <= last; ++tick) {
    done_ = tick;
    ListHead& slot = slots_[static_cast<std::size_t>(tick) % kSlots];
    if (slot.is_set()) {
      run_slot(slot, now);
    }
  }
  done_ = std::max(done_, last);
  if (count_ > 0 && earliest_ <= done_) {
    find_earliest();
  }
}

// Fires the due timers of one slot. Their handlers may set or destroy any timer, so the loop always
// takes the first one. Timers of a later rotation move behind `mark_`, where the loop ends.
void TimerWheel::run_slot(ListHead& slot, Instant now) {
  mark_.next_ = &slot;
  mark_.before_ = slot.before_;
  slot.before_->next_ = &mark_;
  slot.before_ = &mark_;
  while (slot.next_ != &mark_) {
    Timer& timer = *slot.next_;
    const Instant at = timer.at_;
    timer.cancel();
    if (at <= now) {
      timer.due(now);
    } else {
      set(timer, at);
    }
  }
  mark_.cancel();
}

// Finds the next slot that is not empty. Its timers may belong to a later rotation of the wheel.
// Then run() is called once without effect.
void TimerWheel::find_earliest() {
  earliest_ = done_ + 1;
  while (!slots_[static_cast<std::size_t>(earliest_) % kSlots].is_set()) {
    ++earliest_;
  }
}

Instant TimerWheel::next() const { return count_ == 0 ? kNever : instant((earliest_ + 1) * kTick); }

}  // namespace quorate::env
