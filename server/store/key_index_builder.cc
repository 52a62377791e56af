#include "server/store/key_index_builder.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstring>
#include <utility>

#include "base/assert.h"

namespace quorate::kv {
namespace {

// The maximum depth of the recursion in sort(). At this depth, sort() compares whole keys.
constexpr int kMaxRounds = 32;

// Returns the eight bytes of the key from position `depth` on as a number, which sorts like these
// bytes. Zeros replace bytes after the end of the key.
std::uint64_t part_of(std::string_view key, std::size_t depth) {
  std::uint64_t part = 0;
  if (depth < key.size()) {
    std::memcpy(&part, key.data() + depth, std::min(key.size() - depth, sizeof part));
  }
  return std::endian::native == std::endian::little ? std::byteswap(part) : part;
}

}  // namespace

KeyIndexBuilder::KeyIndexBuilder(KeyIndex& index, std::size_t expected_keys) : index_(index) {
  QUORATE_ASSERT(index.size() == 0);
  index.by_name_.reserve(expected_keys);
}

KeyIndexBuilder::~KeyIndexBuilder() {
  for (const Item& item : items_) {
    if (const KeyIndex::Owned unused{item.key}) {
      index_.by_name_.remove(*unused);
      index_.memory_ -= unused->memory();
    }
  }
}

IndexedKey& KeyIndexBuilder::add(IndexedKey* known, std::string_view key, const ChangeInfo& info) {
  if (known != nullptr) {
    return index_.add(known, key, info);
  }
  Item& item = items_.emplace_back();
  item.key = KeyIndex::make(key, info).release();
  index_.by_name_.add(*item.key);
  index_.memory_ += item.key->memory();
  return *item.key;
}

// Sorts the items by key. Requires: the first `depth` bytes of their keys are equal.
void KeyIndexBuilder::sort(std::span<Item> items, std::size_t depth, int rounds) {
  const auto by_part = [](const Item& a, const Item& b) { return a.part < b.part; };
  const auto by_key = [](const Item& a, const Item& b) { return a.key->key() < b.key->key(); };
  bool all_equal = true;
  bool ended = false;  // a key has no bytes after this part
  do {
    for (Item& item : items) {
      item.part = part_of(item.key->key(), depth);
      all_equal = all_equal && item.part == items.front().part;
      ended = ended || item.key->key().size() < depth + sizeof item.part;
    }
    depth += sizeof(Item::part);
  } while (all_equal && !ended && items.size() > 1);
  if (!all_equal) {
    std::sort(items.begin(), items.end(), by_part);
  }
  for (auto from = items.begin(); from != items.end();) {
    const auto to = std::find_if(
        from, items.end(), [part = from->part](const Item& item) { return item.part != part; });
    if (to - from > 1) {
      const bool can_continue = std::all_of(
          from, to, [depth](const Item& item) { return item.key->key().size() >= depth; });
      if (can_continue && rounds < kMaxRounds) {
        sort({from, to}, depth, rounds + 1);
      } else {
        std::sort(from, to, by_key);
      }
    }
    from = to;
  }
}

void KeyIndexBuilder::finish(absl::FunctionRef<bool(IndexedKey& key)> keep) {
  sort(items_, 0, 0);
  for (std::size_t i = 0; i < items_.size(); ++i) {
    // Keys that are neighbours after sorting can be far apart in memory.
    constexpr std::size_t kPrefetchDistance = 16;
    if (i + kPrefetchDistance < items_.size()) {
      const IndexedKey* later = items_[i + kPrefetchDistance].key;
      __builtin_prefetch(later);
      __builtin_prefetch(later + 1);  // the bytes of the key
    }
    KeyIndex::Owned key{std::exchange(items_[i].key, nullptr)};
    if (keep(*key)) {
      index_.keys_.emplace_hint(index_.keys_.end(), std::move(key));
    } else {
      index_.by_name_.remove(*key);
      index_.memory_ -= key->memory();
    }
  }
  items_.clear();
}

}  // namespace quorate::kv
