// RequestGate: decides whether this node can accept a request for a group now.
#pragma once

#include <optional>
#include <utility>

#include "runtime/driver/driver_state.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/repair_coordinator.h"

namespace quorate {

// Returns the refusal for a request that would wait for a leader in vain.
inline Outcome removed_from(GroupId group) {
  return refused(Refusal::kNotLeader,
                 "this node was removed from " + describe(group) + "; ask another node");
}

class RequestGate {
 public:
  RequestGate(const DriverState& state, const GroupTable& groups, const RepairCoordinator& repairs)
      : state_(state), groups_(groups), repairs_(repairs) {}

  // Returns the refusal if this node cannot accept any request of the group now.
  [[nodiscard]] std::optional<Outcome> rejection_for(GroupId group) const {
    if (state_.is_stopping()) {
      return refused(Refusal::kShutDown, "the node is stopping");
    }
    return groups_.contains(group) ? std::nullopt : std::optional{missing_group(group)};
  }

  // Returns the refusal if this node cannot carry out a write of a caller on this node. While its
  // disk is full, the node could not apply the write.
  [[nodiscard]] std::optional<Outcome> write_rejection_for(GroupId group) const {
    if (auto rejection = rejection_for(group)) {
      return rejection;
    }
    if (state_.is_disk_full()) {
      return refused(Refusal::kBusy, state_.disk_problem());
    }
    return std::nullopt;
  }

  // Returns the refusal for a command or a read at a witness.
  [[nodiscard]] Outcome witness_rejection_for(GroupId group) const {
    const Replica* replica = groups_.find(group);
    return refused(Refusal::kNotLeader, "this node is a witness, and has no state machine",
                   replica != nullptr ? replica->leader() : kNoNode);
  }

  // Returns the refusal for a group that is not running on this node.
  [[nodiscard]] Outcome missing_group(GroupId group) const {
    if (auto why = repairs_.why_not_running(group)) {
      return refused(Refusal::kNotReady, std::move(*why));
    }
    return refused(Refusal::kInvalid, describe(group) + " is not on this node");
  }

 private:
  const DriverState& state_;
  const GroupTable& groups_;
  const RepairCoordinator& repairs_;
};

}  // namespace quorate
