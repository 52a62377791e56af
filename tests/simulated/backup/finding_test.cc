// Tests how an operator's moments are parsed, and how mass deletions are found.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/tools/continuous_backup/deletion_bursts.h"

namespace quorate::backup {
namespace {

TEST(Moments, AreRevisionsTimesWithAZoneOrAges) {
  const Time now = *parse_moment("2026-12-30T18:23:22.123Z", {}).value().time;
  EXPECT_EQ(parse_moment("1234", now).value().revision, 1234);
  EXPECT_EQ(describe(parse_moment("2026-12-30T19:00:00+01:00", now).value()),
            "2026-12-30T18:00:00.000Z");
  EXPECT_EQ(describe(parse_moment("10m", now).value()), "2026-12-30T18:13:22.123Z");
  EXPECT_EQ(time_in_name(name_of(now)), now);
  for (const char* wrong : {"0", "-5", "2026-12-30T18:00:00", "infinite-future", "yesterday"}) {
    EXPECT_FALSE(parse_moment(wrong, now).has_value()) << wrong;
  }
}

TEST(Bursts, SteadyTurnoverIsNoneButALossWithinItIsOne) {
  BurstFinder finder{20};
  std::int64_t revision = 1;
  const auto add = [&](const std::string& key, bool is_deletion) {
    ++revision;
    finder.add({.revision = {revision, 0}, .tombstone = is_deletion, .version = 1, .key = key},
               time_of(100 * revision));
  };
  const auto turn_over = [&] {
    for (int i = 0; i < 500; ++i) {
      add("/registry/events/" + std::to_string(i), true);
      add("/registry/events/new", false);
    }
  };
  turn_over();
  const std::int64_t first = revision + 1;
  for (int i = 0; i < 25; ++i) {
    add("/registry/secrets/shop/" + std::to_string(i), true);
  }
  add("/registry/events/new", false);
  turn_over();
  const std::vector<Burst> bursts = finder.finish();
  ASSERT_EQ(bursts.size(), 1U);
  EXPECT_EQ(bursts[0].first_revision, first);
  EXPECT_EQ(bursts[0].last_revision, first + 24);
  EXPECT_EQ(bursts[0].common_prefix, "/registry/secrets/shop/");
  EXPECT_THAT(bursts[0].folders, testing::ElementsAre(testing::Pair("/registry/secrets/", 25)));
}

}  // namespace
}  // namespace quorate::backup
