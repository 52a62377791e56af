#include "server/watch/watch_hub.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"

namespace quorate::server {
namespace {

// How often the hub tries again to read from a busy store.
constexpr Duration kRetryInterval = std::chrono::milliseconds{10};

// Returns whether the member was too busy for a request. The hub then repeats the request later.
bool is_busy(const rpc::Status& status) { return status == status_of(fault::kTooManyRequests); }

}  // namespace

WatchHub::WatchHub(env::Env& env, ServiceContext& context, env::Worker& reader)
    : env_(env),
      backend_(context.backend),
      reader_(reader),
      limits_(context.settings.watches),
      streams_(env, context, limits_, watches_, feed_),
      catch_up_(env, context, watches_, streams_, live_,
                [this](std::function<void()> task) { post(std::move(task)); }) {
  actor_ = env_.start_actor("watches", [this] { work(); });
}

WatchHub::~WatchHub() { end_actor(); }

void WatchHub::end_actor() {
  previous_readers_.end();
  actor_->end();
}

void WatchHub::post(std::function<void()> task) {
  mailbox_.put({std::move(task), nullptr}, *actor_);
}

WatchHub::Sizes WatchHub::sizes() const {
  QUORATE_ASSERT(env_.is_on_loop());
  return {
      .streams = streams_.size(),
      .watches = watches_.size(),
      .behind = streams_.waiting() + watches_.runnable() + watches_.reading() + watches_.blocked(),
      .events = streams_.events_sent(),
      .pending = feed_.pending_events()};
}

// ---- A turn

void WatchHub::work() {
  if (run_tasks()) {
    actor_->wake();
  }
  if (!closed_streams_.empty() &&
      remove_stream(closed_streams_.front(), limits_.watches_per_turn)) {
    closed_streams_.pop_front();
  }
  const Instant now = env_.now();
  const bool more = (knows_permissions() && catch_up_.advance_some()) || !closed_streams_.empty();
  read_history();
  if (env_.now() >= next_store_read_) {
    check_permissions();
    request_snapshot();
  }
  streams_.end_turn(now);
  const bool idle = watches_.runnable() == 0 && streams_.waiting() == 0 && !rules_changed_;
  const Instant retry_at = idle ? kNever : now + kRetryInterval;
  actor_->alarm(more ? now : std::min(retry_at, streams_.next_notice()));
  if (limits_.checks_invariants) {
    check_invariants();
  }
}

// Runs the tasks up to the first one that is not ready. Many tasks can be waiting after a slow
// read. Then the hub takes only a few of them in each turn, and this function returns true.
bool WatchHub::run_tasks() {
  mailbox_.take(arrived_);
  std::size_t left = arrived_.size() + limits_.waiting_tasks_per_turn;
  std::ranges::move(arrived_, std::back_inserter(tasks_));
  arrived_.clear();
  while (!tasks_.empty() && (!tasks_.front().is_ready || *tasks_.front().is_ready)) {
    if (left-- == 0) {
      return true;
    }
    const Task task = std::move(tasks_.front());
    tasks_.pop_front();
    task.run();
  }
  return false;
}

void WatchHub::check_invariants() {
  watches_.check_invariants();
  streams_.check_invariants();
  catch_up_.check_invariants();
  QUORATE_ASSERT(early_requests_.empty() || store_state_ == StoreState::kChecking);
  for (const auto& [key, watch] : watches_) {
    QUORATE_ASSERT(knows_permissions() || !watch.is<Watch::Live>());
  }
}

// ---- Batches

void WatchHub::applied(kv::AppliedBatch& applied) {
  auto taken = feed_.take(applied);
  if (!taken) {
    return;
  }
  if (const auto* batch = std::get_if<EventBatch>(&*taken); batch == nullptr || !batch->view) {
    post([this, item = std::move(*taken)]() mutable { on_feed(item); });
    return;
  }
  const auto item = std::make_shared<EventFeed::Item>(std::move(*taken));
  const auto is_ready = std::make_shared<std::atomic<bool>>(false);
  mailbox_.put({[this, item] { on_feed(*item); }, is_ready}, *actor_);
  previous_readers_.run([this, item, is_ready] {
    feed_.read_previous(std::get<EventBatch>(*item));
    *is_ready = true;
    actor_->wake();
  });
}

void WatchHub::on_feed(EventFeed::Item& item) {
  if (auto* batch = std::get_if<EventBatch>(&item)) {
    rules_changed_ = rules_changed_ || batch->auth_changed;
    live_.on_batch(std::move(*batch));
  } else if (auto* large = std::get_if<LargeBatch>(&item)) {
    rules_changed_ = rules_changed_ || large->batch.auth_changed;
    live_.on_large_batch(std::move(*large));
  } else {
    rules_changed_ = true;  // the skipped batches may contain new rules
    live_.on_batches_skipped();
  }
}

// ---- Streams

WatchStreamId WatchHub::open(rpc::Reply reply) {
  QUORATE_ASSERT(env_.is_on_loop());
  if (streams_.size() == 0) {
    watches_.advance_to(feed_.open());
  }
  return streams_.open(std::move(reply));
}

void WatchHub::handle_request(WatchStreamId stream, ClientIdentity identity,
                              const pb::WatchRequest& request, rpc::Reply reply) {
  QUORATE_ASSERT(env_.is_on_loop());
  enqueue({stream, std::move(identity), request, std::move(reply)});
}

void WatchHub::half_close(WatchStreamId stream) {
  QUORATE_ASSERT(env_.is_on_loop());
  enqueue({stream, {}, std::nullopt});
}

void WatchHub::enqueue(WatchStreams::Request request) {
  QUORATE_ASSERT(streams_.contains(request.stream));
  actor_->wake();
  if (store_state_ == StoreState::kReady) {
    streams_.handle_request(request);
  } else if (early_requests_.size() >= limits_.early_requests) {
    streams_.finish(request.stream, status_of(fault::kTooManyWatches));
  } else {
    early_requests_.add(std::move(request));
    wait_for_store();
  }
}

void WatchHub::close(WatchStreamId stream) {
  // Larger streams are removed in later turns, because a connection can close thousands at once.
  if (!remove_stream(stream, 1)) {
    closed_streams_.push_back(stream);
    actor_->wake();
  }
}

// Returns false if the stream has more than `max_watches` watches, and so needs another call.
bool WatchHub::remove_stream(WatchStreamId stream, std::size_t max_watches) {
  if (!streams_.remove(stream, max_watches)) {
    return false;
  }
  early_requests_.drop(stream);
  if (streams_.size() == 0) {
    feed_.close();
    live_.forget_recent();
  }
  return true;
}

void WatchHub::end_all(const rpc::Status& why) {
  QUORATE_ASSERT(env_.is_on_loop());
  streams_.end_all(why);
}

// ---- Requests to other actors

void WatchHub::wait_for_store() {
  if (store_state_ == StoreState::kUnknown && !early_requests_.empty()) {
    store_state_ = StoreState::kChecking;
    backend_.read_store(Freshness::kLocal, [this](const rpc::Status& status, kv::Store*) {
      post([this, status] { on_store_ready(status); });
    });
  }
}

void WatchHub::on_store_ready(const rpc::Status& status) {
  QUORATE_ASSERT(store_state_ == StoreState::kChecking);
  const bool has_no_leader =
      status == status_of(fault::kNoLeader) || status == status_of(fault::kTimedOut);
  if (has_no_leader) {
    store_state_ = StoreState::kUnknown;
    wait_for_store();
    return;
  }
  for (std::size_t i = 0; i < limits_.watches_per_turn && !early_requests_.empty(); ++i) {
    if (auto request = early_requests_.take()) {
      streams_.handle_request(*request);
    }
  }
  if (early_requests_.empty()) {
    store_state_ = StoreState::kReady;
  } else {
    post([this, status] { on_store_ready(status); });
  }
}

void WatchHub::read_history() {
  WatchCatchUp::Round round = catch_up_.begin_round();
  if (round.needs_turn) {
    actor_->wake();
  }
  if (!round.reads.empty()) {
    reader_.run([this, reads = std::move(round.reads)] {
      post([this, chunks = read_chunks(env_, reads, limits_)] {
        catch_up_.end_round(chunks, knows_permissions());
      });
    });
  }
}

// Reads the store once for many waiting watches. Only one read runs at a time, so the responses
// keep their order, even if a read must be repeated because the member was too busy.
void WatchHub::request_snapshot() {
  if (is_taking_snapshot_ || streams_.waiting() == 0) {
    return;
  }
  is_taking_snapshot_ = true;
  auto read = [this, waiters = streams_.first_waiting()](const rpc::Status& status,
                                                         kv::Store* store) mutable {
    WatchSnapshot result{status, {}, {}};
    if (status.ok()) {
      result = take_watch_snapshot(backend_, *store, std::move(waiters));
    }
    post([this, snapshot = std::move(result)] { on_snapshot(snapshot); });
  };
  backend_.read_store(Freshness::kLocal, std::move(read));
}

void WatchHub::on_snapshot(const WatchSnapshot& snapshot) {
  QUORATE_ASSERT(is_taking_snapshot_);
  is_taking_snapshot_ = false;
  if (is_busy(snapshot.status)) {
    next_store_read_ = env_.now() + kRetryInterval;
    return;
  }
  streams_.on_snapshot(snapshot, knows_permissions());
}

void WatchHub::check_permissions() {
  if (!std::exchange(rules_changed_, false)) {
    return;
  }
  ++permission_checks_;
  std::vector<WatchAccess> all;
  for (const auto& [key, watch] : watches_) {
    all.push_back({key, streams_.user_of(watch.spec.stream), watch.spec.key, watch.spec.range_end});
  }
  auto read = [this, all = std::move(all)](const rpc::Status& status, kv::Store* store) {
    std::vector<WatchKey> denied;
    if (status.ok()) {
      denied = find_denied_watches(store->auth(), all);
    }
    post([this, status, denied = std::move(denied)] { on_permissions_checked(status, denied); });
  };
  backend_.read_store(Freshness::kImmediate, std::move(read));
}

void WatchHub::on_permissions_checked(const rpc::Status& status,
                                      const std::vector<WatchKey>& denied) {
  QUORATE_ASSERT(permission_checks_ > 0);
  --permission_checks_;
  if (is_busy(status)) {
    rules_changed_ = true;
    next_store_read_ = env_.now() + kRetryInterval;
    return;
  }
  if (!status.ok()) {
    end_all(status);
    return;
  }
  const std::string reason = reason_of(status_of(kv::StoreRefusal::kPermissionDenied));
  for (const WatchKey key : denied) {
    if (Watch* const watch = watches_.find(key)) {
      streams_.cancel(*watch, reason);
    }
  }
}

}  // namespace quorate::server
