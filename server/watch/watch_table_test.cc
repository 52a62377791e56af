#include "server/watch/watch_table.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace quorate::server {
namespace {

// Compares the table with a search through all ranges, while one watch after another is removed.
TEST(WatchTable, FindsEachWatchOfAKeyOnceUntilItIsRemoved) {
  const std::vector<std::string> keys{
      std::string(1, '\0'), "a", "ab", "abc", "a\xff", "b", "\xff", "\xff\xff"};
  std::vector<std::pair<std::string, std::string>> ranges;
  for (const std::string& first : keys) {
    for (const char* end : {"", "ac", "b", "c", "\xff"}) {
      ranges.emplace_back(first, end);
    }
    ranges.emplace_back(first, std::string(1, '\0'));
  }
  WatchTable table;
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    table.add({ranges[i].first, ranges[i].second}, i);
  }
  for (std::size_t gone = 0; gone <= ranges.size(); ++gone) {
    for (const std::string& key : keys) {
      std::multiset<std::uint64_t> expected;
      for (std::size_t i = gone; i < ranges.size(); ++i) {
        if (kv::KeyRange{ranges[i].first, ranges[i].second}.contains(key)) {
          expected.insert(i);
        }
      }
      std::multiset<std::uint64_t> found;
      table.find(key, [&](std::uint64_t watch) { found.insert(watch); });
      EXPECT_EQ(found, expected) << key << " without the first " << gone;
    }
    if (gone < ranges.size()) {
      table.remove({ranges[gone].first, ranges[gone].second}, gone);
    }
  }
}

}  // namespace
}  // namespace quorate::server
