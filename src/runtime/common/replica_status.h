// ReplicaStatus: what the Raft driver knows about a group on this node. The driver is the only
// owner of a replica's health.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "quorate/group_status.h"
#include "quorate/raft/status.h"

namespace quorate {

// Selects all groups in Runtime::statuses(). No group has this id.
inline constexpr GroupId kAllGroups{};

struct ReplicaStatus {
  GroupId group;
  Health health = Health::kHealthy;
  std::string health_detail = {};
  std::optional<raft::Status> core = {};  // nullopt while the group waits for its repair
  std::uint32_t available_version = 0;
};

}  // namespace quorate
