// WatchCatchUp: chooses the next step of each watch that is not live, and waits for slow clients.
//
// A watch reads history from a snapshot of the store, in chunks of limited size. Then it takes the
// changes since the snapshot from the recent batches. If they are not sufficient, the watch reads
// another snapshot. The worker reads and encodes only one round of a few chunks before they are
// sent, however many watches are behind.
//
// A chunk contains at least one whole revision, which can be huge after a deletion. The worker
// stops reading such a chunk when it exceeds the size of an ordinary response. The watch then waits
// for a permit (server/grpc/message_memory.h), and reads the chunk again. It does the same if a
// smaller chunk gets no permit at once.
#pragma once

#include <functional>
#include <utility>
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

  // Runs a task in a later turn of the hub.
  using Post = std::function<void(std::function<void()>)>;

  WatchCatchUp(env::Env& env, ServiceContext& context, WatchSet& watches, WatchStreams& streams,
               LiveDelivery& live, Post post)
      : env_(env),
        backend_(context.backend),
        limits_(context.settings.watches),
        watches_(watches),
        streams_(streams),
        live_(live),
        post_(std::move(post)) {}

  // Advances some runnable watches by one step. Returns whether others remain for the next turn.
  bool advance_some();
  // Returns the next reads for the worker. If there are any, no other round begins before
  // end_round().
  Round begin_round();
  // Sends the chunks of the round. If `may_send` is false, the watches read them again later.
  void end_round(const HistoryResults& chunks, bool may_send);

  // Asserts that the stream of each blocked watch waits for something, and that no watch keeps a
  // permit that it does not need.
  void check_invariants() const;

 private:
  void advance(Watch& watch);
  void wait_for_room(Watch& watch);
  void wait_for_permit(Watch& watch);
  [[nodiscard]] HistoryRead next_read_of(const Watch& watch) const;
  void send_chunk(Watch& watch, const Result<EncodedChunk>& chunk);
  void on_too_large(Watch& watch, std::size_t bytes);

  env::Env& env_;
  Backend& backend_;
  const WatchLimits& limits_;
  WatchSet& watches_;
  WatchStreams& streams_;
  LiveDelivery& live_;
  const Post post_;

  bool is_round_running_ = false;
  // The worker finishes a chunk even if its watch is canceled, so the round shares the permit.
  std::vector<rpc::Permit> round_permits_;
};

}  // namespace quorate::server
