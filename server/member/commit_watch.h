// CommitWatch: notices entries that have waited for seconds to be committed and durable on this
// member. Reads do not reveal this, because they only need heartbeats.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>

#include "base/time.h"
#include "quorate/raft/status.h"
#include "server/cluster/member_condition.h"

namespace quorate::server {

class CommitWatch {
 public:
  // The member checks once a second, so it notices every entry that has waited for five seconds.
  static constexpr Duration kTimeout = std::chrono::seconds{4};

  // Records the end of the log, and returns what the entries of earlier calls still wait for.
  // Without a leader, only the disk counts.
  LogDelay check(const raft::BasicStatus& at, Instant now) {
    const Index done = at.leader == kNoNode ? at.stable : std::min(at.committed, at.stable);
    if (ends_.empty() || ends_.back().last != at.last.index) {
      ends_.push_back({at.last.index, now});
    }
    std::erase_if(ends_, [&](const End& end) { return std::min(end.last, at.last.index) <= done; });
    if (ends_.empty() || now < ends_.front().seen + kTimeout) {
      return LogDelay::kNone;
    }
    return at.stable < std::min(ends_.front().last, at.last.index) ? LogDelay::kDisk
                                                                   : LogDelay::kQuorum;
  }

 private:
  struct End {
    Index last;
    Instant seen;
  };
  std::deque<End> ends_;  // the ends of the log that are not done yet, the oldest first
};

}  // namespace quorate::server
