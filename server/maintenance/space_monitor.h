// SpaceMonitor: lets the quotas follow the disks and the memory of the members, and returns the
// space of compacted revisions.
//
//     each member:  free space -> its limit for the store    (or --quota-backend-bytes)
//                   free memory -> its limit for the index
//     the leader:   the highest limits that a majority of the voters has
//                   -> commands that set the two quotas, and raise or end NOSPACE
//     each store:   refuses the puts that would exceed a quota
//
// The store never looks at a disk or at its memory, so all members refuse the same puts. It checks
// each put, so a fast client cannot exceed a quota between two measurements. A member with lower
// limits does not stop the others. It continues until its disk is full, or until Linux kills it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "env/executor.h"
#include "server/cluster/backend.h"
#include "server/grpc/message_memory.h"
#include "server/maintenance/compaction.h"
#include "server/maintenance/space_rules.h"

namespace quorate::server {

// How far a member lets the store grow.
struct SpaceLimit {
  std::uint64_t bytes = 0;  // the logical size; 0: no limit
  bool follows_disk = false;
  std::uint64_t index_share = UINT64_MAX;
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
    // Learns the size of the index, which limits the largest response.
    std::shared_ptr<rpc::MessageMemory> messages = std::make_shared<rpc::MessageMemory>();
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
    std::uint64_t index_growth = 0;
    kv::IndexQuotaRequest index_quota;

    [[nodiscard]] bool is_index_full() const { return index_growth >= index_quota.growth; }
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
  void observe_index(const StoredSpace& stored);
  void reclaim(const DiskSpace& disk, const StoredSpace& stored);
  void replace_snapshot();
  // ---- Only on the leader
  void request_limits(const Status& raft_status);
  using SizeOfLimit = std::uint64_t (*)(const SpaceLimit&);
  [[nodiscard]] VoterLimit majority_limit(const SpaceLimit& assumed, SizeOfLimit size) const;
  void enforce_majority_limit(const StoredSpace& stored);
  void enforce_majority_index_limit(const StoredSpace& stored);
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
