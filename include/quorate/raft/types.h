// The numbers that only the core uses. quorate/types.h has terms, indexes and the ids of nodes.
#pragma once

#include "quorate/types.h"

namespace quorate::raft {

// A number in the messages of a leader. Peers echo this number in their replies, which shows the
// leader that it still led when it sent the messages.
using Round = Ordinal<struct RoundTag>;
// Numbers the writes to a member's log, in their order. 0 is before the first write.
using WriteNumber = Ordinal<struct WriteNumberTag>;
// Identifies a request. The caller chooses the id, and the response echoes it.
using RequestId = Identifier<struct RequestTag>;

}  // namespace quorate::raft
