#include "server/watch/watch_catch_up.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

constexpr Duration kMaxSlowCheckInterval = std::chrono::seconds{1};
// A range may be waiting for the memory of a large chunk.
constexpr Duration kLargeChunkCheckInterval = std::chrono::milliseconds{100};

}  // namespace

bool WatchCatchUp::advance_some() {
  const Instant until = env_.now() + limits_.catch_up_per_turn;
  std::size_t left = watches_.runnable();
  for (bool first = true; left > 0 && (first || env_.now() < until); --left, first = false) {
    if (Watch* const watch = watches_.take_runnable()) {
      advance(*watch);
    }
  }
  return left > 0;
}

void WatchCatchUp::advance(Watch& watch) {
  const WatchStreamId stream = watch.spec.stream;
  if (streams_.is_slow(stream)) {
    watches_.block(watch);
    if (const auto [slow, is_new] = slow_since_.try_emplace(stream, env_.now()); is_new) {
      slow_checks_.emplace(slow->second, stream);
    }
    return;
  }
  if (watch.has_large_chunk && !watch.reservation) {
    if (!waiting_for_memory_.empty() || !try_reserve(env_.now())) {
      watches_.block(watch);
      waiting_for_memory_.push_back({stream, watch.key});
      return;
    }
    watch.reservation = std::move(next_reservation_);
  }
  if (watch.is<Watch::BetweenChunks>()) {
    watches_.begin_chunk(watch);
  } else if (watch.as<Watch::Behind>().from == ResumeFrom::kHistory || !live_.try_join(watch)) {
    streams_.request_snapshot(watch);
  }
}

// Returns whether `next_reservation_` is granted. The size of the chunk is still unknown, so this
// function reserves as much as possible.
bool WatchCatchUp::try_reserve(Instant now) {
  if (!next_reservation_) {
    next_reservation_ = std::make_unique<Reservation>(memory_, large_limits_.memory);
  }
  return next_reservation_->try_acquire(now);
}

void WatchCatchUp::check_blocked(Instant now) {
  check_large_chunks(now);
  check_memory_waiters(now);
  check_slow_streams(now);
}

// Gives free memory to the first waiting watch. The other watches of its stream then join the queue
// again, so that streams take turns.
void WatchCatchUp::check_memory_waiters(Instant now) {
  while (!waiting_for_memory_.empty()) {
    Watch* const watch = watches_.find(waiting_for_memory_.front().watch);
    if (watch == nullptr || !watch->is<Watch::Blocked>() || !watch->has_large_chunk) {
      waiting_for_memory_.pop_front();
    } else if (try_reserve(now)) {
      watch->reservation = std::move(next_reservation_);
      const WatchStreamId stream = watch->spec.stream;
      watches_.unblock(stream);
      std::erase_if(waiting_for_memory_,
                    [stream](const MemoryWaiter& each) { return each.stream == stream; });
    } else {
      return;
    }
  }
  next_reservation_.reset();
}

Instant WatchCatchUp::next_check(Instant now) const {
  if (!waiting_for_memory_.empty()) {
    return now;
  }
  return std::min(slow_checks_.empty() ? kNever : slow_checks_.begin()->first,
                  large_chunks_.empty() ? kNever : now + kLargeChunkCheckInterval);
}

// Releases the memory of the chunks that were received, and records the progress of the others.
void WatchCatchUp::check_large_chunks(Instant now) {
  std::erase_if(large_chunks_, [this](const SentChunk& each) {
    return !streams_.contains(each.stream) ||
           (streams_.unsent_bytes(each.stream) <= limits_.unsent_bytes &&
            streams_.retained_bytes(each.stream) <= large_limits_.small_response);
  });
  for (const SentChunk& each : large_chunks_) {
    each.reservation->record_unsent(streams_.unsent_bytes(each.stream), now);
  }
}

// The longer a client has been slow, the less often it is checked.
void WatchCatchUp::check_slow_streams(Instant now) {
  std::multimap<Instant, WatchStreamId> still_slow;
  while (!slow_checks_.empty() && slow_checks_.begin()->first <= now &&
         still_slow.size() < limits_.watches_per_turn) {
    const WatchStreamId stream = slow_checks_.extract(slow_checks_.begin()).mapped();
    if (streams_.contains(stream) && streams_.is_slow(stream)) {
      const Duration pause = std::min((now - slow_since_.at(stream)) / 4, kMaxSlowCheckInterval);
      still_slow.emplace(now + pause, stream);
    } else {
      watches_.unblock(stream);
      slow_since_.erase(stream);
    }
  }
  slow_checks_.merge(still_slow);
}

