#include "server/store/summary_pages.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

class SummaryPagesTest : public ::testing::Test, protected StoreFixture {
 protected:
  // The keys are long, so that a page has about ten summaries.
  static std::string key(int number) { return fmt::format("{:0800}", number); }
  void put_keys(int count) {
    for (int i = 0; i < count; ++i) {
      put(key(i), "value");
    }
  }
  void compact_and_clean() {
    apply(CompactRequest{revision()});
    while (store().clean(100).value()) {
    }
  }
  void restart() {
    ASSERT_TRUE(store().flush().has_value());
    crash();
  }
  // Returns a batch that removes all records of one type.
  EngineBatch removal_of(char space) {
    EngineBatch batch;
    const auto scanned = store().engine().scan(std::string(1, space), std::string{space, '\xff'},
                                               [&](std::string_view name, std::string_view) {
                                                 batch.remove(std::string{name});
                                                 return true;
                                               });
    EXPECT_TRUE(scanned.has_value());
    return batch;
  }
  std::size_t pages() { return removal_of(kPageSpace).operations().size(); }
  void tamper(const EngineBatch& batch) {
    ASSERT_TRUE(const_cast<StorageEngine&>(store().engine()).write(batch).has_value());
  }
};

TEST_F(SummaryPagesTest, RestartCleanerAndWatchesOfOtherKeysReadNoRecords) {
  put_keys(50);
  put_keys(50);
  EngineBatch damage;
  for (std::int64_t main = 2; main < 52; ++main) {
    damage.put(change_key({main, 0}), Bytes::copy_of("\x07 is no valid record"));
  }
  tamper(damage);
  put("watched", "1");
  const std::uint64_t bytes = store().keys().bytes();
  restart();
  EXPECT_EQ(store().keys().bytes(), bytes);
  const HistoryRequest watch{.key = "watched", .range_end = {}, .from = {2, 0}};
  EXPECT_EQ(read_history(store().view().value(), watch).value().events.size(), 1U);
  compact_and_clean();
  EXPECT_EQ(removal_of(kChangeSpace).operations().size(), 51U);
}

TEST_F(SummaryPagesTest, ARestartWritesMissingPages) {
  put_keys(50);
  const std::size_t before = pages();
  ASSERT_GT(before, 2U);
  tamper(removal_of(kPageSpace));
  restart();
  EXPECT_EQ(pages(), before);
  EXPECT_EQ(store().keys().live_keys(), 50U);
}

TEST_F(SummaryPagesTest, ADeletedKeyWithAStaleSummaryDoesNotReturn) {
  put_keys(50);
  erase(key(0));
  put("later", "1");
  compact_and_clean();
  const std::uint64_t bytes = store().keys().bytes();
  restart();
  EXPECT_EQ(store().keys().index().find(key(0)), nullptr);
  EXPECT_EQ(store().keys().live_keys(), 50U);
  EXPECT_EQ(store().keys().bytes(), bytes);
}

// The put is not stale yet when its page is pruned. So the summary of the deletion must remain.
TEST_F(SummaryPagesTest, AKeyThatIsDeletedDuringThePruningDoesNotReturn) {
  put("deleted", "1");
  put_keys(100);
  put_keys(100);
  apply(CompactRequest{revision()});
  while (!store().keys().is_clean()) {
    ASSERT_TRUE(store().clean(1).value());
  }
  erase("deleted");
  put("later", "1");
  compact_and_clean();
  restart();
  EXPECT_EQ(store().keys().index().find("deleted"), nullptr);
}

TEST_F(SummaryPagesTest, TheNumberOfPagesLevelsOff) {
  for (int round = 0; round < 30; ++round) {
    put(fmt::format("survivor {}", round), "1");
    put_keys(30);
    compact_and_clean();
    restart();
  }
  EXPECT_LT(pages(), 8U);
  EXPECT_EQ(pairs(all()).size(), 60U);
}

}  // namespace
}  // namespace quorate::kv
