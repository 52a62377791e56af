// Restores a data directory from a snapshot. `quorate serve` can then start with it.
//
// The restored members form a new cluster. Their ids are computed from their URLs, the token and
// the SHA-256 of the snapshot, so all members must be restored from the same file. Each member gets
// a random incarnation, so no peer can mistake it for the member that it was before.
//
// The restored store becomes the Raft snapshot at index 1, and the log begins after it. A member
// that joins later receives this snapshot.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/files.h"
#include "quorate/types.h"
#include "server/store/backup_archive.h"

namespace quorate::server {

// A snapshot file that a client has saved: an archive of the store (server/store/backup_archive.h),
// followed by its SHA-256.
struct SnapshotFile {
  std::string path;
  std::unique_ptr<env::File> file;
  std::uint64_t size = 0;           // of the whole file, in bytes
  std::uint64_t archive_bytes = 0;  // size without the SHA-256
  std::string digest;               // SHA-256 of the archive
};

// Opens a snapshot file, and reads it completely to compute its SHA-256. If `check_digest` is set,
// the file must end with the same SHA-256. The error names the file.
Result<SnapshotFile> open_snapshot(env::Files& files, const std::string& path, bool check_digest);

// Passes all key-value pairs to `each`, in batches. Returns the reader, which is then at the end of
// the archive.
Result<kv::ArchiveReader> read_snapshot(SnapshotFile& snapshot,
                                        const std::function<Result<void>(kv::EngineBatch&)>& each);

// The output of `quorate snapshot status`.
struct SnapshotStatus {
  std::uint32_t hash = 0;  // equal if the stores are equal
  std::int64_t revision = 0;
  std::uint64_t total_keys = 0;  // number of records, including old revisions
  std::uint64_t total_size = 0;  // size of the file in bytes
};
// Reads and checks the whole file.
Result<SnapshotStatus> status_of_snapshot(env::Files& files, const std::string& path);

struct RestoreOptions {
  std::string file;
  std::string data_dir;  // default: `<name>.etcd`
  std::string name = "default";
  std::string initial_cluster;  // default: only this member
  std::string initial_cluster_token = "etcd-cluster";
  std::vector<std::string> initial_advertise_peer_urls{"http://localhost:2380"};
  bool skip_hash_check = false;
  std::int64_t bump_revision = 0;
  bool mark_compacted = false;
};

struct RestoredMember {
  std::string data_dir;
  NodeId member;
  ClusterId cluster;
  std::int64_t revision = 0;
};

// Creates the data directory. It is complete and durable when this function returns. After an
// error, the directory does not exist.
Result<RestoredMember> restore_snapshot(env::Env& env, const RestoreOptions& options);

}  // namespace quorate::server
