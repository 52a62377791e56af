// The cluster version is the lowest version of all members (member_attributes.h). When it rises,
// the leader writes the new version to the log. So all members enable new features at the same
// command, and only when every member supports them.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "quorate/raft/status.h"
#include "server/cluster/backend.h"
#include "server/grpc/call.h"
#include "server/grpc/status.h"
#include "server/store/cluster_settings.h"

namespace quorate::server {

// The name of a setting that exists while a downgrade is active. Its value is the target version.
inline constexpr std::string_view kDowngradeFact = "downgrade";

// Parses `3.4` or `3.4.0`, as etcd does. The last number is ignored.
std::optional<kv::ClusterSettings::MinorVersion> parse_version(std::string_view text);
// Returns the version as clients see it, such as `3.5.0`, or `not_decided` if there is none yet.
std::string describe_version(const kv::ClusterSettings::MinorVersion& version);
// Returns the error with which a learner refuses a call. etcd's clients try another member only if
// the error has the code that they expect, and this code has changed in version 3.6.
rpc::Status learner_refusal(const rpc::Metadata& client);
// Returns the target version of the active downgrade, or nullopt if there is none.
std::optional<kv::ClusterSettings::MinorVersion> downgrade_target(
    const kv::ClusterSettings& settings);

// Returns the lowest version of all members, or nullopt if a member has not published its version.
std::optional<kv::ClusterSettings::MinorVersion> min_version(const Status& raft_status,
                                                             const kv::ClusterSettings& settings);

// Raises the cluster version if all members support a higher one. The leader calls this
// periodically, because the last old member may have been updated or removed.
void raise_cluster_version(Backend& backend, std::function<void(const rpc::Status&)> done);

}  // namespace quorate::server
