// ServiceContext: the objects that all services of a member share, such as the store, the tokens of
// clients, and the settings. The functions below check the client, read the store for it, or
// propose its commands.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/time.h"
#include "server/api/client_errors.h"
#include "server/api/settings.h"
#include "server/auth/credentials.h"
#include "server/cluster/backend.h"
#include "server/grpc/call.h"
#include "server/grpc/router.h"
#include "server/grpc/typed_handlers.h"
#include "server/logging/logger.h"
#include "server/proto/header.pb.h"

namespace quorate::server {

namespace pb = etcdserverpb;

struct ServiceContext {
  Backend& backend;
  Tokens& tokens;
  ServiceSettings settings;
  std::function<Instant()> now;
  std::function<std::uint64_t()> random;
  std::function<std::int64_t()> date = [] { return std::int64_t{0}; };  // seconds since 1970
  bool peers_use_tls = false;
  // Called when MemberList or LeaseKeepAlive is refused for lack of a login. Thread-safe.
  std::function<void()> on_anonymous_refusal = [] {};
  std::function<DroppedLines()> dropped_log_lines = [] { return DroppedLines{}; };

  void fill(pb::ResponseHeader& header, std::int64_t revision) const {
    header.set_cluster_id(backend.cluster().value());
    header.set_member_id(backend.self().value());
    header.set_revision(revision);
    header.set_raft_term(backend.term().value());
  }
};

// Returns the client that sent the call. If its token is invalid, answers the call and returns
// null.
template <class Response>
std::shared_ptr<const ClientIdentity> identify(ServiceContext& context, rpc::Call& call,
                                               const rpc::TypedReply<Response>& answer) {
  auto identity = std::make_shared<ClientIdentity>(context.tokens.identify(call.metadata()));
  if (!identity->status.ok()) {
    answer(identity->status);
    return nullptr;
  }
  return identity;
}

// Calls `proceed` with the store if the client is an administrator, and otherwise answers with an
// error. `proceed` runs on the applier, between two batches. A hanging store can delay that for
// minutes, so `proceed` does not run if the client has given up meanwhile.
template <class Response, class Go>
void run_as_administrator(ServiceContext& context, rpc::Call& call,
                          const rpc::TypedReply<Response>& answer, Go proceed) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  context.backend.read_store(Freshness::kLocal, [identity, answer, proceed = std::move(proceed)](
                                                    const rpc::Status& status, kv::Store* store) {
    if (!status.ok()) {
      answer(status);
      return;
    }
    if (answer.over()) {
      return;
    }
    const auto refusal = store->auth().check_administrator(identity->caller());
    if (refusal == kv::StoreRefusal::kNone) {
      proceed(*store);
    } else {
      answer(status_of(refusal));
    }
  });
}

// Transfers the leadership to `target` for a client, if this member is the leader.
void move_leadership(ServiceContext& context, NodeId target,
                     std::function<void(const rpc::Status&)> done);

// Returns the text with which etcd prints an alarm.
std::string describe_alarm(const kv::Alarm& alarm);
// Records in the audit log that the server has raised or ended an alarm.
void audit_alarm(Backend& backend, const kv::AlarmRequest& request);
// Raises an alarm in the name of the server, and records this in the audit log.
void raise_alarm(Backend& backend, const kv::Alarm& alarm);
// Raises the NOSPACE alarm, unless it is active. Until the alarm is deactivated, the store
// refuses all writes that need space. Requires: the quota has refused a write. A refusal because of
// the alarm is not enough, because the operator may have deactivated the alarm since.
void raise_no_space_alarm(ServiceContext& context);

// Proposes a client's command. If this member lags behind, the command has an outdated auth
// revision, and the store refuses it. Then this function identifies the client again, and proposes
// the command once more.
void propose_as(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                const kv::Request& request, CommandCallback callback);
// Grants a lease with a random id. Consecutive ids would be unsafe, because a restored store does
// not know which ids clients still use.
void grant_new_lease(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                     std::int64_t ttl, CommandCallback callback);

// Returns a callback that answers the client. `fill` fills in the response from the outcome of the
// command.
template <class Response, class Fill>
CommandCallback response_callback(ServiceContext& context, rpc::TypedReply<Response> answer,
                                  Fill fill) {
  return [&context, answer = std::move(answer), fill = std::move(fill)](
             const rpc::Status& status, const kv::StoreOutcome& outcome) {
    if (outcome.refusal == kv::StoreRefusal::kNoSpace) {
      raise_no_space_alarm(context);
    }
    if (!status.ok()) {
      answer(status);
      return;
    }
    Response response;
    context.fill(*response.mutable_header(), outcome.revision);
    fill(response, outcome);
    answer(response);
  };
}
template <class Response, class Fill>
void propose(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
             const kv::Request& request, rpc::TypedReply<Response> answer, Fill fill) {
  propose_as(context, identity, request,
             response_callback(context, std::move(answer), std::move(fill)));
}
// Proposes a command of the server itself, or one whose client was checked with the current auth
// rules.
template <class Response, class Fill>
void propose(ServiceContext& context, const kv::StoreCommand& command,
             rpc::TypedReply<Response> answer, Fill fill) {
  context.backend.propose(command, response_callback(context, std::move(answer), std::move(fill)));
}

