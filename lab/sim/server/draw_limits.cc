#include "lab/sim/server/draw_limits.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "server/config/memory_shares.h"

namespace quorate::storesim {
namespace {

// Each function usually lowers a limit to a random value between two bounds.
class LimitLowering {
 public:
  explicit LimitLowering(Random& random) : random_(random) {}

  // Prefers values near `low`.
  template <class Number>
  void number(Number& limit, std::uint64_t low, std::uint64_t high) {
    if (!random_.one_in(4)) {
      limit = static_cast<Number>(random_.between(low, random_.between(low, high)));
    }
  }
  void bytes(std::size_t& limit) { number(limit, 1, kLargeValueBytes - 1); }
  void milliseconds(Duration& limit, std::uint64_t low, std::uint64_t high) {
    if (!random_.one_in(4)) {
      limit = std::chrono::milliseconds{random_.between(low, high)};
    }
  }

 private:
  Random& random_;
};

void lower_store_limits(LimitLowering lower, kv::StoreLimits& limits) {
  lower.number(limits.read_budget.keys, 0, 30);
  lower.number(limits.read_budget.values, 0, 12);
  lower.bytes(limits.read_budget.bytes);
  lower.number(limits.read_slice.keys, 1, 8);
  lower.number(limits.read_slice.pairs, 1, 8);
  lower.number(limits.batch_bytes, 1, 5000);
  lower.bytes(limits.command_read_bytes);
  lower.number(limits.cached_counts, 1, 8);
  lower.bytes(limits.pages.summary_bytes);
  lower.bytes(limits.pages.record_bytes);
  lower.number(limits.min_cleanup_step, 1, 32);
  lower.bytes(limits.transfer_step_bytes);
}

void lower_read_limits(LimitLowering lower, server::ServiceSettings& limits) {
  // Only responses of a fixed size stay small, so every other one must be able to get a permit.
  lower.number(limits.messages.ordinary_bytes, 200, kLargeValueBytes - 1);
  lower.number(limits.messages.small_bytes, 200, kLargeValueBytes - 1);
  lower.bytes(limits.messages.ordinary_memory);
  lower.bytes(limits.messages.large_memory);
  lower.bytes(limits.messages.call_bytes);
  // With the real time, one slow reader would stop most clients.
  limits.messages.stall_timeout = std::chrono::milliseconds{100};
  lower.milliseconds(limits.messages.stall_timeout, 50, 500);
  limits.messages.memory_with_index = UINT64_MAX;  // a tiny budget would refuse most responses

  lower.number(limits.long_reads.interleaved_comparisons, 1, 8);
  lower.bytes(limits.long_reads.piece_bytes);
  lower.number(limits.long_reads.short_readers, 1, 3);
  limits.long_reads.large_readers = limits.long_reads.short_readers;

  lower.number(limits.range_streams.part_keys, 1, 8);
  lower.bytes(limits.range_streams.part_bytes);

  lower.number(limits.backups.message_bytes, 1000, 20'000);
  lower.number(limits.backups.streams, 1, 2);

  lower.number(limits.listings.examined_keys, 1, 30);
  lower.bytes(limits.listings.examined_bytes);
  lower.number(limits.listings.entries, 1, 10);
  lower.number(limits.usage_candidates, 2, 16);
}

void lower_watch_limits(LimitLowering lower, server::WatchLimits& limits) {
  lower.milliseconds(limits.between_notices, 500, 3000);
  lower.bytes(limits.max_pending_bytes);
  lower.number(limits.early_requests, 3, 8);  // a stream of the operator's script needs three
  lower.bytes(limits.chunk_bytes);
  lower.number(limits.chunk_changes, 1, 30);
  lower.number(limits.round_watches, 1, 3);
  lower.bytes(limits.round_bytes);
  lower.number(limits.previous.bytes, 1, 5000);  // each value counts as 1 KiB or more
  lower.number(limits.previous.records_per_read, 1, 4);
  lower.number(limits.previous_readers, 1, 3);
  lower.milliseconds(limits.recent_values.age, 0, 1000);
  lower.number(limits.recent_values.bytes, 1, 5000);
  lower.bytes(limits.recent_values.value_bytes);
  lower.number(limits.recent_batch_bytes, 1, 5000);
  lower.bytes(limits.response_bytes);
  lower.bytes(limits.fragment_bytes);
  lower.number(limits.watches_per_turn, 1, 3);
  lower.number(limits.waiting_tasks_per_turn, 1, 3);
  lower.number(limits.comparisons_per_turn, 1, 40);
  lower.bytes(limits.encoded_bytes_per_turn);
  lower.milliseconds(limits.catch_up_per_turn, 0, 0);  // computations take no simulated time
}

}  // namespace

void draw_limits(Random& random, server::ServiceSettings& limits) {
  LimitLowering lower{random};
  lower_store_limits(lower, limits.store);
  lower_read_limits(lower, limits);
  lower_watch_limits(lower, limits.watches);
  lower.milliseconds(limits.cleanup.sweep_interval, 100, 3000);
  lower.number(limits.cleanup.sweep_step, 1, 30);
  lower.number(limits.cleanup.physical_step, 1, 30);
  lower.number(limits.cleanup.defragment_step, 1, 30);
  lower.number(limits.cleanup.rewrite_bytes, 1000, 100'000);
  lower.milliseconds(limits.leases.checkpoint_interval, 500, 3000);
  lower.number(limits.leases.scan_step, 1, 8);
}

void draw_flags(Random& random, server::ServeOptions& flags) {
  // A budget from 4 KiB to 8 GiB. The small ones shrink the log's cache. The simulated clients
  // expect that they can put keys and create their watches.
  server::apply_memory_budget(std::uint64_t{1} << random.between(12, 33), flags);
  flags.watches.max_watches = server::WatchLimits{}.max_watches;
  flags.index_share = std::max<std::uint64_t>(flags.index_share, 16U << 20U);
  flags.extensive_metrics = random.one_in(4);
  if (random.one_in(8)) {
    flags.audit_keys = {"k1"};
  }
  if (random.one_in(4)) {
    flags.auto_compaction.period = std::chrono::seconds{1};
  }
  if (random.one_in(4)) {
    flags.corrupt_check_time = std::chrono::seconds{2};
  }
}

}  // namespace quorate::storesim
