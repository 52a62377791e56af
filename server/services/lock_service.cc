#include "server/services/services.h"

#include <memory>
#include <tuple>
#include <utility>
#include <variant>

#include "base/text.h"
#include "server/api/etcd_conversion.h"
#include "server/lock/lock_waiter.h"
#include "server/proto/election.pb.h"
#include "server/proto/lock.pb.h"

namespace quorate::server {
namespace {

class LockCall final : public LockWaiterCall<v3lockpb::LockRequest, v3lockpb::LockResponse> {
 public:
  using LockWaiterCall::LockWaiterCall;

  void on_request(const v3lockpb::LockRequest& request) override {
    LockWaiter::LockOptions options;
    options.name = request.name();
    options.lease = request.lease();
    options.if_deleted = fault::kLockExpired;
    enter(std::move(options), [](v3lockpb::LockResponse& response, const LockWaiter& holder) {
      response.set_key(holder.key());
    });
  }
};

void unlock(ServiceContext& context, rpc::Call& call, const v3lockpb::UnlockRequest& message,
            const rpc::TypedReply<v3lockpb::UnlockResponse>& answer) {
  kv::DeleteRangeRequest remove;
  remove.key = message.key();
  if (remove.key.empty()) {
    answer(status_of(kv::StoreRefusal::kEmptyKey));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    propose(context, identity, remove, answer,
            [](v3lockpb::UnlockResponse&, const kv::StoreOutcome&) {});
  }
}

}  // namespace

void add_lock_service(rpc::Router& router, ServiceContext& context, LockQueues& queues) {
  router.add({"/v3lockpb.Lock/Lock",
              [&context, &queues](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<LockCall>(call, context, queues);
              }});
  add_unary(router, context, "/v3lockpb.Lock/Unlock", unlock);
}

namespace {

namespace election = v3electionpb;

class Campaign final
    : public LockWaiterCall<election::CampaignRequest, election::CampaignResponse> {
 public:
  using LockWaiterCall::LockWaiterCall;

  void on_request(const election::CampaignRequest& request) override {
    enter({request.name(), request.lease(), request.value(), fault::kSessionExpired},
          [name = request.name()](election::CampaignResponse& response, const LockWaiter& leader) {
            response.mutable_leader()->set_name(name);
            response.mutable_leader()->set_key(leader.key());
            response.mutable_leader()->set_rev(leader.created());
            response.mutable_leader()->set_lease(leader.lease());
          });
  }
};

void proclaim(ServiceContext& context, rpc::Call& call, const election::ProclaimRequest& message,
              const rpc::TypedReply<election::ProclaimResponse>& answer) {
  if (!message.has_leader()) {
    answer(status_of(fault::kLeaderKeyMissing));
    return;
  }
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  kv::PutRequest put;
  put.key = message.leader().key();
  put.value = message.value();
  put.lease = message.leader().lease();
  propose_as(context, identity, if_created_at(put.key, message.leader().rev(), {put}),
             [&context, answer](const rpc::Status& status, const kv::StoreOutcome& outcome) {
               if (!status.ok()) {
                 answer(status);
                 return;
               }
               if (!std::get<kv::TxnResponse>(outcome.response).succeeded) {
                 answer(status_of(fault::kNotElected));
                 return;
               }
               election::ProclaimResponse response;
               context.fill(*response.mutable_header(), outcome.revision);
               answer(response);
             });
}

// Deletes the leader's key, if it still has the given create revision. Also succeeds if the client
// is no longer the leader.
void resign(ServiceContext& context, rpc::Call& call, const election::ResignRequest& message,
            const rpc::TypedReply<election::ResignResponse>& answer) {
  if (!message.has_leader()) {
    answer(status_of(fault::kLeaderKeyMissing));
    return;
  }
  if (const auto identity = identify(context, call, answer)) {
    kv::DeleteRangeRequest remove;
    remove.key = message.leader().key();
    propose(context, identity, if_created_at(remove.key, message.leader().rev(), {remove}), answer,
            [](election::ResignResponse&, const kv::StoreOutcome&) {});
  }
}

// Returns the first key of a queue, or a refusal if the caller may not read the queue.
Result<kv::StoreOutcome> first_of(kv::Store& store, const kv::Caller& caller,
                                  const std::string& row) {
  const std::string end = end_of_prefix(row);
  kv::RangeRequest request;
  request.key = row;
  request.range_end = end;
  request.limit = 1;
  request.sort_order = kv::SortOrder::kAscend;
  request.sort_target = kv::SortTarget::kCreate;
  return store.range(caller, request);
}

void leader(ServiceContext& context, rpc::Call& call, const election::LeaderRequest& message,
            const rpc::TypedReply<election::LeaderResponse>& answer) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  respond_from_store(
      context, Freshness::kLinearizable, identity, answer,
      [&context, row = queue_prefix(message.name())](election::LeaderResponse& response,
                                                     kv::Store& store, const ClientIdentity& now) {
        const auto outcome = first_of(store, now.caller(), row);
        if (!outcome) {
          return context.backend.report_store_failure(outcome.error());
        }
        if (!outcome->ok()) {
          return status_of(outcome->refusal);
        }
        const auto& found = std::get<kv::RangeResponse>(outcome->response).kvs;
        if (found.empty()) {
          return status_of(fault::kElectionWithoutLeader);
        }
        fill(*response.mutable_kv(), found.front());
        return rpc::Status{};
      });
}

// Thousands of clients can observe one election, so they share the message with its newest value.
class SharedObservation {
 public:
  Bytes encode(const ServiceContext& context, const kv::KeyValue& first, std::int64_t revision) {
    if (std::tie(revision, first.mod_revision, first.key) !=
        std::tie(revision_, pair_.mod_revision, pair_.key)) {
      election::LeaderResponse response;
      context.fill(*response.mutable_header(), revision);
      fill(*response.mutable_kv(), first);
      revision_ = revision;
      pair_ = first;
      message_ = rpc::encode(response);
    }
    return message_;
  }

