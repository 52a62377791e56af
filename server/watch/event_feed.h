// EventFeed: turns the batches that the store has applied into input for the watches. It runs on
// the applier. The event loop controls it through a few atomic variables.
//
// The applier never waits for the event loop. If the loop cannot keep up, the feed skips batches,
// and the watches read them from the history later. Nor does the applier wait for the disk: it
// leaves previous values that are not cached to another thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "env/env.h"
#include "server/api/settings.h"
#include "server/store/apply_listener.h"
#include "server/store/watch_history.h"
#include "server/watch/recent_values.h"

namespace quorate::server {

struct EventBatch {
  std::int64_t before = 0;  // the store's revision before the batch
  std::int64_t revision = 0;
  bool with_previous = false;
  bool auth_changed = false;
  bool replaced = false;  // a snapshot has replaced the store, so some changes are missing
  std::size_t bytes = 0;  // includes the previous values that will be read from `view`
  std::vector<kv::ChangeEvent> events;
  // Set while previous values are missing, which EventFeed::read_previous() reads from this view.
  std::optional<kv::StoreView> view;
};
// A batch without its events, because they are too many for the event loop.
struct LargeBatch {
  EventBatch batch;
  kv::KeyBounds keys;
};
// The feed skips all batches from now on, until resume() is called.
struct SkippedBatches {};

class EventFeed {
 public:
  using Item = std::variant<EventBatch, LargeBatch, SkippedBatches>;

  EventFeed(env::Env& env, const WatchLimits& limits) : env_(env), limits_(limits) {}

  // Sets the store from which take() reads previous values.
  void begin(kv::Store& store);
  // Takes the events of a batch. Returns nullopt if the event loop need not learn of the batch.
  std::optional<Item> take(kv::AppliedBatch& applied);
  // Reads the missing previous values of a batch, and drops its view. Any thread may call this.
  void read_previous(EventBatch& batch);

  // ---- The controls, which are thread-safe

  // Starts the feed. Returns a revision after which the feed omits no batch.
  [[nodiscard]] std::int64_t open();
  void close() { is_open_ = false; }
  // Continues after SkippedBatches. Returns a revision after which the feed omits no batch.
  [[nodiscard]] std::int64_t resume();
  void set_previous_wanted(bool is_wanted) { is_previous_wanted_ = is_wanted; }
  // Returns the last revision that the store has reported.
  [[nodiscard]] std::int64_t revision() const { return revision_.load(); }
  // Stops counting the events of a batch as pending.
  void acknowledge(const EventBatch& batch);
  [[nodiscard]] std::uint64_t pending_events() const { return pending_events_.load(); }

 private:
  void reserve_previous(EventBatch& batch);

  env::Env& env_;
  const WatchLimits& limits_;
  kv::Store* store_ = nullptr;
  RecentValues recent_values_{limits_.recent_values};

  std::atomic<std::int64_t> revision_{0};  // the last revision that the store has reported
  std::atomic<bool> is_open_{false};
  std::atomic<bool> skips_batches_{false};
  std::atomic<bool> is_previous_wanted_{false};
  std::atomic<std::uint64_t> pending_events_{0};
  std::atomic<std::size_t> pending_bytes_{0};
};

}  // namespace quorate::server
