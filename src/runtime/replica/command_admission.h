// CommandAdmission: checks the conditions of a request that the core does not know. These are the
// term that the caller expects, and the version of the state machine that a
// command needs (machine_versions.h).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <variant>

#include "quorate/raft/raft.h"
#include "runtime/common/members.h"
#include "runtime/workers/machine_versions.h"

namespace quorate {

class CommandAdmission {
 public:
  // Passes a configuration to the core, and returns the core's answer.
  using AppendConfiguration = std::function<Result<std::variant<Appended, Refused>>(Configuration)>;

  CommandAdmission(NodeId self, std::uint32_t machine_version) : versions_(self, machine_version) {}

  void on_configuration(const Members& members) { group_version_ = members.version(); }
  // Returns a refusal unless `term` is 0, or this member leads in this term.
  [[nodiscard]] static std::optional<Refused> check_term(const Raft& raft, Term term);
  [[nodiscard]] std::uint32_t group_version() const { return group_version_; }
  // Appends a configuration with the version that a command needs. Each member receives it before
  // the command, so the command need not wait for its commit. Returns why the command must be
  // refused, or nullopt. Requires: `version` is higher than group_version().
  std::optional<Refused> raise_version(const Raft& raft, std::uint32_t version,
                                       const AppendConfiguration& append);

  // Returns whether the member's state machine is known to be new enough for the group.
  [[nodiscard]] bool has_group_version(NodeId member) const {
    return versions_.of(member) >= group_version_;
  }
  [[nodiscard]] MachineVersions& versions() { return versions_; }
  [[nodiscard]] const MachineVersions& versions() const { return versions_; }

 private:
  MachineVersions versions_;
  std::uint32_t group_version_ = 0;
};

}  // namespace quorate
