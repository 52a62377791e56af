// Tests that a compaction frees the memory of the index in small steps.
#include "server/store/key_index.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace quorate::kv {
namespace {

// Each vector that changes its size is copied. If all did so at once, the allocator would briefly
// hold much of the index twice.
TEST(KeyIndex, ACompactionShrinksTheHistoriesAtDifferentRevisions) {
  constexpr std::uint32_t kKeys = 200;
  constexpr std::int64_t kRevisions = 500;
  KeyIndex index;
  for (std::int64_t main = 1; main <= kRevisions; ++main) {
    for (std::uint32_t sub = 0; sub < kKeys; ++sub) {
      const std::string key = std::to_string(sub);
      index.add(index.find(key), key, {.main = main, .version = main, .sub = sub});
    }
  }
  const std::size_t full = index.memory();
  for (std::int64_t main = 1; main <= kRevisions; ++main) {
    const std::size_t before = index.memory();
    for (std::uint32_t sub = 0; sub < kKeys; ++sub) {
      index.remove_before(*index.find(std::to_string(sub)), {main, sub}, [](const ChangeInfo&) {});
    }
    ASSERT_LT(before - index.memory(), full / 20) << "revision " << main;
  }
  EXPECT_LT(index.memory(), full / 100);
}

}  // namespace
}  // namespace quorate::kv
