// Replay: rebuilds the state of a cluster from a snapshot and the changes after it.
//
// It keeps the existing keys in memory, but not their values. visit_puts() reads the values in a
// second pass over the files.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "server/etcd_snapshot/snapshot_reader.h"
#include "server/tools/backup/folder.h"

namespace quorate::backup {

// The last put of a key, without the key and the value.
struct KeyState {
  kv::Revision revision;
  std::int64_t create_revision = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::size_t value_size = 0;
  std::uint64_t digest = 0;  // see digest_of()
};

class Replay {
 public:
  using Keys = absl::flat_hash_map<std::string, KeyState>;
  using Snapshot = std::shared_ptr<const server::SnapshotReader>;
  using OnPut = std::function<Result<void>(const kv::KeyChange&)>;

  // Unpacks the snapshot into a file at `scratch_path`, which has no name afterwards.
  static Result<Replay> open(env::Files& files, const SnapshotFile& snapshot,
                             const std::string& scratch_path, server::OnProgress progress);
  // Reads the state of a snapshot that belongs to no backup folder, at a revision or at its end.
  // Requires: the revision is not compacted.
  static Result<Replay> open_plain(env::Files& files, Snapshot snapshot, const Moment& until);

  // Applies the changes up to the moment. Requires: the interval contains the current revision.
  Result<void> advance(const Interval& interval, const Moment& until);
  // Visits the puts at these revisions with their values, the oldest first. Requires: each of them
  // was the state of a key during this replay.
  Result<void> visit_puts(const Interval& interval, std::vector<kv::Revision> revisions,
                          const OnPut& on_put) const;

  [[nodiscard]] const Keys& keys() const { return keys_; }
  [[nodiscard]] const Reached& reached() const { return reached_; }
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  // Returns the leases, users and roles of the snapshot.
  [[nodiscard]] const kv::StoreMetadata& metadata() const { return snapshot_->metadata(); }
  // Returns the TTL of a lease in seconds.
  [[nodiscard]] std::int64_t ttl_of(std::int64_t lease) const;

 private:
  Replay(env::Files& files, Snapshot snapshot, server::OnProgress progress)
      : files_(files), snapshot_(std::move(snapshot)), progress_(std::move(progress)) {}
  Result<void> load_snapshot(std::int64_t until);
  Result<void> apply(const kv::KeyChange& change);

  env::Files& files_;
  Snapshot snapshot_;
  server::OnProgress progress_;
  std::int64_t snapshot_revision_ = kv::kFirstRevision;
  std::uint64_t cluster_id_ = 0;
  Reached reached_;
  Keys keys_;
  absl::flat_hash_map<std::int64_t, std::int64_t> ttls_;
};

// Writes the state as a snapshot of etcd, in which all earlier revisions are compacted. If
// `revision` is above that of the state, the snapshot has this revision, as after etcdutl's
// `--bump-revision --mark-compacted`.
Result<void> write_snapshot(const Replay& replay, const Interval& interval, std::int64_t revision,
                            TemporaryFile& to);

}  // namespace quorate::backup
