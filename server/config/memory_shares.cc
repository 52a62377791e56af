#include "server/config/memory_shares.h"

#include <algorithm>

#include "server/config/serve_options.h"

namespace quorate::server {
namespace {

// Returns a fraction of `whole`, but at most `max_mebibytes`.
std::size_t share_of(std::uint64_t whole, std::uint64_t divisor, std::uint64_t max_mebibytes) {
  return std::min(whole / divisor, max_mebibytes << 20U);
}

// Lowers a limit. Its default is the value beyond which more memory gains nothing.
void lower_to(std::size_t& limit, std::size_t bytes) { limit = std::min(limit, bytes); }

void limit_requests(const MemoryShares& shares, ServeOptions& options) {
  // The largest request must fit, even if --max-request-bytes is too high for the budget.
  options.max_connection_memory = std::max(shares.clients / 4 * 3, 4 * options.max_request_bytes);
  options.max_write_bytes = std::max(shares.writes, options.max_request_bytes);
  options.pause_at_pending_bytes = options.max_write_bytes / 4;
  options.max_pending_bytes = options.max_write_bytes / 4 * 3;
  options.messages.request_memory = options.max_write_bytes / 2;
  if (!options.given.contains("max-connections")) {
    constexpr std::size_t kConnectionsPerMebibyte = 6;  // an idle connection keeps up to 60 KiB
    lower_to(options.max_connections, kConnectionsPerMebibyte * (options.memory_budget >> 20U));
  }
}

void limit_responses(std::uint64_t budget, const MemoryShares& shares, ServeOptions& options) {
  // A response may also use what the index leaves of its share, so that a list is refused only if
  // it would endanger the member. A quarter of the clients' share remains for the other calls.
  const std::size_t largest = budget / 2;
  if (!options.given.contains("max-response-bytes")) {
    lower_to(options.max_answer_bytes, largest);
    options.messages.memory_with_index = shares.index + shares.clients / 4 * 3;
  }
  if (!options.given.contains("max-json-response-bytes")) {
    constexpr std::size_t kJsonGrowth = 8;  // the conversion needs up to seven times the size
    lower_to(options.max_json_answer_bytes, largest / kJsonGrowth);
  }
  // `ordinary_bytes` stays, so that a stalled list delays neither pages nor single keys.
  lower_to(options.messages.ordinary_memory, shares.clients / 4);
  lower_to(options.messages.large_memory, shares.clients / 2);
  lower_to(options.messages.connection_bytes, shares.clients / 8);
}

// A stream pauses at its limit of unsent bytes, and may then hold one more piece. Both sizes shrink
// with the share, so that more than a hundred slow streams fit into it.
void limit_streams(const MemoryShares& shares, ServeOptions& options) {
  const std::size_t piece = std::max<std::size_t>(shares.clients / 1024, 1);
  lower_to(options.messages.call_bytes, piece);
  lower_to(options.watches.chunk_bytes, piece);
  lower_to(options.watches.round_bytes, 4 * piece);
  lower_to(options.range_streams.part_bytes, 2 * piece);
}

void limit_watches(const MemoryShares& shares, ServeOptions& options) {
  WatchLimits& watches = options.watches;
  watches.max_pending_bytes = shares.events;
  watches.recent_values.bytes = shares.recent_values;
  lower_to(watches.recent_batch_bytes, shares.events / 2);
  lower_to(watches.previous.bytes, shares.events / 2);
  if (!options.given.contains("max-watches")) {
    constexpr std::size_t kBytesPerWatch = 512;
    lower_to(watches.max_watches, shares.other / 2 / kBytesPerWatch);
  }
}

}  // namespace

MemoryShares divide_memory(std::uint64_t budget) {
  MemoryShares shares{.clients = share_of(budget, 4, 4096),
                      .writes = share_of(budget, 16, 64),
                      .write_buffers = 3 * share_of(budget, 32, 32),
                      .block_cache = share_of(budget, 64, 32),
                      .log_cache = share_of(budget, 32, 32),
                      .events = share_of(budget, 32, 128),
                      .recent_values = share_of(budget, 32, 128),
                      .other = share_of(budget, 8, 1024)};
  shares.index = budget - shares.clients - shares.writes - shares.write_buffers -
                 shares.block_cache - shares.log_cache - shares.events - shares.recent_values -
                 shares.other;
  return shares;
}

void apply_memory_budget(std::uint64_t budget, ServeOptions& options) {
  const MemoryShares shares = divide_memory(budget);
  options.memory_budget = budget;
  options.index_share = shares.index;
  options.write_buffer_bytes = shares.write_buffers / 3;
  options.block_cache_bytes = shares.block_cache;
  options.log_cache_bytes = shares.log_cache;
  limit_requests(shares, options);
  limit_responses(budget, shares, options);
  limit_streams(shares, options);
  limit_watches(shares, options);
}

}  // namespace quorate::server
