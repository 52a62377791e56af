#include "runtime/repair/hash_schedule.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

// Applies entries, each of which takes a microsecond. share_of() returns the part of the time that
// was spent on hashes.
struct Applying {
  HashSchedule schedule;
  Instant now;
  Index at;
  int hashes = 0;

  explicit Applying(const HashPolicy& policy) : schedule(policy, Instant{}) {}
  double share_of(int entries, Duration hash) {
    const Instant since = now;
    Duration spent{0};
    for (int i = 0; i < entries; ++i) {
      at = at.next();
      now += Duration{1};
      if (schedule.is_due(at)) {
        schedule.record_duration(at, now, now + hash);
        now += hash;
        spent += hash;
        ++hashes;
      }
    }
    return static_cast<double>(spent.count()) / static_cast<double>((now - since).count());
  }
};

TEST(HashSchedule, WithoutACostLimitTheIntervalIsFixed) {
  Applying every_tenth{{10, false}};
  every_tenth.share_of(1000, std::chrono::seconds{1});
  EXPECT_EQ(every_tenth.hashes, 100);
}

TEST(HashSchedule, WithACostLimitHashesTakeAtMostOnePercentOfTheTime) {
  Applying limits_cost{{16, true}};
  limits_cost.share_of(1000, std::chrono::milliseconds{1});  // measures the duration of a hash
  EXPECT_LE(limits_cost.share_of(10'000'000, std::chrono::milliseconds{1}), 0.011);
  EXPECT_GT(limits_cost.hashes, 30);
  limits_cost.share_of(10'000'000, Duration{0});
  EXPECT_TRUE(limits_cost.schedule.is_due(Index{16}));
}

TEST(HashSchedule, WithACostLimitSomeOfTheFirstEntriesAreHashedIfThatIsCheap) {
  Applying cheap{{1024, true}};
  cheap.share_of(1023, Duration{1});
  EXPECT_EQ(cheap.hashes, 10);
  EXPECT_TRUE(cheap.schedule.is_due(Index{1024}));
  Applying dear{{1024, true}};
  dear.share_of(1023, std::chrono::seconds{1});
  EXPECT_EQ(dear.hashes, 1);
}

TEST(HashSchedule, ASkippedHashDoublesTheInterval) {
  HashSchedule schedule{{10, false}, Instant{}};
  schedule.skip();
  EXPECT_FALSE(schedule.is_due(Index{30}));
  EXPECT_TRUE(schedule.is_due(Index{40}));
}

TEST(HashSchedule, AnIntervalOfZeroDisablesHashes) {
  EXPECT_FALSE(HashSchedule({0, true}, Instant{}).is_due(Index{1}));
}

}  // namespace
}  // namespace quorate
