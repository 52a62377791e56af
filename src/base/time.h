// Lets all modules use the core's monotonic time without `raft::`.
#pragma once

#include "quorate/raft/clock.h"

namespace quorate {

// NOLINTBEGIN(misc-unused-using-decls)
using raft::instant;
using raft::Instant;
using raft::kNever;
using raft::LogicalClock;
using raft::micros;
// NOLINTEND(misc-unused-using-decls)

}  // namespace quorate
