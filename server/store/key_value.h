// The small types of the store: revisions, key-value pairs, changes and ranges of keys.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quorate/raft/bytes.h"

namespace quorate::kv {

// Revision: the number of a change in the history of the store.
//
// Every request that changes keys gets the next main revision. The changes of one transaction share
// a main revision and differ in their sub-revision. An empty store is at revision 1, so the first
// change is 2.0.
struct Revision {
  std::int64_t main = 0;
  std::uint32_t sub = 0;

  friend constexpr auto operator<=>(const Revision&, const Revision&) = default;
};

// Returns a text such as `12.0`, for messages.
std::string describe(Revision revision);

// The revision of an empty store.
inline constexpr std::int64_t kFirstRevision = 1;
// The compacted revision of a store that was never compacted. Revision 0 can be compacted, so this
// value is lower.
inline constexpr std::int64_t kNeverCompacted = -1;

// Key and value share the memory of the stored record. So a copy of either keeps the whole record
// in memory.
struct KeyValue {
  Bytes key;
  std::int64_t create_revision = 0;  // of the put that created the key
  std::int64_t mod_revision = 0;     // of the newest change
  std::int64_t version = 0;  // number of puts since the key was created; 0 if it was deleted
  Bytes value;
  std::int64_t lease = 0;  // 0: none

  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

enum class EventKind : std::uint8_t { kPut, kDelete };

// One change of one key. As in etcd, `kv` contains only the key and `mod_revision` if the key was
// deleted.
struct ChangeEvent {
  EventKind kind = EventKind::kPut;
  Revision revision;
  KeyValue kv;
  // The revision of the replaced change, or main = 0 if the key did not exist. `previous` is the
  // replaced pair, if the watch requested it (read_previous() in watch_history.h).
  Revision previous_revision;
  std::optional<KeyValue> previous;

  friend bool operator==(const ChangeEvent&, const ChangeEvent&) = default;
};

// KeyRange: the keys that a request covers, as in etcd. If `end` is empty, the range is the single
// key `first`. If `end` is one zero byte, the range has no upper bound. Otherwise, it ends before
// the key `end`.
struct KeyRange {
  std::string_view first;
  std::string_view end;

  [[nodiscard]] bool is_single() const { return end.empty(); }
  [[nodiscard]] bool is_unbounded() const { return end.size() == 1 && end.front() == '\0'; }
  [[nodiscard]] bool contains(std::string_view key) const {
    if (is_single()) {
      return key == first;
    }
    return key >= first && (is_unbounded() || key < end);
  }
};

}  // namespace quorate::kv
