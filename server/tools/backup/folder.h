// The folder of a backup, and what can be restored from it.
//
//     FOLDER/history-<time>/   the snapshots and the files of changes of one cluster
//
// A new history begins when the cluster was restored or replaced. The folder has no index. The name
// of each file has its revisions, so an incomplete copy restores up to its first missing file.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "server/tools/backup/changes_file.h"
#include "server/tools/backup/snapshot_file.h"

namespace quorate::backup {

// Consecutive revisions, each of which can be restored. The first one is that of a snapshot.
struct Interval {
  std::vector<SnapshotFile> snapshots;
  std::vector<ChangesFile> changes;
  std::int64_t first_revision = 0;
  std::int64_t last_revision = 0;
  Time from;
  Time to;

  // Returns the newest snapshot that contains no change after the moment, or else the first one.
  [[nodiscard]] const SnapshotFile& snapshot_for(const Moment& moment) const;
  // Returns a position after which all changes from this moment on follow.
  [[nodiscard]] Reached position_before(const Moment& moment) const;
};

struct History {
  std::string name;
  std::string path;
  Time began;
  // All lists are in the order of the revisions. A gap lies between two intervals.
  std::vector<SnapshotFile> snapshots = {};
  std::vector<ChangesFile> changes = {};
  std::vector<Interval> intervals = {};
  std::vector<ChangesFile> unreachable = {};  // a file before them is missing
  std::int64_t highest_revision = 0;          // of all files
};

// Returns a history without files.
History history_at(const std::string& folder, Time began);
// Sorts the files of the history, and computes its other fields.
void find_intervals(History& history);
// Adds a file to the history. This takes constant time if the file continues it.
void add_file(History& history, const ChangesFile& file);

enum class OpenFiles : std::uint8_t { kRead, kIgnored };
// Returns the histories, the oldest first. Ignores files with other names. A recorder may be
// running. The finished files in `known` are not opened again.
Result<std::vector<History>> read_folder(env::Files& files, const std::string& folder,
                                         OpenFiles open_files = OpenFiles::kRead,
                                         const std::vector<History>& known = {});

// Returns the paths that neither a moment from `cutoff` on nor the history's last state needs. If
// they are deleted in this order, a crash leaves no gap.
std::vector<std::string> expired_files(const History& history, Time cutoff);

// An interval and its history.
struct Place {
  const History* history = nullptr;
  const Interval* interval = nullptr;
};
// Returns the intervals that overlap the span from `from` to `to`, the oldest first. If there is
// none, the error names the nearest restorable points. Each moment must select one history.
Result<std::vector<Place>> find_places(const std::vector<History>& histories, const Moment& from,
                                       const Moment& to);

// Like read_changes() for a file, but for all files of the interval.
Result<void> read_changes(env::Files& files, const Interval& interval, const Moment& until,
                          Reached& reached, const ChangeVisitor& visitor,
                          const server::OnProgress& progress);

}  // namespace quorate::backup
