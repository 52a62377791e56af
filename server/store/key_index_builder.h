// KeyIndexBuilder: builds the index from all stored changes when a member starts.
//
// Inserting a million keys one by one is slow, because each insertion searches a tree that does not
// fit into the CPU cache. So the builder sorts the keys first, and then appends them to the tree in
// order.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include <absl/functional/function_ref.h>
#include "server/store/key_index.h"

namespace quorate::kv {

class KeyIndexBuilder {
 public:
  // Requires: the index is empty, and is not used before finish() has returned.
  explicit KeyIndexBuilder(KeyIndex& index, std::size_t expected_keys = 0);
  KeyIndexBuilder(const KeyIndexBuilder&) = delete;
  KeyIndexBuilder& operator=(const KeyIndexBuilder&) = delete;
  ~KeyIndexBuilder();

  // Prefetches the memory that find() and add() need for this key.
  void prefetch(std::string_view key) const { index_.by_name_.prefetch(key); }
  // These two functions do the same as those of KeyIndex.
  [[nodiscard]] IndexedKey* find(std::string_view key) const { return index_.find(key); }
  IndexedKey& add(IndexedKey* known, std::string_view key, const ChangeInfo& info);

  // Completes the index with the keys for which `keep` returns true, and destroys the others.
  void finish(absl::FunctionRef<bool(IndexedKey& key)> keep);

 private:
  // One key in the list that the builder sorts.
  struct Item {
    std::uint64_t part = 0;  // the eight bytes of the key that are being compared
    IndexedKey* key = nullptr;
  };
  static void sort(std::span<Item> items, std::size_t depth, int rounds);

  KeyIndex& index_;
  std::vector<Item> items_;
};

}  // namespace quorate::kv
