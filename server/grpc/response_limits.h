// ResponseLimits: how much memory responses may occupy, and how slowly a client may read them. The
// sizes shrink with the memory budget (server/config/memory_shares.h).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quorate/time.h"

namespace quorate::rpc {

struct ResponseLimits {
  // A larger message needs a permit (response_memory.h).
  std::size_t small_bytes = std::size_t{4} << 20U;
  // The memory of all permits. A single one may exceed it.
  std::size_t large_memory = std::size_t{512} << 20U;
  // One response and the index of the store must fit into this size together. The client port
  // may use the remainder (FairShares::set_memory()).
  std::uint64_t memory_with_index = UINT64_MAX;
  // Senders pause while a call or its connection has so many unsent bytes (Reply::has_room()).
  std::size_t call_bytes = std::size_t{1} << 20U;
  std::size_t connection_bytes = std::size_t{32} << 20U;
  // See ReplyChannel::check_progress().
  Duration stall_timeout = std::chrono::seconds{30};
};

}  // namespace quorate::rpc
