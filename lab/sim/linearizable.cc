#include "lab/sim/linearizable.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/assert.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kNone = ~std::size_t{0};

// Maps values to small numbers, which save memory in the states of the search.
class Values {
 public:
  std::size_t id_of(const std::string& value) {
    const auto [at, is_new] = ids_.try_emplace(value, texts_.size());
    if (is_new) {
      texts_.push_back(value);
    }
    return at->second;
  }
  [[nodiscard]] const std::string& text_of(std::size_t id) const { return texts_[id]; }

 private:
  std::unordered_map<std::string, std::size_t> ids_;
  std::vector<std::string> texts_;
};

// A state of the search: the operations that the order contains so far, and the value after them.
struct Point {
  std::vector<bool> placed;
  std::size_t value = 0;
  friend bool operator==(const Point&, const Point&) = default;
};

struct PointHash {
  std::size_t operator()(const Point& point) const {
    return std::hash<std::vector<bool>>{}(point.placed) ^ (point.value * 0x9e3779b97f4a7c15U);
  }
};

// Searches for an order of the operations on one key. A linked list contains the calls and returns
// of the operations that have no place in the order yet, sorted by time. If the search takes a
// choice back, the operation returns to the list.
class OrderSearch {
 public:
  OrderSearch(std::vector<const Operation*> operations, std::uint64_t limit)
      : operations_(std::move(operations)), limit_(limit) {
    line_up();
    point_.placed.resize(operations_.size());
    point_.value = values_.id_of("");
  }

  Linearizability::Verdict run() {
    std::size_t at = links_[kHead].next;
    while (left_ > 0) {
      if (++steps_ > limit_) {
        return Linearizability::Verdict::kOpen;
      }
      const bool is_call = at != kTail && !events_[at].is_return;
      if (is_call && place(at)) {
        at = links_[kHead].next;
      } else if (is_call) {
        at = links_[at].next;
      } else if (at == kTail || !events_[at].is_return || !undo(at)) {
        return Linearizability::Verdict::kNo;
      }
    }
    return Linearizability::Verdict::kYes;
  }

  [[nodiscard]] std::uint64_t steps() const { return steps_; }
  [[nodiscard]] std::string explain() const {
    std::string text = "the longest order that explains the results ends with:\n";
    const std::size_t from = longest_.size() > kShown ? longest_.size() - kShown : 0;
    for (std::size_t i = from; i < longest_.size(); ++i) {
      text += "  " + describe(*operations_[longest_[i]]) + "\n";
    }
    text += "this operation does not fit into it:\n  " +
            (stuck_ == kNone ? std::string{"?"} : describe(*operations_[stuck_])) + "\n";
    return text;
  }

 private:
  static constexpr std::size_t kShown = 8;
  static constexpr std::size_t kHead = 0;
  static constexpr std::size_t kTail = 1;

  struct Event {
    Instant at;
    bool is_return = false;
    std::size_t operation = kNone;
  };
  struct Link {
    std::size_t before = kNone;
    std::size_t next = kNone;
    std::size_t partner = kNone;  // the return of a call
  };
  struct Placed {
    std::size_t event;
    std::size_t value_before;
  };

