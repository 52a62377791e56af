// Keyspace: all keys at all revisions that are not compacted. range_read.h reads it,
// command_execution.h changes it, and compaction_cleanup.h removes obsolete changes.
//
// A compaction takes effect immediately: older revisions become unreadable, although their records
// still exist. The compacted revision itself stays readable.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/result.h"
#include "server/store/batch_changes.h"
#include "server/store/key_index.h"
#include "server/store/key_index_builder.h"
#include "server/store/key_value.h"
#include "server/store/leases.h"
#include "server/store/record_format.h"
#include "server/store/refusal.h"
#include "server/store/storage_engine.h"
#include "server/store/store_limits.h"
#include "server/store/summary_pages.h"

namespace quorate::kv {

// Estimates of memory in the index. The quota of the index counts them, so a change needs a new
// version of commands.
inline constexpr std::uint64_t kKeyMemory = 100;      // without the bytes of the key
inline constexpr std::uint64_t kRevisionMemory = 64;  // a further change of a key, or its deletion
inline constexpr std::uint64_t kLeaseMemory = 256;

// QuotaUsage: counts the logical bytes of the store, which the quota limits.
//
// It counts only the changes that readers can still see. So all members have the same count after a
// compaction, although each removes the obsolete changes at its own pace. For this purpose, the
// class remembers how many bytes each revision after the last compaction made obsolete.
class QuotaUsage {
 public:
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t freed_bytes() const { return subtracted_; }
  [[nodiscard]] std::size_t memory() const { return obsolete_.size() * sizeof(Obsolete); }

  // Counts a put of `cost` bytes at revision `main`. `replaced` is the size in bytes of the change
  // that it replaced, or 0 if the key did not exist.
  void put(std::int64_t main, std::uint64_t cost, std::uint64_t replaced);
  // Counts a deletion. Its record of `cost` bytes counts until a later revision is compacted.
  void tombstone(std::int64_t main, std::uint64_t cost, std::uint64_t replaced);
  // Counts a put of a key that was deleted in the same revision. The deletion no longer counts.
  void put_after_deletion(std::int64_t main, std::uint64_t cost, std::uint64_t tombstone);
  // Subtracts all bytes that became obsolete up to revision `main`.
  void compact(std::int64_t main);
  // Frees the memory for the revisions before `main`. Requires: they are compacted.
  void forget(std::int64_t main);
  // Reverts put() for a change that has replaced nothing.
  void revert_put(std::uint64_t cost) { bytes_ -= cost; }

 private:
  // Sums of the bytes that all revisions up to `main` made obsolete.
  struct Obsolete {
    std::int64_t main = 0;
    std::uint64_t replaced = 0;
    std::uint64_t tombstones = 0;
  };
  Obsolete& at(std::int64_t main);

  std::uint64_t bytes_ = 0;
  std::uint64_t subtracted_ = 0;  // the part of the sums that is already subtracted from `bytes_`
  std::deque<Obsolete> obsolete_;
};

// Counts the operations since this member started.
struct Tally {
  std::uint64_t ranges = 0;
  std::uint64_t puts = 0;
  std::uint64_t deletes = 0;  // delete requests, not deleted keys
  std::uint64_t txns = 0;
  std::uint64_t cleaned = 0;  // obsolete changes that the cleaner removed
  // An estimate of the bytes that changes and responses have occupied until the end of their batch.
  std::uint64_t batch_memory = 0;
};

// While a pin exists, its index exists, and the cleaner keeps all changes that readers can see at
// the revision `compacted` or later.
struct IndexPin {
  std::shared_ptr<const KeyIndex> index;
  std::int64_t compacted = kNeverCompacted;
};

class Keyspace {
 public:
  Keyspace(StorageEngine& engine, BatchChanges& pending, const StoreLimits& limits)
      : engine_(engine), pending_(pending), limits_(limits) {}

  // Builds the index from the summaries, and attaches keys to leases. Requires: the leases are
  // loaded.
  Result<void> load(Leases& leases);

