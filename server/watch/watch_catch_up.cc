#include "server/watch/watch_catch_up.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

// The size of a large chunk is unknown until it is read, so its watch asks for the largest permit.
std::size_t bytes_to_reserve(const rpc::Reply& reply) {
  const rpc::MessageLimits& limits = reply.memory().limits();
  return std::min(reply.max_message_bytes(),
                  std::max(limits.large_memory, limits.ordinary_bytes + 1));
}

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
  const rpc::Reply& reply = streams_.reply_of(watch.spec.stream);
  if (!reply.has_room()) {
    wait_for_room(watch);
    return;
  }
  if (!reply.try_reserve(watch.reservation.bytes, watch.reservation.permit)) {
    wait_for_permit(watch);
    return;
  }
  if (watch.is<Watch::BetweenChunks>()) {
    watches_.begin_chunk(watch);
  } else if (watch.as<Watch::Behind>().from == ResumeFrom::kHistory || !live_.try_join(watch)) {
    streams_.request_snapshot(watch);
  }
}

void WatchCatchUp::wait_for_room(Watch& watch) {
  watches_.block(watch);
  const WatchStreamId stream = watch.spec.stream;
  if (std::exchange(streams_.waits_of(stream).for_room, true)) {
    return;
  }
  const auto resume = [this, stream] {
    if (streams_.contains(stream)) {
      streams_.waits_of(stream).for_room = false;
      watches_.unblock(stream);
    }
  };
  streams_.reply_of(stream).when_room([this, resume] { post_(resume); });
}

// A stream waits for one permit at a time, so that the streams take turns.
void WatchCatchUp::wait_for_permit(Watch& watch) {
  watches_.block(watch);
  const WatchStreamId stream = watch.spec.stream;
  if (std::exchange(streams_.waits_of(stream).for_permit, true)) {
    return;
  }
  const auto resume = [this, stream, key = watch.key](const rpc::Permit& permit) {
    Watch* const waiter = watches_.find(key);
    if (waiter != nullptr && waiter->is<Watch::Blocked>() && waiter->reservation.bytes > 0) {
      waiter->reservation.permit = permit;
    }
    if (streams_.contains(stream)) {
      streams_.waits_of(stream).for_permit = false;
      watches_.unblock(stream);
    }
  };
  const rpc::Reply& reply = streams_.reply_of(stream);
  reply.reserve(watch.reservation.bytes, [this, resume](const rpc::Permit& permit) {
    post_([resume, permit] { resume(permit); });
  });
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
      round_permits_.push_back(watch->reservation.permit);
      key_bytes += watch->spec.key_bytes();
    }
  }
  is_round_running_ = !round.reads.empty();
  return round;
}

HistoryRead WatchCatchUp::next_read_of(const Watch& watch) const {
  const rpc::Reply& reply = streams_.reply_of(watch.spec.stream);
  const std::size_t max_bytes = watch.reservation.is_unlimited && watch.reservation.permit
                                    ? SIZE_MAX
                                    : reply.memory().limits().ordinary_bytes;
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
          std::min(reply.max_message_bytes(), max_bytes)};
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
  round_permits_.clear();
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
  rpc::Permit permit = std::exchange(watch.reservation, {}).permit;
  const rpc::Reply& reply = streams_.reply_of(watch.spec.stream);
  if (!reply.try_reserve(chunk->bytes(), permit)) {
    watch.reservation = {chunk->bytes(), /*is_unlimited=*/reply.memory().is_large(chunk->bytes())};
    watches_.end_chunk(watch, watch.next(), /*is_last=*/false);
    return;
  }
  const bool is_sent = streams_.send_events(watch, chunk->messages, chunk->events, permit);
  QUORATE_ASSERT(is_sent);
  watches_.end_chunk(watch, chunk->next, chunk->done);
}

void WatchCatchUp::on_too_large(Watch& watch, std::size_t bytes) {
  if (bytes > streams_.reply_of(watch.spec.stream).max_message_bytes()) {
    streams_.cancel(
        watch,
        "the events of one revision exceed --max-response-bytes or "
        "--max-json-response-bytes; watch fewer keys, omit prev_kv, or raise --memory-budget");
  } else {
    watch.reservation = {bytes_to_reserve(streams_.reply_of(watch.spec.stream)),
                         /*is_unlimited=*/true};
    watches_.end_chunk(watch, watch.next(), /*is_last=*/false);
  }
}

void WatchCatchUp::check_invariants() const {
  for (const auto& [key, watch] : watches_) {
    const WatchStreams::Waits& waits = streams_.waits_of(watch.spec.stream);
    QUORATE_ASSERT(!watch.is<Watch::Blocked>() || waits.for_room || waits.for_permit);
    QUORATE_ASSERT(watch.reservation.bytes > 0 || !watch.reservation.permit);
  }
}

}  // namespace quorate::server
