#include "server/store/batch_changes.h"

#include <gtest/gtest.h>

namespace quorate::kv {
namespace {

TEST(BatchChanges, KeepTheMemoryOfASmallBatchButNotOfAHugeOne) {
  BatchChanges changes;
  const auto capacity_after = [&](std::uint32_t count) {
    for (std::uint32_t sub = 0; sub < count; ++sub) {
      changes.add_change({2, sub}, {});
    }
    const std::uint64_t digest = changes.digest();
    changes.clear();
    EXPECT_EQ(changes.digest(), digest);
    return changes.batch().operations().capacity();
  };
  EXPECT_GE(capacity_after(100), 100U);
  EXPECT_EQ(capacity_after(20'000), 0U);
}

}  // namespace
}  // namespace quorate::kv
