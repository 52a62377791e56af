#include "server/backend/cluster_version.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "server/api/client_errors.h"
#include "server/auth/credentials.h"
#include "server/backend/member_attributes.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::server {
namespace {

using VersionNumbers = std::array<std::uint32_t, 3>;

std::optional<VersionNumbers> numbers_of(std::string_view text) {
  VersionNumbers numbers{};
  const char* at = text.data();
  const char* end = text.data() + text.size();
  for (std::size_t count = 1; count <= 3; ++count) {
    const auto [rest, error] = std::from_chars(at, end, numbers[count - 1]);
    if (error != std::errc{}) {
      return std::nullopt;
    }
    if (rest == end) {
      return count >= 2 ? std::optional{numbers} : std::nullopt;
    }
    if (*rest != '.') {
      return std::nullopt;
    }
    at = rest + 1;
  }
  return std::nullopt;
}

}  // namespace

std::optional<kv::ClusterSettings::MinorVersion> parse_version(std::string_view text) {
  const auto numbers = numbers_of(text);
  return numbers ? std::optional{kv::ClusterSettings::MinorVersion{(*numbers)[0], (*numbers)[1]}}
                 : std::nullopt;
}

std::string describe_version(const kv::ClusterSettings::MinorVersion& version) {
  return version.major == 0 ? "not_decided" : fmt::format("{}.{}.0", version.major, version.minor);
}

void describe_versions(ServiceContext& context, std::function<void(std::string json)> done) {
  const auto respond = [&context,
                        done = std::move(done)](const kv::ClusterSettings::MinorVersion& cluster) {
    const std::string storage = cluster.major == 0 ? "unknown" : describe_version(cluster);
    done(fmt::format(R"({{"etcdserver":"{}","etcdcluster":"{}","storage":"{}"}})", context.version,
                     describe_version(cluster), storage));
  };
  if (context.backend.stats().store_is_full()) {
    respond({});
    return;
  }
  context.backend.read_store(Freshness::kImmediate,
                             [respond](const rpc::Status& status, kv::Store* store) {
                               respond(status.ok() ? store->settings().cluster_version()
                                                   : kv::ClusterSettings::MinorVersion{});
                             });
}

rpc::Status learner_refusal(const rpc::Metadata& client) {
  rpc::Status status = status_of(fault::kNotForLearners);
  if (numbers_of(client.client_version) >= VersionNumbers{3, 6, 0}) {
    status.code = rpc::Code::kFailedPrecondition;
  }
  return status;
}

std::optional<kv::ClusterSettings::MinorVersion> min_version(const Status& raft_status,
                                                             const kv::ClusterSettings& settings) {
  std::optional<kv::ClusterSettings::MinorVersion> lowest;
  for (const NodeId member : raft_status.configuration.members()) {
    const kv::ClusterSettings::MinorVersion its = attributes_of(settings, member).version;
    if (its.major == 0) {
      return std::nullopt;
    }
    if (!lowest) {
      lowest = its;
    }
    const std::uint32_t commands = std::min(lowest->commands, its.commands);
    lowest = std::min(*lowest, its);
    lowest->commands = commands;
  }
  return lowest;
}

void raise_cluster_version(Backend& backend, std::function<void(const rpc::Status&)> done) {
  backend.raft_status([&backend, done = std::move(done)](Result<Status> raft_status) {
    if (!raft_status) {
      done(status_of(fault::kStoreFailed));
      return;
    }
    backend.read_store(
        Freshness::kImmediate, [&backend, done, raft_status = std::move(*raft_status)](
                                   const rpc::Status& status, kv::Store* store) {
          if (!status.ok()) {
            done(status);
            return;
          }
          const auto lowest = min_version(raft_status, store->settings());
          const kv::ClusterSettings::MinorVersion known = store->settings().cluster_version();
          kv::ClusterSettings::MinorVersion next = std::max(known, lowest.value_or(known));
          next.commands = std::max(known.commands, lowest.value_or(known).commands);
          if (next == known) {
            done({});
            return;
          }
          backend.propose(
              {server_caller(), kv::ClusterVersionRequest{next.major, next.minor, next.commands}},
              [done](const rpc::Status& raised, const kv::StoreOutcome&) { done(raised); });
        });
  });
}

// ---- Maintenance.Downgrade

namespace {

// The name of a setting that exists while a downgrade is active. Its value is the target version.
constexpr std::string_view kDowngradeFact = "downgrade";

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
  return store.settings().fact(kDowngradeFact).empty() ? rpc::Status{}
                                                       : status_of(fault::kDowngradeInProgress);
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

std::optional<kv::ClusterSettings::MinorVersion> downgrade_target(
    const kv::ClusterSettings& settings) {
  return parse_version(settings.fact(kDowngradeFact));
}

void add_downgrade_service(rpc::Router& router, ServiceContext& context) {
  add_unary(router, context, "/etcdserverpb.Maintenance/Downgrade", downgrade);
}

}  // namespace quorate::server
