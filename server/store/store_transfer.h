// Copies the content of a store out of a view, and into an empty storage engine. Backups use this
// interface, so they do not depend on the format of the store's records.
//
// Alarms, facts and settings are not copied, because they describe the members of one cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>
#include <absl/functional/function_ref.h>
#include "base/result.h"
#include "server/store/auth.h"
#include "server/store/batch_changes.h"
#include "server/store/leases.h"
#include "server/store/store_hash.h"
#include "server/store/summary_pages.h"
#include "server/store/watch_history.h"

namespace quorate::kv {

struct KeyChange {
  Revision revision;
  bool tombstone = false;
  std::int64_t create_revision = 0;  // 0 in a tombstone, like the next two fields
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::string_view key = {};
  std::string_view value = {};  // empty if the change was read without its value
  std::size_t value_size = 0;

  // Returns whether this is the mark that `--bump-revision` leaves at the raised revision. Clients
  // cannot read it. The store keeps the newest one only because it counts in etcd's HashKV.
  [[nodiscard]] bool is_bump_mark() const { return key.empty() && !tombstone; }
};

// The content of a store apart from its changes.
struct StoreMetadata {
  std::int64_t compacted = kNeverCompacted;
  std::map<std::int64_t, LeaseTerms> leases;
  Auth::Rules auth;
};
Result<StoreMetadata> read_metadata(const StoreView& view);

enum class Values : std::uint8_t { kOmitted, kIncluded };

// Reads the changes of a view in the order of their revisions, in small steps. It leaves out the
// changes that a compaction has made obsolete, so all members read the same.
class ChangeScanner {
 public:
  // The change is valid during the call.
  using Visit = absl::FunctionRef<void(const KeyChange& change)>;

  explicit ChangeScanner(StoreView view) : view_(std::move(view)) {}

  // Visits about `step_bytes` of the view's changes. Returns false at the end of the view. The next
  // call then begins again at the first change.
  Result<bool> step(Values values, Visit visit);

 private:
  enum class Phase : std::uint8_t { kNew, kFindingObsolete, kVisiting };
  Result<void> begin();
  Result<bool> read(std::int64_t last, absl::FunctionRef<void(const StoredChange&)> visit);
  void note_obsolete(const StoredChange& stored);
  [[nodiscard]] bool is_obsolete(const StoredChange& stored) const;

  StoreView view_;
  Phase phase_ = Phase::kNew;
  Revision next_;
  std::int64_t bump_mark_ = 0;  // its revision, or 0
  bool visited_bump_mark_ = false;
  // The obsolete changes that the cleaner may not have removed yet.
  absl::flat_hash_set<std::pair<std::int64_t, std::uint32_t>> replaced_;
  // The revision that note_obsolete() has reached, and the last change of each key in it.
  std::int64_t noted_main_ = 0;
  absl::flat_hash_map<KeyDigest, std::uint32_t> noted_subs_;
};

struct ImportedStore {
  std::int64_t revision = kFirstRevision;
  std::uint64_t hash = 0;  // of all records that were written
};

// Fills an engine, which a Store can then open. It needs about 50 bytes of memory for each key.
class StoreImporter {
 public:
  // Requires: the engine is open and empty.
  explicit StoreImporter(StorageEngine& engine) : engine_(engine) {}

  // Requires: the change has its value, and is newer than all earlier ones.
  Result<void> add(const KeyChange& change);
  // Returns the revision of the last change.
  [[nodiscard]] std::int64_t revision() const { return last_.main; }
  // Writes the remaining records. Requires: this is the last call.
  Result<ImportedStore> finish(const StoreMetadata& metadata);

 private:
  void put_number(std::string_view key, std::int64_t number);
  Result<void> write();

  StorageEngine& engine_;
  BatchChanges pending_;
  SummaryPages pages_;
  std::size_t pending_bytes_ = 0;
  Revision last_{kFirstRevision, 0};
  std::int64_t clean_up_to_ = INT64_MAX;  // no change up to this revision replaces or deletes a key
  std::int64_t revision_ = kFirstRevision;  // of the last change that is no bump mark
  std::uint64_t hash_ = 0;
  absl::flat_hash_map<KeyDigest, Revision> newest_puts_;  // of the keys that exist
};

}  // namespace quorate::kv
