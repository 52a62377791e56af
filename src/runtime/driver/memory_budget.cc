#include "runtime/driver/memory_budget.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"

namespace quorate {

// The applier keeps its batches in memory, even if the core has evicted their entries. Each group
// can have two batches, and all batches together get half as much memory as the cache.
void MemoryBudget::limit(Replica& replica) const {
  if (!replica.poisoned()) {
    replica.share().limit_uncommitted(uncommitted_bytes_, committing_groups_);
    replica.share().limit_batches(budget_ / 4 / std::max<std::uint64_t>(applying_groups_, 1));
  }
}

void MemoryBudget::record(Replica& replica, Instant now) {
  if (replica.poisoned()) {
    forget(replica);
    return;
  }
  if (is_exhausted_) {
    replica.share().evict_entries();
  }
  const auto use = replica.share().memory_use();
  if (use.last != replica.budget_use.memory.last) {
    replica.budget_use.last_append = now;
  }
  replace_use(replica, use);
}

void MemoryBudget::replace_use(Replica& replica, const raft::GroupShare::MemoryUse& use) {
  raft::GroupShare::MemoryUse& old = replica.budget_use.memory;
  cached_bytes_ = cached_bytes_ - old.cached_bytes + use.cached_bytes;
  uncommitted_bytes_ = uncommitted_bytes_ - old.uncommitted_bytes + use.uncommitted_bytes;
  committing_groups_ -= old.uncommitted_bytes > 0 ? 1 : 0;
  committing_groups_ += use.uncommitted_bytes > 0 ? 1 : 0;
  applying_groups_ -= old.is_applying ? 1 : 0;
  applying_groups_ += use.is_applying ? 1 : 0;
  old = use;
}

void MemoryBudget::enforce(std::span<Replica* const> replicas) {
  is_exhausted_ = is_exhausted_ && !has_room();
  if (cached_bytes_ <= budget_ || is_exhausted_) {
    return;
  }
  std::vector<Replica*> users{replicas.begin(), replicas.end()};
  std::erase_if(users, [](const Replica* it) { return it->budget_use.memory.cached_bytes == 0; });
  std::ranges::stable_sort(users, {}, [](const Replica* it) { return it->budget_use.last_append; });
  for (const auto evict :
       {&raft::GroupShare::evict_unneeded_entries, &raft::GroupShare::evict_entries}) {
    for (Replica* replica : users) {
      if (has_room()) {
        return;
      }
      (replica->share().*evict)();
      replace_use(*replica, replica->share().memory_use());
    }
  }
  is_exhausted_ = !has_room();
}

void MemoryBudget::check_invariants(std::span<Replica* const> replicas) const {
  std::uint64_t cached = 0;
  std::uint64_t uncommitted = 0;
  bool can_evict = false;
  for (Replica* replica : replicas) {
    if (!replica->poisoned()) {
      const auto use = replica->share().memory_use();
      cached += use.cached_bytes;
      uncommitted += use.uncommitted_bytes;
      can_evict = can_evict || replica->share().can_evict_entries();
    }
  }
  QUORATE_ASSERT(cached == cached_bytes_);
  QUORATE_ASSERT(uncommitted == uncommitted_bytes_);
  QUORATE_ASSERT(cached <= budget_ || !can_evict, "the cached entries exceed their budget");
}

}  // namespace quorate
