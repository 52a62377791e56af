// MessageLimits: how much memory messages may occupy, and how slowly a client may move them. The
// sizes shrink with the memory budget (server/config/memory_shares.h).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace quorate::rpc {

struct MessageLimits {
  // Returns how often the progress of a request or of an ordinary response is checked. These have
  // less time than large ones, because most calls may have to wait for their memory.
  [[nodiscard]] Duration short_timeout() const { return stall_timeout / 6; }

  // A message above the first size needs a permit (message_memory.h). A response above the second
  // size is large.
  std::size_t small_bytes = std::size_t{16} << 10U;
  std::size_t ordinary_bytes = std::size_t{4} << 20U;
  // The memory of all permits of a kind. A single one may exceed it.
  std::size_t request_memory = std::size_t{32} << 20U;
  std::size_t ordinary_memory = std::size_t{256} << 20U;
  std::size_t large_memory = std::size_t{512} << 20U;
  // One response and the index of the store must fit into this size together.
  std::uint64_t memory_with_index = UINT64_MAX;
  // Senders pause while a call, or the small messages of its connection, have so many unsent bytes
  // (Reply::has_room()).
  std::size_t call_bytes = std::size_t{1} << 20U;
  std::size_t connection_bytes = std::size_t{32} << 20U;
  // See ReplyChannel::check_progress().
  Duration stall_timeout = std::chrono::seconds{30};
};

}  // namespace quorate::rpc
