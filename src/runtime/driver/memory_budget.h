// MemoryBudget: limits the entries that the replicas of a node keep in memory.
//
// If these entries exceed the budget, the groups that have been idle longest give theirs up. A
// leader reads them from its disk if a peer needs them later. Entries that are not committed or not
// durable must stay. For these, the leaders share one limit for uncommitted commands.
#pragma once

#include <cstdint>
#include <span>

#include "runtime/replica/replica.h"

namespace quorate {

class MemoryBudget {
 public:
  explicit MemoryBudget(std::uint64_t bytes) : budget_(bytes) {}

  // These two functions must be called before and after each turn of a replica.
  void limit(Replica& replica) const;
  void record(Replica& replica, Instant now);
  void forget(Replica& replica) { replace_use(replica, {}); }
  // Evicts entries if they exceed the budget. Afterwards, they are within the budget, or none of
  // them can be evicted.
  void enforce(std::span<Replica* const> replicas);
  void check_invariants(std::span<Replica* const> replicas) const;

 private:
  // An eviction frees a quarter of the budget, so that the search of all groups is rare.
  [[nodiscard]] bool has_room() const { return cached_bytes_ <= budget_ - budget_ / 4; }
  void replace_use(Replica& replica, const raft::GroupShare::MemoryUse& use);

  const std::uint64_t budget_;
  std::uint64_t cached_bytes_ = 0;
  std::uint64_t uncommitted_bytes_ = 0;
  std::uint64_t committing_groups_ = 0;  // the leaders with uncommitted entries
  std::uint64_t applying_groups_ = 0;
  // True if the last eviction freed too little memory. While it is set, each replica evicts its
  // entries at the end of its turn.
  bool is_exhausted_ = false;
};

}  // namespace quorate
