// A snapshot in a backup has the name `snapshot-<revision>-<time>.db.zst`. It is a header, which
// zstd skips, and an ordinary snapshot of etcd in zstd frames. So `zstd -d` can unpack it.
//
// In the first snapshot and after a gap, the revision in the name is the oldest one of which the
// snapshot has the state. The snapshot then also contains later revisions, but a replay reads these
// from the files of changes.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/files.h"
#include "server/etcd_snapshot/progress.h"
#include "server/proto/recording.pb.h"
#include "server/tools/backup/moment.h"

namespace quorate::backup {

struct SnapshotFile {
  std::string path;
  std::int64_t revision = 0;
  Time time;
  std::uint64_t bytes = 0;
};

// A private file that is written from its start to its end. The destructor deletes it, unless it
// was published.
class TemporaryFile {
 public:
  // Replaces the file if an interrupted program has left it.
  static Result<std::unique_ptr<TemporaryFile>> create(env::Files& files, std::string path);
  // Removes the name at once, so that not even a killed program leaves the file.
  static Result<std::unique_ptr<TemporaryFile>> create_unnamed(env::Files& files, std::string path);
  ~TemporaryFile();
  TemporaryFile(const TemporaryFile&) = delete;
  TemporaryFile& operator=(const TemporaryFile&) = delete;

  Result<void> append(std::string_view bytes);
  [[nodiscard]] Result<std::string> read(std::uint64_t offset, std::size_t size) const;
  // Syncs the file, and renames it.
  Result<void> publish(const std::string& path);
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] env::File& file() const { return *file_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  TemporaryFile(env::Files& files, std::string path, std::unique_ptr<env::File> file)
      : files_(files), path_(std::move(path)), file_(std::move(file)) {}

  env::Files& files_;
  std::string path_;  // empty after publish(), and if the file has no name
  std::unique_ptr<env::File> file_;
  std::uint64_t bytes_ = 0;
};

std::string snapshot_name(const recordingpb::SnapshotHeader& header);
// Returns the file that the name describes, or nullopt if it is no snapshot.
std::optional<SnapshotFile> parse_snapshot_name(const std::string& folder, std::string_view name);

// Writes the header and the compressed content of `from`. Fails if `cancelled` becomes true.
Result<void> compress_snapshot(const recordingpb::SnapshotHeader& header, env::File& from,
                               TemporaryFile& to, const std::atomic<bool>& cancelled);
Result<recordingpb::SnapshotHeader> read_snapshot_header(env::Files& files,
                                                         const SnapshotFile& snapshot);
// Writes the uncompressed snapshot to `to`, and returns the header. Only checks it if `to` is null.
Result<recordingpb::SnapshotHeader> expand_snapshot(env::Files& files, const SnapshotFile& snapshot,
                                                    TemporaryFile* to,
                                                    const server::OnProgress& progress);
// Returns the error for a damaged snapshot, with the remedy.
Error damaged(const SnapshotFile& snapshot, std::string_view reason);

}  // namespace quorate::backup