// ---- Chunks of history

WatchCatchUp::Round WatchCatchUp::begin_round() {
  Round round;
  if (is_round_running_) {
    return round;
  }
  std::size_t key_bytes = 0;
  for (std::size_t i = 0; i < limits_.watches_per_turn && key_bytes < limits_.round_bytes &&
                          round.reads.size() < std::min(watches_.reading(), limits_.round_watches);
       ++i) {
    const Watch* const watch = watches_.reading_at(round.reads.size());
    // The client may have left or become slow while the watch waited.
    if (watch == nullptr || streams_.is_slow(watch->spec.stream)) {
      watches_.postpone_chunk(round.reads.size());
      round.needs_turn = true;
    } else {
      round.reads.push_back(next_read_of(*watch));
      round_reservations_.push_back(watch->reservation);
      key_bytes += watch->spec.key_bytes();
    }
  }
  is_round_running_ = !round.reads.empty();
  return round;
}

HistoryRead WatchCatchUp::next_read_of(const Watch& watch) const {
  const std::size_t max_bytes =
      watch.reservation ? watch.reservation->max_bytes(env_.now()) : large_limits_.small_response;
  return {streams_.format_of(watch),
          watch.as<Watch::ReadingChunk>().view,
          {.key = watch.spec.key,
           .range_end = watch.spec.range_end,
           .from = watch.next(),
           .no_put = watch.spec.no_put,
           .no_delete = watch.spec.no_delete,
           .prev_kv = watch.spec.prev_kv,
           .max_bytes = limits_.chunk_bytes,
           .max_changes = limits_.chunk_changes,
           .previous = limits_.previous},
          std::min(streams_.max_response_bytes(watch.spec.stream), max_bytes)};
}

void WatchCatchUp::end_round(const HistoryResults& chunks, bool may_send) {
  QUORATE_ASSERT(is_round_running_);
  is_round_running_ = false;
  for (const Result<EncodedChunk>& chunk : chunks) {
    if (!may_send) {
      watches_.postpone_chunk(0);
    } else if (Watch* const watch = watches_.take_reading()) {
      send_chunk(*watch, chunk);
    }
  }
  round_reservations_.clear();
}

void WatchCatchUp::send_chunk(Watch& watch, const Result<EncodedChunk>& chunk) {
  if (!chunk) {
    streams_.cancel(watch, reason_of(backend_.report_store_failure(chunk.error())));
    return;
  }
  if (chunk->compacted) {
    streams_.cancel_compacted(watch, watch.as<Watch::ReadingChunk>().view.compacted);
    return;
  }
  if (chunk->is_too_large) {
    on_too_large(watch, chunk->largest_response);
    return;
  }
  streams_.send_events(watch, chunk->messages, chunk->events);
  if (watch.reservation) {
    watch.has_large_chunk = false;
    watch.reservation->begin_sending(chunk->bytes(), env_.now());
    large_chunks_.push_back({watch.spec.stream, std::move(watch.reservation)});
  }
  watches_.end_chunk(watch, chunk->next, chunk->done);
}

void WatchCatchUp::on_too_large(Watch& watch, std::size_t bytes) {
  if (bytes > streams_.max_response_bytes(watch.spec.stream)) {
    streams_.cancel(
        watch,
        "the events of one revision exceed --max-response-bytes or "
        "--max-json-response-bytes; watch fewer keys, omit prev_kv, or raise --memory-budget");
  } else if (watch.reservation) {
    streams_.cancel(watch, reason_of(status_of(fault::kTooManyRequests)));
  } else {
    watch.has_large_chunk = true;
    watches_.end_chunk(watch, watch.next(), /*is_last=*/false);
  }
}

void WatchCatchUp::check_invariants() const {
  QUORATE_ASSERT(slow_checks_.size() == slow_since_.size());
  for (const auto& [key, watch] : watches_) {
    QUORATE_ASSERT(!watch.is<Watch::Blocked>() || slow_since_.contains(watch.spec.stream) ||
                   std::ranges::count(waiting_for_memory_, key, &MemoryWaiter::watch) > 0);
    QUORATE_ASSERT(!watch.is<Watch::ReadingChunk>() ||
                   watch.has_large_chunk == (watch.reservation != nullptr));
  }
}

}  // namespace quorate::server
