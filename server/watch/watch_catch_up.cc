#include "server/watch/watch_catch_up.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

constexpr Duration kMaxSlowCheckInterval = std::chrono::seconds{1};
// A client gets more time for each tenth of a large chunk that it receives.
constexpr std::size_t kPartsOfLargeChunk = 10;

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

void WatchCatchUp::check_blocked(Instant now) {
  check_slow_streams(now);
  check_large_chunks(now);
  if (has_memory_for_large_chunk(now)) {
    for (const WatchStreamId stream : std::exchange(waiting_for_memory_, {})) {
      watches_.unblock(stream);
    }
  }
}

Instant WatchCatchUp::next_check(Instant now) const {
  if (!waiting_for_memory_.empty()) {
    return now;
  }
  return slow_checks_.empty() ? kNever : slow_checks_.begin()->first;
}

// Forgets the chunks that were received, and extends the deadlines of clients that make progress.
// With a fixed deadline, two slow clients would overlap and exceed the clients' share. The client
// port would then close their connections in turn, and neither would ever finish.
void WatchCatchUp::check_large_chunks(Instant now) {
  std::erase_if(large_chunks_, [this](const SentChunk& each) {
    return !streams_.contains(each.stream) ||
           streams_.unsent_bytes(each.stream) <= limits_.unsent_bytes;
  });
  for (SentChunk& each : large_chunks_) {
    const std::size_t unsent = streams_.unsent_bytes(each.stream);
    each.unsent = std::max(each.unsent, unsent);  // the conversion to JSON enlarges a chunk
    if (unsent + each.bytes / kPartsOfLargeChunk < each.unsent) {
      each.unsent = unsent;
      each.deadline = now + large_limits_.time_to_send;
    }
  }
}

bool WatchCatchUp::has_memory_for_large_chunk(Instant now) const {
  std::size_t bytes = 0;
  for (const SentChunk& each : large_chunks_) {
    bytes += now < each.deadline ? each.bytes : 0;
  }
  return bytes == 0 || bytes < large_limits_.memory;
}

// Returns the size of the largest chunk that fits beside those of the other clients.
std::size_t WatchCatchUp::max_chunk_bytes(Instant now) const {
  if (!has_memory_for_large_chunk(now)) {
    return large_limits_.small_response;
  }
  std::size_t room = large_limits_.max_memory;
  bool is_any_stalled = false;
  for (const SentChunk& each : large_chunks_) {
    room -= std::min(room, each.bytes);
    is_any_stalled = is_any_stalled || now >= each.deadline;
  }
  return is_any_stalled ? std::max(room, large_limits_.small_response) : SIZE_MAX;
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
  const Instant now = env_.now();
  round_permits_large_chunks_ = has_memory_for_large_chunk(now);
  round_max_chunk_bytes_ = max_chunk_bytes(now);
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
          std::min(streams_.max_response_bytes(watch.spec.stream), round_max_chunk_bytes_)};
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
    on_too_large(watch);
    return;
  }
  streams_.send_events(watch, chunk->messages, chunk->events);
  if (chunk->bytes() > large_limits_.small_response) {
    const WatchStreamId stream = watch.spec.stream;
    large_chunks_.push_back({stream, chunk->bytes(), env_.now() + large_limits_.time_to_send,
                             streams_.unsent_bytes(stream)});
  }
  watches_.end_chunk(watch, chunk->next, chunk->done);
}

void WatchCatchUp::on_too_large(Watch& watch) {
  if (!round_permits_large_chunks_) {
    watches_.block(watch);
    waiting_for_memory_.push_back(watch.spec.stream);
  } else if (round_max_chunk_bytes_ < streams_.max_response_bytes(watch.spec.stream)) {
    streams_.cancel(watch, reason_of(status_of(fault::kTooManyRequests)));
  } else {
    streams_.cancel(
        watch,
        "the events of one revision exceed --max-response-bytes or "
        "--max-json-response-bytes; watch fewer keys, omit prev_kv, or raise --memory-budget");
  }
}

void WatchCatchUp::check_invariants() const {
  QUORATE_ASSERT(slow_checks_.size() == slow_since_.size());
  for (const auto& [key, watch] : watches_) {
    QUORATE_ASSERT(!watch.is<Watch::Blocked>() || slow_since_.contains(watch.spec.stream) ||
                   std::ranges::count(waiting_for_memory_, watch.spec.stream) > 0);
  }
}

}  // namespace quorate::server
