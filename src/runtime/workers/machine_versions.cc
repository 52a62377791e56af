#include "runtime/workers/machine_versions.h"

#include <algorithm>
#include <string>

#include "base/text.h"

namespace quorate {

Result<void> check_machine_version(std::uint32_t version, const Configuration& configuration) {
  const auto members = Members::decode(configuration.context);
  if (!members || members->version() <= version) {
    return {};
  }
  const std::string needed = std::to_string(members->version());
  return invalid("the group has accepted a command that needs version " + needed +
                 " of the state machine, but this binary has version " + std::to_string(version) +
                 ". Start this node with version " + needed + " or later; its data is intact");
}

std::uint32_t MachineVersions::of(NodeId member) const {
  if (member == self_) {
    return own_;
  }
  const auto found = reported_.find(member);
  return found != reported_.end() ? found->second : 0;
}

std::uint32_t MachineVersions::available(const Members& members) const {
  std::uint32_t lowest = members.all().empty() ? 0 : own_;
  for (const Location& member : members.all()) {
    if (!member.is_witness) {
      lowest = std::min(lowest, of(member.id));
    }
  }
  return std::max(lowest, members.version());
}

Result<Configuration> MachineVersions::raise(const Configuration& now, std::uint32_t version) {
  const auto members = Members::decode(now.context);
  QUORATE_RETURN_IF_ERROR(members);
  QUORATE_ASSERT(members->version() < version);
  std::string lagging;
  for (const Location& member : members->all()) {
    if (!member.is_witness && of(member.id) < version) {
      lagging += (lagging.empty() ? "" : ", and ") + describe_member(member.id);
      wants_reports_ |= !is_known(member.id);
    }
  }
  if (!lagging.empty()) {
    return invalid("the command needs version " + std::to_string(version) + ", but " + lagging +
                   "; run the new version on all members, or remove those that are gone");
  }
  return with_revised_members(now, [version](Members& revised) { revised.set_version(version); });
}

// Accepts a new node without a report, because a program may add a node before it starts this node.
Result<void> MachineVersions::check_change(const Configuration& now,
                                           const Configuration& target) const {
  const auto members = Members::decode(target.context);
  if (!members) {
    return {};
  }
  for (const Location& member : members->all()) {
    const bool is_promoted = std::ranges::binary_search(now.learners, member.id) &&
                             std::ranges::binary_search(target.voters, member.id);
    const bool is_checked = is_promoted || (!now.contains(member.id) && is_known(member.id));
    if (is_checked && !member.is_witness && of(member.id) < members->version()) {
      return invalid("the group needs version " + std::to_string(members->version()) + ", but " +
                     describe_member(member.id) + "; run the new version on this node first");
    }
  }
  return {};
}

std::string MachineVersions::describe_member(NodeId member) const {
  return node_label(member) + (is_known(member) ? " has version " + std::to_string(of(member))
                                                : " is unreachable or has reported no version");
}

}  // namespace quorate
