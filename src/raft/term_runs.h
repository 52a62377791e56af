// TermRuns: the terms of all entries of a log. Consecutive entries of the same term are one run, so
// a few numbers describe millions of entries. No entry has to be read to find its term.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "quorate/raft/entry.h"

namespace quorate::raft {

class TermRuns {
 public:
  TermRuns() = default;
  // Creates an empty log that begins after `base`.
  explicit TermRuns(LogPosition base) : base_(base), last_(base.index) {}

  [[nodiscard]] LogPosition base() const { return base_; }
  [[nodiscard]] LogPosition last() const {
    return {last_, runs_.empty() ? base_.term : runs_.back().term};
  }
  // Returns the term at `index`, or nullopt if `index` is before the base or after the last entry.
  [[nodiscard]] std::optional<Term> term_at(Index index) const {
    if (index > last_) {
      return std::nullopt;
    }
    // Most calls are about the newest run.
    const bool newest = !runs_.empty() && index >= runs_.back().first;
    return newest ? runs_.back().term : term_of_older(index);
  }

  // Creates a log that begins after `base` and ends at `last`. Requires: `runs` describe all of it.
  TermRuns(LogPosition base, std::vector<TermRun> runs, Index last)
      : base_(base), last_(last), runs_(std::move(runs)) {}

  // Appends an entry of this term. Requires: the term is not 0, and not lower than the last one.
  void append(Term term) {
    if (runs_.empty() || runs_.back().term != term) {
      begin_run(term);
    }
    last_ = last_.next();
  }
  // Removes the entries from `first` on. Requires: `first` is after the base, and at most last + 1.
  void truncate_from(Index first);
  // Removes the entries up to `upto`, which becomes the new base.
  void compact(Index upto);

  // Describes the log from `from` downwards. Returns at most `limit` runs, the newest first. The
  // base counts as an entry. It belongs to the run after it if their terms are equal, and otherwise
  // to a run of its own. Requires: `from` is between base and last, and `limit` is not 0.
  [[nodiscard]] std::vector<TermRun> describe_down_from(Index from, std::size_t limit) const;

  // Returns the last index at which this log and another one have the same term. `other` describes
  // the other log from `from` downwards.
  //
  // If the logs do not agree in any of these runs, returns the index before them. The caller can
  // then request the runs below this index, which may be below the base. If a peer sends impossible
  // runs, the result is some index up to `from`.
  [[nodiscard]] Index last_common(Index from, std::span<const TermRun> other) const;

  void release_memory();

  bool operator==(const TermRuns&) const = default;

 private:
  void begin_run(Term term);
  // Returns the term of an entry before the newest run. Requires: `index` is at most last.
  [[nodiscard]] std::optional<Term> term_of_older(Index index) const;
  // Returns the run that contains `index`. Requires: `index` is after the base, and at most last.
  [[nodiscard]] std::size_t run_of(Index index) const;
  [[nodiscard]] Index end_of(std::size_t run) const;
  // Returns the last index with this term. The result may be the last compacted index.
  [[nodiscard]] std::optional<Index> last_of(Term term) const;

  LogPosition base_;
  Index last_;
  std::vector<TermRun> runs_;  // the entries after the base; `first` and `term` increase
};

}  // namespace quorate::raft
