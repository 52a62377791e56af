// WatchTable: finds the watches of a key.
//
// Nearly all watches have a single key or a prefix as their range, and are found in hash tables. So
// the time to find the watches of a key does not depend on the number of other watches. Any other
// range is compared with the key if it begins before the key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include <absl/container/btree_set.h>
#include <absl/functional/function_ref.h>
#include "server/store/key_value.h"

namespace quorate::server {

class WatchTable {
 public:
  using WatchKey = std::uint64_t;

  void add(kv::KeyRange range, WatchKey watch);
  // Requires: the watch was added with this range.
  void remove(kv::KeyRange range, WatchKey watch);
  [[nodiscard]] bool contains(kv::KeyRange range, WatchKey watch) const;
  // Calls `found` once for each watch with a range that contains the key.
  // Returns the number of prefixes and ranges that it has examined.
  std::size_t find(std::string_view key, absl::FunctionRef<void(WatchKey)> found) const;

 private:
  using ByName = std::unordered_map<std::string, absl::btree_set<WatchKey>>;

  static void find(const ByName& names, std::string_view name,
                   absl::FunctionRef<void(WatchKey)> found);

  ByName keys_;
  ByName prefixes_;
  // The number of watches for each length of a prefix.
  std::map<std::size_t, std::size_t> prefix_sizes_;
  std::map<std::pair<std::string, WatchKey>, std::string> others_;  // first key -> end of the range
};

}  // namespace quorate::server
