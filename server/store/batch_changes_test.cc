#include "server/store/batch_changes.h"

#include <gtest/gtest.h>

namespace quorate::kv {
namespace {

TEST(BatchChanges, ASliceHasOnlyTheChangesAndLeavesTheDigestAlone) {
  BatchChanges changes;
  changes.put(std::string{kCompactedKey}, "1");
  changes.add_change({2, 0}, {});
  const std::uint64_t digest = changes.digest();
  const EngineBatch slice = changes.take_slice();
  ASSERT_EQ(slice.operations().size(), 1U);
  EXPECT_EQ(slice.operations()[0].key, change_key({2, 0}));
  ASSERT_EQ(changes.batch().operations().size(), 1U);
  EXPECT_EQ(changes.batch().operations()[0].key, kCompactedKey);
  EXPECT_EQ(changes.find({2, 0}), nullptr);
  EXPECT_EQ(changes.digest(), digest);
}

}  // namespace
}  // namespace quorate::kv
