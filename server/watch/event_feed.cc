#include "server/watch/event_feed.h"

#include <span>
#include <utility>

#include "base/assert.h"
#include "server/store/store.h"

namespace quorate::server {
namespace {

// Returns the approximate size of events in memory.
std::size_t memory_of(std::span<const kv::ChangeEvent> events) {
  std::size_t bytes = events.size_bytes();
  for (const kv::ChangeEvent& event : events) {
    bytes += event.kv.key.size() + event.kv.value.size();
    bytes += event.previous ? event.previous->value.size() : 0;
  }
  return bytes;
}

// Returns the bounds of all changed keys. Requires: the batch has a change.
kv::KeyBounds bounds_of(const kv::AppliedBatch& applied) {
  kv::KeyBounds bounds = applied.omitted_deletions
                             ? *applied.omitted_deletions
                             : kv::KeyBounds{applied.events[0].kv.key, applied.events[0].kv.key};
  for (const kv::ChangeEvent& event : applied.events) {
    bounds.include(event.kv.key);
  }
  return bounds;
}

// Adds previous values to the events, as far as the applier's budget for reads allows. Returns
// false if some are still missing.
bool add_cached_previous(const kv::Keyspace& keys, std::span<kv::ChangeEvent> events) {
  const kv::ReadBudget& budget = keys.limits().read_budget;
  std::size_t values = 0;
  std::size_t bytes = 0;
  for (kv::ChangeEvent& event : events) {
    if (!kv::lacks_previous(event, keys.compacted())) {
      continue;
    }
    if (++values <= budget.values && bytes < budget.bytes) {
      event.previous = keys.cached_pair(event.previous_revision);
    }
    if (!event.previous) {
      return false;
    }
    bytes += event.previous->value.size();
  }
  return true;
}

// Returns the size of the previous values that the events still lack. Reads only the index.
std::size_t missing_previous_bytes(const kv::Keyspace& keys,
                                   std::span<const kv::ChangeEvent> events) {
  std::size_t bytes = 0;
  for (const kv::ChangeEvent& event : events) {
    if (!kv::lacks_previous(event, keys.compacted())) {
      continue;
    }
    if (const kv::IndexedKey* key = keys.index().find(event.kv.key.text())) {
      const kv::ChangeInfo* previous = key->at(event.previous_revision.main);
      bytes += previous != nullptr ? previous->record_size : 0;
    }
  }
  return bytes;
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
  const bool is_empty = applied.events.empty() && !applied.omitted_deletions &&
                        !batch.auth_changed && !batch.replaced;
  if (is_empty || !is_open_.load() || skips_batches_.load()) {
    return std::nullopt;
  }
  if (pending_bytes_.load() > limits_.max_pending_bytes) {
    skips_batches_.store(true);
    return SkippedBatches{};
  }
  if (applied.omitted_deletions || applied.events.size() > limits_.comparisons_per_turn) {
    return LargeBatch{std::move(batch), bounds_of(applied)};
  }
  if (wants_previous) {
    QUORATE_ASSERT(store_ != nullptr);
    recent_values_.exchange(applied.events, applied.compacted, env_.now());
    batch.with_previous = add_cached_previous(store_->keys(), applied.events);
  }
  batch.bytes = memory_of(applied.events);
  batch.events = std::move(applied.events);
  if (wants_previous && !batch.with_previous) {
    reserve_previous(batch);
  }
  pending_events_ += batch.events.size();
  pending_bytes_ += batch.bytes;
  return batch;
}

// Gives the batch a view for its missing previous values, and counts them before they are read,
// because many threads read such values at the same time. If they do not fit, the watches that want
// them read the history.
void EventFeed::reserve_previous(EventBatch& batch) {
  const std::size_t missing = missing_previous_bytes(store_->keys(), batch.events);
  if (missing > limits_.previous.bytes ||
      pending_bytes_.load() + batch.bytes + missing > limits_.max_pending_bytes) {
    return;
  }
  if (auto view = store_->view()) {
    batch.view = std::move(*view);
    batch.bytes += missing;
  }
}

// If the values are too many or cannot be read, the watches that want them read the history.
void EventFeed::read_previous(EventBatch& batch) {
  QUORATE_ASSERT(batch.view.has_value());
  const kv::StoreView view = *std::exchange(batch.view, std::nullopt);
  if (pending_bytes_.load() - batch.bytes > limits_.max_pending_bytes) {
    return;
  }
  const auto complete =
      kv::read_previous(*view.engine, view.compacted, batch.events, limits_.previous);
  batch.with_previous = complete && *complete == batch.events.size();
  const std::size_t bytes = memory_of(batch.events);
  pending_bytes_ += bytes - std::exchange(batch.bytes, bytes);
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
