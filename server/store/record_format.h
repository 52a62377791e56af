// The format of all data in the storage engine. docs/internals/store.md shows an example in bytes.
//
// The first letter of a key is its type. Changes are stored under their revision. So they are
// written in order, and a scan returns the history.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "server/store/key_value.h"

namespace quorate::kv {

// The version of this format.
inline constexpr std::string_view kStoreFormat = "5";

// The first letters of the keys, and the keys that exist only once.
inline constexpr char kChangeSpace = 'r';  // revision -> change
inline constexpr char kPageSpace = 's';    // revision -> page of summaries
inline constexpr char kLeaseSpace = 'l';   // lease id -> granted and remaining TTL
inline constexpr char kUserSpace = 'u';    // name -> user
inline constexpr char kRoleSpace = 'o';    // name -> role
inline constexpr char kAlarmSpace = 'a';   // member and kind -> `automatic` or empty
inline constexpr char kFactSpace = 'f';    // name -> value
inline constexpr std::string_view kPositionKey = "!position";    // applied index and configuration
inline constexpr std::string_view kProgressKey = "!progress";    // see store_progress.h
inline constexpr std::string_view kCopiedKey = "!copied";        // see Store::copied_at()
inline constexpr std::string_view kDisputedKey = "!disputed";    // see Store::disputed_at()
inline constexpr std::string_view kFormatKey = "!format";        // version of this format
inline constexpr std::string_view kCompactedKey = "!compacted";  // compacted revision
inline constexpr std::string_view kCleanedKey = "!cleaned";      // progress of the cleaner
inline constexpr std::string_view kKeyCountKey = "!keys";        // approximate size of the index
inline constexpr std::string_view kSettingsKey = "!settings";    // cluster version, quota
inline constexpr std::string_view kAuthKey = "!auth";            // enabled, auth revision
inline constexpr std::string_view kSlicesKey = "!slices";        // see Store::write_slice()
inline constexpr std::string_view kBumpMarkKey = "!bump";        // see store_transfer.h

static_assert(kPageSpace == kChangeSpace + 1, "scans of the other records skip both as one range");

// Returns the key of a change: `r`, then main revision and sub-revision in big-endian order. So the
// keys sort like the revisions.
std::string change_key(Revision revision);
// Returns the key of the page whose last summary has this revision (summary_pages.h).
std::string page_key(Revision last);

// A change of a key. The strings refer to the record.
struct Change {
  bool tombstone = false;
  // The change that this one replaced. `main` is 0 if the key did not exist.
  Revision previous;
  std::int64_t create_revision = 0;  // 0 in a tombstone, like the next two fields
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::string_view key;
  std::string_view value;
};

// Returns the record of a change in a single allocation, which key-value pairs can share.
Bytes encode_change(const Change& change);
// Returns kCorrupt if the record is invalid.
Result<Change> decode_change(std::string_view record);

// A change with its revision, which is not in the record, but in the record's key.
struct StoredChange {
  Revision revision;
  Change change;
};
// Returns kCorrupt if key or record are invalid.
Result<StoredChange> decode_stored_change(std::string_view key, std::string_view record);
// Returns the key-value pair of a record. It shares the memory of the record. Requires: `change` is
// the decoded record.
KeyValue key_value_of(const Bytes& record, const Change& change, Revision revision);

// Returns the number of bytes for which a change counts in the quota: its record and its key in the
// storage engine.
std::uint64_t cost_of(std::size_t record_size);

}  // namespace quorate::kv
