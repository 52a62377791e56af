#include "server/calls/service_context.h"

#include <algorithm>

#include <fmt/format.h>

#include "server/proto/maintenance.pb.h"
#include "server/store/command_codec.h"

namespace quorate::server {

void propose_as(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                const kv::Request& request, CommandCallback callback) {
  const kv::StoreCommand command{identity->caller(), request};
  if (identity->auth_revision == 0) {
    context.backend.propose(command, std::move(callback));
    return;
  }
  context.backend.propose(command, [&context, identity, encoded = kv::encode_shared(command),
                                    callback = std::move(callback)](const rpc::Status& status,
                                                                    kv::StoreOutcome outcome) {
    if (outcome.refusal != kv::StoreRefusal::kAuthOldRevision) {
      callback(status, std::move(outcome));
      return;
    }
    const ClientIdentity now = context.tokens.identify(identity->proof);
    if (!now.status.ok()) {
      callback(now.status, std::move(outcome));
      return;
    }
    kv::StoreCommand again = kv::decode_command(encoded.text()).value();
    again.caller = now.caller();
    context.backend.propose(again, callback);
  });
}

void grant_new_lease(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                     std::int64_t ttl, CommandCallback callback) {
  kv::LeaseGrantRequest request{0, ttl};
  while (request.id == 0) {
    // positive, because clients print it as a signed number
    request.id = static_cast<std::int64_t>(context.random() >> 1U);
  }
  propose_as(context, identity, request,
             [&context, identity, ttl, callback = std::move(callback)](const rpc::Status& status,
                                                                       kv::StoreOutcome outcome) {
               if (outcome.refusal == kv::StoreRefusal::kLeaseExists) {
                 grant_new_lease(context, identity, ttl, callback);
               } else {
                 callback(status, std::move(outcome));
               }
             });
}

void read_store_as(ServiceContext& context, Freshness freshness,
                   const std::shared_ptr<const ClientIdentity>& identity,
                   ClientStoreReader reader) {
  context.backend.read_store(freshness, [&context, freshness, identity, reader = std::move(reader)](
                                            const rpc::Status& status, kv::Store* store) {
    if (!status.ok() || identity->knows_rules_of(store->auth())) {
      reader(status, *identity, store);
      return;
    }
    // Notices about applied batches update `tokens` on the event loop. The function that is
    // returned below runs after these notices, so `tokens` is then up to date.
    context.backend.read_and_continue(
        Freshness::kImmediate,
        [&context, freshness, identity, reader](const rpc::Status&, kv::Store*) {
          return [&context, freshness, identity, reader] {
            const auto now =
                std::make_shared<const ClientIdentity>(context.tokens.identify(identity->proof));
            if (!now->status.ok()) {
              reader(now->status, *now, nullptr);
              return;
            }
            if (now->auth_revision != identity->auth_revision) {
              read_store_as(context, freshness, now, reader);
              return;
            }
            context.backend.read_store(
                freshness, [now, reader](const rpc::Status& again, kv::Store* current_store) {
                  reader(again, *now, current_store);
                });
          };
        });
  });
}

std::string describe_alarm(const kv::Alarm& alarm) {
  return fmt::format("memberID:{} alarm:{} ", alarm.member,
                     pb::AlarmType_Name(static_cast<pb::AlarmType>(alarm.kind)));
}

static std::string reason_of_failed_transfer(const Outcome& outcome) {
  if (outcome.refusal == Refusal::kTransferring) {
    return "the leader is already handing over";
  }
  if (outcome.refusal == Refusal::kNotLeader) {
    return "this member is no longer the leader";
  }
  return outcome.detail.empty() ? describe(outcome) : outcome.detail;
}

void move_leadership(ServiceContext& context, NodeId target,
                     std::function<void(const rpc::Status&)> done) {
  Backend& backend = context.backend;
  backend.raft_status([&backend, target,
                       done = std::move(done)](const Result<Status>& raft_status) {
    if (!raft_status || raft_status->at.role != Role::kLeader) {
      done(status_of(fault::kNotLeader));
      return;
    }
    const auto& voters = raft_status->configuration.voters;
    if (!std::ranges::contains(voters, target)) {
      done(status_of(fault::kBadTransferee));
      return;
    }
    if (target == backend.self()) {
      done({});
      return;
    }
    backend.transfer(target, [&backend, done, term = raft_status->at.term](const Outcome& outcome) {
      if (!outcome.done()) {
        rpc::Status status = status_of(fault::kTransferTimedOut);
        status.message += ": " + reason_of_failed_transfer(outcome);
        done(status);
        return;
      }
      // The Raft driver reports this outcome, so this runs on the event loop.
      backend.stats().leaders().set_end(term, quoratepb::LeaderChange::MOVED);
      done({});
    });
  });
}

void audit_alarm(Backend& backend, const kv::AlarmRequest& request) {
  backend.audit("Maintenance/Alarm", fmt::format("{}action: {}", describe_alarm(request.alarm),
                                                 request.activate ? "ACTIVATE" : "DEACTIVATE"));
}

void raise_alarm(Backend& backend, const kv::Alarm& alarm) {
  kv::AlarmRequest request;
  request.activate = true;
  request.alarm = alarm;
  backend.propose({server_caller(), request},
                  [&backend, request](const rpc::Status& status, const kv::StoreOutcome&) {
                    if (status.ok()) {
                      audit_alarm(backend, request);
                    }
                  });
}

void raise_no_space_alarm(ServiceContext& context) {
  context.backend.read_store(
      Freshness::kLocal, [&context](const rpc::Status& status, kv::Store* store) {
        if (!status.ok() || store->settings().is_active(kv::AlarmKind::kNoSpace)) {
          return;
        }
        raise_alarm(context.backend, {context.backend.self().value(), kv::AlarmKind::kNoSpace});
      });
}

void read_store_to_respond(ServiceContext& context, Freshness freshness,
                           const std::shared_ptr<const ClientIdentity>& identity,
                           const rpc::Reply& reply, ResponsePlanner plan, rpc::Permit permit) {
  auto respond = [=, &context, plan = std::move(plan), permit = std::move(permit)](
                     const rpc::Status& status, const ClientIdentity& now,
                     kv::Store* store) mutable {
    const auto repeat = [&context, freshness, identity, reply, plan](rpc::Permit granted) {
      read_store_to_respond(context, freshness, identity, reply, plan, std::move(granted));
    };
    rpc::Permit held = std::move(permit);
    if (status.ok() && !held && !reply.has_room()) {
      reply.when_room([repeat] { repeat(nullptr); });
      return;
    }
    if (!status.ok()) {
      reply.finish(status);
      return;
    }
    const PlanOrError planned = plan(*store, now);
    const auto* response = std::get_if<PlannedResponse>(&planned);
    if (response == nullptr) {
      reply.finish(std::get<rpc::Status>(planned));
    } else if (response->max_bytes > reply.max_message_bytes()) {
      reply.finish(rpc::answer_too_large(reply.max_message_bytes()));
    } else if (reply.try_reserve(response->max_bytes, held)) {
      reply.send(response->encode(), std::move(held));
      reply.finish({});
    } else {
      reply.reserve(response->max_bytes, repeat);
    }
  };
  read_store_as(context, freshness, identity, std::move(respond));
}

}  // namespace quorate::server