  // Returns the revision of the newest change.
  [[nodiscard]] std::int64_t revision() const { return revision_; }
  [[nodiscard]] std::int64_t compacted() const { return compacted_; }
  // Returns the progress of the cleaner: all obsolete changes before this revision are removed.
  [[nodiscard]] Revision cleaned() const { return cleaned_; }
  // Returns the compacted revision up to which the cleaner may work. It is that of an earlier
  // compaction while readers from that time exist.
  [[nodiscard]] std::int64_t cleanable() const { return pins_.front()->compacted; }
  // Returns true if the cleaner has nothing to do until cleanable() rises.
  [[nodiscard]] bool is_clean() const { return cleaned_.main >= cleanable() && cleaned_.sub == 0; }
  // Returns the number of keys that exist at the current revision.
  [[nodiscard]] std::size_t live_keys() const { return live_keys_; }
  // Returns the number of logical bytes, which the quota limits.
  [[nodiscard]] std::uint64_t bytes() const { return usage_.bytes(); }
  // Returns the logical bytes that compactions have freed since load(). It is not replicated.
  [[nodiscard]] std::uint64_t freed_bytes() const { return usage_.freed_bytes(); }
  // Returns an estimate of the memory for the keys and their history.
  [[nodiscard]] std::size_t memory() const { return index_->memory() + usage_.memory(); }
  // Returns an estimate of the memory that all puts and lease grants so far have added. Unlike
  // memory(), it never falls and is equal on all members, so that a quota can limit it.
  [[nodiscard]] std::uint64_t index_growth() const { return index_growth_; }
  [[nodiscard]] const KeyIndex& index() const { return *index_; }
  // Returns a pin, with which another thread can read the revisions that are readable now.
  [[nodiscard]] std::shared_ptr<const IndexPin> pin() const { return pins_.back(); }
  [[nodiscard]] const Tally& tally() const { return tally_; }
  [[nodiscard]] const StoreLimits& limits() const { return limits_; }

  // Returns kCompacted or kFutureRevision if the revision cannot be read. 0 or less means the
  // current revision.
  [[nodiscard]] StoreRefusal check_readable(std::int64_t revision) const;
  // Returns the record of a change. Fails if the storage engine does not contain it. Requires: the
  // index contains the change.
  [[nodiscard]] Result<Bytes> record(Revision revision) const;
  // Does the same, but returns nullopt instead of failing or waiting for the disk.
  [[nodiscard]] std::optional<Bytes> cached_record(Revision revision) const;
  // Returns the key-value pair that the put with this revision has stored.
  [[nodiscard]] Result<KeyValue> pair(Revision revision) const;
  // Does the same, but returns nullopt instead of failing or waiting for the disk.
  [[nodiscard]] std::optional<KeyValue> cached_pair(Revision revision) const;

  StoreRefusal compact(std::int64_t revision);

  // ---- For OperationExecutor and the cleaner

  // Adds a change to the key `known`, or to a new key if `known` is null. Returns the key.
  // Requires: `revision` is newer than all others.
  IndexedKey& change(IndexedKey* known, Revision revision, const Change& change, Bytes record);
  void advance(std::int64_t revision) { revision_ = revision; }
  std::uint64_t& index_growth() { return index_growth_; }
  KeyIndex& index() { return *index_; }
  Tally& tally() { return tally_; }
  // Raises cleanable() as far as the readers allow.
  void drop_unused_pins();
  void set_cleaned(Revision revision) {
    cleaned_ = revision;
    usage_.forget(revision.main);
  }
  SummaryPages& pages() { return pages_; }

 private:
  void load_change(KeyIndexBuilder& builder, const Summary& summary);
  void count(const ChangeInfo& info, const ChangeInfo* before);

  StorageEngine& engine_;
  BatchChanges& pending_;
  const StoreLimits limits_;
  std::shared_ptr<KeyIndex> index_ = std::make_shared<KeyIndex>();
  // One pin for each compaction from cleanable() on.
  std::deque<std::shared_ptr<const IndexPin>> pins_{std::make_shared<IndexPin>(IndexPin{index_})};
  QuotaUsage usage_;
  std::size_t live_keys_ = 0;
  std::uint64_t index_growth_ = 0;
  Tally tally_;
  SummaryPages pages_;
  std::int64_t revision_ = kFirstRevision;
  std::int64_t compacted_ = kNeverCompacted;
  Revision cleaned_;
};

// Returns the record of a change. Fails with kCorrupt if it does not exist.
Result<Bytes> read_record(const EngineReader& engine, Revision revision);
// Does the same for many changes at once. Returns the records in the order of `revisions`.
Result<std::vector<Bytes>> read_records(const EngineReader& engine,
                                        std::span<const Revision> revisions);
// Returns a stored number, or `otherwise` if there is none.
Result<std::int64_t> read_number(const EngineReader& engine, std::string_view key,
                                 std::int64_t otherwise);

}  // namespace quorate::kv
