// BurstFinder: finds the moments at which a cluster has lost many keys.
//
// A busy cluster deletes keys all the time, but creates as many. So a burst is measured by its
// loss, which is the number of deletions minus the number of creations. It begins with a deletion,
// and ends where its loss is highest.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/store/store_transfer.h"
#include "server/tools/continuous_backup/moment.h"

namespace quorate::backup {

struct Burst {
  std::int64_t first_revision = 0;
  std::int64_t last_revision = 0;
  Time from;
  Time to;
  std::int64_t deletions = 0;
  std::string common_prefix;
  // The deletions by the first two parts of the key, such as `/registry/pods/`.
  std::map<std::string, std::int64_t> folders;
};

class BurstFinder {
 public:
  explicit BurstFinder(std::int64_t min_loss) : min_loss_(min_loss) {}

  void add(const kv::KeyChange& change, Time time);
  // Ends the current burst, and returns the bursts since the last call.
  std::vector<Burst> finish();

 private:
  void end_burst();

  const std::int64_t min_loss_;
  std::vector<Burst> found_;
  Burst burst_;
  std::int64_t loss_ = 0;
  std::int64_t highest_loss_ = 0;
  std::vector<std::string> later_keys_;  // that were deleted since the loss was highest
};

}  // namespace quorate::backup
