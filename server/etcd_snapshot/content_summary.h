// Hashes by which the content of etcd and of Quorate can be compared. The functions read all keys
// up to twice. Any thread may call them.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/result.h"
#include "server/etcd_snapshot/snapshot_reader.h"
#include "server/store/store_hash.h"

namespace quorate::server {

// The summary of a store is equal to the summary of its snapshot.
struct ContentSummary {
  struct Part {
    std::uint64_t count = 0;
    std::uint32_t hash = 0;
    friend bool operator==(const Part&, const Part&) = default;
  };

  std::int64_t revision = 0;
  std::int64_t compacted = kv::kNeverCompacted;
  std::uint32_t hash_kv = 0;  // the answer to HashKV at `revision`
  Part leases;
  Part users;
  Part roles;
  bool auth_enabled = false;
  std::int64_t auth_revision = 0;

  friend bool operator==(const ContentSummary&, const ContentSummary&) = default;
};

Result<ContentSummary> summarize(const SnapshotReader& snapshot);
Result<ContentSummary> summarize(const kv::StoreView& view);

// Returns the hash that etcd computes for HashKV. Fails if `cancelled` becomes true. Requires: the
// revision is neither compacted nor newer than the view.
Result<std::uint32_t> etcd_hash_kv(const kv::StoreView& view, std::int64_t revision,
                                   const std::atomic<bool>& cancelled = kv::kNeverCancelled);

}  // namespace quorate::server
