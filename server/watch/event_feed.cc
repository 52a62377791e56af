#include "server/watch/event_feed.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/store/store.h"
#include "server/store/watch_history.h"

namespace quorate::server {
namespace {

// Returns the approximate size of an event in memory.
std::size_t memory_of(const kv::ChangeEvent& event) {
  const std::size_t before = event.previous ? event.previous->value.size() : 0;
  return sizeof(event) + event.kv.key.size() + event.kv.value.size() + before;
}

}  // namespace

void EventFeed::begin(kv::Store& store) {
  store_ = &store;
  recent_values_.clear();
  revision_ = store.keys().revision();
}

std::optional<EventFeed::Item> EventFeed::take(kv::AppliedBatch& applied) {
  EventBatch batch;
  batch.before = revision_.exchange(applied.revision);
  batch.revision = applied.revision;
  batch.auth_changed = applied.auth_changed && applied.auth_enabled;
  batch.replaced = applied.replaced;
  const bool wants_previous = is_previous_wanted_.load();
  if (batch.replaced || !wants_previous) {
    recent_values_.clear();
  }
  const bool is_empty = applied.events.empty() && !batch.auth_changed && !batch.replaced;
  if (is_empty || !is_open_.load() || skips_batches_.load()) {
    return std::nullopt;
  }
  if (pending_bytes_.load() > limits_.max_pending_bytes) {
    skips_batches_.store(true);
    return SkippedBatches{};
  }
  if (applied.events.size() > limits_.comparisons_per_turn) {
    const auto [first, last] = std::ranges::minmax_element(
        applied.events, {}, [](const kv::ChangeEvent& event) { return event.kv.key.text(); });
    return LargeBatch{std::move(batch), first->kv.key, last->kv.key};
  }
  if (wants_previous) {
    QUORATE_ASSERT(store_ != nullptr);
    recent_values_.exchange(applied.events, applied.compacted, env_.now());
    // If the values are too large for the applier, the watches that want them read the history.
    const auto complete =
        kv::read_previous(store_->engine(), applied.compacted, applied.events, limits_.previous);
    batch.with_previous = complete && *complete == applied.events.size();
  }
  for (const kv::ChangeEvent& event : applied.events) {
    batch.bytes += memory_of(event);
  }
  batch.events = std::move(applied.events);
  pending_events_ += batch.events.size();
  pending_bytes_ += batch.bytes;
  return batch;
}

std::int64_t EventFeed::open() {
  QUORATE_ASSERT(!is_open_.load());
  is_open_.store(true);  // before `revision_` is read, so that no batch is missed
  return revision_.load();
}

std::int64_t EventFeed::resume() {
  QUORATE_ASSERT(skips_batches_.load());
  skips_batches_.store(false);  // before `revision_` is read, as in open()
  return revision_.load();
}

void EventFeed::acknowledge(const EventBatch& batch) {
  pending_events_ -= batch.events.size();
  pending_bytes_ -= batch.bytes;
}

}  // namespace quorate::server
