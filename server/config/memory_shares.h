// Divides the memory budget of a member (--memory-budget) among its caches, queues and responses.
// ADR 39 has the reasons.
//
// A share is an upper limit, and no reservation: Linux caches the store's files in the memory that
// the member does not use. No share changes the effect of a command, so members may differ in them.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::server {

struct ServeOptions;

// `quorate serve` raises a smaller budget to this one.
inline constexpr std::uint64_t kMinMemoryBudget = std::uint64_t{128} << 20U;

// All sizes are in bytes.
struct MemoryShares {
  std::size_t clients = 0;        // running requests and unsent responses, also the large ones
  std::size_t writes = 0;         // accepted writes that are not yet applied
  std::size_t write_buffers = 0;  // of RocksDB
  std::size_t block_cache = 0;    // of RocksDB
  std::size_t log_cache = 0;      // recent entries of the Raft log
  std::size_t events = 0;         // that wait for their delivery to watches
  std::size_t recent_values = 0;  // for watches that want previous values
  std::size_t other = 0;          // the program, the watches, brief copies, and freed memory
  std::size_t index = 0;          // the rest
};

MemoryShares divide_memory(std::uint64_t budget);

// Sets all limits that follow from the budget, except for those that have their own flag in
// `options.given`.
void apply_memory_budget(std::uint64_t budget, ServeOptions& options);

}  // namespace quorate::server
