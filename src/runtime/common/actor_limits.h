// The parts of RuntimeOptions that the driver and the applier receive. They have their own header,
// so that users of the runtime need not compile the headers of its actors.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace quorate {

// The limits that all groups of a node share. The budget of the log is WalOptions::max_segments.
struct Budgets {
  std::uint64_t cache_bytes = 32U << 20U;  // the entries in memory (memory_budget.h)
  // The window of each peer (peer_windows.h): the unacknowledged entries, half of which are new and
  // half for catching up, and the snapshots in transfer. Both fit into the transport's queues.
  std::uint64_t window_bytes = 16U << 20U;
  std::uint64_t window_snapshots = 4;
  // How many snapshots and flushes the budget of the log requests at a time (log_budget.h).
  std::size_t log_snapshots = 4;
  bool are_checked = false;  // asserts the invariants of the budgets after each turn, which is slow
};

struct DriverLimits {
  // The highest number of waiting requests. Further requests are refused as busy. The limit
  // applies separately to the mailbox, to the reads that wait for the applier, and to the
  // commands of each group that the applier has not received.
  std::size_t max_requests = 65536;
  // The limit for the commands in the mailbox, for those that wait for a leader, and for those that
  // one leader has not answered (command_router.h).
  std::uint64_t max_command_bytes = 64U << 20U;
  // The limits of a batch of commands (command_batch.h). A larger command is a batch of its own.
  std::size_t max_batch_commands = 1024;
  std::uint64_t max_batch_bytes = 1U << 20U;
  // Timers are rounded up to multiples of this, so that many groups send heartbeats together.
  Duration timer_precision = std::chrono::milliseconds{5};
  // The time that a stopping node has to hand leadership over.
  Duration transfer_timeout = std::chrono::milliseconds{500};
  Budgets budgets = {};
};

// How long a group without automatic snapshots keeps a snapshot at least, so that another member
// can begin to fetch it. Until one has fetched it, the next flush also waits, because it would
// replace the snapshot.
inline constexpr Duration kSnapshotLifetime = std::chrono::seconds{20};

struct SnapshotPolicy {
  // The bytes of commands between two automatic snapshots. The applier adds a random part of up to
  // a quarter, so that the members take their snapshots at different times. 0 disables automatic
  // snapshots.
  std::uint64_t after_bytes = 64U << 20U;
  // The bytes of commands between two flushes of the state machine. Only used if automatic
  // snapshots are disabled. After a flush, the log can delete the entries before it.
  std::uint64_t flush_after_bytes = 64U << 20U;
  // The maximum rate at which the snapshotter fetches snapshots. 0 disables the limit.
  std::uint64_t bytes_per_second = 0;
};

}  // namespace quorate
