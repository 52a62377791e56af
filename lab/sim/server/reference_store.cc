#include "lab/sim/server/reference_store.h"

#include <algorithm>
#include <compare>
#include <optional>

namespace quorate::storesim {
namespace {

bool holds_for(const Pair& pair, const Condition& condition) {
  std::strong_ordering order = std::strong_ordering::equal;
  switch (condition.of) {
    case Condition::Of::kVersion:
      order = pair.version <=> condition.number;
      break;
    case Condition::Of::kCreated:
      order = pair.created <=> condition.number;
      break;
    case Condition::Of::kModified:
      order = pair.modified <=> condition.number;
      break;
    case Condition::Of::kValue:
      order = pair.value <=> condition.value;
      break;
  }
  switch (condition.is) {
    case Condition::Is::kEqual:
      return order == 0;
    case Condition::Is::kGreater:
      return order > 0;
    case Condition::Is::kLess:
      return order < 0;
    case Condition::Is::kNotEqual:
      return order != 0;
  }
  return false;
}

bool sorts_before(const Pair& a, const Pair& b, Step::SortBy field) {
  switch (field) {
    case Step::SortBy::kVersion:
      return a.version < b.version;
    case Step::SortBy::kCreated:
      return a.created < b.created;
    case Step::SortBy::kModified:
      return a.modified < b.modified;
    case Step::SortBy::kValue:
      return a.value < b.value;
    case Step::SortBy::kKey:
      break;
  }
  return a.key < b.key;
}

// Filters, sorts and limits the pairs of a get. None of its options changes the count.
void apply_options(const Step& get, StepResult& found) {
  std::vector<Pair>& pairs = found.pairs;
  std::erase_if(
      pairs, [&](const Pair& pair) { return get.count_only || pair.modified < get.min_modified; });
  std::ranges::stable_sort(pairs, [&](const Pair& a, const Pair& b) {
    return get.descending ? sorts_before(b, a, get.sort_by) : sorts_before(a, b, get.sort_by);
  });
  found.more = get.limit > 0 && std::ssize(pairs) > get.limit;
  if (found.more) {
    pairs.resize(static_cast<std::size_t>(get.limit));
  }
  if (get.keys_only) {
    for (Pair& pair : pairs) {
      pair.value.clear();
    }
  }
}

}  // namespace

const Pair* ReferenceStore::find(const std::string& key) const {
  const auto at = pairs_.find(key);
  return at != pairs_.end() ? &at->second : nullptr;
}

// Returns whether the condition is true. For a missing key, the version and the revisions are 0,
// and conditions on the value are false.
bool ReferenceStore::holds(const Condition& condition) const {
  const std::vector<Pair> pairs = get(condition.key, condition.end).pairs;
  if (pairs.empty()) {
    return condition.of != Condition::Of::kValue && holds_for({}, condition);
  }
  return std::ranges::all_of(pairs, [&](const Pair& pair) { return holds_for(pair, condition); });
}

StepResult ReferenceStore::get(const std::string& key, const std::string& end) const {
  StepResult found;
  for (auto at = pairs_.lower_bound(key); at != pairs_.end() && is_within(at->first, key, end);
       ++at) {
    found.pairs.push_back(at->second);
  }
  found.count = static_cast<std::int64_t>(found.pairs.size());
  return found;
}

Effect ReferenceStore::effect_of(const OperationRequest& asked, std::int64_t next_revision) const {
  Effect effect;
  effect.result.succeeded =
      std::ranges::all_of(asked.conditions, [this](const Condition& each) { return holds(each); });
  const auto& steps = effect.result.succeeded ? asked.then : asked.otherwise;
  std::optional<ReferenceStore> changed;  // the state after the previous steps, if they changed it
  for (const Step& step : steps) {
    const ReferenceStore& then = changed ? *changed : *this;
    StepResult found = then.get(step.key, step.end);
    Changes changes;
    if (step.kind == Step::Kind::kPut) {
      found.count = 0;
      const Pair* before = then.find(step.key);
      changes.push_back({false,
                         {step.key, step.value, before != nullptr ? before->created : next_revision,
                          next_revision, before != nullptr ? before->version + 1 : 1, step.lease}});
    } else if (step.kind == Step::Kind::kDelete) {
      for (const Pair& pair : found.pairs) {
        changes.push_back({true, {pair.key, {}, 0, next_revision, 0, 0}});
      }
    } else {
      apply_options(step, found);
    }
    if (!changes.empty() && &step != &steps.back()) {
      changed = then;
      changed->apply(changes);
    }
    effect.changes.insert(effect.changes.end(), changes.begin(), changes.end());
    effect.result.found.push_back(std::move(found));
  }
  effect.result.revision = next_revision - (effect.changes.empty() ? 1 : 0);
  return effect;
}

Changes ReferenceStore::end_of_lease(std::int64_t id, std::int64_t next_revision) const {
  Changes changes;
  for (const auto& [name, pair] : pairs_) {
    if (pair.lease == id) {
      changes.push_back({true, {name, {}, 0, next_revision, 0, 0}});
    }
  }
  return changes;
}

void ReferenceStore::apply(const Changes& changes) {
  for (const Change& change : changes) {
    if (change.deletes) {
      pairs_.erase(change.pair.key);
    } else {
      pairs_[change.pair.key] = change.pair;
    }
  }
}

}  // namespace quorate::storesim
