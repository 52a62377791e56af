#include "server/services/services.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/cluster/member_attributes.h"
#include "server/cluster/member_id.h"
#include "server/cluster/membership_rules.h"
#include "server/proto/cluster.pb.h"

namespace quorate::server {

namespace {

using ChangeKind = MemberChange::ChangeKind;

MemberChangeResponse response_of(const rpc::Status& status,
                                 const std::vector<pb::Member>& members = {}) {
  pb::MemberListResponse list;
  *list.mutable_members() = {members.begin(), members.end()};
  return {static_cast<std::uint32_t>(status.code), status.message, list.SerializeAsString()};
}

// ---- On the leader

struct MembershipRequest {
  MemberChange change;
  // Sends the response. An empty response means that nothing has changed, and that the requesting
  // member must send the request again.
  std::function<void(const std::optional<MemberChangeResponse>&)> answer;
  LeaderView leader_view;
  std::optional<Fault> fault;
};

// Sends the response for the outcome of a membership change. The response is empty if the change
// had no effect and may succeed later.
void finish(ServiceContext& context, const std::shared_ptr<MembershipRequest>& request,
            const Outcome& outcome) {
  if (outcome.status == OutcomeStatus::kUnknown) {
    request->answer(response_of(status_of(fault::kTimedOut)));
    return;
  }
  if (!outcome.done()) {
    request->answer(request->fault ? std::optional{response_of(status_of(*request->fault))}
                                   : std::nullopt);
    return;
  }
  context.backend.raft_status([&context, request](const Result<Status>& raft_status) {
    if (!raft_status) {
      request->answer(response_of(status_of(fault::kTimedOut)));
      return;
    }
    const auto kept = std::make_shared<const Status>(*raft_status);
    context.backend.read_store(
        Freshness::kLocal, [&context, request, kept](const rpc::Status& status, kv::Store* store) {
          request->answer(status.ok() ? response_of(status, members_of(*kept, store->settings(),
                                                                       context.peers_use_tls))
                                      : response_of(status_of(fault::kTimedOut)));
        });
  });
}

void apply_change(ServiceContext& context, const std::shared_ptr<MembershipRequest>& request) {
  context.backend.change(
      [&context, request](const Configuration& now) -> Result<Configuration> {
        ChangeDecision decision =
            decide_change(request->change, now, request->leader_view, context.settings);
        request->fault = decision.fault;
        if (decision.fault) {
          return invalid("rejected by the membership rules");
        }
        return std::move(decision.target);
      },
      [&context, request](const Outcome& outcome) { finish(context, request, outcome); });
}

// Stores the departure of a member first, so that no leader finds the member gone without knowing
// why. A change that the rules refuse writes nothing.
void record_departure_and_change(ServiceContext& context,
                                 const std::shared_ptr<MembershipRequest>& request,
                                 const Configuration& now) {
  const auto departure = departure_for(request->change, now, request->leader_view);
  if (!departure) {
    apply_change(context, request);
    return;
  }
  const ChangeDecision decision =
      decide_change(request->change, now, request->leader_view, context.settings);
  if (decision.fault) {
    request->answer(response_of(status_of(*decision.fault)));
    return;
  }
  const std::string name = departure_fact(departure->id);
  const std::string value = encode(*departure);
  context.backend.propose_as_leader(
      {server_caller(), kv::FactRequest{name, value}},
      [&context, request](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
        if (status.ok()) {
          apply_change(context, request);
        } else {
          request->answer(std::nullopt);
        }
      });
}

void collect_leader_view(ServiceContext& context,
                         const std::shared_ptr<MembershipRequest>& request) {
  context.backend.raft_status([&context, request](const Result<Status>& raft_status) {
    if (!raft_status || raft_status->at.role != Role::kLeader) {
      request->answer(std::nullopt);
      return;
    }
    LeaderView& with = request->leader_view;
    with.self = context.backend.self();
    with.last = raft_status->at.last.index;
    with.reached_for = context.backend.reached_for();
    for (const PeerStatus& peer : raft_status->peers) {
      with.match[peer.id] = peer.match;
    }
    with.date = context.date();
    record_departure_and_change(context, request, raft_status->configuration);
  });
}

// ---- On the member that has received the request

// Sends the response with a header that has no revision, as in etcd.
template <class Response>
void answer_with(const ServiceContext& context, const rpc::TypedReply<Response>& answer,
                 Response response) {
  context.fill(*response.mutable_header(), 0);
  response.mutable_header()->clear_revision();
  answer.send_when_permitted(response);
}

// Sends the response when this member has applied the change. If the change has removed this
// member, does not wait, because this member may never receive the change.
template <class Response>
void answer_when_known(ServiceContext& context, const rpc::TypedReply<Response>& answer,
                       Response response) {
  const auto self = context.backend.self();
  const bool stays = std::ranges::any_of(
      response.members(), [self](const pb::Member& each) { return each.id() == self.value(); });
  if (!stays) {
    answer_with(context, answer, std::move(response));
    return;
  }
  context.backend.read_store(
      Freshness::kLinearizable,
      [&context, answer, response = std::move(response)](const rpc::Status&, kv::Store*) {
        answer_with(context, answer, response);
      });
}

// Copies the member into the response, if the response has a field for it.
template <class Response>
void name_member([[maybe_unused]] Response& response, const pb::MemberListResponse& list,
                 NodeId id) {
  if constexpr (requires { response.mutable_member(); }) {
    for (const pb::Member& member : list.members()) {
      if (member.id() == id.value()) {
        *response.mutable_member() = member;
      }
    }
  }
}

template <class Response>
void forward_change(ServiceContext& context, rpc::Call& call,
                    const rpc::TypedReply<Response>& answer, const MemberChange& change) {
  run_as_administrator(context, call, answer, [&context, answer, change](kv::Store& /*store*/) {
    context.backend.peers().ask_leader(
        kStoreGroup, change,
        [&context, answer, id = change.id](const Outcome& outcome,
                                           const MemberChangeResponse& changed) {
          if (!outcome.done()) {
            answer(status_of(outcome));
            return;
          }
          if (changed.code != 0) {
            answer(rpc::Status{static_cast<rpc::Code>(changed.code), changed.message});
            return;
          }
          pb::MemberListResponse list;
          if (!list.ParseFromString(changed.members)) {
            answer(status_of(fault::kTimedOut));
            return;
          }
          Response response;
          *response.mutable_members() = list.members();
          name_member(response, list, id);
          answer_when_known(context, answer, std::move(response));
        });
  });
}

void member_add(ServiceContext& context, rpc::Call& call, const pb::MemberAddRequest& message,
                const rpc::TypedReply<pb::MemberAddResponse>& answer) {
  MemberChange change;
  change.kind = message.islearner() ? ChangeKind::kAddLearner : ChangeKind::kAdd;
  change.peer_urls = {message.peerurls().begin(), message.peerurls().end()};
  if (!addresses_of(change.peer_urls)) {
    answer(status_of(fault::kBadMemberUrls));
    return;
  }
  change.id = added_member_id(change.peer_urls, context.date());
  forward_change(context, call, answer, change);
}

void member_remove(ServiceContext& context, rpc::Call& call, const pb::MemberRemoveRequest& message,
                   const rpc::TypedReply<pb::MemberRemoveResponse>& answer) {
  forward_change(context, call, answer, {ChangeKind::kRemove, NodeId{message.id()}, {}});
}

void member_update(ServiceContext& context, rpc::Call& call, const pb::MemberUpdateRequest& message,
                   const rpc::TypedReply<pb::MemberUpdateResponse>& answer) {
  forward_change(context, call, answer,
                 {ChangeKind::kUpdate,
                  NodeId{message.id()},
                  {message.peerurls().begin(), message.peerurls().end()}});
}

void member_promote(ServiceContext& context, rpc::Call& call,
                    const pb::MemberPromoteRequest& message,
                    const rpc::TypedReply<pb::MemberPromoteResponse>& answer) {
  forward_change(context, call, answer, {ChangeKind::kPromote, NodeId{message.id()}, {}});
}

void member_list(ServiceContext& context, rpc::Call& call, const pb::MemberListRequest& message,
                 const rpc::TypedReply<pb::MemberListResponse>& answer) {
  const bool needs_login = !context.settings.anonymous_member_list_and_keepalive;
  const auto identity = needs_login ? identify(context, call, answer) : any_client();
  if (!identity) {
    return;
  }
  const auto freshness = message.linearizable() ? Freshness::kLinearizable : Freshness::kLocal;
  read_store_as(context, freshness, identity,
                [&context, needs_login, answer](const rpc::Status& status,
                                                const ClientIdentity& now, kv::Store* store) {
                  if (!status.ok()) {
                    answer(status);
                    return;
                  }
                  const rpc::Status known = status_of(store->auth().check_user(now.caller()));
                  if (needs_login && !known.ok()) {
                    if (now.user.empty()) {
                      context.on_anonymous_refusal();
                    }
                    answer(known);
                    return;
                  }
                  context.backend.raft_status([&context, answer](Result<Status> raft_status) {
                    if (!raft_status) {
                      answer(status_of(fault::kStoreFailed));
                      return;
                    }
                    const auto kept = std::make_shared<const Status>(std::move(*raft_status));
                    respond_from_store(
                        context, Freshness::kLocal, any_client(), answer,
                        [&context, kept](pb::MemberListResponse& response, const kv::Store& store,
                                         const ClientIdentity&) {
                          response.mutable_header()->clear_revision();
                          for (pb::Member& member :
                               members_of(*kept, store.settings(), context.peers_use_tls)) {
                            *response.add_members() = std::move(member);
                          }
                          return rpc::Status{};
                        });
                  });
                });
}

// Begins a membership change on the leader. The leader first applies all committed commands, so
// that it knows which members have started.
void change_members(ServiceContext& context, const MemberChange& change,
                    std::function<void(const std::optional<MemberChangeResponse>&)> answer) {
  if (context.backend.leader() != context.backend.self()) {
    answer(std::nullopt);
    return;
  }
  const auto request = std::make_shared<MembershipRequest>();
  request->change = change;
  request->answer = std::move(answer);
  context.backend.read_store(Freshness::kLinearizable,
                             [&context, request](const rpc::Status& status, kv::Store* store) {
                               if (!status.ok()) {
                                 request->answer(std::nullopt);
                                 return;
                               }
                               request->leader_view.started = started_members(store->settings());
                               request->leader_view.departures = departures_in(store->settings());
                               collect_leader_view(context, request);
                             });
}

}  // namespace

void handle_member_changes(PeerRequests& peers, ServiceContext& context) {
  peers.handle<MemberChange>(
      [&context](NodeId /*from*/, const MemberChange& change, const auto& respond) {
        change_members(context, change, respond);
      });
}

void add_cluster_service(rpc::Router& router, ServiceContext& context) {
  add_unary(router, context, "/etcdserverpb.Cluster/MemberAdd", member_add);
  add_unary(router, context, "/etcdserverpb.Cluster/MemberRemove", member_remove);
  add_unary(router, context, "/etcdserverpb.Cluster/MemberUpdate", member_update);
  add_unary(router, context, "/etcdserverpb.Cluster/MemberPromote", member_promote);
  add_unary(router, context, "/etcdserverpb.Cluster/MemberList", member_list);
}

}  // namespace quorate::server
