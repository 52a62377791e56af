#include "server/lock/lock_queue.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

// Time after which a read is repeated if the member was too busy.
constexpr Duration kBusyRetryInterval = std::chrono::milliseconds{10};
// Observers fall behind after this many values in one turn of the event loop. The port counts the
// memory of their messages only after this turn.
constexpr std::size_t kMaxValuesPerTurn = 20'000;

rpc::Status may_read_queue(const kv::Store& store, const ClientIdentity& identity,
                           const std::string& prefix) {
  const std::string end = end_of_prefix(prefix);
  return status_of(
      still_permitted(store.auth(), identity, {prefix, end}, kv::PermissionKind::kRead));
}

}  // namespace

LockQueues::LockQueues(env::Executor& loop, Backend& backend)
    : loop_(loop), backend_(backend), next_read_([this](Instant) { retry_reads(); }) {}

// ---- Reading queues

// Repeats refused reads after a short time. An immediate repetition would keep the member busy.
void LockQueues::read(Freshness freshness, ContinuingStoreReader read) {
  backend_.read_and_continue(
      freshness,
      [this, freshness, read = std::move(read)](const rpc::Status& status,
                                                kv::Store* store) -> std::function<void()> {
        if (status != status_of(fault::kTooManyRequests)) {
          return read(status, store);
        }
        return [this, freshness, read] {
          refused_.emplace_back(freshness, read);
          if (!next_read_.is_set()) {
            loop_.set(next_read_, loop_.now() + kBusyRetryInterval);
          }
        };
      });
}

void LockQueues::retry_reads() {
  for (auto& [freshness, read] : std::exchange(refused_, {})) {
    this->read(freshness, std::move(read));
  }
}

// Returns the first or last key of a queue. Reads it with the server's own permissions, because the
// client's permissions were checked before.
LockQueues::QueueEnd LockQueues::read_queue_end(kv::Store& store, const std::string& prefix,
                                                kv::SortOrder order, std::int64_t before) {
  const std::string end = end_of_prefix(prefix);
  kv::RangeRequest request;
  request.key = prefix;
  request.range_end = end;
  request.limit = 1;
  request.keys_only = before > 0;  // a waiting client does not need the value
  request.sort_order = order;
  request.sort_target = kv::SortTarget::kCreate;
  request.max_create_revision = before > 0 ? before - 1 : 0;
  const auto outcome = store.range(server_caller(), request);
  const std::int64_t revision = store.keys().revision();
  if (!outcome) {
    return {backend_.report_store_failure(outcome.error()), {}, revision};
  }
  if (!outcome->ok()) {
    return {status_of(outcome->refusal), {}, revision};
  }
  const auto& found = std::get<kv::RangeResponse>(outcome->response).kvs;
  return {
      {}, found.empty() ? std::optional<kv::KeyValue>{} : std::optional{found.front()}, revision};
}

// ---- Waiting

LockQueues::WaitNumber LockQueues::wait(std::string prefix, std::int64_t before, OnFirst on_first) {
  loop_.assert_on_loop();
  const WaitNumber number = ++last_;
  waits_[number] = {std::move(prefix), before, std::move(on_first), {}};
  ++count_;
  read_key_before(number);
  return number;
}

void LockQueues::read_key_before(WaitNumber number) {
  const auto at = waits_.find(number);
  if (at == waits_.end()) {
    return;
  }
  read(Freshness::kLocal, [this, number, prefix = at->second.prefix, before = at->second.before](
                              const rpc::Status& status, kv::Store* store) {
    QueueEnd last{status, {}};
    if (status.ok()) {
      last = read_queue_end(*store, prefix, kv::SortOrder::kDescend, before);
    }
    return [this, number, last] { on_key_before(number, last); };
  });
}

void LockQueues::on_key_before(WaitNumber number, const QueueEnd& last) {
  loop_.assert_on_loop();
  const auto at = waits_.find(number);
  if (at == waits_.end()) {
    return;
  }
  if (last.pair) {
    wait_for_key(number, at->second, last.pair->key.text());
    return;
  }
  const OnFirst on_first = std::move(at->second.on_first);
  forget(number);
  on_first(last.status);
}

void LockQueues::wait_for_key(WaitNumber number, Wait& wait, std::string_view key) {
  if (!wait.on.empty()) {
    affected_.remove({wait.on, {}}, number);
  }
  wait.on = key;
  if (!key.empty()) {
    affected_.add({key, {}}, number);
  }
}

// ---- Observing

LockQueues::WaitNumber LockQueues::observe(std::string prefix, ClientIdentity identity,
                                           rpc::Reply reply, OnValue on_value) {
  loop_.assert_on_loop();
  const WaitNumber number = ++last_;
  Observer& observer = observers_[number];
  observer.prefix = std::move(prefix);
  observer.identity = std::move(identity);
  observer.on_value = std::move(on_value);
  observer.reply = std::move(reply);
  ++count_;
  // A read of an outdated state could return a former holder of the lock.
  read_first_key(number, Freshness::kLinearizable);
  return number;
}

// Lets the observer receive only the events that concern it: those of the first key, or all events
// of an empty queue. Otherwise, a large deletion would cost the product of keys and observers.
void LockQueues::set_first_key(WaitNumber number, Observer& observer,
                               std::optional<std::string> first) {
  const std::string end = end_of_prefix(observer.prefix);
  const auto range_of = [&](const std::string& key) {
    return key.empty() ? kv::KeyRange{observer.prefix, end} : kv::KeyRange{key, {}};
  };
  if (observer.first) {
    affected_.remove(range_of(*observer.first), number);
  }
  observer.first = std::move(first);
  if (observer.first) {
    affected_.add(range_of(*observer.first), number);
  }
}

