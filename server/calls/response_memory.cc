#include "server/calls/response_memory.h"

#include <algorithm>
#include <cstdint>

#include "base/assert.h"

namespace quorate::server {

Reservation::Reservation(ResponseMemory& memory, std::size_t bytes) : memory_(memory) {
  const MutexLock lock{memory_.mutex_};
  entry_ = memory_.entries_.insert(memory_.entries_.end(), {.bytes = bytes});
}

Reservation::~Reservation() {
  const MutexLock lock{memory_.mutex_};
  memory_.entries_.erase(entry_);
}

// A response counts as at most three quarters of the memory. So one response of any size fits, and
// smaller ones need not wait for its client.
bool Reservation::try_acquire(Instant now) {
  const MutexLock lock{memory_.mutex_};
  if (entry_->is_granted) {
    return true;
  }
  const LongReadLimits& limits = memory_.limits_;
  const std::size_t max_counted = limits.memory - limits.memory / 4;
  std::size_t counted = std::min(entry_->bytes, max_counted);
  for (auto earlier = memory_.entries_.begin(); earlier != entry_; ++earlier) {
    if (!earlier->is_granted) {
      return false;
    }
    counted += earlier->is_stalled(now) ? 0 : std::min(earlier->bytes, max_counted);
  }
  if (counted > limits.memory) {
    return false;
  }
  entry_->is_granted = true;
  return true;
}

std::size_t Reservation::max_bytes(Instant now) const {
  const MutexLock lock{memory_.mutex_};
  QUORATE_ASSERT(entry_->is_granted);
  std::size_t room = memory_.limits_.max_memory;
  bool is_any_stalled = false;
  for (const ResponseMemory::Entry& other : memory_.entries_) {
    if (&other != &*entry_ && other.is_granted) {
      room -= std::min(room, other.bytes);
      is_any_stalled = is_any_stalled || other.is_stalled(now);
    }
  }
  return is_any_stalled ? std::max(room, memory_.limits_.small_response) : SIZE_MAX;
}

void Reservation::begin_sending(std::size_t bytes, Instant now) {
  const MutexLock lock{memory_.mutex_};
  QUORATE_ASSERT(entry_->is_granted);
  *entry_ = {.bytes = bytes,
             .is_granted = true,
             .stalls_at = now + memory_.limits_.time_to_send,
             .unsent = bytes};
}

void Reservation::record_unsent(std::size_t unsent, Instant now) {
  const MutexLock lock{memory_.mutex_};
  QUORATE_ASSERT(entry_->is_granted);
  entry_->unsent = std::max(entry_->unsent, unsent);  // the conversion to JSON enlarges a response
  if (unsent + entry_->bytes / 10 < entry_->unsent) {
    entry_->unsent = unsent;
    entry_->stalls_at = now + memory_.limits_.time_to_send;
  }
}

bool Reservation::is_stalled(Instant now) const {
  const MutexLock lock{memory_.mutex_};
  return entry_->is_stalled(now);
}

}  // namespace quorate::server
