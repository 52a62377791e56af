// KeySet: a set of keys, stored as intervals that neither overlap nor touch. Adding and checking a
// range take logarithmic time.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "server/store/key_value.h"

namespace quorate::kv {

class KeySet {
 public:
  // Adds a range, which may overlap with others.
  void add(KeyRange range);
  // Returns whether the set contains the whole range. For an empty range, checks its first key.
  [[nodiscard]] bool covers(KeyRange range) const;

  // The time of these two functions depends on the size of the smaller set.
  void merge(KeySet other);
  [[nodiscard]] bool intersects(const KeySet& other) const;

 private:
  void add_interval(std::string first, std::string end);

  // Maps the first key of each interval to its exclusive end. An empty end means no upper bound.
  std::map<std::string, std::string, std::less<>> intervals_;
};

}  // namespace quorate::kv
