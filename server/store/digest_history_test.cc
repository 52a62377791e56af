#include "server/store/digest_history.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace quorate::kv {
namespace {

TEST(DigestHistory, MembersAtAnyDistanceHaveACommonIndexShortlyBeforeTheSlowerOne) {
  DigestHistory slow;
  for (std::uint64_t at = 1; at < 400; ++at) {
    slow.add({Index{at}});
    DigestHistory fast = slow;
    for (std::uint64_t distance = 1; distance < std::min<std::uint64_t>(at / 2, 40); ++distance) {
      fast.add({Index{at + distance}});
      const auto is_recent_and_common = [&, theirs = fast.all()](const DigestAt& ours) {
        return ours.index.value() + 2 * distance >= at &&
               std::ranges::count(theirs, ours.index, &DigestAt::index) > 0;
      };
      ASSERT_TRUE(std::ranges::any_of(slow.all(), is_recent_and_common)) << at << " " << distance;
    }
  }
}

}  // namespace
}  // namespace quorate::kv
