// Leases: the granted leases and the keys that are attached to them. This class has no clock. The
// server decides when a lease has expired, and then proposes a command that revokes it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include "base/result.h"
#include "server/store/batch_changes.h"
#include "server/store/command.h"
#include "server/store/key_index.h"
#include "server/store/refusal.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

// The maximum TTL in seconds.
inline constexpr std::int64_t kMaxTtl = 9'000'000'000;

// The bytes for which a lease counts in the quota, as etcd estimates them.
inline constexpr std::uint64_t kLeaseCost = 64;

// Times are in seconds.
struct LeaseTerms {
  std::int64_t granted_ttl = 0;
  std::int64_t remaining_ttl = 0;  // at the last checkpoint; 0: the full TTL
};

// The number of keys that are attached to a lease, and the sum of their lengths.
struct LeaseSize {
  std::uint64_t keys = 0;
  std::uint64_t key_bytes = 0;
};

class Leases {
 public:
  explicit Leases(BatchChanges& pending) : pending_(pending) {}

  Result<void> load(const EngineReader& engine);

  StoreRefusal grant(const LeaseGrantRequest& request);
  // Stores a lease without the checks of grant().
  void add(std::int64_t id, const LeaseTerms& terms);
  // Requires: the lease exists, and no key is attached to it.
  void remove(std::int64_t id);
  // Stores the remaining TTL. Returns false if the lease does not exist.
  bool checkpoint(const LeaseRemaining& remaining);

  // Returns null if the lease does not exist.
  [[nodiscard]] const LeaseTerms* find(std::int64_t id) const;
  [[nodiscard]] std::vector<std::int64_t> all() const;
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  // Returns the bytes for which all leases count in the quota.
  [[nodiscard]] std::uint64_t bytes() const { return leases_.size() * kLeaseCost; }
  // Returns null if the lease has no key, or does not exist.
  [[nodiscard]] const IndexedKey* first_key(std::int64_t id) const;
  // Visits the keys of the lease in order. Requires: `visit` does not change the store.
  void for_each_key(std::int64_t id, absl::FunctionRef<void(std::string_view)> visit) const;
  // Returns zeros if the lease does not exist.
  [[nodiscard]] LeaseSize size_of(std::int64_t id) const;

  // Returns the first refusal of `check` for a key of the lease, or kNone. If `check` accepts the
  // range from the first key to the last one, the time does not depend on the number of keys.
  [[nodiscard]] StoreRefusal check_keys(std::int64_t id,
                                        absl::FunctionRef<StoreRefusal(KeyRange)> check) const;

  // Moves the key from its current lease to the lease `id`. 0 means no lease.
  void attach(IndexedKey& key, std::int64_t id);
  void clear() { leases_.clear(); }

 private:
  struct KeyOrder {
    bool operator()(const IndexedKey* a, const IndexedKey* b) const { return a->key() < b->key(); }
  };
  struct Lease {
    LeaseTerms terms;
    absl::btree_set<const IndexedKey*, KeyOrder> keys;
    std::uint64_t key_bytes = 0;
  };
  void store(std::int64_t id, const LeaseTerms& terms);

  BatchChanges& pending_;
  absl::btree_map<std::int64_t, Lease> leases_;
};

}  // namespace quorate::kv
