// DataDirectory: the data directory of a node. It contains the identity of the node, and a lock
// that only one process can have.
//
//     DIR/           mode 0700
//       identity     cluster, node and incarnation as text, with a checksum
//       lock         locked while a process uses the directory
//       log/         segments (wal.h)
//       snapshots/   snapshots (snapshot_store.h)
//
// Only create() makes a new directory. open() must fail if a node has lost its disk (rule 13).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/identity.h"
#include "base/result.h"
#include "env/files.h"
#include "wal/format.h"

namespace quorate::wal {

class DataDirectory {
 public:
  // Creates a directory with an empty log, makes it durable, and locks it. Returns kInvalid if the
  // directory contains other files than those of an interrupted creation. Requires: the parent
  // directory exists, and `identity` has a new random incarnation.
  static Result<DataDirectory> create(env::Files& files, const std::string& path,
                                      const Identity& identity, std::uint32_t segment_bytes);
  // Returns whether create() can succeed: the directory does not exist, is empty, or contains only
  // files of an interrupted creation.
  static bool is_unused(env::Files& files, const std::string& path);
  // Locks an existing directory. Returns kNotFound if it was not created, kInvalid if another
  // process uses it or if it belongs to another node, and kCorrupt if the identity is damaged.
  // After an error, nothing has changed.
  static Result<DataDirectory> open(env::Files& files, const std::string& path, ClusterId cluster,
                                    NodeId node);
  // Returns the identity without locking the directory.
  static Result<Identity> read_identity(env::Files& files, const std::string& path);
  static std::string log_of(const std::string& path) { return env::join(path, "log"); }
  static std::string snapshots_of(const std::string& path) { return env::join(path, "snapshots"); }

  // Syncs the directories. An earlier process may have been killed after it created a file and
  // before it synced the name. A power failure could then delete the file.
  Result<void> sync_names(env::Files& files) const;

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::string log() const { return log_of(path_); }
  [[nodiscard]] std::string snapshots() const { return snapshots_of(path_); }
  [[nodiscard]] const Identity& identity() const { return identity_; }

 private:
  DataDirectory(std::string path, const Identity& identity, std::unique_ptr<env::FileLock> lock)
      : path_(std::move(path)), identity_(identity), lock_(std::move(lock)) {}

  std::string path_;
  Identity identity_;
  std::unique_ptr<env::FileLock> lock_;
};

}  // namespace quorate::wal