  void line_up() {
    events_.resize(2);  // head and tail
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      events_.push_back({operations_[i]->call, false, i});
      if (operations_[i]->back != kNever) {
        events_.push_back({operations_[i]->back, true, i});
        ++left_;
      }
    }
    // If a call and a return have the same time, the call comes first, because the operations may
    // have overlapped.
    std::stable_sort(events_.begin() + 2, events_.end(), [](const Event& a, const Event& b) {
      return a.at != b.at ? a.at < b.at : a.is_return < b.is_return;
    });
    links_.resize(events_.size());
    std::vector<std::size_t> calls(operations_.size());
    std::size_t last = kHead;
    for (std::size_t i = 2; i < events_.size(); ++i) {
      links_[last].next = i;
      links_[i].before = last;
      last = i;
      if (events_[i].is_return) {
        links_[calls[events_[i].operation]].partner = i;
      } else {
        calls[events_[i].operation] = i;
      }
    }
    links_[last].next = kTail;
    links_[kTail].before = last;
  }

  // Appends the operation of this call to the order. Returns false if its result does not fit
  // there, or if the search has already visited the resulting state.
  bool place(std::size_t at) {
    const std::size_t number = events_[at].operation;
    const auto value = take_effect(*operations_[number]);
    if (!value) {
      return false;
    }
    const std::size_t before = std::exchange(point_.value, *value);
    point_.placed[number] = true;
    if (!seen_.insert(point_).second) {
      point_.placed[number] = false;
      point_.value = before;
      return false;
    }
    path_.push_back({at, before});
    unlink(at);
    if (links_[at].partner != kNone) {
      unlink(links_[at].partner);
      --left_;
    }
    return true;
  }

  // Takes the last choice back. This is necessary when an operation has returned that has no place
  // in the order yet. `at` becomes the event after the choice.
  bool undo(std::size_t& at) {
    if (path_.size() >= longest_.size()) {
      longest_.clear();
      for (const Placed& placed : path_) {
        longest_.push_back(events_[placed.event].operation);
      }
      stuck_ = events_[at].operation;
    }
    while (!path_.empty()) {
      const Placed placed = path_.back();
      const std::size_t number = events_[placed.event].operation;
      path_.pop_back();
      point_.placed[number] = false;
      point_.value = placed.value_before;
      if (links_[placed.event].partner != kNone) {
        relink(links_[placed.event].partner);
        ++left_;
      }
      relink(placed.event);
      at = links_[placed.event].next;
      // A read that fits here needs no other place, because it does not change the value.
      if (operations_[number]->act != Act::kGet) {
        return true;
      }
    }
    return false;
  }

  // Returns the value after the operation, or nullopt if its result contradicts the value before.
  std::optional<std::size_t> take_effect(const Operation& operation) {
    const std::string& value = values_.text_of(point_.value);
    const bool known = operation.back != kNever;
    switch (operation.act) {
      case Act::kGet:
        return !known || operation.result == value ? std::optional{point_.value} : std::nullopt;
      case Act::kPut:
        return values_.id_of(operation.argument);
      case Act::kAppend:
        return values_.id_of(value + operation.argument);
      case Act::kSwap:
        return !known || operation.result == value
                   ? std::optional{values_.id_of(operation.argument)}
                   : std::nullopt;
    }
    return std::nullopt;
  }

  void unlink(std::size_t at) {
    links_[links_[at].before].next = links_[at].next;
    links_[links_[at].next].before = links_[at].before;
  }
  void relink(std::size_t at) {
    links_[links_[at].before].next = at;
    links_[links_[at].next].before = at;
  }

  std::vector<const Operation*> operations_;
  std::uint64_t limit_;
  Values values_;
  std::vector<Event> events_;
  std::vector<Link> links_;
  std::size_t left_ = 0;  // operations that have returned, but have no place yet
  Point point_;
  std::unordered_set<Point, PointHash> seen_;
  std::vector<Placed> path_;
  std::vector<std::size_t> longest_;
  std::size_t stuck_ = kNone;
  std::uint64_t steps_ = 0;
};

// Removes each operation whose outcome is unknown, and whose argument appears in no result. Such an
// operation may have had no effect, and without it, the search has far fewer orders to try.
void remove_invisible(std::vector<const Operation*>& operations) {
  std::vector<std::string_view> results;
  for (const Operation* operation : operations) {
    if (operation->back != kNever) {
      results.emplace_back(operation->result);
    }
  }
  std::erase_if(operations, [&results](const Operation* operation) {
    return operation->back == kNever &&
           std::ranges::none_of(results, [operation](std::string_view result) {
             return result.contains(operation->argument);
           });
  });
}

}  // namespace

std::string describe(const Operation& operation) {
  static constexpr const char* kNames[] = {"get", "put", "append", "swap"};
  std::string text = "@" + std::to_string(micros(operation.call)) + ".." +
                     (operation.back == kNever ? "?" : std::to_string(micros(operation.back))) +
                     " client " + std::to_string(operation.client) + " " +
                     kNames[static_cast<std::size_t>(operation.act)] + " " + operation.key;
  if (operation.act != Act::kGet) {
    text += " '" + operation.argument + "'";
  }
  const bool tells = operation.act == Act::kGet || operation.act == Act::kSwap;
  return operation.back != kNever && tells ? text + " -> '" + operation.result + "'" : text;
}

Linearizability check_linearizable(std::span<const Operation> history, std::uint64_t limit) {
  std::map<std::string, std::vector<const Operation*>> by_key;
  for (const Operation& operation : history) {
    QUORATE_ASSERT(operation.call <= operation.back);
    by_key[operation.key].push_back(&operation);
  }
  Linearizability whole;
  for (auto& [key, operations] : by_key) {
    remove_invisible(operations);
    OrderSearch search{std::move(operations), limit};
    const auto verdict = search.run();
    whole.steps += search.steps();
    if (verdict != Linearizability::Verdict::kYes) {
      whole.verdict = verdict;
      whole.key = key;
      whole.why = search.explain();
      return whole;
    }
  }
  return whole;
}

}  // namespace quorate::sim
