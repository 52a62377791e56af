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
  KeyIndexBuilder() = default;
  KeyIndexBuilder(const KeyIndexBuilder&) = delete;
  KeyIndexBuilder& operator=(const KeyIndexBuilder&) = delete;
  ~KeyIndexBuilder();

  // Adds a change. `lease` is the lease to which the change attached the key. Changes may come in
  // any order, but each only once.
  void add(std::string_view key, const ChangeInfo& info, std::int64_t lease);

  // Receives a change. `before` is the previous change of the same key, or null.
  using OnChange = absl::FunctionRef<void(const ChangeInfo& info, const ChangeInfo* before)>;
  // Receives a complete key, which has its final address and the lease of its newest change.
  using OnKey = absl::FunctionRef<void(IndexedKey& key)>;
  // Moves all added changes into the index. Calls `on_change` for each change in order of key and
  // revision, and `on_key` for each key after its last change. Requires: the index is empty.
  void build(KeyIndex& index, OnChange on_change, OnKey on_key);

 private:
  // One change in the list that the builder sorts. `key` points to an object with the name of the
  // key and only this change.
  struct Item {
    std::uint64_t part = 0;  // the eight bytes of the key that are being compared
    IndexedKey* key = nullptr;
  };
  static void sort(std::span<Item> items, std::size_t depth, int rounds);
  void prefetch_next(const KeyIndex& index, std::size_t at) const;

  std::vector<Item> items_;
};

}  // namespace quorate::kv
