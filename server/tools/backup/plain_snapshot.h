// PlainSnapshot: a file of `etcdctl snapshot save`, which belongs to no backup folder.
//
// It contains the cluster's history since the last compaction. So it can undo a mistake that was
// made before it was saved. This history has revisions, but no times.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/etcd_snapshot/snapshot_reader.h"
#include "server/tools/backup/backup_commands.h"

namespace quorate::backup {

// Returns whether the command's first argument is a file, and not the folder of a recorder.
bool reads_plain_snapshot(ctl::Context& context);

// The functions end the command after an error.
class PlainSnapshot {
 public:
  // Opens the command's first argument, and refuses the flags that need a recorder.
  explicit PlainSnapshot(ctl::Context& context);

  // Returns the oldest revision of which the file has the state.
  [[nodiscard]] std::int64_t first_revision() const;
  // Refuses a moment that was compacted.
  void check_is_kept(const Moment& moment) const;
  // Visits the changes after a revision, and up to `until`.
  void read_changes(std::int64_t after, const Moment& until,
                    absl::FunctionRef<void(const kv::KeyChange&)> visit) const;
  [[nodiscard]] const std::shared_ptr<const server::SnapshotReader>& reader() const {
    return reader_;
  }

 private:
  std::string path_;
  std::shared_ptr<const server::SnapshotReader> reader_;
};

}  // namespace quorate::backup
