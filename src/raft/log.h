// Log: the terms of the whole log, its newest entries, and the indexes that describe its state.
//
//     base <= snapshot <= applied <= min(committed, stable);  stable <= last;  committed <= last
//
// Snapshot, applied and committed never decrease. Only a truncation lowers stable and last, and it
// removes only entries that are not committed (rule 2). Assertions check all of this. The only
// exception is a received snapshot: it moves base, stable and committed together. Applied follows
// when the state machine has restored the snapshot (see reset()).
//
// When the entries in memory exceed their limit, the log drops the oldest ones that are committed
// and stable. The program then reads them from its disk. The terms of all entries stay in memory.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/fingerprint.h"
#include "base/ring.h"
#include "base/spare_references.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "raft/term_runs.h"

namespace quorate::raft {

class Log {
 public:
  // A log that was read from disk, so all entries are durable. `tail` has the newest entries, as
  // many as the caller wants to keep in memory.
  struct Restored {
    TermRuns runs;
    std::vector<Entry> tail;
    Index snapshot;  // the newest snapshot covers entries up to here; not before the base
    Index applied;   // the state machine has applied entries up to here, so they are committed
  };
  Log(Restored restored, std::uint64_t window_bytes);

  [[nodiscard]] LogPosition base() const { return runs_.base(); }
  [[nodiscard]] LogPosition last() const { return runs_.last(); }
  [[nodiscard]] Index snapshot() const { return snapshot_; }
  [[nodiscard]] Index applied() const { return applied_; }
  [[nodiscard]] Index committed() const { return committed_; }
  [[nodiscard]] Index stable() const { return stable_; }
  [[nodiscard]] const TermRuns& terms() const { return runs_; }
  [[nodiscard]] std::optional<Term> term_at(Index index) const { return runs_.term_at(index); }
  // Returns whether the log contains this position (Log Matching, 5.3). Returns false below the
  // base, because the terms there are unknown.
  [[nodiscard]] bool matches(LogPosition position) const {
    return runs_.term_at(position.index) == position.term;
  }
  // Returns the first index that is in memory, or last + 1 if there is none.
  [[nodiscard]] Index window_first() const { return last().index + 1 - entries_.size(); }
  [[nodiscard]] std::uint64_t window_bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t memory_bytes() const {
    return bytes_ + entries_.capacity() * sizeof(Entry);
  }

  // Appends an entry. Requires: its index is last + 1, and its term is not lower than the last one.
  void append(const Entry& entry) {
    count(entry);
    entries_.push_back(entry);
  }
  void append(Entry&& entry) {
    count(entry);
    entries_.push_back(std::move(entry));
  }
  // Returns the first of `entries` that the log does not contain, or null if it contains all of
  // them. Requires: the entries are consecutive, and the position before them matches.
  [[nodiscard]] const Entry* first_new(std::span<const Entry> entries) const {
    for (const Entry& entry : entries) {
      // All entries below the base are committed, so every later leader has the same ones (5.4.3).
      const bool known = entry.index < base().index || matches(entry.position());
      if (!known) {
        return &entry;
      }
    }
    return nullptr;
  }
  // Removes the entry at `first` and all entries after it. Requires: they are not committed, and
  // `first` is at most last + 1.
  void truncate_from(Index first);

  // Appends the entries from `first` to `last` to `out`, but stops before the sum of their cost()
  // would exceed `max_bytes`. Always appends the first one. Returns the sum. If the first entry is
  // not in memory, this function appends nothing and returns 0. The caller then has to read it from
  // disk.
  std::uint64_t copy(Index first, Index last, std::uint64_t max_bytes,
                     std::vector<Entry>& out) const;

  // Returns the sum of cost() of those entries from `first` to `last` that are in memory.
  [[nodiscard]] std::uint64_t cost(Index first, Index last) const {
    const Index window = window_first();
    std::uint64_t cost = 0;
    for (Index i = std::max(first, window); i <= last; i = i.next()) {
      cost += entries_[i - window].cost();
    }
    return cost;
  }

  // Records that the entries up to `index` are durable. `index` may be beyond the last entry if the
  // log was truncated in the meantime, and it may be below stable().
  void mark_stable(Index index) { stable_ = std::max(stable_, std::min(index, last().index)); }
  void commit_to(Index index) {  // Requires: committed <= index <= last
    QUORATE_ASSERT(index >= committed_,
                   "a commit would move back to " + std::to_string(index.value()));
    QUORATE_ASSERT(index <= last().index);
    committed_ = index;
  }
  void apply_to(Index index) {  // Requires: applied <= index <= min(committed, stable)
    QUORATE_ASSERT(index >= applied_);
    QUORATE_ASSERT(index <= committed_);
    QUORATE_ASSERT(index <= stable_);
    applied_ = index;
  }
  void snapshot_at(Index index) {  // Requires: snapshot <= index <= applied
    QUORATE_ASSERT(index >= snapshot_);
    QUORATE_ASSERT(index <= applied_);
    snapshot_ = index;
  }
  void compact(Index upto);  // Requires: upto <= snapshot
  // Replaces the log with an empty one that begins after `base`, because a snapshot was received.
  // All entries up to `base` then count as durable and committed. Applied follows when the state
  // machine has restored the snapshot. Requires: `base` is not before committed.
  void reset(LogPosition base);
  // Drops entries from memory if they exceed the limit.
  void trim() {
    if (bytes_ > window_limit_) {
      drop_beyond_window(std::min(committed_, stable_));
    }
  }
  // Drops the entries up to `last` from memory. Requires: they are committed and stable.
  void evict_through(Index last);
  // Frees all memory except for entries that are not applied or not stable. This is for quiescent
  // groups.
  void release_memory();

  void fingerprint(Fingerprint& into) const;

 private:
  void count(const Entry& entry) {
    QUORATE_ASSERT(entry.index == last().index.next(),
                   describe(entry) + " after " + describe(last()));
    runs_.append(entry.term);
    bytes_ += entry.cost();
  }
  std::uint64_t copy_following(Index first, Index last, std::uint64_t max_bytes,
                               std::vector<Entry>& out) const;
  void shrink();
  void drop_front(SpareReferences& references);
  void drop_through(Index index);
  void drop_beyond_window(Index may_leave);

  TermRuns runs_;
  Ring<Entry> entries_;  // the newest entries
  std::uint64_t bytes_ = 0;
  std::uint64_t window_limit_;
  Index snapshot_;
  Index applied_;
  Index committed_;
  Index stable_;
};

// Always inlined, because a call would take a tenth of the time that the leader needs for an entry.
[[gnu::always_inline]] inline std::uint64_t Log::copy(Index first, Index last,
                                                      std::uint64_t max_bytes,
                                                      std::vector<Entry>& out) const {
  QUORATE_ASSERT(first <= last);
  QUORATE_ASSERT(last <= this->last().index);
  const Index window = window_first();
  if (first < window) {
    return 0;
  }
  const Entry& entry = entries_[first - window];
  out.push_back(entry);
  return first == last ? entry.cost() : copy_following(first, last, max_bytes, out);
}

}  // namespace quorate::raft
