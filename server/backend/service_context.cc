#include "server/backend/service_context.h"

#include "server/store/command_codec.h"

namespace quorate::server {

void propose_as(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                const kv::Request& request, CommandCallback callback) {
  const kv::StoreCommand command{identity->caller(), request};
  if (identity->auth_revision == 0) {
    context.backend.propose(command, std::move(callback));
    return;
  }
  context.backend.propose(
      command, [&context, identity, encoded = kv::encode(command), callback = std::move(callback)](
                   const rpc::Status& status, kv::StoreOutcome outcome) {
        if (outcome.refusal != kv::StoreRefusal::kAuthOldRevision) {
          callback(status, std::move(outcome));
          return;
        }
        const ClientIdentity now = context.tokens.identify(identity->proof);
        if (!now.status.ok()) {
          callback(now.status, std::move(outcome));
          return;
        }
        kv::StoreCommand again = kv::decode_command(encoded).value();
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

}  // namespace quorate::server
