#include "server/watch/watch_catch_up.h"

#include <algorithm>

#include "base/assert.h"

namespace quorate::server {
namespace {

constexpr Duration kMaxSlowCheckInterval = std::chrono::seconds{1};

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
  } else if (watch.is<Watch::BetweenChunks>()) {
    watches_.begin_chunk(watch);
  } else if (watch.as<Watch::Behind>().from == ResumeFrom::kHistory || !live_.try_join(watch)) {
    streams_.request_snapshot(watch);
  }
}

// The longer a client has been slow, the less often it is checked.
void WatchCatchUp::check_slow_streams(Instant now) {
  std::multimap<Instant, WatchStreamId> still_slow;
  while (next_slow_check() <= now && still_slow.size() < limits_.watches_per_turn) {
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
      key_bytes += watch->spec.key_bytes();
    }
  }
  is_round_running_ = !round.reads.empty();
  return round;
}

HistoryRead WatchCatchUp::next_read_of(const Watch& watch) const {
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
          streams_.max_response_bytes(watch.spec.stream)};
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
    streams_.cancel(
        watch,
        "the events of one revision exceed --max-response-bytes or "
        "--max-json-response-bytes; watch fewer keys, omit prev_kv, or raise --memory-budget");
    return;
  }
  streams_.send_events(watch, chunk->messages, chunk->events);
  watches_.end_chunk(watch, chunk->next, chunk->done);
}

void WatchCatchUp::check_invariants() const {
  QUORATE_ASSERT(slow_checks_.size() == slow_since_.size());
  for (const auto& [key, watch] : watches_) {
    QUORATE_ASSERT(!watch.is<Watch::Blocked>() || slow_since_.contains(watch.spec.stream));
  }
}

}  // namespace quorate::server
