#include "server/store/key_index_builder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "base/random.h"

namespace quorate::kv {
namespace {

using ::testing::ElementsAre;

struct AddedChange {
  std::string key;
  ChangeInfo info;
  std::int64_t lease = 0;
};

// Describes the key, its lease, and the change that is valid at each revision from 1 to `last`.
std::string history_of(const IndexedKey& key, std::int64_t last) {
  std::string text{key.key()};
  text += " lease " + std::to_string(key.lease());
  for (std::int64_t main = 1; main <= last; ++main) {
    const ChangeInfo* info = key.at(main);
    text += info != nullptr ? " " + std::to_string(info->main) : " -";
  }
  return text;
}

std::vector<std::string> all_of(const KeyIndex& index, std::int64_t last) {
  std::vector<std::string> all;
  index.scan({std::string_view{"\0", 1}, std::string_view{"\0", 1}}, [&](const IndexedKey& key) {
    all.push_back(history_of(key, last));
    return true;
  });
  return all;
}

void build(const std::vector<AddedChange>& all, KeyIndex& index) {
  KeyIndexBuilder builder{index};
  for (const AddedChange& change : all) {
    builder.add(builder.find(change.key), change.key, change.info).attach(change.lease);
  }
  builder.finish([](IndexedKey&) { return true; });
}

// The reference implementation for KeyIndexBuilder.
void add_one_by_one(const std::vector<AddedChange>& all, KeyIndex& index) {
  for (const AddedChange& change : all) {
    index.add(index.find(change.key), change.key, change.info).attach(change.lease);
  }
}

// Returns a random key. Many keys have a long common prefix, and some contain zero bytes.
std::string some_key(Random& random) {
  std::string key(random.below(20) * random.below(3), 'p');
  const std::uint64_t more = 1 + random.below(12);
  for (std::uint64_t i = 0; i < more; ++i) {
    key.push_back("\0\1ab\xff"[random.below(5)]);
  }
  return key;
}

TEST(KeyIndexBuilder, BuildsTheSameIndexAsSingleInsertions) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random{seed};
    std::vector<std::string> keys;
    for (std::uint64_t i = random.below(60); i < 60; ++i) {
      keys.push_back(some_key(random));
    }
    std::vector<AddedChange> all;
    const auto last = static_cast<std::int64_t>(random.below(200));
    for (std::int64_t main = 1; main <= last; ++main) {
      all.push_back({keys[random.below(keys.size())],
                     {.main = main, .create_revision = 1, .version = main % 5},
                     static_cast<std::int64_t>(random.below(3))});
    }
    KeyIndex built;
    build(all, built);
    KeyIndex added;
    add_one_by_one(all, added);
    ASSERT_EQ(all_of(built, last), all_of(added, last));
    // The index accepts more changes after it was built.
    const ChangeInfo next{.main = last + 1, .create_revision = 1, .version = 1};
    for (const std::string& key : keys) {
      if (built.find(key) == nullptr) {
        built.add(nullptr, key, next);
        added.add(added.find(key), key, next);
      }
    }
    ASSERT_EQ(all_of(built, last + 1), all_of(added, last + 1));
  }
}

TEST(KeyIndexBuilder, KeysThatArePrefixesOfEachOtherAreInOrder) {
  std::vector<AddedChange> all;
  for (std::int64_t i = 400; i > 0; --i) {
    all.push_back({std::string(static_cast<std::size_t>(i) * 3, 'a'),
                   {.main = 401 - i, .create_revision = 1, .version = 1}});
  }
  KeyIndex built;
  build(all, built);
  KeyIndex added;
  add_one_by_one(all, added);
  EXPECT_EQ(all_of(built, 400), all_of(added, 400));
}

TEST(KeyIndexBuilder, KeysThatAreNotKeptCannotBeFound) {
  KeyIndex index;
  KeyIndexBuilder builder{index};
  builder.add(nullptr, "b", {.main = 1, .create_revision = 1, .version = 1});
  builder.add(nullptr, "a", {.main = 2, .create_revision = 2, .version = 1});
  builder.finish([](const IndexedKey& key) { return key.key() == "a"; });
  EXPECT_THAT(all_of(index, 2), ElementsAre("a lease 0 - 2"));
  EXPECT_EQ(index.find("b"), nullptr);
}

}  // namespace
}  // namespace quorate::kv
