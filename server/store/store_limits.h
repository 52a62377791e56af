// StoreLimits: the budgets and thresholds of the store. They are a part of ServiceSettings
// (server/api/settings.h), and no limit here may change the effect of a command.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::kv {

// How much the applier may read for one request, while other commands wait.
struct ReadBudget {
  std::size_t keys = 1000;  // examined in the index
  std::size_t values = 64;
  std::size_t bytes = std::size_t{256} << 10U;
  bool waits_for_disk = false;  // if false, a value that is not cached exceeds the budget
};
inline constexpr ReadBudget kNoBudget{0, 0, 0};
inline constexpr ReadBudget kUnlimitedBudget{SIZE_MAX, SIZE_MAX, SIZE_MAX, true};

// How much another thread reads while it has locked the index once.
struct ReadSlice {
  std::size_t keys = 512;  // examined in the index
  std::size_t pairs = 256;
};

// How many previous values are read for the events of a watch. A small deletion can replace a large
// value, so these values need a limit of their own. It also limits the events of one large revision
// that are in memory together.
struct PreviousBudget {
  std::size_t bytes = std::size_t{16} << 20U;
  std::size_t records_per_read = 32;  // `bytes` is checked between two reads
};

// A page of summaries is full if its summaries or their records have this size. The second limit
// bounds the values that a reader of the newest summaries must read.
struct PageLimits {
  std::size_t summary_bytes = std::size_t{8} << 10U;
  std::size_t record_bytes = std::size_t{1} << 20U;
};

struct StoreLimits {
  ReadBudget read_budget = {};
  ReadSlice read_slice = {};
  // A batch ends with the command at which its changes and responses reach this size in memory.
  // A larger deletion is written in slices of this size.
  std::size_t batch_bytes = std::size_t{4} << 20U;
  // The applier leaves larger values in the response to a write unread. So the responses to a burst
  // of writes stay small while they wait for the event loop or for a slow client.
  std::size_t command_read_bytes = std::size_t{8} << 10U;
  std::size_t cached_counts = 32;  // the number of lists in the RangeCountCache
  PageLimits pages = {};
  // The smallest step of the cleaner after a batch. Each step reads at least a page of summaries.
  std::size_t min_cleanup_step = 128;
  // A backup, a restore or a hash processes this many bytes in one step.
  std::size_t transfer_step_bytes = std::size_t{1} << 20U;
};

}  // namespace quorate::kv
