// HashSchedule: decides after which entries a state machine is hashed, so that the members can
// compare their hashes.
#pragma once

#include <bit>
#include <cstdint>

#include "base/time.h"
#include "quorate/types.h"

namespace quorate {

struct HashPolicy {
  std::uint64_t every = 0;  // the interval in entries; 0 disables hashing
  // If true, HashSchedule enlarges the interval until hashing takes at most 1 % of the time.
  bool limits_cost = false;
};

class HashSchedule {
 public:
  HashSchedule(const HashPolicy& policy, Instant now) : policy_(policy), last_(now) {}

  [[nodiscard]] bool is_due(Index applied) const {
    return policy_.every > 0 &&
           (applied.value() % (policy_.every * times_) == 0 || is_early(applied));
  }
  // Doubles the interval, because the next hash is due while the previous one is still being
  // computed.
  void skip() { times_ *= times_ < kMaxFactor ? 2 : 1; }
  // Records how long a hash took, and adapts the interval. The interval is only doubled or halved,
  // so that members with different intervals still hash after some common entries.
  void record_duration(Index applied, Instant begun, Instant done) {
    constexpr std::int64_t kShare = 100;
    spent_ += done - begun;
    if (!policy_.limits_cost || applied.value() % policy_.every != 0) {
      return;
    }
    const Duration wanted = kShare * (done - begun);
    Duration pause = begun - last_ + Duration{1};
    last_ = done;
    for (; pause < wanted && times_ < kMaxFactor; pause *= 2) {
      times_ *= 2;
    }
    times_ /= times_ > 1 && pause > 4 * wanted ? 2 : 1;
  }

 private:
  static constexpr std::uint64_t kMaxFactor = std::uint64_t{1} << 40U;

  // Returns whether the index is a power of two, and hashing has taken little time so far. Hashes
  // after these entries allow comparisons in groups with few entries.
  [[nodiscard]] bool is_early(Index applied) const {
    constexpr Duration kCheap = std::chrono::milliseconds{100};
    return policy_.limits_cost && spent_ < kCheap && applied.value() < policy_.every &&
           std::has_single_bit(applied.value());
  }

  HashPolicy policy_;
  Duration spent_{0};
  std::uint64_t times_ = 1;
  Instant last_;
};

}  // namespace quorate
