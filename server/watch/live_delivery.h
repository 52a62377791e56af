// LiveDelivery: sends the events of each batch to the live watches. It keeps the recent batches, so
// that a watch that is only a little behind can join the live ones without reading the store.
//
// A watch falls behind if its client reads too slowly. Watches also fall behind if one batch has
// too many events for too many watches. They then receive it over several turns, so that other work
// can run in between.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "server/watch/event_feed.h"
#include "server/watch/watch_set.h"
#include "server/watch/watch_streams.h"

namespace quorate::server {

class LiveDelivery {
 public:
  LiveDelivery(const WatchLimits& limits, WatchSet& watches, WatchStreams& streams, EventFeed& feed)
      : limits_(limits), watches_(watches), streams_(streams), feed_(feed) {}

  void on_batch(EventBatch batch);
  void on_large_batch(LargeBatch large);
  void on_batches_skipped();
  // Sends a watch the recent batches that it lacks, and makes it live. Returns false if some of
  // them are not available. Requires: the watch is in the state Behind.
  bool try_join(Watch& watch);
  void forget_recent();

 private:
  using Events = std::vector<const kv::ChangeEvent*>;

  void on_gap();
  [[nodiscard]] std::optional<std::map<WatchKey, Events>> wanted_of(const EventBatch& batch) const;
  void pause_watches_of(const EventBatch& batch);
  void deliver(const EventBatch& batch);
  void remember(EventBatch batch);

  const WatchLimits& limits_;
  WatchSet& watches_;
  WatchStreams& streams_;
  EventFeed& feed_;

  std::deque<EventBatch> recent_;  // consecutive batches
  std::size_t recent_bytes_ = 0;
};

}  // namespace quorate::server