// Receives the store, and the client as identified by the store's current auth rules.
using ClientStoreReader = std::function<void(const rpc::Status& status,
                                             const ClientIdentity& identity, kv::Store* store)>;
// Reads the store for a client. If the auth rules have changed since the client was identified by
// its token, first identifies the client again.
void read_store_as(ServiceContext& context, Freshness freshness,
                   const std::shared_ptr<const ClientIdentity>& identity, ClientStoreReader reader);

// A response whose size is known before it is encoded.
struct PlannedResponse {
  std::size_t max_bytes = 0;
  std::function<Bytes()> encode;
};
template <class Response>
PlannedResponse plan_of(Response response) {
  const std::size_t bytes = response.ByteSizeLong();
  return {bytes, [kept = std::move(response)] { return rpc::encode(kept); }};
}
using PlanOrError = std::variant<PlannedResponse, rpc::Status>;
using ResponsePlanner = std::function<PlanOrError(kv::Store&, const ClientIdentity&)>;

// Reads the store for a client, and answers its call. The applier never waits: if the client has no
// room or the response has no permit, this function reads the store again later.
void read_store_to_respond(ServiceContext& context, Freshness freshness,
                           const std::shared_ptr<const ClientIdentity>& identity,
                           const rpc::Reply& reply, ResponsePlanner plan,
                           rpc::Permit permit = nullptr);

// Reads the store like read_store_to_respond(). `fill` fills in the response. If `fill` returns an
// error, the client receives this error instead.
template <class Response, class Fill>
void respond_from_store(ServiceContext& context, Freshness freshness,
                        const std::shared_ptr<const ClientIdentity>& identity,
                        const rpc::TypedReply<Response>& answer, Fill fill) {
  read_store_to_respond(context, freshness, identity, answer.untyped(),
                        [&context, fill = std::move(fill)](
                            kv::Store& store, const ClientIdentity& now) -> PlanOrError {
                          Response response;
                          context.fill(*response.mutable_header(), store.keys().revision());
                          if (rpc::Status filled = fill(response, store, now); !filled.ok()) {
                            return filled;
                          }
                          return plan_of(std::move(response));
                        });
}
// Returns an empty client, for methods that do not check who the client is.
inline std::shared_ptr<const ClientIdentity> any_client() {
  return std::make_shared<const ClientIdentity>();
}

// Reads the store for a user, and answers like respond_from_store(). While authentication is
// disabled, accepts any client.
template <class Response, class Fill>
void respond_to_user(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                     const rpc::TypedReply<Response>& answer, Fill fill) {
  respond_from_store(context, Freshness::kLinearizable, identity, answer,
                     [fill = std::move(fill)](Response& response, const kv::Store& store,
                                              const ClientIdentity& now) {
                       rpc::Status known = status_of(store.auth().check_user(now.caller()));
                       if (!known.ok()) {
                         return known;
                       }
                       return fill(response, store, now);
                     });
}

// Adds a method without streams. The method's handler also receives `context`.
template <class Request, class Response>
void add_unary(rpc::Router& router, ServiceContext& context, const char* path,
               void (*handle)(ServiceContext&, rpc::Call&, const Request&,
                              const rpc::TypedReply<Response>&)) {
  router.add(rpc::unary<Request, Response>(
      path, [&context, handle](rpc::Call& call, const Request& request,
                               const rpc::TypedReply<Response>& answer) {
        handle(context, call, request, answer);
      }));
}
// Adds a method whose handler also receives `helper`. Requires: `helper` outlives the router.
template <class Helper, class Request, class Response>
void add_unary(rpc::Router& router, ServiceContext& context, const char* path,
               void (*handle)(ServiceContext&, Helper, rpc::Call&, const Request&,
                              const rpc::TypedReply<Response>&),
               std::type_identity_t<Helper> helper) {
  router.add(rpc::unary<Request, Response>(
      path, [&context, handle, kept = std::tuple<Helper>{helper}](
                rpc::Call& call, const Request& request, const rpc::TypedReply<Response>& answer) {
        handle(context, std::get<0>(kept), call, request, answer);
      }));
}

}  // namespace quorate::server
