#include "server/store/key_set.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

namespace quorate::kv {
namespace {

bool is_before_end(std::string_view key, std::string_view end) { return end.empty() || key < end; }

// Returns whether an interval with this end overlaps or touches a later one that begins at `first`.
bool reaches(std::string_view end, std::string_view first) { return end.empty() || first <= end; }

}  // namespace

void KeySet::add(KeyRange range) {
  const std::string first{range.first};
  if (range.is_single()) {
    add_interval(first, first + '\0');
  } else if (range.is_unbounded()) {
    add_interval(first, {});
  } else if (range.first < range.end) {
    add_interval(first, std::string{range.end});
  }
}

// Replaces all intervals that overlap or touch the new one by their union.
void KeySet::add_interval(std::string first, std::string end) {
  auto next = intervals_.upper_bound(first);
  if (next != intervals_.begin() && reaches(std::prev(next)->second, first)) {
    --next;
  }
  while (next != intervals_.end() && reaches(end, next->first)) {
    auto old = intervals_.extract(next++);
    if (old.key() < first) {
      first = std::move(old.key());
    }
    if (!end.empty() && is_before_end(end, old.mapped())) {
      end = std::move(old.mapped());
    }
  }
  intervals_.emplace_hint(next, std::move(first), std::move(end));
}

bool KeySet::covers(KeyRange range) const {
  const auto next = intervals_.upper_bound(range.first);
  if (next == intervals_.begin()) {
    return false;
  }
  const std::string& end = std::prev(next)->second;
  return end.empty() || (!range.is_unbounded() && range.first < end && range.end <= end);
}

void KeySet::merge(KeySet other) {
  if (other.intervals_.size() > intervals_.size()) {
    intervals_.swap(other.intervals_);
  }
  while (!other.intervals_.empty()) {
    auto interval = other.intervals_.extract(other.intervals_.begin());
    add_interval(std::move(interval.key()), std::move(interval.mapped()));
  }
}

bool KeySet::intersects(const KeySet& other) const {
  if (other.intervals_.size() > intervals_.size()) {
    return other.intersects(*this);
  }
  return std::ranges::any_of(other.intervals_, [this](const auto& interval) {
    const auto& [first, end] = interval;
    const auto next = intervals_.upper_bound(first);
    return (next != intervals_.end() && is_before_end(next->first, end)) ||
           (next != intervals_.begin() && is_before_end(first, std::prev(next)->second));
  });
}

}  // namespace quorate::kv
