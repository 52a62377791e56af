#include "server/store/key_index_builder.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstring>
#include <tuple>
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
  return std::endian::native == std::endian::little ? __builtin_bswap64(part) : part;
}

bool comes_before(const IndexedKey& a, const IndexedKey& b) {
  return std::make_tuple(a.key(), a.newest().revision()) <
         std::make_tuple(b.key(), b.newest().revision());
}

}  // namespace

KeyIndexBuilder::~KeyIndexBuilder() {
  for (const Item& item : items_) {
    const KeyIndex::Owned unused{item.key};
  }
}

void KeyIndexBuilder::add(std::string_view key, const ChangeInfo& info, std::int64_t lease) {
  KeyIndex::Owned made = KeyIndex::make(key, info);
  made->attach(lease);
  items_.emplace_back();
  items_.back().key = made.release();
}

// Sorts the items by key and revision. Requires: the first `depth` bytes of their keys are equal.
void KeyIndexBuilder::sort(std::span<Item> items, std::size_t depth, int rounds) {
  const auto by_part = [](const Item& a, const Item& b) { return a.part < b.part; };
  const auto by_key = [](const Item& a, const Item& b) { return comes_before(*a.key, *b.key); };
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

// Prefetches the next keys, because keys that are neighbours after sorting can be far apart in
// memory. Loads first the key itself, and later its slot in the hash table.
void KeyIndexBuilder::prefetch_next(const KeyIndex& index, std::size_t at) const {
  constexpr std::size_t kPrefetchDistance = 8;
  if (at + 2 * kPrefetchDistance < items_.size()) {
    const IndexedKey* later = items_[at + 2 * kPrefetchDistance].key;
    __builtin_prefetch(later);
    __builtin_prefetch(later + 1);  // the bytes of the key
  }
  if (at + kPrefetchDistance < items_.size()) {
    index.by_name_.prefetch(*items_[at + kPrefetchDistance].key);
  }
}

void KeyIndexBuilder::build(KeyIndex& index, OnChange on_change, OnKey on_key) {
  QUORATE_ASSERT(index.size() == 0);
  sort(items_, 0, 0);
  index.by_name_.reserve(items_.size());
  IndexedKey* key = nullptr;
  for (std::size_t i = 0; i < items_.size(); ++i) {
    prefetch_next(index, i);
    KeyIndex::Owned next{std::exchange(items_[i].key, nullptr)};
    const bool same = key != nullptr && key->key() == next->key();
    on_change(next->newest(), same ? &key->newest() : nullptr);
    if (same) {
      key->add(next->newest());
      key->attach(next->lease());
      continue;
    }
    if (key != nullptr) {
      on_key(*key);
    }
    key = next.get();
    index.keys_.emplace_hint(index.keys_.end(), std::move(next));
    index.by_name_.add(*key);
  }
  if (key != nullptr) {
    on_key(*key);
  }
  items_.clear();
}

}  // namespace quorate::kv
