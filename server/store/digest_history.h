// DigestHistory: the store's running digest (batch_changes.h) after some of the log entries.
//
// For each power of two, it keeps the digest after the last entry whose index is an odd multiple of
// it. So it is dense near the newest entry, and sparse long before. Two members that are N entries
// apart have a common index at most about 2 N entries before the slower one.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <vector>

#include "base/assert.h"
#include "quorate/types.h"

namespace quorate::kv {

struct DigestAt {
  Index index;
  std::uint64_t digest = 0;
};

class DigestHistory {
 public:
  void add(const DigestAt& newest) {
    QUORATE_ASSERT(newest.index > Index{});
    digests_[static_cast<std::size_t>(std::countr_zero(newest.index.value()))] = newest;
  }
  [[nodiscard]] std::vector<DigestAt> all() const {
    std::vector<DigestAt> all{digests_.begin(), digests_.end()};
    std::erase_if(all, [](const DigestAt& each) { return each.index == Index{}; });
    return all;
  }

 private:
  std::array<DigestAt, 64> digests_{};
};

}  // namespace quorate::kv
