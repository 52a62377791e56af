// Entry: one entry of the log.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "quorate/export.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"

namespace quorate::raft {

// Returns whether the log that ends at `mine` is at least as up to date as the one that ends at
// `theirs`: its last term is higher, or equal and the log is not shorter (Raft paper, 5.4.1).
inline bool at_least_as_up_to_date(const LogPosition& mine, const LogPosition& theirs) {
  return mine.term != theirs.term ? mine.term > theirs.term : mine.index >= theirs.index;
}

// The kind of an entry, which determines its payload.
enum class EntryKind : std::uint8_t {
  kEmpty,          // no payload, like the first entry of a new leader (Options::empty_entry)
  kCommand,        // a command for the state machine
  kConfiguration,  // an encoded Configuration; in effect as soon as it is in the log
};

// An entry of the log.
struct Entry {
  Term term;
  Index index;
  EntryKind kind = EntryKind::kEmpty;
  Bytes payload;

  [[nodiscard]] LogPosition position() const { return {index, term}; }
  // Returns the size that counts towards all limits: the payload plus a fixed number of bytes.
  [[nodiscard]] std::uint64_t cost() const { return payload.size() + 32; }

  friend bool operator==(const Entry&, const Entry&) = default;
};

// Consecutive entries with the same term: from `first` up to the next run. A few runs describe the
// terms of a whole log, including entries that are only on disk.
struct TermRun {
  Index first;
  Term term;

  friend bool operator==(const TermRun&, const TermRun&) = default;
};

// Returns a short text for logs and error messages.
QUORATE_API std::string describe(const Entry& entry);
QUORATE_API std::string describe(const TermRun& run);
QUORATE_API const char* describe(EntryKind kind);

}  // namespace quorate::raft
