// Finds the Kubernetes objects whose deletion has begun, but waits for a finalizer. An undo can't
// cancel such a deletion, and may complete it by restoring the controller that owns the finalizer.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/tools/backup/connection.h"
#include "server/tools/backup/replay.h"

namespace quorate::backup {

inline constexpr std::string_view kPendingDeletionAdvice =
    "First set the reclaim policy of the affected volumes to Retain, or their data may be "
    "destroyed. Then follow \"Objects are still Terminating\" in the undo guide.";

struct PendingDeletions {
  std::vector<std::string> marked;     // for deletion
  std::vector<std::string> encrypted;  // so possibly marked
};

// Searches the live objects below these roots that were written after the revision `since`, or
// differ from `state`. An object that has been stuck for longer has nothing to do with the mistake.
// Ends the command after an error.
PendingDeletions find_pending_deletions(Connection& connection, const std::set<std::string>& roots,
                                        const Replay& state, std::int64_t since);

}  // namespace quorate::backup
