#include "server/watch/watch_hub.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "server/api/etcd_conversion.h"

namespace quorate::server {
namespace {

// How often the hub tries again to send to slow clients, and to read from a busy store.
constexpr Duration kRetryInterval = std::chrono::milliseconds{10};
constexpr Duration kMaxSlowCheckInterval = std::chrono::seconds{1};
// If the keys of the watches are longer than this on average, fewer watches are permitted.
constexpr std::size_t kKeyBytesPerWatch = 256;

bool is_empty_range(std::string_view key, std::string_view range_end) {
  const kv::KeyRange range{key, range_end};
  return !range.is_single() && !range.is_unbounded() && range_end <= key;
}

bool has_slow_client(const rpc::Reply& reply, const WatchLimits& limits) {
  return reply.unsent_bytes() > limits.unsent_bytes || !reply.has_room();
}

// Returns whether the member was too busy for a request. The hub then repeats the request later.
bool is_busy(const rpc::Status& status) { return status == status_of(fault::kTooManyRequests); }

// Returns whether a key is known to be unchanged since a revision. If so, a watch of this key need
// not read the changes of all keys. Returns false for revisions before a compaction, because the
// index no longer contains all of their changes.
bool is_unchanged(const kv::Keyspace& keys, const std::string& key, const kv::Revision& since) {
  const kv::IndexedKey* const known = keys.index().find(key);
  return since.main >= keys.compacted() && (known == nullptr || known->newest().revision() < since);
}

}  // namespace

WatchHub::WatchHub(env::Env& env, ServiceContext& context, env::Worker& reader)
    : env_(env), context_(context), reader_(reader) {
  actor_ = env_.start_actor("watches", [this] { work(); });
}

WatchHub::~WatchHub() { actor_->end(); }

// ---- Called by the applier

void WatchHub::begin(kv::Store& store) {
  store_ = &store;
  recent_values_.clear();
  reported_revision_ = store.keys().revision();
}

void WatchHub::applied(kv::AppliedBatch& applied) {
  Batch batch;
  batch.before = reported_revision_.exchange(applied.revision);
  batch.revision = applied.revision;
  batch.auth_changed = applied.auth_changed && applied.auth_enabled;
  batch.replaced = applied.replaced;
  const bool wants_previous = previous_wanted_.load() > 0;
  if (batch.replaced || !wants_previous) {
    recent_values_.clear();
  }
  const bool is_empty = applied.events.empty() && !batch.auth_changed && !batch.replaced;
  if (is_empty || !is_open_.load() || skips_batches_.load()) {
    return;
  }
  if (pending_bytes_.load() > limits_.max_pending_bytes) {
    skips_batches_.store(true);
    post([this] { on_batches_skipped(); });
    return;
  }
  if (applied.events.size() > limits_.comparisons_per_turn) {
    const auto [first, last] = std::ranges::minmax_element(
        applied.events, {}, [](const kv::ChangeEvent& event) { return event.kv.key.text(); });
    post([this, batch, first = first->kv.key, last = last->kv.key]() mutable {
      on_large_batch(batch, first.text(), last.text());
    });
    return;
  }
  if (wants_previous) {
    recent_values_.exchange(applied.events, applied.compacted, env_.now());
    // If the values are too large for the applier, the watches that want them read the history.
    const auto complete =
        kv::read_previous(store_->engine(), applied.compacted, applied.events, limits_.previous);
    batch.with_previous = complete && *complete == applied.events.size();
  }
  for (const kv::ChangeEvent& event : applied.events) {
    batch.bytes += size_of(event);
  }
  batch.events = std::move(applied.events);
  events_pending_ += batch.events.size();
  pending_bytes_ += batch.bytes;
  post([this, batch = std::move(batch)]() mutable { on_batch(batch); });
}

// ---- On the event loop

void WatchHub::post(Task task) { mailbox_.put(std::move(task), *actor_); }

WatchHub::StreamId WatchHub::open(Stream stream) {
  QUORATE_ASSERT(env_.is_on_loop());
  if (!is_open_.exchange(true)) {  // the store has sent no batches while no stream was open
    revision_ = std::max(revision_, reported_revision_.load());
  }
  streams_[++last_stream_].stream = std::move(stream);
  return last_stream_;
}

void WatchHub::handle_request(StreamId stream, ClientIdentity identity,
                              const pb::WatchRequest& request, rpc::Reply reply) {
  QUORATE_ASSERT(env_.is_on_loop());
  enqueue({stream, std::move(identity), request, std::move(reply)});
}

void WatchHub::half_close(StreamId stream) {
  QUORATE_ASSERT(env_.is_on_loop());
  enqueue({stream, {}, std::nullopt});
}

void WatchHub::close(StreamId stream) {
  // Larger streams are removed in later turns, because a connection can close thousands at once.
  if (!remove_stream(stream, 1)) {
    closed_streams_.push_back(stream);
    actor_->wake();
  }
}

// Removes at most `max_watches` watches of a closed stream. If none remain, also removes the
// stream, and returns true.
bool WatchHub::remove_stream(StreamId stream, std::size_t max_watches) {
  const auto open = streams_.find(stream);
  if (open == streams_.end()) {
    return true;
  }
  const auto& watches = open->second.watches;
  for (std::size_t removed = 0; !watches.empty(); ++removed) {
    if (removed == max_watches) {
      return false;
    }
    forget(watches.begin()->second);
  }
  closed_early_requests_ += open->second.early_requests;
  streams_.erase(open);
  if (closed_early_requests_ > early_requests_.size() / 2) {  // one pass serves many streams
    std::erase_if(early_requests_,
                  [this](const EarlyRequest& early) { return !streams_.contains(early.id); });
    closed_early_requests_ = 0;
  }
  if (streams_.empty()) {
    is_open_ = false;
    forget_recent();
  }
  return true;
}

void WatchHub::end_all(const rpc::Status& why) {
  QUORATE_ASSERT(env_.is_on_loop());
  for (auto& [id, open] : streams_) {
    open.stream.reply.finish(why);
    open.half_closed = false;
    for (const auto& [watch_id, key] : std::exchange(open.watches, {})) {
      forget(key);
    }
  }
}

void WatchHub::enqueue(EarlyRequest early) {
  actor_->wake();
  const auto at = streams_.find(early.id);
  if (at == streams_.end()) {
    return;
  }
  if (is_store_ready_) {
    answer(early, at->second);
    return;
  }
  if (early_requests_.size() >= limits_.early_requests) {
    at->second.stream.reply.finish(status_of(fault::kTooManyWatches));
    return;
  }
  ++at->second.early_requests;
  early_requests_.push_back(std::move(early));
  wait_for_store();
}

// ---- A turn

void WatchHub::work() {
  mailbox_.take(tasks_);
  for (const Task& task : tasks_) {
    task();
  }
  tasks_.clear();
  if (!closed_streams_.empty() &&
      remove_stream(closed_streams_.front(), limits_.watches_per_turn)) {
    closed_streams_.pop_front();
  }
  const Instant now = env_.now();
  check_slow_streams(now);
  const bool more = catch_up_some() || !closed_streams_.empty();
  read_history();
  send_store_requests();
  check_changed_streams();
  notify_idle(now);
  const bool idle = behind_.empty() && waiting_.empty() && !rules_changed_;
  const Instant next_check = slow_streams_.empty() ? kNever : slow_streams_.begin()->first;
  const Instant retry_at = std::max(idle ? next_check : now, now + kRetryInterval);
  actor_->alarm(more ? now : std::min(retry_at, watches_.empty() ? kNever : next_notice_));
}

void WatchHub::check_changed_streams() {
  for (const StreamId id : std::exchange(changed_streams_, {})) {
    if (const auto at = streams_.find(id); at != streams_.end()) {
      report_progress(at->second);
      if (at->second.progress_wanted) {
        changed_streams_.insert(id);
      }
      finish_if_done(at->second);
    }
  }
}

// Continues the watches of clients that have room again. The longer a client has been slow, the
// less often it is checked.
void WatchHub::check_slow_streams(Instant now) {
  std::multimap<Instant, StreamId> still_slow;
  while (!slow_streams_.empty() && slow_streams_.begin()->first <= now &&
         still_slow.size() < limits_.watches_per_turn) {
    const auto at = streams_.find(slow_streams_.extract(slow_streams_.begin()).mapped());
    if (at == streams_.end()) {
      continue;
    }
    OpenStream& open = at->second;
    if (has_slow_client(open.stream.reply, limits_)) {
      still_slow.emplace(now + std::min((now - open.slow_since) / 4, kMaxSlowCheckInterval),
                         at->first);
      continue;
    }
    behind_.insert(behind_.end(), open.blocked.begin(), open.blocked.end());
    blocked_ -= open.blocked.size();
    open.blocked.clear();
    open.slow_since = kNever;
  }
  slow_streams_.merge(still_slow);
}

void WatchHub::send_store_requests() {
  if (env_.now() < next_store_read_) {
    return;
  }
  if (rules_changed_) {
    check_permissions();
  }
  read_store_for_waiting();
}

// Processes some of the watches that have fallen behind. Returns whether others remain for the next
// turn.
bool WatchHub::catch_up_some() {
  if (rules_changed_ || rules_unknown_ > 0) {
    return false;
  }
  const Instant until = env_.now() + limits_.catch_up_per_turn;
  std::size_t left = behind_.size();
  for (bool first = true; left > 0 && (first || env_.now() < until); --left, first = false) {
    const WatchKey key = behind_.front();
    behind_.pop_front();
    const auto at = watches_.find(key);
    if (at != watches_.end() && !at->second.live) {
      catch_up(key, at->second);
    }
  }
  return left > 0;
}

void WatchHub::answer(EarlyRequest& early, OpenStream& open) {
  changed_streams_.insert(early.id);
  if (!early.request) {
    open.half_closed = true;
  } else if (early.request->has_create_request()) {
    if (early.identity.status.ok()) {
      open.stream.identity = std::move(early.identity);
      create(early.id, open, early.request->create_request());
    } else {
      refuse_in_turn(early.id, reason_of(early.identity.status));
    }
    waiting_.back().reply = std::move(early.reply);  // both cases have queued a response
  } else if (early.request->has_cancel_request()) {
    const auto watch = open.watches.find(early.request->cancel_request().watch_id());
    if (watch != open.watches.end()) {
      open.was_cancelled = true;
      end(watch->second, {});
    }
  } else if (early.request->has_progress_request()) {
    open.progress_wanted = true;
  }
}

// Waits until the store contains all changes from before the restart. Until then, all requests wait
// in one queue, because clients match responses to requests by their order.
void WatchHub::wait_for_store() {
  if (!std::exchange(is_checking_store_, true)) {
    context_.backend.read_store(Freshness::kLocal, [this](const rpc::Status& status, kv::Store*) {
      post([this, status] { on_store_ready(status); });
    });
  }
}

void WatchHub::on_store_ready(const rpc::Status& status) {
  const bool has_no_leader =
      status == status_of(fault::kNoLeader) || status == status_of(fault::kTimedOut);
  if (has_no_leader) {
    is_checking_store_ = false;
    if (!early_requests_.empty()) {
      wait_for_store();
    }
    return;
  }
  for (std::size_t i = 0; i < limits_.watches_per_turn && !early_requests_.empty(); ++i) {
    EarlyRequest early = std::move(early_requests_.front());
    early_requests_.pop_front();
    if (const auto open = streams_.find(early.id); open != streams_.end()) {
      --open->second.early_requests;
      answer(early, open->second);
    } else {
      --closed_early_requests_;
    }
  }
  is_store_ready_ = early_requests_.empty();  // if false, new requests wait behind the early ones
  if (!is_store_ready_) {
    post([this, status] { on_store_ready(status); });
  }
}

// ---- Creating and ending watches

void WatchHub::create(StreamId stream, OpenStream& open, const pb::WatchCreateRequest& request) {
  if (request.start_revision() < 0) {
    refuse_in_turn(stream, status_of(kv::StoreRefusal::kCompacted).message);
    return;
  }
  if (is_empty_range(request.key(), request.range_end())) {
    refuse_in_turn(stream, status_of(fault::kWatchRangeEmpty).message);
    return;
  }
  std::int64_t id = request.watch_id();
  if (std::max(watches_.size(), key_bytes_ / kKeyBytesPerWatch) >= limits_.max_watches) {
    refuse_in_turn(stream, reason_of(status_of(fault::kTooManyWatches)));
    return;
  }
  if (id == 0) {
    while (open.watches.contains(open.last_id)) {
      ++open.last_id;
    }
    id = open.last_id++;
  } else if (open.watches.contains(id)) {
    refuse_in_turn(stream, status_of(fault::kWatchIdTaken).message);
    return;
  }
  const WatchKey key = ++last_key_;
  Watch& watch = watches_[key];
  watch.stream = stream;
  watch.id = id;
  watch.key = request.key().empty() ? std::string(1, '\0') : request.key();
  watch.range_end =
      request.key().empty() && request.range_end().empty() ? std::string{} : request.range_end();
  watch.next = {request.start_revision(), 0};
  watch.prev_kv = request.prev_kv();
  watch.fragment = request.fragment();
  watch.notify = request.progress_notify();
  for (const int filter : request.filters()) {
    watch.no_put = watch.no_put || filter == pb::WatchCreateRequest::NOPUT;
    watch.no_delete = watch.no_delete || filter == pb::WatchCreateRequest::NODELETE;
  }
  open.watches[id] = key;
  key_bytes_ += watch.key.size() + watch.range_end.size();
  previous_wanted_.fetch_add(watch.prev_kv ? 1 : 0);
  request_snapshot(key, watch);
}

pb::WatchResponse WatchHub::response_of(std::int64_t id) const {
  pb::WatchResponse response;
  context_.fill(*response.mutable_header(), revision_);
  response.set_watch_id(id);
  return response;
}

void WatchHub::refuse_in_turn(StreamId stream, std::string reason) {
  ++streams_.at(stream).refusals;
  waiting_.push_back({stream, {}, std::move(reason)});
}

void WatchHub::refuse(OpenStream& open, const std::string& reason) {
  pb::WatchResponse response = response_of(kNoWatch);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(reason);
  open.stream.reply.send(rpc::encode(response));
}

// Reports the end of a watch to its client. If the history was compacted, the header has no
// revision, as in etcd.
void WatchHub::cancel(WatchKey key, std::int64_t compacted, const std::string& reason) {
  const Watch& watch = watches_.at(key);
  pb::WatchResponse response = response_of(watch.id);
  response.set_canceled(true);
  response.set_cancel_reason(reason);
  if (compacted != 0) {
    response.mutable_header()->clear_revision();
    response.set_compact_revision(compacted);
  }
  streams_.at(watch.stream).stream.reply.send(rpc::encode(response));
  forget(key);
}

void WatchHub::end(WatchKey key, const std::string& reason) {
  Watch& watch = watches_.at(key);
  if (watch.announced) {
    cancel(key, 0, reason);
  } else {
    watch.end_reason = reason;
  }
}

void WatchHub::forget(WatchKey key) {
  const auto at = watches_.find(key);
  if (at == watches_.end()) {
    return;
  }
  Watch& watch = at->second;
  previous_wanted_.fetch_sub(watch.prev_kv ? 1 : 0);
  key_bytes_ -= watch.key.size() + watch.range_end.size();
  remove_from_table(key, watch);
  OpenStream& open = streams_.at(watch.stream);
  open.watches.erase(watch.id);
  blocked_ -= open.blocked.erase(key);
  if (open.half_closed) {
    changed_streams_.insert(watch.stream);
  }
  watches_.erase(at);
}

// ---- Catching up

void WatchHub::request_snapshot(WatchKey key, Watch& watch) {
  waiting_.push_back({watch.stream, key, {}});
}

// Reads the store once for many waiting watches. Only one read runs at a time, so the responses
// keep their order, even if a read must be repeated because the member was too busy.
void WatchHub::read_store_for_waiting() {
  if (is_reading_store_ || waiting_.empty()) {
    return;
  }
  is_reading_store_ = true;
  std::vector<WaitingWatch> waiters(std::min(waiting_.size(), limits_.watches_per_turn));
  for (std::size_t i = 0; i < waiters.size(); ++i) {
    if (const auto at = watches_.find(waiting_[i].watch); at != watches_.end()) {
      const Watch& watch = at->second;
      waiters[i] = {
          streams_.at(watch.stream).stream.identity, watch.key, watch.range_end, watch.next, {}};
    }
  }
  context_.backend.read_store(
      Freshness::kLocal,
      [this, waiters = std::move(waiters)](const rpc::Status& status, kv::Store* store) mutable {
        post([this, result = check_waiting(std::move(waiters), status, store)] {
          on_snapshot(result);
        });
      });
}

// Creates a snapshot, and checks the permissions of the waiting watches. Runs on the applier, which
// has already sent all earlier batches to the hub. So the hub misses no change between these
// batches and the snapshot.
WatchHub::SnapshotResult WatchHub::check_waiting(std::vector<WaitingWatch> waiters,
                                                 const rpc::Status& status, kv::Store* store) {
  SnapshotResult result{status, {}, std::move(waiters)};
  if (!status.ok()) {
    return result;
  }
  auto snapshot = store->view();
  if (!snapshot) {
    result.status = context_.backend.report_store_failure(snapshot.error());
    return result;
  }
  result.view = std::move(*snapshot);
  for (WaitingWatch& each : result.waiters) {
    each.status = status_of(still_permitted(store->auth(), each.identity, {each.first, each.end},
                                            kv::PermissionKind::kRead));
    if (each.status.ok() && each.end.empty() &&
        is_unchanged(store->keys(), each.first, each.next)) {
      each.next = {result.view.revision + 1, 0};
    }
  }
  return result;
}

void WatchHub::on_snapshot(const SnapshotResult& result) {
  is_reading_store_ = false;
  if (is_busy(result.status)) {
    next_store_read_ = env_.now() + kRetryInterval;
    return;
  }
  if (!result.status.ok()) {
    waiting_.clear();
    end_all(result.status);
    return;
  }
  revision_ = std::max(revision_, result.view.revision);
  for (const WaitingWatch& waiter : result.waiters) {
    const PendingResponse first = std::move(waiting_.front());
    waiting_.pop_front();
    if (watches_.contains(first.watch)) {
      start_watch(first.watch, waiter, result.view);
    } else if (const auto open = streams_.find(first.stream);
               first.watch == 0 && open != streams_.end()) {
      --open->second.refusals;
      changed_streams_.insert(first.stream);
      refuse(open->second, first.reason);
    }
  }
}

void WatchHub::start_watch(WatchKey key, const WaitingWatch& waiter, const kv::StoreView& view) {
  Watch& watch = watches_.at(key);
  OpenStream& open = streams_.at(watch.stream);
  if (!waiter.status.ok() && !watch.announced) {
    refuse(open, reason_of(waiter.status));
    forget(key);
    return;
  }
  if (!waiter.status.ok()) {
    cancel(key, 0, reason_of(waiter.status));
    return;
  }
  if (!watch.announced) {
    pb::WatchResponse response = response_of(watch.id);
    response.set_created(true);
    open.stream.reply.send(rpc::encode(response));
    watch.announced = true;
    if (watch.end_reason) {
      cancel(key, 0, *watch.end_reason);
      return;
    }
    watch.last_sent = env_.now();
    if (watch.next.main == 0) {
      watch.next = {revision_ + 1, 0};  // the first revision after the one in the response's header
    }
  }
  watch.next = std::max(watch.next, waiter.next);
  const bool lacks_nothing = watch.next.main > revision_;
  if (lacks_nothing && !rules_changed_ && rules_unknown_ == 0) {
    make_live(key, watch);  // it lacks nothing, so it need not wait in `behind_`
    return;
  }
  watch.view = view;
  behind_.push_back(key);
}

void WatchHub::make_live(WatchKey key, Watch& watch) {
  watch.live = true;
  if (!std::exchange(watch.is_in_table, true)) {
    table_.add({watch.key, watch.range_end}, key);
  }
}

void WatchHub::remove_from_table(WatchKey key, Watch& watch) {
  if (std::exchange(watch.is_in_table, false)) {
    table_.remove({watch.key, watch.range_end}, key);
  }
}

bool WatchHub::is_slow(const Watch& watch) const {
  return has_slow_client(streams_.at(watch.stream).stream.reply, limits_);
}

// Sets a watch aside, so that it causes no work until its client has read more.
void WatchHub::block(WatchKey key, Watch& watch) {
  watch.view.reset();  // the client may take long, and a snapshot keeps compacted data alive
  remove_from_table(key, watch);
  OpenStream& open = streams_.at(watch.stream);
  open.blocked.insert(key);
  ++blocked_;
  if (open.slow_since == kNever) {
    open.slow_since = env_.now();
    slow_streams_.emplace(open.slow_since, watch.stream);
  }
}

void WatchHub::catch_up(WatchKey key, Watch& watch) {
  if (is_slow(watch)) {
    block(key, watch);
  } else if (!std::exchange(watch.may_join, false) || !join(key, watch)) {
    if (watch.view) {
      reading_.push_back(key);
    } else {
      request_snapshot(key, watch);
    }
  }
}

// Passes the first watches of `reading_` to the worker, unless it is busy. Their clients may have
// become slow while they waited.
void WatchHub::read_history() {
  if (is_reading_history_) {
    return;
  }
  std::vector<HistoryRead> reads;
  std::size_t key_bytes = 0;
  for (std::size_t i = 0; i < limits_.watches_per_turn && key_bytes < limits_.round_bytes &&
                          reads.size() < std::min(reading_.size(), limits_.round_watches);
       ++i) {
    const auto next = reading_.begin() + std::ssize(reads);
    const auto at = watches_.find(*next);
    if (at == watches_.end() || is_slow(at->second)) {
      behind_.push_back(*next);
      reading_.erase(next);
      actor_->wake();
    } else {
      reads.push_back(next_read_of(at->second));
      key_bytes += at->second.key.size() + at->second.range_end.size();
    }
  }
  if (!reads.empty()) {
    is_reading_history_ = true;
    reader_.run([this, reads = std::move(reads)] {
      post([this, chunks = read_chunks(reads)] { on_history_read(chunks); });
    });
  }
}

WatchHub::HistoryRead WatchHub::next_read_of(const Watch& watch) const {
  return {format_of(watch),
          *watch.view,
          {.key = watch.key,
           .range_end = watch.range_end,
           .from = watch.next,
           .no_put = watch.no_put,
           .no_delete = watch.no_delete,
           .prev_kv = watch.prev_kv,
           .max_bytes = limits_.chunk_bytes,
           .max_changes = limits_.chunk_changes,
           .previous = limits_.previous},
          streams_.at(watch.stream).stream.reply.max_message_bytes()};
}

// Runs on the worker.
WatchHub::HistoryResults WatchHub::read_chunks(std::span<const HistoryRead> reads) const {
  HistoryResults chunks;
  for (std::size_t bytes = 0; chunks.size() < reads.size() && bytes < limits_.round_bytes;) {
    const HistoryRead& read = reads[chunks.size()];
    chunks.push_back(
        encode_history(read.format, limits_, read.view, read.request, read.max_response_bytes));
    if (!chunks.back() || chunks.back()->is_too_large) {
      break;
    }
    for (const Bytes& message : chunks.back()->messages) {
      bytes += message.size();
    }
  }
  return chunks;
}

void WatchHub::on_history_read(const HistoryResults& chunks) {
  is_reading_history_ = false;
  for (const Result<EncodedChunk>& chunk : chunks) {
    if (const auto at = watches_.find(reading_.front()); at != watches_.end()) {
      send_chunk(at->first, at->second, chunk);
    }
    reading_.pop_front();
  }
}

// Sends a chunk of history to the client. If the auth rules have changed meanwhile, discards the
// chunk and reads it again, because the client may no longer be allowed to see it.
void WatchHub::send_chunk(WatchKey key, Watch& watch, const Result<EncodedChunk>& chunk) {
  if (rules_changed_ || rules_unknown_ > 0) {
    behind_.push_back(key);
    return;
  }
  if (!chunk) {
    cancel(key, 0, reason_of(context_.backend.report_store_failure(chunk.error())));
    return;
  }
  if (chunk->compacted) {
    cancel(key, watch.view->compacted, {});
    return;
  }
  if (chunk->is_too_large) {
    cancel(key, 0,
           "the events of one revision exceed --max-response-bytes or --max-json-response-bytes; "
           "watch fewer keys, or omit prev_kv");
    return;
  }
  send(watch, chunk->messages, chunk->events);
  watch.next = std::max(watch.next, chunk->next);
  if (chunk->done) {
    watch.view.reset();
    watch.may_join = true;
  }
  behind_.push_back(key);
}

// Sends a watch the recent batches that it lacks, and makes it live. Returns false if `recent_`
// does not contain all of them.
bool WatchHub::join(WatchKey key, Watch& watch) {
  if (watch.next.main <= revision_) {
    if (recent_.empty() || recent_.front().before >= watch.next.main ||
        recent_.back().revision < revision_) {
      return false;
    }
    Events events;
    const auto first = std::ranges::lower_bound(recent_, watch.next.main, {}, &Batch::revision);
    for (auto batch = first; batch != recent_.end(); ++batch) {
      if (watch.prev_kv && !batch->with_previous) {
        return false;
      }
      for (const kv::ChangeEvent& event : batch->events) {
        if (matches(watch, event)) {
          events.push_back(&event);
        }
      }
    }
    send(watch, encode_events(format_of(watch), limits_, events), events.size());
    watch.next = {revision_ + 1, 0};
  }
  make_live(key, watch);
  return true;
}

void WatchHub::fall_behind(WatchKey key, Watch& watch, std::int64_t complete_revision) {
  watch.live = false;
  watch.next = std::max(watch.next, kv::Revision{complete_revision + 1, 0});
  behind_.push_back(key);
}

// Makes all live watches fall behind. They continue with the recent batches in later turns.
void WatchHub::pause_live_watches(std::int64_t complete_revision) {
  for (auto& [key, watch] : watches_) {
    if (watch.live) {
      watch.may_join = true;
      fall_behind(key, watch, complete_revision);
    }
  }
}

// ---- Auth rules

void WatchHub::check_permissions() {
  rules_changed_ = false;
  ++rules_unknown_;
  struct PermissionQuery {
    WatchKey key;
    std::string user;
    std::string first;
    std::string end;
  };
  std::vector<PermissionQuery> questions;
  for (const auto& [key, watch] : watches_) {
    questions.push_back(
        {key, streams_.at(watch.stream).stream.identity.user, watch.key, watch.range_end});
  }
  context_.backend.read_store(Freshness::kImmediate, [this, questions = std::move(questions)](
                                                         const rpc::Status& status,
                                                         kv::Store* store) {
    PermissionResult checked{status, {}};
    for (const PermissionQuery& each : questions) {
      if (status.ok() && store->auth().enabled() &&
          !store->auth().has_access(each.user, {each.first, each.end}, kv::PermissionKind::kRead)) {
        checked.denied.push_back(each.key);
      }
    }
    post([this, checked = std::move(checked)] { on_permissions_checked(checked); });
  });
}

void WatchHub::on_permissions_checked(const PermissionResult& checked) {
  --rules_unknown_;
  if (is_busy(checked.status)) {
    rules_changed_ = true;
    next_store_read_ = env_.now() + kRetryInterval;
    return;
  }
  if (!checked.status.ok()) {
    end_all(checked.status);
    return;
  }
  const std::string reason = reason_of(status_of(kv::StoreRefusal::kPermissionDenied));
  for (const WatchKey key : checked.denied) {
    if (watches_.contains(key)) {
      end(key, reason);
    }
  }
}

}  // namespace quorate::server
