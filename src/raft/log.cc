#include "raft/log.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.h"

namespace quorate::raft {

Log::Log(Restored restored, std::uint64_t window_bytes)
    : runs_(std::move(restored.runs)),
      window_limit_(window_bytes),
      snapshot_(restored.snapshot),
      applied_(restored.applied),
      committed_(restored.applied),
      stable_(last().index) {
  QUORATE_ASSERT(base().index <= snapshot_);
  QUORATE_ASSERT(snapshot_ <= applied_);
  QUORATE_ASSERT(applied_ <= last().index);
  QUORATE_ASSERT(restored.tail.size() <= last().index - base().index);
  Index expected = last().index + 1 - restored.tail.size();
  for (Entry& entry : restored.tail) {
    QUORATE_ASSERT(entry.index == expected, describe(entry));
    QUORATE_ASSERT(matches(entry.position()), describe(entry));
    expected = expected.next();
    bytes_ += entry.cost();
    entries_.push_back(std::move(entry));
  }
  drop_beyond_window(stable_);
}

// Continues copy() after the entry at `first`.
std::uint64_t Log::copy_following(Index first, Index last, std::uint64_t max_bytes,
                                  std::vector<Entry>& out) const {
  const Index window = window_first();
  std::uint64_t cost = entries_[first - window].cost();
  SpareReferences references;
  for (std::size_t i = first - window + 1; i <= last - window; ++i) {
    const Entry& entry = entries_[i];
    if (cost + entry.cost() > max_bytes) {
      break;
    }
    cost += entry.cost();
    Entry& copy = out.emplace_back();  // filling it in place is faster than moving it there
    copy.term = entry.term;
    copy.index = entry.index;
    copy.kind = entry.kind;
    copy.payload = references.copy(entry.payload);
  }
  return cost;
}

void Log::truncate_from(Index first) {
  // No leader conflicts with a committed entry (leader completeness, 5.4.3).
  QUORATE_ASSERT(first > committed_, std::to_string(first.value()) + " is committed");
  runs_.truncate_from(first);
  while (!entries_.empty() && entries_.back().index >= first) {
    bytes_ -= entries_.back().cost();
    entries_.pop_back();
  }
  stable_ = std::min(stable_, last().index);
}

void Log::compact(Index upto) {
  QUORATE_ASSERT(upto <= snapshot_);
  if (upto <= base().index) {
    return;
  }
  drop_through(upto);
  runs_.compact(upto);
}

void Log::reset(LogPosition base) {
  QUORATE_ASSERT(base.index >= committed_);
  QUORATE_ASSERT(base.term >= *term_at(committed_));
  entries_.clear();
  bytes_ = 0;
  runs_ = TermRuns{base};
  snapshot_ = base.index;
  committed_ = base.index;
  stable_ = base.index;
}

void Log::drop_beyond_window(Index may_leave) {
  SpareReferences references;
  while (bytes_ > window_limit_ && !entries_.empty() && entries_.front().index <= may_leave) {
    drop_front(references);
  }
}

void Log::evict_through(Index last) {
  QUORATE_ASSERT(last <= committed_);
  QUORATE_ASSERT(last <= stable_);
  drop_through(last);
  if (entries_.size() * 4 <= entries_.capacity()) {
    shrink();
  }
}

void Log::release_memory() {
  drop_through(std::min(applied_, stable_));
  shrink();
  runs_.release_memory();
}

void Log::shrink() {
  Ring<Entry> rest;
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    rest.push_back(std::move(entries_[i]));
  }
  entries_ = std::move(rest);
}

void Log::fingerprint(Fingerprint& into) const {
  constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();
  for (const TermRun& run : runs_.describe_down_from(last().index, kAll)) {
    into.add(run.first);
    into.add(run.term);
  }
  for (const Index mark : {last().index, base().index, snapshot_, applied_, committed_, stable_}) {
    into.add(mark);
  }
  into.add(static_cast<std::uint64_t>(entries_.size()));
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    into.add(static_cast<std::uint64_t>(entries_[i].kind));
    into.add(entries_[i].payload);
  }
}

void Log::drop_front(SpareReferences& references) {
  bytes_ -= entries_.front().cost();
  references.release(entries_.front().payload);
  entries_.pop_front();
}

void Log::drop_through(Index index) {
  SpareReferences references;
  while (!entries_.empty() && entries_.front().index <= index) {
    drop_front(references);
  }
}

}  // namespace quorate::raft
