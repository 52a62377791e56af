#include "base/spare_references.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/random.h"

namespace quorate {
namespace {

// Returns whether nothing but the builder refers to its memory.
bool is_unused(BytesBuilder& builder) {
  builder.recycle();
  return builder.room() > 0;
}

TEST(SpareReferences, MemoryIsInUseExactlyAsLongAsACopyExists) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Random random{seed};
    BytesBuilder one{3};
    BytesBuilder other{3};
    one.append("one");
    other.append("two");
    std::vector<Bytes> all{one.take(), other.take(), Bytes{}};
    {
      SpareReferences references;
      for (std::uint64_t left = random.below(20); left > 0; --left) {
        const Bytes source = all[random.below(all.size())];
        for (std::uint64_t copies = random.below(150); copies > 0; --copies) {
          all.push_back(references.copy(source));
          ASSERT_EQ(all.back(), source);
        }
      }
      for (std::size_t place = 1; place < all.size(); ++place) {
        references.release(all[place]);
        ASSERT_TRUE(all[place].empty());
      }
    }
    EXPECT_FALSE(is_unused(one));
    EXPECT_TRUE(is_unused(other));
    all.clear();
    EXPECT_TRUE(is_unused(one));
  }
}

TEST(SpareReferences, APartOutlivesItsSource) {
  std::vector<Bytes> parts;
  {
    SpareReferences references;
    const Bytes whole = Bytes::copy_of("abcdef");
    parts = {references.part(whole, 0, 2), references.part(whole, 2, 4)};
  }
  EXPECT_EQ(parts[0].text(), "ab");
  EXPECT_EQ(parts[1].text(), "cdef");
}

}  // namespace
}  // namespace quorate
