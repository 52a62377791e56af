#include "server/services/services.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include <google/protobuf/io/coded_stream.h>
#include "base/assert.h"
#include "server/api/pair_encoding.h"
#include "server/proto/lease.pb.h"

namespace quorate::server {
namespace {

// Requests the remaining TTL of a lease from the leader, because other members do not know it. If
// `renews` is set, the leader first renews the lease.
void ask_leader(ServiceContext& context, std::int64_t id, bool renews,
                std::function<void(const rpc::Status& status, LeaseTtl time)> callback) {
  context.backend.peers().ask_leader(
      kStoreGroup, LeaseRequest{id, renews},
      [callback = std::move(callback)](const Outcome& outcome, const LeaseTtl& time) {
        callback(status_of(outcome), time);
      });
}

// Checks that the user exists, and has this permission for all keys of the lease.
kv::StoreRefusal check_lease_keys(const kv::Store& store, const ClientIdentity& identity,
                                  std::int64_t id, kv::PermissionKind kind) {
  // An administrator may access all keys, and an unknown user may access no lease.
  const kv::StoreRefusal refusal = store.auth().check_administrator(identity.caller());
  if (refusal != kv::StoreRefusal::kPermissionDenied) {
    return refusal;
  }
  return store.leases().check_keys(id, [&](kv::KeyRange keys) {
    return store.auth().has_access(identity.user, keys, kind) ? kv::StoreRefusal::kNone : refusal;
  });
}

// ---- Calls

void grant(ServiceContext& context, rpc::Call& call, const pb::LeaseGrantRequest& message,
           const rpc::TypedReply<pb::LeaseGrantResponse>& answer) {
  if (const auto identity = identify(context, call, answer)) {
    const std::int64_t ttl =
        std::max(message.ttl(), shortest_lease(context.settings.election_timeout));
    const CommandCallback settled = response_callback(
        context, answer, [](pb::LeaseGrantResponse& response, const kv::StoreOutcome& outcome) {
          const auto& granted = std::get<kv::LeaseGrantResponse>(outcome.response);
          response.set_id(granted.id);
          response.set_ttl(granted.ttl);
        });
    if (message.id() == 0) {
      grant_new_lease(context, identity, ttl, settled);
    } else {
      propose_as(context, identity, kv::LeaseGrantRequest{message.id(), ttl}, settled);
    }
  }
}

void revoke(ServiceContext& context, rpc::Call& call, const pb::LeaseRevokeRequest& message,
            const rpc::TypedReply<pb::LeaseRevokeResponse>& answer) {
  if (const auto identity = identify(context, call, answer)) {
    propose(context, identity, kv::LeaseRevokeRequest{message.id()}, answer,
            [](pb::LeaseRevokeResponse&, const kv::StoreOutcome&) {});
  }
}

// Checks that the user exists, and may read the keys of all leases.
kv::StoreRefusal check_all_leases(const kv::Store& store, const ClientIdentity& identity) {
  const kv::StoreRefusal refusal = store.auth().check_administrator(identity.caller());
  if (refusal != kv::StoreRefusal::kPermissionDenied) {
    return refusal;
  }
  const bool may_read = std::ranges::all_of(store.leases().all(), [&](std::int64_t id) {
    return check_lease_keys(store, identity, id, kv::PermissionKind::kRead) ==
           kv::StoreRefusal::kNone;
  });
  return may_read ? kv::StoreRefusal::kNone : refusal;
}

// Plans a LeaseLeasesResponse without an object for each lease, because writes wait meanwhile.
PlannedResponse plan_lease_list(const ServiceContext& context, const kv::Store& store) {
  using google::protobuf::io::CodedOutputStream;
  constexpr std::uint8_t kLeaseTag = pb::LeaseLeasesResponse::kLeasesFieldNumber * 8 + 2;
  constexpr std::uint8_t kIdTag = pb::LeaseStatus::kIDFieldNumber * 8;
  constexpr std::size_t kMaxBytesPerLease = 13;
  pb::LeaseLeasesResponse head;
  context.fill(*head.mutable_header(), store.keys().revision());
  const std::size_t capacity = head.ByteSizeLong() + store.leases().size() * kMaxBytesPerLease;
  const auto encode = [&store, head, capacity] {
    BytesBuilder out{capacity};
    rpc::append_encoded(head, out);
    for (const std::int64_t id : store.leases().all()) {
      std::array<std::uint8_t, kMaxBytesPerLease> field{kLeaseTag, 0, kIdTag};
      const std::uint8_t* end =
          CodedOutputStream::WriteVarint64ToArray(static_cast<std::uint64_t>(id), &field[3]);
      field[1] = static_cast<std::uint8_t>(end - &field[2]);  // the length of the LeaseStatus
      out.append({reinterpret_cast<const char*>(field.data()), 2U + field[1]});
    }
    return out.finish();
  };
  return {capacity, encode};
}

void leases(ServiceContext& context, rpc::Call& call, const pb::LeaseLeasesRequest& /*message*/,
            const rpc::TypedReply<pb::LeaseLeasesResponse>& answer) {
  if (const auto identity = identify(context, call, answer)) {
    read_store_to_respond(
        context, Freshness::kLinearizable, identity, answer.untyped(),
        [&context](const kv::Store& store, const ClientIdentity& now) -> PlanOrError {
          if (rpc::Status status = status_of(check_all_leases(store, now)); !status.ok()) {
            return status;
          }
          return plan_lease_list(context, store);
        });
  }
}

// Plans the response with the keys of its lease. A lease can have millions of keys, so they are
// copied only once.
PlanOrError plan_with_keys(const kv::Store& store, const ClientIdentity& identity,
                           const pb::LeaseTimeToLiveResponse& head) {
  const kv::StoreRefusal refusal = store.leases().check_keys(head.id(), [&](kv::KeyRange keys) {
    return store.auth().check_access(identity.caller(), keys, kv::PermissionKind::kRead);
  });
  if (refusal != kv::StoreRefusal::kNone) {
    return status_of(refusal);
  }
  const kv::LeaseSize size = store.leases().size_of(head.id());
  const std::size_t capacity = head.ByteSizeLong() + size.key_bytes + size.keys * kMaxKeyOverhead;
  const auto encode = [&store, head, capacity] {
    BytesBuilder out{capacity};
    rpc::append_encoded(head, out);
    store.leases().for_each_key(head.id(), [&out](std::string_view key) {
      append_key(pb::LeaseTimeToLiveResponse::kKeysFieldNumber, key, out);
    });
    return out.finish();
  };
  return PlannedResponse{capacity, encode};
}

// Answers with the TTL that the leader has reported. The keys are at least as recent as this TTL,
// because the read is confirmed after the leader's answer.
void report_ttl(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                std::int64_t id, bool with_keys, LeaseTtl time,
                const rpc::TypedReply<pb::LeaseTimeToLiveResponse>& answer) {
  const auto plan = [&context, id, with_keys, time](const kv::Store& store,
                                                    const ClientIdentity& now) -> PlanOrError {
    if (rpc::Status known = status_of(store.auth().check_user(now.caller())); !known.ok()) {
      return known;
    }
    pb::LeaseTimeToLiveResponse response;
    context.fill(*response.mutable_header(), store.keys().revision());
    response.set_id(id);
    response.set_ttl(time.granted > 0 ? time.left : -1);
    response.set_grantedttl(time.granted);
    if (with_keys) {
      return plan_with_keys(store, now, response);
    }
    return plan_of(std::move(response));
  };
  read_store_to_respond(context, Freshness::kLinearizable, identity, answer.untyped(), plan);
}

void time_to_live(ServiceContext& context, rpc::Call& call,
                  const pb::LeaseTimeToLiveRequest& message,
                  const rpc::TypedReply<pb::LeaseTimeToLiveResponse>& answer) {
  if (const auto identity = identify(context, call, answer)) {
    ask_leader(context, message.id(), false,
               [&context, identity, id = message.id(), with_keys = message.keys(), answer](
                   const rpc::Status& status, LeaseTtl time) {
                 if (status.ok()) {
                   report_ttl(context, identity, id, with_keys, time, answer);
                 } else {
                   answer(status);
                 }
               });
  }
}

// Answers each request of the stream. The stream ends when the client has closed its sending side
// and all requests are answered.
class KeepAlive final
    : public rpc::StreamHandler<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse> {
 public:
  KeepAlive(rpc::Call& call, ServiceContext& context, RenewalCache& cache)
      : StreamHandler(call),
        context_(context),
        cache_(cache),
        open_(std::make_shared<OpenRequests>()) {}

  // Renews a lease if the user may write all its keys. The token is checked only once, because it
  // may expire between two renewals of a long lease.
  void on_request(const pb::LeaseKeepAliveRequest& request) override {
    open_->questions.fetch_add(1);
    const rpc::Reply reply = call().reply();
    // Until a restarted member has caught up, it does not know whether authentication is enabled.
    const bool is_auth_disabled = context_.backend.has_caught_up() && !context_.tokens.enabled();
    if (is_auth_disabled || context_.settings.anonymous_member_list_and_keepalive) {
      renew(context_, cache_, request.id(), open_, reply);
      return;
    }
    if (identity_->user.empty()) {  // authentication may have been enabled since the stream began
      identity_ = identify_client();
    }
    if (!identity_->status.ok()) {
      reply.finish(identity_->status);
      return;
    }
    if (cache_.permits(identity_->user, request.id())) {
      renew(context_, cache_, request.id(), open_, reply);
      return;
    }
    context_.backend.read_store(
        Freshness::kLocal,
        [&context = context_, &cache = cache_, identity = identity_, id = request.id(),
         open = open_, reply](const rpc::Status& status, kv::Store* store) {
          if (!status.ok()) {
            reply.finish(status);
            return;
          }
          const auto refusal = check_lease_keys(*store, *identity, id, kv::PermissionKind::kWrite);
          if (refusal == kv::StoreRefusal::kUserEmpty) {
            context.on_anonymous_refusal();
          }
          if (refusal != kv::StoreRefusal::kNone) {
            reply.finish(status_of(refusal));
            return;
          }
          if (store->leases().find(id) != nullptr) {
            cache.permit(identity->user, id);
          }
          renew(context, cache, id, open, reply);
        });
  }

  // Ends the stream through the mailbox, so that the responses in the mailbox are sent first.
  void on_half_close() override {
    if (open_->questions.fetch_sub(1) == 1) {
      call().reply().finish({});
    }
  }

 private:
  // The number of requests without a response, plus one until the client closes its sending side.
  struct OpenRequests {
    std::atomic<int> questions{1};
  };

  std::shared_ptr<const ClientIdentity> identify_client() {
    return std::make_shared<const ClientIdentity>(context_.tokens.identify(call().metadata()));
  }

  static void renew(ServiceContext& context, const RenewalCache& cache, std::int64_t id,
                    const std::shared_ptr<OpenRequests>& open, const rpc::Reply& reply) {
    QUORATE_ASSERT(open->questions.load() > 0);
    ask_leader(context, id, true,
               [&context, &cache, id, open, reply](const rpc::Status& status, LeaseTtl time) {
                 if (!status.ok()) {
                   reply.finish(status);
                   return;
                 }
                 pb::LeaseKeepAliveResponse response;
                 context.fill(*response.mutable_header(), cache.revision());
                 response.set_id(id);
                 response.set_ttl(time.left);
                 reply.send(rpc::encode(response));
                 if (open->questions.fetch_sub(1) == 1) {
                   reply.finish({});
                 }
               });
  }

  ServiceContext& context_;
  RenewalCache& cache_;
  std::shared_ptr<OpenRequests> open_;
  std::shared_ptr<const ClientIdentity> identity_ = identify_client();
};

}  // namespace

std::int64_t shortest_lease(Duration election_timeout) {
  constexpr std::int64_t kMinTtl = 2;
  return std::max(kMinTtl,
                  std::chrono::ceil<std::chrono::seconds>(election_timeout * 3 / 2).count());
}

void handle_lease_requests(PeerRequests& peers, Lessor& lessor) {
  peers.handle<LeaseRequest>(
      [&lessor](NodeId /*from*/, const LeaseRequest& request, const Lessor::TtlCallback& respond) {
        if (request.renews) {
          lessor.renew(request.id, respond);
        } else {
          lessor.query(request.id, respond);
        }
      });
}

void add_lease_service(rpc::Router& router, ServiceContext& context, RenewalCache& cache) {
  add_unary(router, context, "/etcdserverpb.Lease/LeaseGrant", grant);
  add_unary(router, context, "/etcdserverpb.Lease/LeaseRevoke", revoke);
  add_unary(router, context, "/etcdserverpb.Lease/LeaseLeases", leases);
  add_unary(router, context, "/etcdserverpb.Lease/LeaseTimeToLive", time_to_live);
  router.add({"/etcdserverpb.Lease/LeaseKeepAlive", [&context, &cache](rpc::Call& call) {
                return std::make_unique<KeepAlive>(call, context, cache);
              }});
}

}  // namespace quorate::server
