// ReferenceStore: a simple second implementation of the store, with which the checkers compare the
// results. It has only the newest state.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "lab/sim/server/history.h"

namespace quorate::storesim {

// What an operation changes and returns in a certain state of the store.
struct Effect {
  Changes changes;
  OperationResult result;
};

class ReferenceStore {
 public:
  // Returns the effect of an operation in the present state. `next_revision` is the revision of its
  // changes.
  [[nodiscard]] Effect effect_of(const OperationRequest& asked, std::int64_t next_revision) const;
  // Returns the deletions at the end of a lease. There are none if no key is attached to it.
  [[nodiscard]] Changes end_of_lease(std::int64_t id, std::int64_t next_revision) const;
  void apply(const Changes& changes);

  [[nodiscard]] const Pair* find(const std::string& key) const;
  [[nodiscard]] const std::map<std::string, Pair>& pairs() const { return pairs_; }

 private:
  [[nodiscard]] bool holds(const Condition& condition) const;
  [[nodiscard]] StepResult get(const std::string& key, const std::string& end) const;

  std::map<std::string, Pair> pairs_;
};

}  // namespace quorate::storesim
