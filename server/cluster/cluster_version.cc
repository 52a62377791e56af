#include "server/cluster/cluster_version.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "server/api/client_errors.h"
#include "server/auth/credentials.h"
#include "server/cluster/member_attributes.h"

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

std::optional<kv::ClusterSettings::MinorVersion> downgrade_target(
    const kv::ClusterSettings& settings) {
  return parse_version(settings.fact(kDowngradeFact));
}

}  // namespace quorate::server
