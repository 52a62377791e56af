#include "runtime/driver/group_table.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/assert.h"

namespace quorate {

Replica& GroupTable::add(std::shared_ptr<Replica> replica) {
  Replica& added = *replica;
  const bool is_new = groups_.emplace(added.id(), std::move(replica)).second;
  QUORATE_ASSERT(is_new);
  replicas_.push_back(&added);
  added.set_event_queues(turn_.event_queues);
  return added;
}

std::shared_ptr<Replica> GroupTable::remove(GroupId group) {
  const auto removed = groups_.extract(group);
  if (removed.empty()) {
    return nullptr;
  }
  QUORATE_ASSERT(!removed.mapped()->is_scheduled);
  std::erase(replicas_, removed.mapped().get());
  memory_.forget(*removed.mapped());
  windows_.forget(*removed.mapped());
  return removed.mapped();
}

void GroupTable::run_due_timers() {
  while (!timers_.empty() && timers_.top().at <= turn_.now) {
    const GroupTimer timer = timers_.top();
    timers_.pop();
    Replica* replica = find(timer.group);
    if (replica != nullptr && replica->timer_at == timer.at) {
      replica->timer_at = kNever;
      schedule(*replica);
      if (context_.observer != nullptr && replica->raft().basic_status().role == Role::kLeader) {
        // If the group has postponed its wake-up since the timer was set, the later time counts.
        context_.observer->on_timer_delay(turn_.now - std::max(timer.at, replica->wake_at()));
      }
    }
  }
}

void GroupTable::begin_turn(Replica& replica) {
  replica.is_scheduled = false;
  memory_.limit(replica);
  windows_.limit(replica);
}

void GroupTable::end_turn(Replica& replica) {
  memory_.record(replica, turn_.now);
  windows_.record(replica);
  set_timer(replica);
}

void GroupTable::enforce_budgets() {
  memory_.enforce(replicas_);
  if (context_.limits.budgets.are_checked) {
    memory_.check_invariants(replicas_);
    windows_.check_invariants(replicas_);
  }
}

void GroupTable::set_timer(Replica& replica) {
  const Instant wanted = replica.wake_at();
  if (wanted == kNever || replica.poisoned()) {
    ++newly_quiescent_;
    last_quiescent_ = turn_.now;
    return;
  }
  // If a group wakes soon, for example to send a delayed append, its timer is rounded to 1 ms.
  constexpr Duration kFinePrecision = std::chrono::milliseconds{1};
  const bool soon = wanted < turn_.now + context_.limits.timer_precision;
  const Duration precision = soon ? std::min(context_.limits.timer_precision, kFinePrecision)
                                  : context_.limits.timer_precision;
  const std::int64_t step = precision.count();
  const std::int64_t earliest = micros(std::max(wanted, turn_.now + Duration{1}));
  const Instant at = instant((earliest + step - 1) / step * step);
  if (at < replica.timer_at) {
    replica.timer_at = at;
    timers_.push({at, replica.id()});
  }
}

// Returns memory to the operating system after many groups have become quiescent. The allocator
// does not do this by itself while nearby memory is in use. The disk reader does the work, which
// can take a second, so that heartbeats do not wait.
Instant GroupTable::release_memory_when_idle() {
  constexpr std::size_t kMinGroups = 256;
  constexpr Duration kIdleTime = std::chrono::seconds{1};
  if (newly_quiescent_ < kMinGroups) {
    return kNever;
  }
  if (turn_.now < last_quiescent_ + kIdleTime) {
    return last_quiescent_ + kIdleTime;
  }
  newly_quiescent_ = 0;
  context_.workers.post_to_reader({GroupId{}, ReleaseMemory{}});
  return kNever;
}

}  // namespace quorate
