#include "server/watch/watch_streams.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate::server {
namespace {

constexpr std::int64_t kNoWatch = -1;  // the id in responses that belong to no watch
// If the keys of the watches are longer than this on average, fewer watches are permitted.
constexpr std::size_t kKeyBytesPerWatch = 256;

bool is_empty_range(std::string_view key, std::string_view range_end) {
  const kv::KeyRange range{key, range_end};
  return !range.is_single() && !range.is_unbounded() && range_end <= key;
}

}  // namespace

// ---- Streams

WatchStreamId WatchStreams::open(rpc::Reply reply) {
  streams_[++last_stream_].reply = std::move(reply);
  return last_stream_;
}

void WatchStreams::handle_request(Request& request) {
  Stream& stream = streams_.at(request.stream);
  changed_streams_.insert(request.stream);
  if (!request.message) {
    stream.half_closed = true;
  } else if (request.message->has_create_request()) {
    on_create_request(stream, request);
  } else if (request.message->has_cancel_request()) {
    const auto watch = stream.watches.find(request.message->cancel_request().watch_id());
    if (watch != stream.watches.end()) {
      stream.was_cancelled = true;
      cancel(watches_.at(watch->second), {});
    }
  } else if (request.message->has_progress_request()) {
    stream.last_progress_wanted = feed_.revision();
    stream.progress_wanted = stream.progress_wanted.value_or(stream.last_progress_wanted);
  }
}

bool WatchStreams::remove(WatchStreamId id, std::size_t max_watches) {
  const Stream& stream = streams_.at(id);
  for (std::size_t removed = 0; !stream.watches.empty(); ++removed) {
    if (removed == max_watches) {
      return false;
    }
    forget(watches_.at(stream.watches.begin()->second));
  }
  streams_.erase(id);
  return true;
}

void WatchStreams::end_all(const rpc::Status& why) {
  for (auto& [id, stream] : streams_) {
    stream.reply.finish(why);
    stream.half_closed = false;
    for (const auto& [watch_id, key] : std::exchange(stream.watches, {})) {
      forget(watches_.at(key));
    }
  }
}

// ---- Creating watches

void WatchStreams::on_create_request(Stream& stream, Request& request) {
  const auto refuse_in_turn = [&](std::string reason) {
    ++stream.refusals;
    waiting_.push_back({request.stream, 0, std::move(reason), std::move(request.reply)});
  };
  if (!request.identity.status.ok()) {
    refuse_in_turn(reason_of(request.identity.status));
    return;
  }
  stream.identity = std::move(request.identity);
  const pb::WatchCreateRequest& wanted = request.message->create_request();
  if (auto reason = refusal_of(stream, wanted)) {
    refuse_in_turn(std::move(*reason));
    return;
  }
  const WatchKey key = create(request.stream, stream, wanted);
  waiting_.push_back({request.stream, key, {}, std::move(request.reply)});
}

std::optional<std::string> WatchStreams::refusal_of(const Stream& stream,
                                                    const pb::WatchCreateRequest& request) const {
  if (request.start_revision() < 0) {
    return status_of(kv::StoreRefusal::kCompacted).message;
  }
  if (is_empty_range(request.key(), request.range_end())) {
    return status_of(fault::kWatchRangeEmpty).message;
  }
  if (std::max(watches_.size(), watches_.key_bytes() / kKeyBytesPerWatch) >= limits_.max_watches) {
    return reason_of(status_of(fault::kTooManyWatches));
  }
  if (request.watch_id() != 0 && stream.watches.contains(request.watch_id())) {
    return status_of(fault::kWatchIdTaken).message;
  }
  return std::nullopt;
}

WatchKey WatchStreams::create(WatchStreamId id, Stream& stream,
                              const pb::WatchCreateRequest& request) {
  WatchSpec spec{.stream = id,
                 .id = request.watch_id(),
                 .key = request.key().empty() ? std::string(1, '\0') : request.key(),
                 .range_end = request.range_end(),
                 .prev_kv = request.prev_kv(),
                 .fragment = request.fragment(),
                 .notify = request.progress_notify()};
  for (const int filter : request.filters()) {
    spec.no_put = spec.no_put || filter == pb::WatchCreateRequest::NOPUT;
    spec.no_delete = spec.no_delete || filter == pb::WatchCreateRequest::NODELETE;
  }
  if (spec.id == 0) {
    while (stream.watches.contains(stream.last_id)) {
      ++stream.last_id;
    }
    spec.id = stream.last_id++;
  }
  const Watch& watch = watches_.add(std::move(spec), request.start_revision());
  stream.watches[watch.spec.id] = watch.key;
  feed_.set_previous_wanted(watches_.is_previous_wanted());
  return watch.key;
}

