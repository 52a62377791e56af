#include "server/lock/lock_queue.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

// Time after which a read is repeated if the member was too busy.
constexpr Duration kBusyRetryInterval = std::chrono::milliseconds{10};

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
    const QueueEnd last = status.ok()
                              ? read_queue_end(*store, prefix, kv::SortOrder::kDescend, before)
                              : QueueEnd{status, {}};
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
                                           OnValue on_value, EndCallback end) {
  const WaitNumber number = ++last_;
  affected_.add({prefix, end_of_prefix(prefix)}, number);
  Observer& observer = observers_[number];
  observer.prefix = std::move(prefix);
  observer.identity = std::move(identity);
  observer.on_value = std::move(on_value);
  observer.end = std::move(end);
  ++count_;
  // A read of an outdated state could return a former holder of the lock.
  read_first_key(number, Freshness::kLinearizable);
  return number;
}

void LockQueues::read_first_key(WaitNumber number, Freshness freshness) {
  Observer& observer = observers_.at(number);
  observer.is_reading = true;
  read(freshness, [this, number, prefix = observer.prefix, identity = observer.identity](
                      const rpc::Status& status, kv::Store* store) {
    const rpc::Status may = status.ok() ? may_read_queue(*store, identity, prefix) : status;
    const QueueEnd first =
        may.ok() ? read_queue_end(*store, prefix, kv::SortOrder::kAscend, 0) : QueueEnd{may, {}};
    return [this, number, first] { on_first_key(number, first); };
  });
}

void LockQueues::on_first_key(WaitNumber number, const QueueEnd& first) {
  loop_.assert_on_loop();
  const auto at = observers_.find(number);
  if (at == observers_.end() || !at->second.is_reading) {
    return;
  }
  Observer& observer = at->second;
  if (!first.status.ok()) {
    const EndCallback end = std::move(observer.end);
    forget(number);
    end(first.status);
    return;
  }
  observer.is_reading = false;
  observer.first = first.pair ? std::string{first.pair->key.text()} : std::string{};
  if (first.pair && !report(observer, *first.pair, first.revision)) {
    forget(number);
  }
}

// Passes a value to the observer, unless the observer has already received it. The same value can
// come again when the queue is read again, for example after a change of the auth rules.
bool LockQueues::report(Observer& observer, const kv::KeyValue& first, std::int64_t revision) {
  return std::exchange(observer.reported_revision, first.mod_revision) == first.mod_revision ||
         observer.on_value(first, revision);
}

// ---- Changes of the store

void LockQueues::applied(const kv::AppliedBatch& applied) {
  loop_.assert_on_loop();
  if (applied.auth_changed || applied.replaced) {
    read_all_first_keys();
  }
  std::vector<std::pair<WaitNumber, const kv::ChangeEvent*>> matches;
  for (const kv::ChangeEvent& event : applied.events) {
    affected_.find(event.kv.key.text(),
                   [&](WaitNumber number) { matches.emplace_back(number, &event); });
  }
  for (const auto& [number, event] : matches) {
    on_event(number, *event, applied.revision);
  }
  if (applied.replaced) {
    std::vector<WaitNumber> waiting;
    for (const auto& [number, wait] : waits_) {
      waiting.push_back(number);
    }
    std::ranges::for_each(waiting, [this](WaitNumber number) { read_key_before(number); });
  }
}

// Reads the queues of all observers again after a change of the auth rules, or after a snapshot has
// replaced the store. Skips queues that are being read already.
void LockQueues::read_all_first_keys() {
  std::vector<WaitNumber> following;
  for (const auto& [number, observer] : observers_) {
    if (!observer.is_reading) {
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
  const std::string_view key = event.kv.key.text();
  if (observer.is_reading || (!observer.first.empty() && key != observer.first)) {
    return;
  }
  if (is_gone) {
    if (!observer.first.empty()) {
      read_first_key(number, Freshness::kLocal);
    }
    return;
  }
  observer.first = key;
  if (!report(observer, event.kv, revision)) {
    forget(number);
  }
}

void LockQueues::forget(WaitNumber number) {
  if (const auto wait = waits_.find(number); wait != waits_.end()) {
    wait_for_key(number, wait->second, {});
    waits_.erase(wait);
  } else if (const auto observer = observers_.find(number); observer != observers_.end()) {
    const std::string& prefix = observer->second.prefix;
    affected_.remove({prefix, end_of_prefix(prefix)}, number);
    observers_.erase(observer);
  } else {
    return;
  }
  --count_;
}

}  // namespace quorate::server
