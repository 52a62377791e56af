// SnapshotReader: reads a snapshot of etcd 3.4 to 3.7 or of Quorate, or etcd's file
// `member/snap/db`. It refuses records that the store cannot represent. Errors name the file.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "env/files.h"
#include "server/etcd_snapshot/bolt_reader.h"
#include "server/etcd_snapshot/etcd_records.h"
#include "server/etcd_snapshot/progress.h"
#include "server/store/store_transfer.h"

namespace quorate::server {

// How the SHA-256 at the end of a file is checked. `member/snap/db` has none.
enum class DigestCheck : std::uint8_t { kRequired, kIfPresent, kSkipped };

// The output of `etcdutl snapshot status`, in the version of etcd that wrote the file.
struct SnapshotStatus {
  std::uint32_t hash = 0;        // of all buckets
  std::int64_t revision = 0;     // of the last record
  std::uint64_t total_keys = 0;  // that exist at this revision
  std::uint64_t total_size = 0;  // in bytes
  std::string version = {};      // empty before etcd 3.6
};

class SnapshotReader {
 public:
  // Reads the whole file once, checks its SHA-256, and loads everything except for the keys.
  static Result<SnapshotReader> open(env::Files& files, const std::string& path, DigestCheck check,
                                     OnProgress progress = {});

  [[nodiscard]] const kv::StoreMetadata& metadata() const { return metadata_; }
  [[nodiscard]] bool has_digest() const { return has_digest_; }
  // Visits the records of the bucket `key` in order. `step` names this pass in the progress.
  Result<void> scan(std::string_view step, VisitRecord visit) const;
  // Checks all records, and returns the status.
  Result<SnapshotStatus> status() const;
  // Copies the content into an empty engine. If `bump` is positive, raises the revision by it, and
  // marks the new revision as compacted.
  Result<kv::ImportedStore> import_into(kv::StorageEngine& engine, std::int64_t bump = 0) const;

 private:
  SnapshotReader(BoltReader bolt, OnProgress progress)
      : bolt_(std::move(bolt)), progress_(std::move(progress)) {}
  Result<void> read_through(std::uint64_t bytes, bool checks_digest) const;
  void advance(std::string_view step, std::uint64_t& done, std::uint64_t bytes) const;

  BoltReader bolt_;
  OnProgress progress_;
  bool has_digest_ = false;
  std::string version_;
  kv::StoreMetadata metadata_;
};

}  // namespace quorate::server