 private:
  std::int64_t revision_ = 0;
  kv::KeyValue pair_;
  Bytes message_;
};

// Sends the current leader's value, and each new one, until the client ends the call.
class Observe final : public rpc::StreamHandler<election::LeaderRequest, election::LeaderResponse> {
 public:
  Observe(rpc::Call& call, ServiceContext& context, LockQueues& queues, SharedObservation& shared)
      : StreamHandler(call), context_(context), queues_(queues), shared_(shared) {}
  ~Observe() override { queues_.forget(number_); }

  void on_request(const election::LeaderRequest& request) override {
    const rpc::Reply reply = call().reply();
    ClientIdentity identity = context_.tokens.identify(call().metadata());
    if (!identity.status.ok()) {
      call().finish(identity.status);
      return;
    }
    begin_long_wait(reply, request.name());
    number_ =
        queues_.observe(queue_prefix(request.name()), std::move(identity), reply,
                        [&context = context_, &shared = shared_, reply](
                            const kv::KeyValue& first, std::int64_t revision, rpc::Permit permit) {
                          if (reply.over()) {
                            return false;
                          }
                          reply.send(shared.encode(context, first, revision), std::move(permit));
                          return true;
                        });
  }

 private:
  ServiceContext& context_;
  LockQueues& queues_;
  SharedObservation& shared_;
  LockQueues::WaitNumber number_ = 0;
};

}  // namespace

void add_election_service(rpc::Router& router, ServiceContext& context, LockQueues& queues) {
  router.add({"/v3electionpb.Election/Campaign",
              [&context, &queues](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<Campaign>(call, context, queues);
              }});
  router.add({"/v3electionpb.Election/Observe",
              [&context, &queues, shared = std::make_shared<SharedObservation>()](
                  rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<Observe>(call, context, queues, *shared);
              }});
  add_unary(router, context, "/v3electionpb.Election/Proclaim", proclaim);
  add_unary(router, context, "/v3electionpb.Election/Resign", resign);
  add_unary(router, context, "/v3electionpb.Election/Leader", leader);
}

}  // namespace quorate::server
