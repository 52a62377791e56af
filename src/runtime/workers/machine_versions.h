// MachineVersions: the versions of the state machines of one group, as one member knows them
// (docs/internals/adr/0028-group-version-in-the-configuration.md).
//
// The version of the group is part of its configuration. The leader raises it just before the first
// command that needs it, and only if all members have reported such a version. A report is valid
// only while its sender stays connected, because the sender may restart with an older program.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "base/result.h"
#include "runtime/common/members.h"

namespace quorate {

// Returns an error if a state machine of this version is too old for the configuration.
Result<void> check_machine_version(std::uint32_t version, const Configuration& configuration);

class MachineVersions {
 public:
  MachineVersions(NodeId self, std::uint32_t own)
      : self_(self), own_(own), wants_reports_(own > 0) {}

  [[nodiscard]] std::uint32_t own() const { return own_; }
  // Returns the version of a member, or 0 if it is unknown.
  [[nodiscard]] std::uint32_t of(NodeId member) const;
  // Returns the highest version that a command can use now (GroupStatus::available_version).
  [[nodiscard]] std::uint32_t available(const Members& members) const;

  void on_report(NodeId peer, std::uint32_t version) { reported_[peer] = version; }
  void forget(NodeId peer) { reported_.erase(peer); }
  // Returns true once after the start, and once after raise() has missed a report, which the
  // transport may have dropped. The caller then requests the reports of all peers.
  bool take_wants_reports() { return std::exchange(wants_reports_, false); }

  // Returns the configuration with a higher version, or an error that names the lagging members.
  Result<Configuration> raise(const Configuration& now, std::uint32_t version);
  // Returns an error if the change adds or promotes a node that is too old for the group.
  [[nodiscard]] Result<void> check_change(const Configuration& now,
                                          const Configuration& target) const;

 private:
  [[nodiscard]] bool is_known(NodeId member) const {
    return member == self_ || reported_.contains(member);
  }
  [[nodiscard]] std::string describe_member(NodeId member) const;

  NodeId self_;
  std::uint32_t own_;
  bool wants_reports_;
  std::map<NodeId, std::uint32_t> reported_;
};

}  // namespace quorate
