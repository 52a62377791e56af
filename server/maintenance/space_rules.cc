#include "server/maintenance/space_rules.h"

#include <algorithm>
#include <bit>
#include <chrono>

namespace quorate::server {
namespace {

constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20U;
constexpr Duration kReclaimPause = std::chrono::seconds{10};
constexpr int kMaxReclaimRepetitions = 10;
// A store is busy if it receives this many bytes within kBusyInterval.
constexpr std::uint64_t kBusyBytes = 16 * kMebibyte;
constexpr Duration kBusyInterval = std::chrono::minutes{1};
constexpr std::uint64_t kLargeStoreBytes = 256 * kMebibyte;

std::uint64_t excess(std::uint64_t value, std::uint64_t over) {
  return value - std::min(value, over);
}

}  // namespace

std::uint64_t snapshot_interval_for(std::uint64_t free) {
  return std::clamp(std::bit_floor(free / 64), 4 * kMebibyte, 64 * kMebibyte);
}

std::uint64_t log_bytes_for(std::uint64_t free, std::uint64_t memory) {
  return std::clamp(std::bit_floor(std::min(free / 8, memory / 4)), 32 * kMebibyte,
                    1024 * kMebibyte);
}

std::uint64_t disk_limit(const DiskSpace& disk, std::uint64_t used) {
  return std::max<std::uint64_t>(excess(disk.free + used, disk.reserve) / 2, 1);
}

bool is_nearly_full(std::uint64_t limit, std::uint64_t used) { return used > limit / 5 * 4; }

bool has_room_again(std::uint64_t limit, std::uint64_t used) {
  return excess(limit, used) >= std::max(limit / 10, 4 * kMebibyte);
}

bool is_quota_outdated(std::uint64_t quota, std::uint64_t limit, std::uint64_t used) {
  const std::uint64_t less_room = excess(std::min(quota, limit), used);
  const std::uint64_t more_room = excess(std::max(quota, limit), used);
  return quota == 0 || more_room - less_room > less_room / 4 + kMebibyte;
}

std::uint64_t index_limit(std::uint64_t share, std::uint64_t memory, std::uint64_t growth,
                          bool is_full) {
  const std::uint64_t room = excess(share, memory);
  return is_full && room < share / 10 ? growth : growth + std::min(room, UINT64_MAX - growth);
}

bool is_index_quota_outdated(std::uint64_t quota, std::uint64_t limit, std::uint64_t growth) {
  const std::uint64_t less_room = excess(std::min(quota, limit), growth);
  const std::uint64_t more_room = excess(std::max(quota, limit), growth);
  return more_room - less_room > less_room / 4;
}

void ReclaimSchedule::measure_writes(Instant now, const StoreSizes& sizes) {
  if (now >= measured_at_ + kBusyInterval) {
    const std::uint64_t written = sizes.used + sizes.freed;
    is_busy_ = excess(written, written_) >= kBusyBytes;
    written_ = written;
    measured_at_ = now;
  }
}

bool ReclaimSchedule::begin_if_due(Instant now, const StoreSizes& sizes, const DiskSpace& disk) {
  measure_writes(now, sizes);
  if (sizes.freed < reclaimed_) {  // a snapshot has replaced the store
    reclaimed_ = 0;
  }
  if (now < last_ + kReclaimPause) {
    return false;
  }
  // A rewrite copies all remaining data, so it must free a fair part of this size.
  const std::uint64_t worthwhile = std::max(sizes.used / 4, rewrite_bytes_);
  const bool is_urgent = is_nearly_full(disk_limit(disk, sizes.used), sizes.used);
  // While writes continue, RocksDB returns the space by itself, and copies much less for this.
  if (is_busy_ && sizes.used >= kLargeStoreBytes && !is_urgent) {
    return false;
  }
  if (sizes.freed - reclaimed_ >= (is_urgent ? worthwhile / 8 : worthwhile)) {
    repetitions_ = 0;
  } else if (excess(sizes.files, sizes.used) >= worthwhile &&
             repetitions_ < kMaxReclaimRepetitions &&
             now >= last_ + kReclaimPause * (1 << repetitions_)) {
    // The member has restarted before a rewrite, or a reader such as a backup has kept the old data
    // during the last one. The repetitions end, because the files may be large for another reason.
    ++repetitions_;
  } else {
    return false;
  }
  reclaimed_ = sizes.freed;
  last_ = now;
  return true;
}

}  // namespace quorate::server
