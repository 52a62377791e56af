#include "server/watch/watch_table.h"

#include "base/assert.h"
#include "base/text.h"

namespace quorate::server {
namespace {

bool is_prefix(kv::KeyRange range) { return range.end == end_of_prefix(std::string{range.first}); }

}  // namespace

void WatchTable::add(kv::KeyRange range, WatchKey watch) {
  const std::string first{range.first};
  if (range.is_single()) {
    keys_[first].insert(watch);
  } else if (is_prefix(range)) {
    prefixes_[first].insert(watch);
    ++prefix_sizes_[first.size()];
  } else {
    others_.emplace(std::pair{first, watch}, range.end);
  }
}

void WatchTable::remove(kv::KeyRange range, WatchKey watch) {
  const std::string first{range.first};
  if (!range.is_single() && !is_prefix(range)) {
    others_.erase({first, watch});
    return;
  }
  ByName& names = range.is_single() ? keys_ : prefixes_;
  const auto at = names.find(first);
  QUORATE_ASSERT(at != names.end());
  at->second.erase(watch);
  if (at->second.empty()) {
    names.erase(at);
  }
  if (!range.is_single() && --prefix_sizes_[first.size()] == 0) {
    prefix_sizes_.erase(first.size());
  }
}

bool WatchTable::contains(kv::KeyRange range, WatchKey watch) const {
  const std::string first{range.first};
  if (!range.is_single() && !is_prefix(range)) {
    return others_.contains({first, watch});
  }
  const ByName& names = range.is_single() ? keys_ : prefixes_;
  const auto at = names.find(first);
  return at != names.end() && at->second.contains(watch);
}

void WatchTable::find(const ByName& names, std::string_view name,
                      absl::FunctionRef<void(WatchKey)> found) {
  if (const auto at = names.find(std::string{name}); at != names.end()) {
    for (const WatchKey watch : at->second) {
      found(watch);
    }
  }
}

std::size_t WatchTable::find(std::string_view key, absl::FunctionRef<void(WatchKey)> found) const {
  std::size_t examined = 0;
  find(keys_, key, found);
  for (const auto& [size, count] : prefix_sizes_) {
    if (size > key.size()) {
      break;
    }
    ++examined;
    find(prefixes_, key.substr(0, size), found);
  }
  for (const auto& [from, end] : others_) {
    if (from.first > key) {
      break;
    }
    ++examined;
    if (kv::KeyRange{from.first, end}.contains(key)) {
      found(from.second);
    }
  }
  return examined;
}

}  // namespace quorate::server