void WatchStreams::request_snapshot(Watch& watch) {
  WatchSet::await_snapshot(watch);
  waiting_.push_back({watch.spec.stream, watch.key, {}});
}

std::vector<WaitingWatch> WatchStreams::first_waiting() const {
  std::vector<WaitingWatch> waiters(std::min(waiting_.size(), limits_.watches_per_turn));
  for (std::size_t i = 0; i < waiters.size(); ++i) {
    if (const Watch* watch = watches_.find(waiting_[i].watch)) {
      const WatchSpec& spec = watch->spec;
      waiters[i] = {streams_.at(spec.stream).identity, spec.key, spec.range_end, watch->next(), {}};
    }
  }
  return waiters;
}

void WatchStreams::on_snapshot(const WatchSnapshot& snapshot, bool may_be_live) {
  if (!snapshot.status.ok()) {
    waiting_.clear();
    end_all(snapshot.status);
    return;
  }
  QUORATE_ASSERT(snapshot.waiters.size() <= waiting_.size());
  watches_.advance_to(snapshot.view.revision);
  for (const WaitingWatch& waiter : snapshot.waiters) {
    const PendingResponse first = std::move(waiting_.front());
    waiting_.pop_front();
    if (Watch* const watch = watches_.find(first.watch)) {
      if (confirm(*watch, waiter.status)) {
        watches_.start(*watch, snapshot.view, waiter.next, may_be_live);
      }
    } else if (first.watch == 0 && contains(first.stream)) {
      Stream& stream = streams_.at(first.stream);
      --stream.refusals;
      changed_streams_.insert(first.stream);
      refuse(stream, first.reason);
    }
  }
}

// Sends the responses that follow from the check of a watch's permission. Returns false if it has
// removed the watch.
bool WatchStreams::confirm(Watch& watch, const rpc::Status& permission) {
  if (!watch.is<Watch::Creating>()) {
    if (!permission.ok()) {
      cancel(watch, reason_of(permission));
    }
    return permission.ok();
  }
  if (!permission.ok()) {
    refuse(streams_.at(watch.spec.stream), reason_of(permission));
    forget(watch);
    return false;
  }
  pb::WatchResponse response = response_of(watch.spec.id);
  response.set_created(true);
  respond(watch, response);
  const std::optional<std::string> end_reason = watch.as<Watch::Creating>().end_reason;
  watches_.announce(watch);
  if (end_reason) {
    cancel(watch, *end_reason);
    return false;
  }
  watch.last_sent = env_.now();
  return true;
}

void WatchStreams::refuse(const Stream& stream, const std::string& reason) const {
  pb::WatchResponse response = response_of(kNoWatch);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(reason);
  stream.reply.send(rpc::encode(response));
}

// ---- Ending watches

void WatchStreams::cancel(Watch& watch, const std::string& reason) {
  if (watch.is<Watch::Creating>()) {
    WatchSet::end_after_creation(watch, reason);
    return;
  }
  pb::WatchResponse response = response_of(watch.spec.id);
  response.set_canceled(true);
  response.set_cancel_reason(reason);
  respond(watch, response);
  forget(watch);
}

void WatchStreams::cancel_compacted(Watch& watch, std::int64_t compacted) {
  QUORATE_ASSERT(!watch.is<Watch::Creating>());
  pb::WatchResponse response = response_of(watch.spec.id);
  response.mutable_header()->clear_revision();  // as in etcd
  response.set_canceled(true);
  response.set_compact_revision(compacted);
  respond(watch, response);
  forget(watch);
}

void WatchStreams::forget(Watch& watch) {
  Stream& stream = streams_.at(watch.spec.stream);
  stream.watches.erase(watch.spec.id);
  if (stream.half_closed) {
    changed_streams_.insert(watch.spec.stream);
  }
  watches_.remove(watch);
  feed_.set_previous_wanted(watches_.is_previous_wanted());
}

// ---- Responses

pb::WatchResponse WatchStreams::response_of(std::int64_t id) const {
  pb::WatchResponse response;
  context_.fill(*response.mutable_header(), watches_.revision());
  response.set_watch_id(id);
  return response;
}

void WatchStreams::respond(const Watch& watch, const pb::WatchResponse& response) const {
  streams_.at(watch.spec.stream).reply.send(rpc::encode(response));
}

