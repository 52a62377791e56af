// MemberCondition: the facts about this member that decide which requests it accepts, and what its
// health checks report. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <set>

#include "env/mutex.h"
#include "quorate/types.h"

namespace quorate::server {

// What the entries of this member have been waiting for, if they have waited for several seconds.
enum class LogDelay : std::uint8_t { kNone, kDisk, kQuorum };

class MemberCondition {
 public:
  std::atomic<bool> store_is_full = false;  // the store answers no requests meanwhile
  std::atomic<bool> log_is_full = false;    // this member applies no new commands meanwhile
  std::atomic<bool> is_fenced = false;      // see NodeEvent::Kind::kFenced
  std::atomic<LogDelay> log_delay = LogDelay::kNone;
  std::atomic<std::size_t> member_count = 0;  // 0 while the members are unknown

  [[nodiscard]] bool disk_is_full() const { return store_is_full || log_is_full; }

  // Records Traffic::log_keeps_timing_out for a peer.
  void set_log_connection_failing(NodeId peer, bool is_failing) {
    const MutexLock lock{mutex_};
    if (is_failing) {
      failing_log_connections_.insert(peer);
    } else {
      failing_log_connections_.erase(peer);
    }
  }
  [[nodiscard]] bool is_log_connection_failing(NodeId peer) const {
    const MutexLock lock{mutex_};
    return failing_log_connections_.contains(peer);
  }

 private:
  mutable Mutex mutex_;
  std::set<NodeId> failing_log_connections_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::server
