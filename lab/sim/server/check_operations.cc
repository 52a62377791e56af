#include "lab/sim/server/checks.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "lab/sim/server/reference_store.h"

namespace quorate::storesim {
namespace {

constexpr std::size_t kNoNode = ~std::size_t{0};

bool has_changed(const Operation& operation) {
  const OperationResult& reported = operation.result;
  const auto& steps = reported.succeeded ? operation.request.then : operation.request.otherwise;
  for (std::size_t i = 0; i < steps.size() && i < reported.found.size(); ++i) {
    if (steps[i].kind == Step::Kind::kPut ||
        (steps[i].kind == Step::Kind::kDelete && reported.found[i].count > 0)) {
      return true;
    }
  }
  return false;
}

bool may_be_old(const OperationRequest& asked) {
  return asked.alone && asked.then[0].kind == Step::Kind::kGet && asked.then[0].serializable;
}

// Returns the revision that an operation has read. Requires: it has changed nothing.
std::int64_t reads_at(const Operation& operation) {
  const OperationRequest& asked = operation.request;
  const bool past = asked.alone && asked.then[0].revision != 0;
  return past ? asked.then[0].revision : operation.result.revision;
}

class OperationsChecker {
 public:
  OperationsChecker(std::span<const Operation> history, const Ledger& ledger)
      : history_(history), ledger_(ledger) {}

  OperationsVerdict run() {
    if (const std::string gap = ledger_.gap(); !gap.empty()) {
      verdict_.wrong = gap;
    }
    note_what_came_before();
    sort_by_claim();
    for (std::int64_t revision = 1; revision <= ledger_.last() && verdict_.wrong.empty();
         ++revision) {
      if (revision > 1) {
        pass(revision);
      }
      look_at_reads(revision);
    }
    if (verdict_.wrong.empty()) {
      explain_the_rest();
    }
    return std::move(verdict_);
  }

 private:
  struct Unclaimed {
    std::int64_t revision = 0;
    std::vector<std::size_t> candidates;
  };

  void wrong(const std::string& what) {
    if (verdict_.wrong.empty()) {
      verdict_.wrong = what;
    }
  }

  // For each operation, stores in `floors_` the greatest revision that any client had received
  // before the operation began.
  void note_what_came_before() {
    std::vector<std::size_t> by_call(history_.size());
    for (std::size_t i = 0; i < by_call.size(); ++i) {
      by_call[i] = i;
    }
    std::vector<std::size_t> by_return = by_call;
    std::ranges::stable_sort(by_call, {}, [this](std::size_t i) { return history_[i].call; });
    std::ranges::stable_sort(by_return, {}, [this](std::size_t i) { return history_[i].back; });
    floors_.resize(history_.size());
    std::size_t returned = 0;
    std::int64_t greatest = 1;
    for (const std::size_t i : by_call) {
      for (; returned < by_return.size() && history_[by_return[returned]].back < history_[i].call;
           ++returned) {
        const Operation& earlier = history_[by_return[returned]];
        greatest = std::max(greatest, earlier.result.revision);
      }
      floors_[i] = greatest;
    }
  }

  void sort_by_claim() {
    for (std::size_t i = 0; i < history_.size() && verdict_.wrong.empty(); ++i) {
      const Operation& operation = history_[i];
      if (operation.back == kNever) {
        unknown_.push_back(i);
        continue;
      }
      const bool changed = has_changed(operation);
      const std::int64_t revision = operation.result.revision;
      if (revision > ledger_.last()) {
        wrong("no member has the revision of this answer: " + describe(operation));
      }
      if (!may_be_old(operation.request) && revision < floors_[i] + (changed ? 1 : 0)) {
        wrong("revision " + std::to_string(floors_[i]) +
              " was known before this request began: " + describe(operation));
      }
      if (operation.terse) {
        unknown_.push_back(i);
      } else if (!changed) {
        reads_.emplace(reads_at(operation), i);
      } else if (const auto [at, is_new] = claims_.emplace(revision, i); !is_new) {
        wrong("two requests have created the same revision: " + describe(history_[at->second]) +
              "; " + describe(operation));
      }
    }
  }

