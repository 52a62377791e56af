#include "server/services/services.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "server/cluster/cluster_version.h"
#include "server/etcd_snapshot/content_summary.h"
#include "server/proto/maintenance.pb.h"
#include "server/store/store_hash.h"

namespace quorate::server {
namespace {

pb::AlarmType type_of(kv::AlarmKind kind) { return static_cast<pb::AlarmType>(kind); }

rpc::Status fill_status(const ServiceContext& context, const Status& raft_status,
                        const kv::Store& store, pb::StatusResponse& response) {
  const BasicStatus& at = raft_status.at;
  response.set_version(context.settings.emulated_etcd_version);
  const kv::ClusterSettings& settings = store.settings();
  if (settings.cluster_version().major != 0) {
    response.set_storageversion(describe_version(settings.cluster_version()));
  }
  pb::DowngradeInfo& downgrade = *response.mutable_downgradeinfo();
  if (const auto target = downgrade_target(settings)) {
    downgrade.set_enabled(true);
    downgrade.set_targetversion(describe_version(*target));
  }
  // As in etcd, a negative quota means that there is no limit.
  response.set_dbsizequota(settings.quota() == 0 ? -1
                                                 : static_cast<std::int64_t>(settings.quota()));
  // An empty store reports one byte, because JSON omits a 0, and tools divide by the size.
  const auto bytes = std::max<std::int64_t>(static_cast<std::int64_t>(store.bytes()), 1);
  response.set_dbsize(bytes);
  response.set_dbsizeinuse(bytes);
  response.set_leader(at.leader.value());
  response.set_raftindex(at.committed.value());
  response.set_raftappliedindex(at.applied.value());
  response.set_raftterm(at.term.value());
  response.set_islearner(context.backend.is_learner());
  if (at.leader == kNoNode) {
    response.add_errors(status_of(fault::kNoLeader).message);
  }
  if (!context.backend.has_caught_up()) {
    response.add_errors(
        "this member has not applied its log yet, so its revision and indexes may be too low");
  }
  if (context.backend.store_condition().needs_replacement()) {
    response.add_errors("the store of this member is damaged; see its log for what to do");
  }
  for (const kv::Alarm& alarm : store.settings().alarms()) {
    response.add_errors(describe_alarm(alarm));
  }
  return {};
}

void send_status(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                 const rpc::TypedReply<pb::StatusResponse>& answer) {
  context.backend.raft_status([&context, identity, answer](Result<Status> raft_status) {
    if (!raft_status) {
      answer(status_of(fault::kStoreFailed));
      return;
    }
    const auto kept = std::make_shared<const Status>(std::move(*raft_status));
    respond_from_store(context, Freshness::kImmediate, identity, answer,
                       [&context, kept](pb::StatusResponse& response, const kv::Store& store,
                                        const ClientIdentity& now) {
                         const auto refusal = store.auth().check_user(now.caller());
                         if (refusal != kv::StoreRefusal::kNone) {
                           return status_of(refusal);
                         }
                         return fill_status(context, *kept, store, response);
                       });
  });
}

void status(ServiceContext& context, CatchUpWait& catch_up, rpc::Call& call,
            const pb::StatusRequest& /*message*/,
            const rpc::TypedReply<pb::StatusResponse>& answer) {
  if (const auto identity = identify(context, call, answer)) {
    catch_up.then([&context, identity, answer] { send_status(context, identity, answer); });
  }
}

// ---- Alarms

template <class Alarms>
void fill_alarms(pb::AlarmResponse& response, const Alarms& alarms) {
  for (const kv::Alarm& each : alarms) {
    pb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(each.member);
    alarm.set_alarm(type_of(each.kind));
  }
}

void alarm(ServiceContext& context, rpc::Call& call, const pb::AlarmRequest& message,
           const rpc::TypedReply<pb::AlarmResponse>& answer) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  if (message.action() != pb::AlarmRequest::ACTIVATE &&
      message.action() != pb::AlarmRequest::DEACTIVATE) {
    respond_to_user(context, identity, answer,
                    [kind = message.alarm()](pb::AlarmResponse& response, const kv::Store& store,
                                             const ClientIdentity&) {
                      auto alarms = store.settings().alarms();
                      std::erase_if(alarms, [kind](const kv::Alarm& each) {
                        return kind != pb::NONE && type_of(each.kind) != kind;
                      });
                      fill_alarms(response, alarms);
                      return rpc::Status{};
                    });
    return;
  }
  kv::AlarmRequest request;
  request.activate = message.action() == pb::AlarmRequest::ACTIVATE;
  request.alarm.member = message.memberid();
  request.alarm.kind = message.alarm() == pb::NOSPACE   ? kv::AlarmKind::kNoSpace
                       : message.alarm() == pb::CORRUPT ? kv::AlarmKind::kCorrupt
                                                        : kv::AlarmKind::kNone;
  propose(context, identity, request, answer,
          [](pb::AlarmResponse& response, const kv::StoreOutcome& outcome) {
            if (const auto* alarms = std::get_if<kv::AlarmResponse>(&outcome.response)) {
              fill_alarms(response, alarms->alarms);
            }
          });
}

// ---- Only for administrators

void defragment(ServiceContext& context, Defragmenter& defragmenter, rpc::Call& call,
                const pb::DefragmentRequest& /*message*/,
                const rpc::TypedReply<pb::DefragmentResponse>& answer) {
  run_as_administrator(context, call, answer, [&defragmenter, answer](kv::Store& /*store*/) {
    defragmenter.run([answer](const rpc::Status& status) {
      if (status.ok()) {
        answer(pb::DefragmentResponse{});
      } else {
        answer(status);
      }
    });
  });
}

void move_leader(ServiceContext& context, rpc::Call& call, const pb::MoveLeaderRequest& message,
                 const rpc::TypedReply<pb::MoveLeaderResponse>& answer) {
  const NodeId target{message.targetid()};
  run_as_administrator(context, call, answer, [&context, answer, target](kv::Store& /*store*/) {
    move_leadership(context, target, [answer](const rpc::Status& moved) {
      if (moved.ok()) {
        answer(pb::MoveLeaderResponse{});
      } else {
        answer(moved);
      }
    });
  });
}

// ---- Hashes. The worker reads the whole store from a view, unless the client has left by then.

// Returns a hash of 32 bits. It is not 0 even for an empty store, because JSON would omit it.
std::uint32_t folded(std::uint64_t hash) {
  return std::max(static_cast<std::uint32_t>(hash ^ (hash >> 32U)), 1U);
}

// Computes a hash on the worker, and answers the RPC. `hash_of` receives a view of the store and
// the response, and may set further fields of the response.
template <class Response>
void send_hash(ServiceContext& context, env::Worker& worker, kv::Store& store,
               const rpc::TypedReply<Response>& answer, auto hash_of) {
  auto snapshot = store.view();
  if (!snapshot) {
    answer(context.backend.report_store_failure(snapshot.error()));
    return;
  }
  worker.run([&context, &worker, answer, hash_of, view = std::move(*snapshot)] {
    if (answer.over()) {
      return;
    }
    Response response;
    const Instant begun = worker.now();
    const auto hash = hash_of(view, response);
    context.backend.stats().worked(MachineWork::kHash, worker.now() - begun);
    if (!hash && worker.ending().load()) {
      answer(status_of(fault::kStopped));
      return;
    }
    if (!hash) {
      answer(context.backend.report_store_failure(hash.error()));
      return;
    }
    context.fill(*response.mutable_header(), view.revision);
    response.set_hash(*hash);
    answer(response);
  });
}

void hash_kv(ServiceContext& context, env::Worker& worker, rpc::Call& call,
             const pb::HashKVRequest& message, const rpc::TypedReply<pb::HashKVResponse>& answer) {
  const std::int64_t requested = message.revision();
  run_as_administrator(
      context, call, answer, [&context, &worker, answer, requested](kv::Store& store) {
        if (const auto refusal = store.check_hashable(requested);
            refusal != kv::StoreRefusal::kNone) {
          answer(status_of(refusal));
          return;
        }
        send_hash(context, worker, store, answer,
                  [&worker, requested](const auto& view, auto& response) {
                    response.set_compact_revision(view.compacted);
                    response.set_hash_revision(requested > 0 ? requested : view.revision);
                    return etcd_hash_kv(view, response.hash_revision(), worker.ending());
                  });
      });
}

void hash_all(ServiceContext& context, env::Worker& worker, rpc::Call& call,
              const pb::HashRequest& /*message*/, const rpc::TypedReply<pb::HashResponse>& answer) {
  run_as_administrator(context, call, answer, [&context, &worker, answer](kv::Store& store) {
    send_hash(context, worker, store, answer, [&worker](const auto& view, auto& /*response*/) {
      return kv::hash_all(view, worker.ending()).transform(folded);
    });
  });
}

}  // namespace

void add_maintenance_service(rpc::Router& router, ServiceContext& context, env::Worker& worker,
                             Defragmenter& defragmenter, CatchUpWait& catch_up) {
  add_unary(router, context, "/etcdserverpb.Maintenance/Status", status, catch_up);
  add_unary(router, context, "/etcdserverpb.Maintenance/Alarm", alarm);
  add_unary(router, context, "/etcdserverpb.Maintenance/Defragment", defragment, defragmenter);
  add_unary(router, context, "/etcdserverpb.Maintenance/MoveLeader", move_leader);
  add_unary(router, context, "/etcdserverpb.Maintenance/Hash", hash_all, worker);
  add_unary(router, context, "/etcdserverpb.Maintenance/HashKV", hash_kv, worker);
}

}  // namespace quorate::server
