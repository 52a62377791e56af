// SpaceMonitor: lets the quota follow the disks, and returns the space of compacted revisions.
//
//     each member:  free space -> its limit      (or --quota-backend-bytes)
//     the leader:   the highest limit that a majority of the voters has
//                   -> commands that set the quota, and raise or end NOSPACE
//     each store:   refuses the puts that would exceed the quota
//
// The store never looks at a disk, so all members refuse the same puts. It checks each put, so a
// fast client cannot exceed the quota between two measurements. A member with a lower limit does
// not stop the others. It continues until its disk is really full, and then waits for room.
//
// The monitor also warns before the index outgrows its share of the memory budget. It refuses no
// write for this reason, because the members may have different budgets.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "env/executor.h"
#include "server/cluster/backend.h"
#include "server/maintenance/compaction.h"
#include "server/maintenance/space_rules.h"

namespace quorate::server {

// The logical size up to which a member lets the store grow.
struct SpaceLimit {
  std::uint64_t bytes = 0;  // 0: no limit
  bool follows_disk = false;
};

class SpaceMonitor {
 public:
  struct SpaceSettings {
    std::optional<std::uint64_t> fixed_quota;  // nullopt: the limit follows the disk
    // Called when the disk becomes nearly full, and when it has enough room again.
    std::function<void(bool is_low, const DiskSpace&)> on_low_space = [](bool, const DiskSpace&) {};
    std::uint64_t index_share = UINT64_MAX;
    // Called when the index nears its share, and when it has shrunk again.
    std::function<void(bool is_low, std::uint64_t index_bytes)> on_low_memory = nullptr;
  };

  // Requires: `loop`, `backend` and `defragmenter` outlive this object.
  SpaceMonitor(env::Executor& loop, Backend& backend, Defragmenter& defragmenter,
               SpaceSettings settings);

  // Starts to answer the leader. Requires: the backend is ready. Thread-safe.
  void start();
  // Acts on a new measurement. Requires: called on the event loop, about once a second.
  void check(const DiskSpace& disk, const Status& raft_status);

 private:
  struct StoredSpace {
    StoreSizes sizes;
    std::uint64_t quota = 0;
    bool has_alarm = false;
    std::vector<kv::Alarm> automatic_alarms;  // the NOSPACE alarms that servers have raised
    bool is_clean = false;                    // all compacted changes are removed
    std::uint64_t index_memory = 0;
  };
  struct ReportedLimit {
    Instant time;
    SpaceLimit limit;
  };
  struct VoterLimit {
    NodeId voter;
    SpaceLimit limit;
  };
  enum class Reclaim : std::uint8_t { kIdle, kRunning, kNeedsSnapshot };

  static StoredSpace read_space(const kv::Store& store);
  void update_own_limit(const DiskSpace& disk, std::uint64_t used);
  void check_memory(std::uint64_t index_bytes);
  void reclaim(const DiskSpace& disk, const StoredSpace& stored);
  void replace_snapshot();
  // ---- Only on the leader
  void request_limits(const Status& raft_status);
  [[nodiscard]] VoterLimit majority_limit(const SpaceLimit& assumed) const;
  void enforce_majority_limit(const StoredSpace& stored);
  void propose(const kv::Request& request);

  env::Executor& loop_;
  Backend& backend_;
  Defragmenter& defragmenter_;
  const SpaceSettings settings_;
  std::optional<SpaceLimit> own_limit_;
  Configuration configuration_;  // has no voters unless this member leads
  std::map<NodeId, ReportedLimit> reports_;
  ReclaimSchedule schedule_{defragmenter_.limits()};
  Reclaim reclaim_ = Reclaim::kIdle;
  bool is_rewrite_due_ = false;
  std::uint64_t snapshot_files_ = 0;  // StoreSizes::files when reclaim() last tried to make room
  Instant old_files_until_ = Instant::min();  // files from before a rewrite may exist until then
  bool was_rewriting_ = false;                // at the latest check
  bool is_low_ = false;
  bool is_memory_low_ = false;
  bool is_reading_ = false;
  int pending_proposals_ = 0;
};

}  // namespace quorate::server
