// KeyIndex: maps each key to the revisions of its changes. The index is in memory.
//
// It contains everything about a key except its value and the leases of old revisions. So counting
// keys, filtering them and sorting them by anything but the value needs no disk access.
//
// Each key is in two containers: a B-tree for ranges, and a hash table for single keys. The hash
// table is faster: a search in a tree of 100,000 keys waits for memory 17 times.
//
// Only the applier changes the index, and it holds lock() meanwhile. Other threads read the index
// in short steps, each with this lock. The applier itself reads without the lock.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_set.h>
#include <absl/functional/function_ref.h>
#include <absl/hash/hash.h>
#include "server/store/key_value.h"

#include "base/assert.h"
#include "env/mutex.h"

namespace quorate::kv {

// A change of one key, without its value.
struct ChangeInfo {
  std::int64_t main = 0;
  std::int64_t create_revision = 0;
  std::int64_t version = 0;  // 0: a deletion
  std::uint32_t sub = 0;
  std::uint32_t record_size = 0;

  [[nodiscard]] Revision revision() const { return {main, sub}; }
  [[nodiscard]] bool is_tombstone() const { return version == 0; }
};

// A key in memory, with the revisions of its changes that are not yet removed. Its address does not
// change while it is in the index.
//
// Memory limits the number of keys that a server can hold. So a key and its newest change share one
// allocation of 56 bytes plus the key. A second allocation exists only while the key has older
// changes.
class IndexedKey {
 public:
  IndexedKey(const IndexedKey&) = delete;
  IndexedKey& operator=(const IndexedKey&) = delete;

  [[nodiscard]] std::string_view key() const {
    return {reinterpret_cast<const char*>(this) + sizeof(IndexedKey), key_size_};
  }
  // Returns the newest change. Every key in the index has at least one.
  [[nodiscard]] const ChangeInfo& newest() const { return newest_; }
  [[nodiscard]] bool is_live() const { return !newest_.is_tombstone(); }
  // Returns the change that was valid at revision `main`, or null if the key did not exist or the
  // change was removed.
  [[nodiscard]] const ChangeInfo* at(std::int64_t main) const { return before({main + 1, 0}); }
  // Does the same for the moment before the change `next`, which can be within a transaction.
  [[nodiscard]] const ChangeInfo* before(Revision next) const;
  // Returns the newest change up to revision `main`, which may be a deletion. Returns null if there
  // is none.
  [[nodiscard]] const ChangeInfo* newest_until(std::int64_t main) const {
    return newest_before({main + 1, 0});
  }
  [[nodiscard]] std::size_t count_changes_after(std::int64_t main) const;
  // Returns the lease to which the key is attached, or 0.
  [[nodiscard]] std::int64_t lease() const { return lease_; }
  void attach(std::int64_t lease) { lease_ = lease; }
  // Returns an estimate of the memory that the index needs for this key and its changes.
  [[nodiscard]] std::size_t memory() const;

 private:
  friend class KeyIndex;
  friend class KeyIndexBuilder;
  explicit IndexedKey(std::string_view key, const ChangeInfo& first);
  void add(const ChangeInfo& info);
  void remove_before(Revision revision, absl::FunctionRef<void(const ChangeInfo&)> removed);
  [[nodiscard]] const ChangeInfo* newest_before(Revision next) const;