WatchFormat WatchStreams::format_of(const Watch& watch) const {
  return {response_of(watch.spec.id), watch.spec.prev_kv, watch.spec.fragment};
}

bool WatchStreams::send_events(Watch& watch, const std::vector<Bytes>& messages, std::size_t events,
                               rpc::Permit& permit) {
  QUORATE_ASSERT(!watch.is<Watch::Creating>());
  if (events == 0) {
    return true;
  }
  const rpc::Reply& reply = reply_of(watch.spec.stream);
  std::size_t bytes = 0;
  for (const Bytes& message : messages) {
    bytes += message.size();
  }
  if (!permit && (reply.memory().is_large(bytes) || !reply.try_reserve(bytes, permit))) {
    return false;
  }
  for (const Bytes& message : messages) {
    reply.send(message, permit);
  }
  events_sent_ += events;
  watch.last_sent = env_.now();
  return true;
}

// ---- Progress

void WatchStreams::end_turn(Instant now) {
  for (const WatchStreamId id : std::exchange(changed_streams_, {})) {
    if (const auto at = streams_.find(id); at != streams_.end()) {
      report_progress(at->second);
      if (at->second.progress_wanted) {
        changed_streams_.insert(id);
      }
      finish_if_done(at->second);
    }
  }
  notify_idle(now);
}

// Returns whether the watch may receive a progress notification for the current revision. A client
// resumes its watch after the notified revision. So the watch must have received all changes up to
// this revision, and the notification must not move it to a revision before its start.
bool WatchStreams::may_report_progress(const Watch& watch) const {
  return watch.is<Watch::Live>() && watch.next().main <= watches_.revision() + 1;
}

// Answers a progress request as soon as the response is correct for all watches of the stream.
void WatchStreams::report_progress(Stream& stream) {
  if (!stream.progress_wanted || watches_.revision() < *stream.progress_wanted) {
    return;
  }
  // The request can wait for many turns, which must not all examine every watch.
  const Watch* const delaying = watches_.find(stream.delays_progress);
  if (delaying != nullptr && !may_report_progress(*delaying)) {
    return;
  }
  for (const auto& [id, key] : stream.watches) {
    if (!may_report_progress(watches_.at(key))) {
      stream.delays_progress = key;
      return;
    }
  }
  stream.progress_wanted.reset();
  if (watches_.revision() < stream.last_progress_wanted) {
    stream.progress_wanted = stream.last_progress_wanted;
  }
  stream.reply.send(rpc::encode(response_of(kNoWatch)));
}

// Ends a stream if its client has closed its sending side and no watch is left.
//
// etcd leaves such a stream open. But the Java client jetcd opens a stream for each watch and
// closes only its own side, so it would run out of streams. The stream ends with an error only if
// the client has canceled a watch, because jetcd then ignores the error. If the server has refused
// a watch, jetcd repeats the request, and an error would make it repeat the request twice.
void WatchStreams::finish_if_done(Stream& stream) {
  if (stream.half_closed && stream.watches.empty() && stream.refusals == 0) {
    stream.half_closed = false;
    stream.reply.finish(stream.was_cancelled ? status_of(fault::kWatchCancelled) : rpc::Status{});
  }
}

void WatchStreams::notify_idle(Instant now) {
  if (now < next_notice_) {
    return;
  }
  next_notice_ = now + limits_.between_notices / 10;
  for (auto& [key, watch] : watches_) {
    if (watch.spec.notify && may_report_progress(watch) &&
        watch.last_sent + limits_.between_notices <= now) {
      respond(watch, response_of(watch.spec.id));
      watch.last_sent = now;
    }
  }
}

void WatchStreams::check_invariants() const {
  std::multiset<WatchKey> waiting;
  for (const PendingResponse& each : waiting_) {
    waiting.insert(each.watch);
  }
  std::size_t watches = 0;
  for (const auto& [id, stream] : streams_) {
    QUORATE_ASSERT(!stream.progress_wanted || changed_streams_.contains(id));
    for (const auto& [watch_id, key] : stream.watches) {
      const Watch* const watch = watches_.find(key);
      QUORATE_ASSERT(watch != nullptr && watch->spec.stream == id && watch->spec.id == watch_id);
      const bool waits = watch->is<Watch::Creating>() || watch->is<Watch::AwaitingSnapshot>();
      QUORATE_ASSERT(waiting.count(key) == (waits ? 1U : 0U));
    }
    watches += stream.watches.size();
  }
  QUORATE_ASSERT(watches == watches_.size());
}

}  // namespace quorate::server
