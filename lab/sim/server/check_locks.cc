#include "lab/sim/server/checks.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>

#include "lab/sim/server/reference_store.h"

namespace quorate::storesim {
namespace {

std::string prefix_of(const std::string& key) { return key.substr(0, key.find('/') + 1); }

// LockQueue: the oldest key of one lock or election, at each revision.
class LockQueue {
 public:
  LockQueue(const std::string& prefix, const Ledger& ledger) {
    ReferenceStore model;
    for (const auto& [revision, what] : ledger.revisions()) {
      model.apply(what.changes);
      if (std::ranges::any_of(what.changes, [&prefix](const Change& change) {
            return change.pair.key.starts_with(prefix);
          })) {
        firsts_[revision] = first_in(model, prefix);
      }
    }
  }
  // Returns the oldest key at this revision, or null if there was no key.
  [[nodiscard]] const Pair* first_at(std::int64_t revision) const {
    const auto after = firsts_.upper_bound(revision);
    const bool has_one = after != firsts_.begin() && std::prev(after)->second;
    return has_one ? &*std::prev(after)->second : nullptr;
  }

 private:
  static std::optional<Pair> first_in(const ReferenceStore& model, const std::string& prefix) {
    std::optional<Pair> first;
    for (auto at = model.pairs().lower_bound(prefix);
         at != model.pairs().end() && at->first.starts_with(prefix); ++at) {
      if (!first || at->second.created < first->created) {
        first = at->second;
      }
    }
    return first;
  }

  std::map<std::int64_t, std::optional<Pair>> firsts_;
};

// Returns whether `first` is the client's key. Compares only the fields that the client knows.
bool is_its_key(const Pair* first, const Pair& reported) {
  return first != nullptr && first->key == reported.key &&
         (reported.created == 0 || first->created == reported.created);
}

bool is_right(const LockEvent& event, const LockQueue& queue) {
  const Pair* first = queue.first_at(event.revision);
  const Pair& reported = event.pair;
  switch (event.kind) {
    case LockEvent::Kind::kFirst:
      return is_its_key(first, reported);
    case LockEvent::Kind::kProclaimed:
      return is_its_key(first, reported) && first->value == reported.value &&
             first->modified == event.revision;
    case LockEvent::Kind::kGivenBack:
      return !is_its_key(first, reported);
    case LockEvent::Kind::kObserved:
      break;
  }
  const Pair* then = queue.first_at(reported.modified);
  return reported.modified <= event.revision &&
         ((first != nullptr && *first == reported) || (then != nullptr && *then == reported));
}

std::string describe_event(const LockEvent& event) {
  static constexpr const char* kNames[] = {"acquired", "proclaimed", "released", "observed"};
  return "at revision " + std::to_string(event.revision) +
         " a client received: " + kNames[static_cast<std::size_t>(event.kind)] + ", " +
         describe(event.pair);
}

}  // namespace

std::string check_locks(std::span<const LockEvent> events, const Ledger& ledger) {
  std::map<std::string, LockQueue> queues;
  for (const LockEvent& event : events) {
    const std::string prefix = prefix_of(event.pair.key);
    const LockQueue& queue = queues.try_emplace(prefix, prefix, ledger).first->second;
    if (!is_right(event, queue)) {
      const Pair* first = queue.first_at(event.revision);
      return describe_event(event) + "; but the owner was " +
             (first != nullptr ? describe(*first) : "nobody");
    }
  }
  return {};
}

}  // namespace quorate::storesim
