#include "server/watch/live_delivery.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate::server {
namespace {

// Returns whether two watches receive the same bytes for the same events.
bool have_same_responses(const WatchSpec& one, const WatchSpec& other) {
  return one.id == other.id && one.prev_kv == other.prev_kv && one.fragment == other.fragment;
}

}  // namespace

void LiveDelivery::on_batch(EventBatch batch) {
  if (batch.replaced) {
    batch.before = batch.revision;
    on_gap();
  }
  if (batch.auth_changed) {  // the watches stay behind until the hub has checked their permissions
    watches_.all_fall_behind(batch.before, ResumeFrom::kRecentBatches);
  }
  if (batch.revision > watches_.revision()) {
    watches_.advance_to(batch.revision);
    deliver(batch);
  }
  feed_.acknowledge(batch);
  remember(std::move(batch));
}

// Makes only the watches between the batch's first and last key read it from the history. The
// others stay live, so that a compaction cannot cancel them.
void LiveDelivery::on_large_batch(LargeBatch large) {
  QUORATE_ASSERT(large.batch.events.empty());
  const std::string_view first = large.keys.first.text();
  for (auto& [key, watch] : watches_) {
    const kv::KeyRange range = watch.spec.range();
    const bool overlaps =
        range.first <= large.keys.last.text() && (range.first >= first || range.contains(first));
    if (watch.is<Watch::Live>() && overlaps) {
      watches_.fall_behind(watch, large.batch.before, ResumeFrom::kHistory);
    }
  }
  on_batch(std::move(large.batch));
  forget_recent();
}

void LiveDelivery::on_batches_skipped() {
  on_gap();
  watches_.advance_to(feed_.resume());
}

// Makes all live watches read history, because the next changes will not arrive as batches.
void LiveDelivery::on_gap() {
  forget_recent();
  watches_.all_fall_behind(watches_.revision(), ResumeFrom::kHistory);
}

// Returns the events of a batch that each live watch should receive, or nullopt if this would take
// too long.
std::optional<std::map<WatchKey, LiveDelivery::Events>> LiveDelivery::wanted_of(
    const EventBatch& batch) const {
  std::map<WatchKey, Events> wanted;
  std::size_t comparisons = 0;
  for (const kv::ChangeEvent& event : batch.events) {
    const std::size_t examined = watches_.table().find(event.kv.key.text(), [&](WatchKey key) {
      if (++comparisons > limits_.comparisons_per_turn) {
        return;
      }
      const Watch& watch = watches_.at(key);
      if (watch.is<Watch::Live>() && watch.wants(event)) {
        wanted[key].push_back(&event);
      }
    });
    comparisons += examined;
    if (comparisons > limits_.comparisons_per_turn) {
      return std::nullopt;
    }
  }
  return wanted;
}

// Makes the watches of the batch's keys fall behind. Each one leaves the table, so that it is found
// only once. If even this takes too long, all watches fall behind.
void LiveDelivery::pause_watches_of(const EventBatch& batch) {
  std::size_t comparisons = 0;
  for (const kv::ChangeEvent& event : batch.events) {
    std::vector<WatchKey> found;
    comparisons +=
        watches_.table().find(event.kv.key.text(), [&](WatchKey key) { found.push_back(key); });
    comparisons += found.size();
    if (comparisons > limits_.comparisons_per_turn) {
      watches_.all_fall_behind(batch.before, ResumeFrom::kRecentBatches);
      return;
    }
    for (const WatchKey key : found) {
      Watch& watch = watches_.at(key);
      if (watch.is<Watch::Live>()) {
        watches_.fall_behind(watch, batch.before, ResumeFrom::kRecentBatches);
      }
      watches_.remove_from_table(watch);
    }
  }
}

// Sends the events of a batch to the live watches. Most watches of a key receive the same response.
// Encoding it for each watch would take most of the time, so it is encoded only once, and
// the watches share one permit for it.
void LiveDelivery::deliver(const EventBatch& batch) {
  const auto wanted = wanted_of(batch);
  if (!wanted) {
    pause_watches_of(batch);
    return;
  }
  std::size_t encoded_bytes = 0;
  const Watch* before = nullptr;
  const Events* had = nullptr;
  std::vector<Bytes> answers;
  rpc::Permit shared_permit;
  for (const auto& [key, events] : *wanted) {
    Watch& watch = watches_.at(key);
    const bool lacks_previous = watch.spec.prev_kv && !batch.with_previous;
    if (lacks_previous || batch.bytes > limits_.recent_batch_bytes ||
        streams_.is_slow(watch.spec.stream)) {
      watches_.fall_behind(watch, batch.before, ResumeFrom::kHistory);
      continue;
    }
    if (before == nullptr || !have_same_responses(before->spec, watch.spec) || *had != events) {
      if (encoded_bytes > limits_.encoded_bytes_per_turn) {
        watches_.fall_behind(watch, batch.before, ResumeFrom::kRecentBatches);
        continue;
      }
      answers = encode_events(streams_.format_of(watch), limits_, events);
      shared_permit = nullptr;
      for (const Bytes& answer : answers) {
        encoded_bytes += answer.size();
      }
    }
    before = &watch;
    had = &events;
    if (!streams_.send_events(watch, answers, events.size(), shared_permit)) {
      watches_.fall_behind(watch, batch.before, ResumeFrom::kHistory);
    }
  }
}

// ---- Recent batches

bool LiveDelivery::try_join(Watch& watch) {
  QUORATE_ASSERT(watch.is<Watch::Behind>());
  if (watch.next().main <= watches_.revision()) {
    if (recent_.empty() || recent_.front().before >= watch.next().main ||
        recent_.back().revision < watches_.revision()) {
      return false;
    }
    Events events;
    const auto first =
        std::ranges::lower_bound(recent_, watch.next().main, {}, &EventBatch::revision);
    for (auto batch = first; batch != recent_.end(); ++batch) {
      if (watch.spec.prev_kv && !batch->with_previous) {
        return false;
      }
      for (const kv::ChangeEvent& event : batch->events) {
        if (watch.wants(event)) {
          events.push_back(&event);
        }
      }
    }
    const auto messages = encode_events(streams_.format_of(watch), limits_, events);
    if (rpc::Permit permit; !streams_.send_events(watch, messages, events.size(), permit)) {
      return false;
    }
  }
  watches_.join(watch);
  return true;
}

void LiveDelivery::forget_recent() {
  recent_.clear();
  recent_bytes_ = 0;
}

// Keeps a batch for watches that become live soon. If the batch before it is missing, drops all
// earlier ones.
void LiveDelivery::remember(EventBatch batch) {
  if (!recent_.empty() && recent_.back().revision != batch.before) {
    forget_recent();
  }
  recent_bytes_ += batch.bytes;
  recent_.push_back(std::move(batch));
  while (recent_bytes_ > limits_.recent_batch_bytes) {
    recent_bytes_ -= recent_.front().bytes;
    recent_.pop_front();
  }
}

}  // namespace quorate::server
