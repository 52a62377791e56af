// WatchCatchUp: chooses the next step of each watch that is not live, and waits for slow clients.
//
// A watch reads history from a snapshot of the store, in chunks of limited size. Then it takes the
// changes since the snapshot from the recent batches. If they are not sufficient, the watch reads
// another snapshot. The worker reads and encodes only one round of a few chunks before they are
// sent, however many watches are behind.
//
// A chunk contains at least one whole revision, which can be huge after a deletion. The worker
// stops reading such a chunk when it exceeds the size of a small response. The watch then waits for
// a reservation (response_memory.h), and reads the chunk again. The watch is canceled if the chunk
// does not fit beside the responses of stalled clients. Small chunks neither wait nor are refused.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "env/env.h"
#include "server/watch/live_delivery.h"
#include "server/watch/watch_reads.h"
#include "server/watch/watch_set.h"
#include "server/watch/watch_streams.h"

namespace quorate::server {

class WatchCatchUp {
 public:
  struct Round {
    std::vector<HistoryRead> reads;
    bool needs_turn = false;  // some watches have lost their places, so work remains
  };

  WatchCatchUp(env::Env& env, ServiceContext& context, WatchSet& watches, WatchStreams& streams,
               LiveDelivery& live)
      : env_(env),
        backend_(context.backend),
        limits_(context.settings.watches),
        large_limits_(context.settings.long_reads),
        memory_(context.response_memory),
        watches_(watches),
        streams_(streams),
        live_(live) {}

  // Advances some runnable watches by one step. Returns whether others remain for the next turn.
  bool advance_some();
  // Returns the next reads for the worker. If there are any, no other round begins before
  // end_round().
  Round begin_round();
  // Sends the chunks of the round. If `may_send` is false, the watches read them again later.
  void end_round(const HistoryResults& chunks, bool may_send);
  // Unblocks the watches that have waited for their client or for memory, and can continue.
  void check_blocked(Instant now);
  // Returns the time at which check_blocked() has work again.
  [[nodiscard]] Instant next_check(Instant now) const;

  // Asserts that the stream of each blocked watch will be checked again, and that no watch reads a
  // large chunk without a reservation.
  void check_invariants() const;

 private:
  // A large chunk that a client is receiving.
  struct SentChunk {
    WatchStreamId stream = 0;
    std::shared_ptr<Reservation> reservation;
  };

  struct MemoryWaiter {
    WatchStreamId stream = 0;
    WatchKey watch = 0;
  };

  void advance(Watch& watch);
  void check_slow_streams(Instant now);
  void check_large_chunks(Instant now);
  void check_memory_waiters(Instant now);
  [[nodiscard]] bool try_reserve(Instant now);
  [[nodiscard]] HistoryRead next_read_of(const Watch& watch) const;
  void send_chunk(Watch& watch, const Result<EncodedChunk>& chunk);
  void on_too_large(Watch& watch, std::size_t bytes);

  env::Env& env_;
  Backend& backend_;
  const WatchLimits& limits_;
  const LongReadLimits& large_limits_;
  ResponseMemory& memory_;
  WatchSet& watches_;
  WatchStreams& streams_;
  LiveDelivery& live_;

  bool is_round_running_ = false;
  // The worker finishes a chunk even if its watch is canceled, so the round shares the reservation.
  std::vector<std::shared_ptr<Reservation>> round_reservations_;
  // The waiting watches share one place in the queue, so that watches and ranges take turns.
  std::unique_ptr<Reservation> next_reservation_;
  std::vector<SentChunk> large_chunks_;
  std::deque<MemoryWaiter> waiting_for_memory_;
  std::map<WatchStreamId, Instant> slow_since_;
  std::multimap<Instant, WatchStreamId> slow_checks_;  // the next check of each slow stream
};

}  // namespace quorate::server