  // Checks the changes of a revision, and applies them to the reference store.
  void pass(std::int64_t revision) {
    const Changes& changes = ledger_.find(revision)->changes;
    if (const auto claim = claims_.find(revision); claim != claims_.end()) {
      const Operation& operation = history_[claim->second];
      const Effect effect = model_.effect_of(operation.request, revision);
      if (effect.changes != changes) {
        wrong("revision " + std::to_string(revision) + " contains: " + describe(changes) +
              "; but it was created by " + describe(operation));
      }
      compare(operation, effect.result);
    } else {
      find_candidates(revision, changes);
    }
    model_.apply(changes);
  }

  void find_candidates(std::int64_t revision, const Changes& changes) {
    Unclaimed unclaimed{revision, {}};
    const Instant seen = ledger_.find(revision)->seen;
    for (const std::size_t i : unknown_) {
      const Operation& operation = history_[i];
      const bool by_then = operation.back == kNever || revision <= operation.result.revision;
      if (operation.call <= seen && floors_[i] < revision && by_then &&
          model_.effect_of(operation.request, revision).changes == changes) {
        unclaimed.candidates.push_back(i);
      }
    }
    const Pair* first = changes.empty() ? nullptr : model_.find(changes[0].pair.key);
    const std::int64_t lease = first != nullptr ? first->lease : 0;
    if (lease == 0 || model_.end_of_lease(lease, revision) != changes) {
      unclaimed_.push_back(std::move(unclaimed));
    } else if (unclaimed.candidates.empty()) {
      verdict_.lease_ends[revision] = lease;
    }  // otherwise, the lease or one of the candidates has made the revision
  }

  void look_at_reads(std::int64_t revision) {
    const auto [begin, end] = reads_.equal_range(revision);
    for (auto at = begin; at != end; ++at) {
      const Operation& operation = history_[at->second];
      const Effect effect = model_.effect_of(operation.request, revision + 1);
      if (!effect.changes.empty()) {
        wrong("this request should have changed a key: " + describe(operation));
      }
      compare(operation, effect.result);
    }
  }

  void compare(const Operation& operation, const OperationResult& expected) {
    if (operation.result.succeeded != expected.succeeded ||
        operation.result.found != expected.found) {
      Operation right = operation;
      right.result.succeeded = expected.succeeded;
      right.result.found = expected.found;
      wrong("wrong answer: " + describe(operation) + "; the right one is: " + describe(right));
    }
  }

  // Finds a different operation for each revision that no result has claimed (Kuhn's algorithm for
  // bipartite matching).
  void explain_the_rest() {
    std::map<std::size_t, std::size_t> taken;  // operation -> index in unclaimed_
    for (std::size_t i = 0; i < unclaimed_.size(); ++i) {
      std::set<std::size_t> tried;
      const std::function<bool(std::size_t)> settle = [&](std::size_t place) {
        for (const std::size_t candidate : unclaimed_[place].candidates) {
          if (!tried.insert(candidate).second) {
            continue;
          }
          const auto at = taken.find(candidate);
          const std::size_t holder = at != taken.end() ? at->second : kNoNode;
          if (holder == kNoNode || settle(holder)) {
            taken[candidate] = place;
            return true;
          }
        }
        return false;
      };
      if (!settle(i)) {
        const std::int64_t revision = unclaimed_[i].revision;
        const auto* what = ledger_.find(revision);
        return wrong("no request explains revision " + std::to_string(revision) + " (seen @" +
                     std::to_string(micros(what->seen)) + " by " + what->by +
                     "): " + describe(what->changes));
      }
    }
    verdict_.explained = static_cast<std::size_t>(std::ranges::count_if(
        taken, [this](const auto& each) { return !history_[each.first].terse; }));
  }

  std::span<const Operation> history_;
  const Ledger& ledger_;
  OperationsVerdict verdict_;
  std::vector<std::int64_t> floors_;
  std::vector<std::size_t> unknown_;
  std::map<std::int64_t, std::size_t> claims_;
  std::multimap<std::int64_t, std::size_t> reads_;
  std::vector<Unclaimed> unclaimed_;
  ReferenceStore model_;
};

}  // namespace

OperationsVerdict check_operations(std::span<const Operation> history, const Ledger& ledger) {
  return OperationsChecker{history, ledger}.run();
}

}  // namespace quorate::storesim
