// The part of WatchHub that sends events and progress notifications to live watches.
#include <algorithm>
#include <utility>

#include "server/watch/watch_hub.h"

namespace quorate::server {

std::size_t WatchHub::size_of(const kv::ChangeEvent& event) {
  const std::size_t before = event.previous ? event.previous->value.size() : 0;
  return sizeof(event) + event.kv.key.size() + event.kv.value.size() + before;
}

// ---- Live watches

bool WatchHub::matches(const Watch& watch, const kv::ChangeEvent& event) const {
  const bool wanted = event.kind == kv::EventKind::kPut ? !watch.no_put : !watch.no_delete;
  return wanted && event.revision >= watch.next &&
         kv::KeyRange{watch.key, watch.range_end}.contains(event.kv.key.text());
}

void WatchHub::make_all_fall_behind() {
  forget_recent();
  for (auto& [key, watch] : watches_) {
    if (watch.live) {
      fall_behind(key, watch, revision_);
    }
  }
}

// Makes all watches read the changes that the store did not send to the hub. These changes may
// include new auth rules, so the permissions of all watches are checked again.
void WatchHub::on_batches_skipped() {
  make_all_fall_behind();
  skips_batches_.store(false);  // before `reported_revision_` is read, so that no batch is missed
  revision_ = std::max(revision_, reported_revision_.load());
  rules_changed_ = true;
}

// Handles a batch that arrives without its events, because they are too many for the event loop.
// Only the watches of the keys from `first` to `last` read them from the history. The others stay
// live, so that a compaction cannot cancel them.
void WatchHub::on_large_batch(Batch& batch, std::string_view first, std::string_view last) {
  for (auto& [key, watch] : watches_) {
    const bool overlaps =
        watch.key <= last &&
        (watch.key >= first || kv::KeyRange{watch.key, watch.range_end}.contains(first));
    if (watch.live && overlaps) {
      fall_behind(key, watch, batch.before);
    }
  }
  on_batch(batch);
  forget_recent();
}

void WatchHub::on_batch(Batch& batch) {
  if (batch.replaced) {  // a snapshot replaced the store, so some changes are missing
    batch.before = batch.revision;
    make_all_fall_behind();
  }
  if (batch.auth_changed) {
    pause_live_watches(batch.before);
    rules_changed_ = true;  // the pause lasts until the permissions are checked
  }
  const std::int64_t had = std::exchange(revision_, std::max(revision_, batch.revision));
  if (batch.revision > had) {
    deliver(batch);
  }
  events_pending_ -= batch.events.size();
  pending_bytes_ -= batch.bytes;
  remember(std::move(batch));
}

std::optional<std::map<WatchHub::WatchKey, WatchHub::Events>> WatchHub::wanted_of(
    const Batch& batch) const {
  std::map<WatchKey, Events> wanted;
  std::size_t comparisons = 0;
  for (const kv::ChangeEvent& event : batch.events) {
    const std::size_t examined = table_.find(event.kv.key.text(), [&](WatchKey key) {
      if (++comparisons > limits_.comparisons_per_turn) {
        return;
      }
      const Watch& watch = watches_.at(key);
      if (watch.live && matches(watch, event)) {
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
void WatchHub::pause_watches_of(const Batch& batch) {
  std::size_t comparisons = 0;
  for (const kv::ChangeEvent& event : batch.events) {
    std::vector<WatchKey> found;
    comparisons += table_.find(event.kv.key.text(), [&](WatchKey key) { found.push_back(key); });
    comparisons += found.size();
    if (comparisons > limits_.comparisons_per_turn) {
      pause_live_watches(batch.before);
      return;
    }
    for (const WatchKey key : found) {
      Watch& watch = watches_.at(key);
      remove_from_table(key, watch);
      if (watch.live) {
        watch.may_join = true;
        fall_behind(key, watch, batch.before);
      }
    }
  }
}

// Sends the events of a batch to the live watches. Most watches of a key receive the same response.
// Encoding it for each watch would take most of the hub's time, so it is encoded only once.
void WatchHub::deliver(const Batch& batch) {
  const auto wanted = wanted_of(batch);
  if (!wanted) {
    pause_watches_of(batch);
    return;
  }
  std::size_t encoded_bytes = 0;
  const Watch* before = nullptr;
  const Events* had = nullptr;
  std::vector<Bytes> answers;
  for (const auto& [key, events] : *wanted) {
    Watch& watch = watches_.at(key);
    const bool lacks_previous = watch.prev_kv && !batch.with_previous;
    if (lacks_previous || batch.bytes > limits_.recent_batch_bytes || is_slow(watch)) {
      fall_behind(key, watch, batch.before);
      continue;
    }
    if (before == nullptr || !have_same_responses(*before, watch) || *had != events) {
      if (encoded_bytes > limits_.encoded_bytes_per_turn) {
        watch.may_join = true;
        fall_behind(key, watch, batch.before);
        continue;
      }
      answers = encode_events(format_of(watch), limits_, events);
      for (const Bytes& answer : answers) {
        encoded_bytes += answer.size();
      }
    }
    before = &watch;
    had = &events;
    send(watch, answers, events.size());
  }
}

bool WatchHub::have_same_responses(const Watch& one, const Watch& other) {
  return one.id == other.id && one.prev_kv == other.prev_kv && one.fragment == other.fragment;
}

void WatchHub::forget_recent() {
  recent_.clear();
  recent_bytes_ = 0;
}

// Keeps a batch for watches that become live soon. If the batch before it is missing, drops all
// earlier ones.
void WatchHub::remember(Batch batch) {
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

void WatchHub::send(Watch& watch, const std::vector<Bytes>& answers, std::size_t events) {
  if (events == 0) {
    return;
  }
  const rpc::Reply& reply = streams_.at(watch.stream).stream.reply;
  for (const Bytes& answer : answers) {
    reply.send_paced(answer);  // the callers have checked is_slow()
  }
  events_sent_ += events;
  watch.last_sent = env_.now();
}

WatchFormat WatchHub::format_of(const Watch& watch) const {
  return {response_of(watch.id), watch.prev_kv, watch.fragment};
}

// ---- Progress

// Returns whether the watch may receive a progress notification for `revision_`. A client resumes
// its watch after the notified revision. So the watch must have received all changes up to this
// revision, and the notification must not move it to a revision before its start.
bool WatchHub::may_report_progress(const Watch& watch) const {
  return watch.live && watch.next.main <= revision_ + 1;
}

// Answers a progress request as soon as the response is correct for all watches of the stream.
void WatchHub::report_progress(OpenStream& open) {
  if (!open.progress_wanted) {
    return;
  }
  // The request can wait for many turns, which must not all examine every watch.
  const auto delaying = watches_.find(open.delays_progress);
  if (delaying != watches_.end() && !may_report_progress(delaying->second)) {
    return;
  }
  for (const auto& [id, key] : open.watches) {
    if (!may_report_progress(watches_.at(key))) {
      open.delays_progress = key;
      return;
    }
  }
  open.progress_wanted = false;
  open.stream.reply.send(rpc::encode(response_of(kNoWatch)));
}

// Ends a stream if its client has closed its sending side and no watch is left.
//
// etcd leaves such a stream open. But the Java client jetcd opens a stream for each watch and
// closes only its own side, so it would run out of streams. The stream ends with an error only if
// the client has canceled a watch, because jetcd then ignores the error. If the server has refused
// a watch, jetcd repeats the request, and an error would make it repeat the request twice.
void WatchHub::finish_if_done(OpenStream& open) {
  if (open.half_closed && open.watches.empty() && open.refusals == 0) {
    open.half_closed = false;
    open.stream.reply.finish(open.was_cancelled ? status_of(fault::kWatchCancelled)
                                                : rpc::Status{});
  }
}

void WatchHub::notify_idle(Instant now) {
  if (now < next_notice_) {
    return;
  }
  next_notice_ = now + limits_.between_notices / 10;
  for (auto& [key, watch] : watches_) {
    if (watch.notify && may_report_progress(watch) &&
        watch.last_sent + limits_.between_notices <= now) {
      streams_.at(watch.stream).stream.reply.send(rpc::encode(response_of(watch.id)));
      watch.last_sent = now;
    }
  }
}

}  // namespace quorate::server
