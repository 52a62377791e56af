// The arithmetic of the quotas: how large the store may become, when a quota changes, and when a
// member rewrites its files (docs/server/disk-space.md). SpaceMonitor acts on the results.
#pragma once

#include <cstdint>

#include "base/time.h"
#include "server/api/settings.h"

namespace quorate::server {

// The disk of a member's store, in bytes.
struct DiskSpace {
  std::uint64_t free = 0;
  std::uint64_t reserve = 0;  // for the growth of the log, and for the store's write buffers
};

// Returns the size of the commands between two snapshots, for a disk with this much free space.
std::uint64_t snapshot_interval_for(std::uint64_t free);

// Returns the budget of the log. It also depends on the memory budget, because the index of a log
// with tiny entries needs half as much memory as the log needs disk space.
std::uint64_t log_bytes_for(std::uint64_t free, std::uint64_t memory);

// Returns the logical size up to which a store of `used` bytes may grow. At this size, the disk
// still has room for the reserve and for a second copy of the store, which a rewrite of the files
// or a received snapshot needs. Never returns 0, because a quota of 0 means no limit.
std::uint64_t disk_limit(const DiskSpace& disk, std::uint64_t used);
// Returns whether the store uses more than 80 % of `limit`.
bool is_nearly_full(std::uint64_t limit, std::uint64_t used);
// Returns whether the store is so far below `limit` that the alarm NOSPACE may end.
bool has_room_again(std::uint64_t limit, std::uint64_t used);
// Returns whether `limit` differs enough from `quota` to replace it. Each change is a write to the
// log, so the tolerance is large while there is much room.
bool is_quota_outdated(std::uint64_t quota, std::uint64_t limit, std::uint64_t used);

// Returns the value of Keyspace::index_growth() at which an index of `memory` bytes fills its
// `share`. A full index first needs a tenth of the share free, so that the alarm does not flap.
std::uint64_t index_limit(std::uint64_t share, std::uint64_t memory, std::uint64_t growth,
                          bool is_full);
// Returns whether `limit` differs enough from the quota of the index to replace it.
bool is_index_quota_outdated(std::uint64_t quota, std::uint64_t limit, std::uint64_t growth);

// The sizes of a member's store, in bytes.
struct StoreSizes {
  std::uint64_t used = 0;   // the logical size
  std::uint64_t freed = 0;  // what compactions have subtracted from `used` since it was loaded
  std::uint64_t files = 0;
};

// Decides when a member rewrites its files to return the space of compacted revisions.
class ReclaimSchedule {
 public:
  explicit ReclaimSchedule(const CleanupLimits& limits = {})
      : rewrite_bytes_(limits.rewrite_bytes) {}

  // Returns true if a rewrite is due, and then assumes that the caller begins it.
  bool begin_if_due(Instant now, const StoreSizes& sizes, const DiskSpace& disk);

 private:
  void measure_writes(Instant now, const StoreSizes& sizes);

  Instant measured_at_ = Instant::min();
  std::uint64_t written_ = 0;  // the used and the freed bytes at `measured_at_`
  bool is_busy_ = true;
  std::uint64_t rewrite_bytes_;
  std::uint64_t reclaimed_ = 0;  // StoreSizes::freed at the last rewrite
  Instant last_ = Instant::min();
  int repetitions_ = 0;  // the rewrites since the last one that a compaction has caused
};

}  // namespace quorate::server
