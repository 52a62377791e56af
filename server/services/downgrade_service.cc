#include "server/services/services.h"

#include <string>

#include "server/cluster/cluster_version.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::server {
namespace {

rpc::Status validate(const kv::Store& store, const std::string& target) {
  const kv::ClusterSettings::MinorVersion cluster = store.settings().cluster_version();
  const auto wanted = parse_version(target);
  if (cluster.major == 0) {
    return status_of(fault::kClusterVersionUnknown);
  }
  if (!wanted) {
    return status_of(fault::kDowngradeFormat);
  }
  if (wanted->major != cluster.major || wanted->minor + 1 != cluster.minor) {
    return status_of(fault::kDowngradeTarget);
  }
  if (!store.settings().fact(kDowngradeFact).empty()) {
    return status_of(fault::kDowngradeInProgress);
  }
  return {};
}

void propose_downgrade(ServiceContext& context, const std::string& target,
                       const std::string& cluster,
                       const rpc::TypedReply<pb::DowngradeResponse>& answer) {
  propose(context, {server_caller(), kv::FactRequest{kDowngradeFact, target}}, answer,
          [cluster](pb::DowngradeResponse& response, const kv::StoreOutcome&) {
            response.set_version(cluster);
          });
}

void handle_action(ServiceContext& context, const pb::DowngradeRequest& message,
                   const kv::Store& store, const rpc::TypedReply<pb::DowngradeResponse>& answer) {
  const std::string cluster = describe_version(store.settings().cluster_version());
  if (message.action() == pb::DowngradeRequest::CANCEL) {
    if (store.settings().fact(kDowngradeFact).empty()) {
      answer(status_of(fault::kNoDowngrade));
    } else {
      propose_downgrade(context, {}, cluster, answer);
    }
    return;
  }
  if (message.action() != pb::DowngradeRequest::VALIDATE &&
      message.action() != pb::DowngradeRequest::ENABLE) {
    answer(status_of(fault::kUnknownMethod));
    return;
  }
  if (const rpc::Status valid = validate(store, message.version()); !valid.ok()) {
    answer(valid);
    return;
  }
  if (message.action() == pb::DowngradeRequest::ENABLE) {
    propose_downgrade(context, message.version(), cluster, answer);
    return;
  }
  pb::DowngradeResponse response;
  context.fill(*response.mutable_header(), store.keys().revision());
  response.set_version(cluster);
  answer(response);
}

void downgrade(ServiceContext& context, rpc::Call& call, const pb::DowngradeRequest& message,
               const rpc::TypedReply<pb::DowngradeResponse>& answer) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  read_store_as(context, Freshness::kLinearizable, identity,
                [&context, answer, message](const rpc::Status& status, const ClientIdentity& now,
                                            kv::Store* store) {
                  if (!status.ok()) {
                    answer(status);
                    return;
                  }
                  const auto refusal = store->auth().check_administrator(now.caller());
                  if (refusal == kv::StoreRefusal::kNone) {
                    handle_action(context, message, *store, answer);
                  } else {
                    answer(status_of(refusal));
                  }
                });
}

}  // namespace

void add_downgrade_service(rpc::Router& router, ServiceContext& context) {
  add_unary(router, context, "/etcdserverpb.Maintenance/Downgrade", downgrade);
}

}  // namespace quorate::server
