// LockWaiter: a client that waits until its key is the first in a queue (lock_queue.h). It then
// holds a lock, or has won an election.
//
// 1. It puts the key `<name>/<hexadecimal lease id>`. An existing key keeps its place in the queue.
// 2. It waits until all keys before its own are deleted.
// 3. It reads its key again: the lease may have expired, or the user may have lost the permission.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/assert.h"
#include "server/calls/service_context.h"
#include "server/lock/lock_queue.h"

namespace quorate::server {

// Returns the prefix of all keys in a queue.
inline std::string queue_prefix(std::string_view name) { return std::string{name} + "/"; }

// Keeps a call that waits for other clients from delaying the further requests of its own client. A
// call with an unusually long name still counts as pending, which limits the memory of such names.
inline void begin_long_wait(const rpc::Reply& reply, std::string_view name) {
  constexpr std::size_t kMaxUsualName = 1024;
  if (name.size() <= kMaxUsualName) {
    reply.release_ticket();
  }
}

class LockWaiter : public std::enable_shared_from_this<LockWaiter> {
 public:
  struct LockOptions {
    std::string name;
    std::int64_t lease = 0;  // 0: grant a new lease of one minute
    std::string value;
    Fault if_deleted = fault::kBadRequest;  // the error if the key is deleted while it waits
    rpc::Reply reply = {};                  // of the call that waits
  };
  // `revision` is the store's revision when the key was found to be the first.
  using LockCallback = std::function<void(const rpc::Status& status, const LockWaiter& waiter,
                                          std::int64_t revision)>;

  // Requires: `context` and `queues` outlive this object.
  LockWaiter(ServiceContext& context, LockQueues& queues,
             std::shared_ptr<const ClientIdentity> identity, LockOptions options, LockCallback done)
      : context_(context),
        queues_(queues),
        identity_(std::move(identity)),
        options_(std::move(options)),
        done_(std::move(done)) {}

  void enter();
  // Called when the client's call ends. Deletes the key, unless it has already become the first.
  void leave();

  // ---- Valid when the key is the first
  [[nodiscard]] const std::string& key() const { return key_; }
  [[nodiscard]] std::int64_t created() const { return created_; }
  [[nodiscard]] std::int64_t lease() const { return options_.lease; }

 private:
  void queue();
  void queued(const kv::TxnResponse& response, std::int64_t revision);
  void take_over_key(const kv::KeyValue& found);
  bool take_key();
  void wait();
  void check_own_key();
  void end(const rpc::Status& status, std::int64_t revision);
  void delete_key();

  ServiceContext& context_;
  LockQueues& queues_;
  std::shared_ptr<const ClientIdentity> identity_;
  LockOptions options_;
  LockCallback done_;
  std::string key_;
  std::int64_t created_ = 0;
  std::int64_t changed_ = 0;  // revision of this call's last change of the key
  bool found_ = false;        // another call had created the key

  bool has_key_ = false;
  bool has_ended_ = false;  // the result was reported, or the client has left
  LockQueues::WaitNumber turn_ = 0;
};

// A call that is answered when its key is the first in the queue. If the call ends earlier, the
// destructor deletes the key.
template <class Request, class Response>
class LockWaiterCall : public rpc::StreamHandler<Request, Response> {
 public:
  LockWaiterCall(rpc::Call& call, ServiceContext& context, LockQueues& queues)
      : rpc::StreamHandler<Request, Response>(call), context_(context), queues_(queues) {}
  ~LockWaiterCall() override {
    if (waiter_) {
      waiter_->leave();
    }
  }

 protected:
  using Fill = std::function<void(Response&, const LockWaiter& first)>;

  // Adds the client to the queue. `fill` creates the response when its key is the first. Requires:
  // called once for each call.
  void enter(LockWaiter::LockOptions options, Fill fill) {
    QUORATE_ASSERT(waiter_ == nullptr);
    const rpc::TypedReply<Response> answer{this->call().reply()};
    auto identity = identify(context_, this->call(), answer);
    if (!identity) {
      return;
    }
    options.reply = this->call().reply();
    waiter_ = std::make_shared<LockWaiter>(
        context_, queues_, std::move(identity), std::move(options),
        [&context = context_, answer, fill = std::move(fill)](
            const rpc::Status& status, const LockWaiter& waiter, std::int64_t revision) {
          if (!status.ok()) {
            answer(status);
            return;
          }
          Response response;
          context.fill(*response.mutable_header(), revision);
          fill(response, waiter);
          answer.send_when_permitted(response);
        });
    waiter_->enter();
  }

 private:
  ServiceContext& context_;
  LockQueues& queues_;
  std::shared_ptr<LockWaiter> waiter_;
};

// Returns a transaction that makes a change only if the key still has this create revision.
kv::TxnRequest if_created_at(std::string_view key, std::int64_t created, kv::RequestOp change);

}  // namespace quorate::server