// Stops the events of the observer, which reads its queue again when its client has room.
void LockQueues::fall_behind(WaitNumber number) {
  Observer& observer = observers_.at(number);
  set_first_key(number, observer, std::nullopt);
  observer.reply.when_room([this, number] {
    if (observers_.contains(number)) {
      read_first_key(number, Freshness::kLocal);
    }
  });
}

void LockQueues::read_first_key(WaitNumber number, Freshness freshness) {
  Observer& observer = observers_.at(number);
  set_first_key(number, observer, std::nullopt);
  read(freshness, [this, number, prefix = observer.prefix, identity = observer.identity](
                      const rpc::Status& status, kv::Store* store) {
    QueueEnd first{status, {}};
    if (first.status.ok()) {
      first.status = may_read_queue(*store, identity, prefix);
    }
    if (first.status.ok()) {
      first = read_queue_end(*store, prefix, kv::SortOrder::kAscend, 0);
    }
    return [this, number, first] { on_first_key(number, first); };
  });
}

void LockQueues::on_first_key(WaitNumber number, const QueueEnd& first) {
  loop_.assert_on_loop();
  const auto at = observers_.find(number);
  if (at == observers_.end() || at->second.first) {
    return;
  }
  Observer& observer = at->second;
  if (!first.status.ok()) {
    const rpc::Reply reply = observer.reply;
    forget(number);
    reply.finish(first.status);
    return;
  }
  set_first_key(number, observer, first.pair ? std::string{first.pair->key.text()} : std::string{});
  if (first.pair) {
    report(number, *first.pair, first.revision);
  } else {
    observer.permit = nullptr;
  }
}

// Passes a value to the observer, unless the observer has already received it. The same value can
// come again when the queue is read again, for example after a change of the auth rules. If memory
// is short, the observer waits for it, and then reads its queue again.
void LockQueues::report(WaitNumber number, const kv::KeyValue& first, std::int64_t revision) {
  constexpr std::size_t kHeaderAndNumbers = 128;
  Observer& observer = observers_.at(number);
  rpc::Permit permit = std::move(observer.permit);
  if (observer.reported_revision == first.mod_revision) {
    return;
  }
  const std::size_t bytes = kHeaderAndNumbers + first.key.size() + first.value.size();
  if (!observer.reply.try_reserve(bytes, permit)) {
    set_first_key(number, observer, std::nullopt);
    observer.reply.reserve(bytes, [this, number](rpc::Permit granted) {
      if (const auto waiter = observers_.find(number); waiter != observers_.end()) {
        waiter->second.permit = std::move(granted);
        read_first_key(number, Freshness::kLocal);
      }
    });
    return;
  }
  observer.reported_revision = first.mod_revision;
  if (!observer.on_value(first, revision, std::move(permit))) {
    forget(number);
  }
}

// ---- Changes of the store

void LockQueues::applied(const kv::AppliedBatch& applied) {
  loop_.assert_on_loop();
  const bool lacks_events = applied.replaced || applied.omitted_deletions;
  if (applied.auth_changed || lacks_events) {
    read_all_first_keys();
  }
  for (const kv::ChangeEvent& event : applied.events) {
    std::vector<WaitNumber> matches;  // on_event() changes `affected_`
    affected_.find(event.kv.key.text(), [&](WaitNumber number) { matches.push_back(number); });
    for (const WaitNumber number : matches) {
      on_event(number, event, applied.revision);
    }
  }
  if (lacks_events) {
    std::vector<WaitNumber> waiting;
    for (const auto& [number, wait] : waits_) {
      waiting.push_back(number);
    }
    std::ranges::for_each(waiting, [this](WaitNumber number) { read_key_before(number); });
  }
}

// Reads the queues of all observers again after a change of the auth rules, or after changes
// without events. Skips queues that are being read already.
void LockQueues::read_all_first_keys() {
  std::vector<WaitNumber> following;
  for (const auto& [number, observer] : observers_) {
    if (observer.first) {
      following.push_back(number);
    }
  }
  for (const WaitNumber number : following) {
    if (observers_.contains(number)) {
      read_first_key(number, Freshness::kLocal);
    }
  }
}

void LockQueues::on_event(WaitNumber number, const kv::ChangeEvent& event, std::int64_t revision) {
  const bool is_gone = event.kind == kv::EventKind::kDelete;
  const auto at = observers_.find(number);
  if (at == observers_.end()) {
    if (is_gone) {
      read_key_before(number);
    }
    return;
  }
  Observer& observer = at->second;
  if (is_gone || values_in_turn_ >= kMaxValuesPerTurn || !observer.reply.has_room()) {
    fall_behind(number);
    return;
  }
  if (values_in_turn_++ == 0) {
    loop_.post([this] { values_in_turn_ = 0; });
  }
  set_first_key(number, observer, std::string{event.kv.key.text()});
  report(number, event.kv, revision);
}

void LockQueues::forget(WaitNumber number) {
  if (const auto wait = waits_.find(number); wait != waits_.end()) {
    wait_for_key(number, wait->second, {});
    waits_.erase(wait);
  } else if (const auto observer = observers_.find(number); observer != observers_.end()) {
    set_first_key(number, observer->second, std::nullopt);
    observers_.erase(observer);
  } else {
    return;
  }
  --count_;
}

}  // namespace quorate::server