  ChangeInfo newest_;
  std::unique_ptr<std::vector<ChangeInfo>> older_;  // oldest first; null if there are none
  std::int64_t lease_ = 0;
  std::uint32_t key_size_ = 0;  // the bytes of the key follow this object in memory
  std::uint32_t removed_ = 0;   // number of removed changes at the front of `older_`
};

// KeyHashTable: a hash table of keys. It does not own them.
//
// It consists of 64 small tables, because a table that grows must be rehashed. Rehashing a single
// table of ten million keys would delay a put by about a second.
class KeyHashTable {
 public:
  // Returns null if the key is not in the table.
  [[nodiscard]] IndexedKey* find(std::string_view name) const {
    const KeyTable& part = parts_[part_of(Hash{}(name))];
    const auto at = part.find(name);
    return at != part.end() ? *at : nullptr;
  }
  // Adds a key, which must stay at its address until it is removed.
  void add(IndexedKey& key) {
    const bool is_new = parts_[part_of(Hash{}(&key))].insert(&key).second;
    QUORATE_ASSERT(is_new);
  }
  // Prefetches the memory that find() and add() need for this key.
  void prefetch(std::string_view name) const { parts_[part_of(Hash{}(name))].prefetch(name); }
  void remove(const IndexedKey& key) {
    const std::size_t removed = parts_[part_of(Hash{}(&key))].erase(key.key());
    QUORATE_ASSERT(removed == 1);
  }
  // Reserves memory for about `keys` keys.
  void reserve(std::size_t keys) {
    for (KeyTable& part : parts_) {
      part.reserve(keys / parts_.size());
    }
  }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view name) const {
      return absl::Hash<std::string_view>{}(name);
    }
    std::size_t operator()(const IndexedKey* key) const { return (*this)(key->key()); }
  };
  struct Same {
    using is_transparent = void;
    static std::string_view name(const IndexedKey* key) { return key->key(); }
    static std::string_view name(std::string_view name) { return name; }
    bool operator()(const auto& a, const auto& b) const { return name(a) == name(b); }
  };
  using KeyTable = absl::flat_hash_set<IndexedKey*, Hash, Same>;

  // The highest bits of a hash select the part. The table in this part uses the lower bits.
  static constexpr unsigned kPartBits = 6;
  static std::size_t part_of(std::size_t hash) { return hash >> (64U - kPartBits); }

  std::array<KeyTable, std::size_t{1} << kPartBits> parts_;
};

// A lock of the index, or none for a read of the applier. The compiler cannot check this rule.
using IndexLock = std::optional<MutexLock>;

class KeyIndex {
 public:
  KeyIndex() = default;
  KeyIndex(const KeyIndex&) = delete;
  KeyIndex& operator=(const KeyIndex&) = delete;

  // Returns null if the index contains no change of the key.
  [[nodiscard]] IndexedKey* find(std::string_view key) const { return by_name_.find(key); }
  // Adds a change to the key `known`, or to a new key if `known` is null. Returns the key.
  // Requires: the change is newer than all others of the key.
  IndexedKey& add(IndexedKey* known, std::string_view key, const ChangeInfo& info);
  // Removes the key's changes before `revision` and passes each to `removed`, oldest first.
  void remove_before(IndexedKey& key, Revision revision,
                     absl::FunctionRef<void(const ChangeInfo&)> removed);
  // Removes and destroys the key.
  void remove(const IndexedKey& key);
  // Visits the keys of the range in order, including deleted ones, until `visit` returns false.
  // Requires: `visit` does not add or remove keys.
  void scan(KeyRange range, absl::FunctionRef<bool(IndexedKey&)> visit) const;

  [[nodiscard]] std::size_t size() const { return keys_.size(); }
  // Returns the sum of IndexedKey::memory() for all keys.
  [[nodiscard]] std::size_t memory() const { return memory_; }

  // Locks the index. A waiting thread holds `next_in_line_`, so the current owner cannot take the
  // lock again before that thread has had its turn.
  void lock(IndexLock& lock) const {
    const MutexLock waiting{next_in_line_};
    lock.emplace(mutex_);
  }
  [[nodiscard]] IndexLock lock() const {
    const MutexLock waiting{next_in_line_};
    return IndexLock{std::in_place, mutex_};
  }

 private:
  friend class KeyIndexBuilder;
  struct KeyDeleter {
    void operator()(IndexedKey* key) const;
  };
  using Owned = std::unique_ptr<IndexedKey, KeyDeleter>;
  struct ByKey {
    using is_transparent = void;
    static std::string_view key(const Owned& owned) { return owned->key(); }
    static std::string_view key(std::string_view key) { return key; }
    bool operator()(const auto& a, const auto& b) const { return key(a) < key(b); }
  };
  using Keys = absl::btree_set<Owned, ByKey>;

  static Owned make(std::string_view key, const ChangeInfo& first);

  Keys keys_;
  KeyHashTable by_name_;
  std::size_t memory_ = 0;
  mutable Mutex next_in_line_;
  mutable Mutex mutex_;
};

}  // namespace quorate::kv
