#include "server/lock/lock_waiter.h"

#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/text.h"

namespace quorate::server {
namespace {

constexpr std::int64_t kOwnLeaseTtl = 60;

kv::TxnRequest where(std::string_view key, kv::CompareTarget target, std::int64_t revision,
                     kv::RequestOp change) {
  kv::Compare compare;
  compare.key = key;
  compare.target = target;
  compare.number = revision;
  kv::TxnRequest request;
  request.compare.push_back(compare);
  request.success.push_back(std::move(change));
  return request;
}

}  // namespace

kv::TxnRequest if_created_at(std::string_view key, std::int64_t created, kv::RequestOp change) {
  return where(key, kv::CompareTarget::kCreate, created, std::move(change));
}

void LockWaiter::enter() {
  QUORATE_ASSERT(key_.empty() && !has_key_);
  if (options_.lease != 0) {
    queue();
    return;
  }
  grant_new_lease(
      context_, identity_, kOwnLeaseTtl,
      [self = shared_from_this()](const rpc::Status& status, const kv::StoreOutcome& outcome) {
        if (!status.ok()) {
          self->end(status, 0);
          return;
        }
        self->options_.lease = std::get<kv::LeaseGrantResponse>(outcome.response).id;
        self->queue();
      });
}

void LockWaiter::queue() {
  QUORATE_ASSERT(options_.lease != 0 && !has_key_);
  key_ = queue_prefix(options_.name) + hex_of_number(static_cast<std::uint64_t>(options_.lease));
  kv::PutRequest put;
  put.key = key_;
  put.value = options_.value;
  put.lease = options_.lease;
  kv::RangeRequest get;
  get.key = key_;
  get.keys_only = true;  // the store would leave a large value unread
  kv::TxnRequest request = if_created_at(key_, 0, {put});
  request.failure.push_back({get});
  propose_as(
      context_, identity_, request,
      [self = shared_from_this()](const rpc::Status& status, const kv::StoreOutcome& outcome) {
        if (status.ok()) {
          self->queued(std::get<kv::TxnResponse>(outcome.response), outcome.revision);
        } else {
          self->end(status, 0);
        }
      });
}

void LockWaiter::queued(const kv::TxnResponse& response, std::int64_t revision) {
  if (!response.succeeded) {
    take_over_key(std::get<kv::RangeResponse>(response.responses.at(0).response).kvs.at(0));
    return;
  }
  created_ = changed_ = revision;
  found_ = false;
  if (take_key()) {
    wait();
  } else {
    delete_key();
  }
}

// Changes a key that another call with the same lease has created. The key then belongs to this
// call. The other call can no longer delete it, because a call deletes a key only if no other call
// has changed the key since.
void LockWaiter::take_over_key(const kv::KeyValue& found) {
  if (has_ended_) {
    return;
  }
  created_ = found.create_revision;
  found_ = true;
  kv::PutRequest put;
  put.key = key_;
  put.value = options_.value;
  put.lease = options_.lease;
  propose_as(
      context_, identity_, where(key_, kv::CompareTarget::kMod, found.mod_revision, {put}),
      [self = shared_from_this()](const rpc::Status& status, const kv::StoreOutcome& outcome) {
        if (!status.ok()) {
          self->end(status, 0);
          return;
        }
        if (!std::get<kv::TxnResponse>(outcome.response).succeeded) {
          if (!self->has_ended_) {
            self->queue();  // the key was changed or deleted
          }
          return;
        }
        self->changed_ = outcome.revision;
        if (self->take_key()) {
          self->wait();
        } else {
          self->delete_key();
        }
      });
}

// Records that the key exists. Returns false if the client has left meanwhile.
bool LockWaiter::take_key() {
  has_key_ = true;
  return !has_ended_;
}

void LockWaiter::wait() {
  QUORATE_ASSERT(has_key_ && !has_ended_);
  std::string{}.swap(options_.value);  // frees the memory
  begin_long_wait(options_.reply, options_.name);
  const LockQueues::WaitNumber turn =
      queues_.wait(queue_prefix(options_.name), created_,
                   [self = shared_from_this()](const rpc::Status& status) {
                     if (status.ok()) {
                       self->check_own_key();
                     } else {
                       self->end(status, 0);
                     }
                   });
  turn_ = has_ended_ ? 0 : turn;
}

void LockWaiter::check_own_key() {
  queues_.read(Freshness::kLinearizable, [self = shared_from_this()](const rpc::Status& status,
                                                                     kv::Store* store) {
    rpc::Status end = status;
    if (status.ok()) {
      const auto refusal = still_permitted(store->auth(), *self->identity_, {self->key_, {}},
                                           kv::PermissionKind::kReadWrite);
      const kv::IndexedKey* key = store->keys().index().find(self->key_);
      // Another call with the same lease may have deleted the key and created it again. The key is
      // then at the end of the queue.
      const bool exists =
          key != nullptr && key->is_live() && key->newest().create_revision == self->created_;
      end = status_of(refusal);
      if (end.ok() && !exists) {
        end = status_of(self->options_.if_deleted);
      }
    }
    const std::int64_t revision = end.ok() ? store->keys().revision() : 0;
    return [self, end, revision] { self->end(end, revision); };
  });
}

// Reports the result. After a failure, deletes the key, because other clients would wait for a key
// that no client holds.
void LockWaiter::end(const rpc::Status& status, std::int64_t revision) {
  if (std::exchange(has_ended_, true)) {
    return;
  }
  if (!status.ok() && has_key_) {
    delete_key();
  }
  done_(status, *this, revision);
}

void LockWaiter::leave() {
  if (std::exchange(has_ended_, true)) {
    return;
  }
  queues_.forget(turn_);
  if (has_key_) {
    delete_key();
  }
}

// Deletes the key with the server's own permissions, because the client may have lost its
// permission. If another call created the key and the key is the first in the queue, it stays,
// because the other call may have reported that it holds the lock.
void LockWaiter::delete_key() {
  QUORATE_ASSERT(has_key_ && has_ended_);
  const std::string row = queue_prefix(options_.name);
  const std::string row_end = end_of_prefix(row);
  kv::DeleteRangeRequest remove;
  remove.key = key_;
  kv::TxnRequest removal;
  if (found_) {
    kv::Compare none_before;
    none_before.key = row;
    none_before.range_end = row_end;
    none_before.target = kv::CompareTarget::kCreate;
    none_before.result = kv::CompareResult::kGreater;
    none_before.number = created_ - 1;
    removal.compare.push_back(none_before);
    removal.failure.push_back({remove});
  } else {
    removal.success.push_back({remove});
  }
  context_.backend.propose(
      {server_caller(), where(key_, kv::CompareTarget::kMod, changed_, {removal})},
      [](const rpc::Status&, const kv::StoreOutcome&) {});
}

}  // namespace quorate::server
