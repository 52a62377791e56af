// The parts of RuntimeOptions that the driver and the applier receive. They have their own header,
// so that users of the runtime need not compile the headers of its actors.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quorate/time.h"

namespace quorate {

struct DriverLimits {
  // The highest number of waiting requests. Further requests are refused as busy. The limit
  // applies separately to the mailbox, to the reads that wait for the applier, and to the
  // commands of each group that the applier has not received.
  std::size_t max_requests = 65536;
  std::uint64_t max_command_bytes = 64U << 20U;  // the limit for all waiting commands together
  // Timers are rounded up to multiples of this, so that many groups send heartbeats together.
  Duration timer_precision = std::chrono::milliseconds{5};
  // The time that a stopping node has to hand leadership over.
  Duration transfer_timeout = std::chrono::milliseconds{500};
};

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
