#include "server/etcd_snapshot/content_summary.h"

#include <algorithm>

#include <absl/container/flat_hash_map.h>

#include "server/etcd_snapshot/crc32c.h"

namespace quorate::server {
namespace {

// Computes etcd's HashKV in two passes over the records up to a revision.
//
// The hash covers all records after the compacted revision. An older record counts only if it is a
// put that has not been replaced. But if no key exists at all, etcd counts every put that the
// compaction has kept.
class KeyHasher {
 public:
  explicit KeyHasher(std::int64_t compacted) : compacted_(compacted) {}

  [[nodiscard]] bool needs_first_pass() const { return compacted_ > kv::kFirstRevision; }

  void first_pass(const kv::KeyChange& change) {
    KeyState& key = keys_[kv::digest_of_key(change.key)];
    existing_ += static_cast<int>(!change.tombstone) - static_cast<int>(key.exists);
    key.exists = !change.tombstone;
    if (change.revision.main <= compacted_) {
      key.last_compacted = change.revision;
    } else {
      key.changed_later = true;
    }
  }

  void second_pass(const EtcdRecord& record) {
    if (counts(record.change)) {
      hash_ = crc32c(crc32c(hash_, record.key), record.value);
    }
  }

  [[nodiscard]] std::uint32_t hash() const { return hash_; }

 private:
  struct KeyState {
    kv::Revision last_compacted;
    bool changed_later = false;
    bool exists = false;
  };

  bool counts(const kv::KeyChange& change) {
    if (change.revision.main > compacted_) {
      return true;
    }
    const KeyState& key = keys_[kv::digest_of_key(change.key)];
    return !change.tombstone && change.revision == key.last_compacted &&
           (!key.changed_later || existing_ == 0);
  }

  std::int64_t compacted_;
  absl::flat_hash_map<kv::KeyDigest, KeyState> keys_;
  std::int64_t existing_ = 0;
  std::uint32_t hash_ = crc32c(0, kKeyBucket);
};

ContentSummary::Part summarize_bucket(const BucketPairs& pairs) {
  ContentSummary::Part part{.count = pairs.size()};
  for (const auto& [key, value] : pairs) {
    part.hash = crc32c(crc32c(part.hash, key), value);
  }
  return part;
}

ContentSummary summary_of(const kv::StoreMetadata& metadata, std::int64_t revision,
                          std::uint32_t hash) {
  const EtcdBuckets buckets = encode_metadata(metadata);
  return {.revision = revision,
          .compacted = metadata.compacted,
          .hash_kv = hash,
          .leases = summarize_bucket(buckets.at(kLeaseBucket)),
          .users = summarize_bucket(buckets.at(kUsersBucket)),
          .roles = summarize_bucket(buckets.at(kRolesBucket)),
          .auth_enabled = metadata.auth.enabled,
          .auth_revision = metadata.auth.revision};
}

}  // namespace

Result<ContentSummary> summarize(const SnapshotReader& snapshot) {
  const kv::StoreMetadata& metadata = snapshot.metadata();
  KeyHasher hasher{metadata.compacted};
  if (hasher.needs_first_pass()) {
    QUORATE_RETURN_IF_ERROR(snapshot.scan("indexing", [&](const EtcdRecord& record) {
      hasher.first_pass(record.change);
      return Result<void>{};
    }));
  }
  std::int64_t revision = std::max(kv::kFirstRevision, metadata.compacted);
  QUORATE_RETURN_IF_ERROR(snapshot.scan("hashing", [&](const EtcdRecord& record) {
    hasher.second_pass(record);
    revision = std::max(revision, record.change.revision.main);
    return Result<void>{};
  }));
  return summary_of(metadata, revision, hasher.hash());
}

Result<ContentSummary> summarize(const kv::StoreView& view) {
  const auto metadata = kv::read_metadata(view);
  QUORATE_RETURN_IF_ERROR(metadata);
  const auto hash = etcd_hash_kv(view, view.revision);
  QUORATE_RETURN_IF_ERROR(hash);
  return summary_of(*metadata, view.revision, *hash);
}

Result<std::uint32_t> etcd_hash_kv(const kv::StoreView& view, std::int64_t revision,
                                   const std::atomic<bool>& cancelled) {
  QUORATE_ASSERT(revision >= view.compacted && revision <= view.revision);
  kv::ChangeScanner changes{{view.engine, revision, view.compacted, view.step_bytes}};
  const auto scan = [&](kv::Values values, kv::ChangeScanner::Visit visit) -> Result<void> {
    while (!cancelled.load()) {
      const auto more = changes.step(values, visit);
      QUORATE_RETURN_IF_ERROR(more);
      if (!*more) {
        return {};
      }
    }
    return invalid("the calculation of the hash was cancelled");
  };
  KeyHasher hasher{view.compacted};
  if (hasher.needs_first_pass()) {
    QUORATE_RETURN_IF_ERROR(scan(kv::Values::kOmitted,
                                 [&](const kv::KeyChange& change) { hasher.first_pass(change); }));
  }
  EtcdRecordCodec codec;
  QUORATE_RETURN_IF_ERROR(scan(kv::Values::kIncluded, [&](const kv::KeyChange& change) {
    hasher.second_pass(codec.encode(change));
  }));
  return hasher.hash();
}

}  // namespace quorate::server
