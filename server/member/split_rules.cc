#include "server/member/split_rules.h"

#include <algorithm>
#include <set>
#include <string>

#include <fmt/format.h>

#include "base/text.h"
#include "runtime/common/members.h"

namespace quorate::server {
namespace {

constexpr const char* kReplaceMember =
    "Move this member's data directory away, and add the member to that cluster anew (etcdctl "
    "member add, --initial-cluster-state=existing)";

bool has_address(const Location& member, const env::Address& address) {
  return member.address == address || std::ranges::count(member.others, address) > 0;
}

bool is_majority_of(const std::vector<NodeId>& voters, const std::set<NodeId>& members) {
  const auto count = std::ranges::count_if(voters, [&](NodeId id) { return members.contains(id); });
  return 2 * count > std::ssize(voters);
}

}  // namespace

bool is_lone_founder(const Configuration& configuration, Index configuration_index) {
  return configuration_index == Index{} && configuration.voters.size() == 1;
}

// A crash can interrupt the forcing after the exclusion, and before the change of the members.
bool excludes(const DiscoveryReport& report, NodeId member) {
  return std::ranges::count(report.excluded_nodes, member) > 0 &&
         !report.configuration.contains(member);
}

std::optional<SecondCluster> find_exclusion(const ServerConfig& config, const Configuration& own,
                                            const KnownPeers& known,
                                            const DiscoveryAnswer& answer) {
  if (!answer.report) {
    return std::nullopt;
  }
  const DiscoveryReport& report = *answer.report;
  const bool is_own_member = report.cluster == config.cluster && own.contains(report.sender) &&
                             known.knows(report.sender, report.incarnation);
  if (!is_own_member || !excludes(report, config.self)) {
    return std::nullopt;
  }
  return SecondCluster{
      report.sender,
      fmt::format("member {} at {} was forced to continue without it (--force-new-cluster). {}",
                  hex_of_number(report.sender.value()), env::describe(answer.address),
                  kReplaceMember)};
}

// A sender that is only a learner may belong to this member's own cluster: this member may have
// sent it the entry that adds it, and have lost this entry in a crash.
std::optional<SecondCluster> find_earlier_cluster(const ServerConfig& config, const Status& status,
                                                  bool is_unused, const DiscoveryAnswer& answer) {
  if (!is_lone_founder(status.configuration, status.at.configuration_index) || !answer.report) {
    return std::nullopt;
  }
  const DiscoveryReport& report = *answer.report;
  const Members members = Members::of(report.configuration);
  const auto has_run = [&](NodeId id) {
    return id == config.self || std::ranges::count(report.known_nodes, id) > 0;
  };
  const auto predecessor = std::ranges::find_if(members.all(), [&](const Location& member) {
    return member.id != report.sender && (is_unused || has_run(member.id)) &&
           std::ranges::any_of(config.advertised,
                               [&](const env::Address& own) { return has_address(member, own); });
  });
  if (predecessor == members.all().end() || !report.configuration.is_voter(report.sender)) {
    return std::nullopt;
  }
  return SecondCluster{
      config.self,
      fmt::format("it has founded a cluster alone, but its peer URL belongs to member {0} of the "
                  "cluster of {1}, so this host has probably lost its data. Remove the old member "
                  "there (etcdctl member remove {0}). {2}",
                  hex_of_number(predecessor->id.value()), env::describe(answer.address),
                  kReplaceMember)};
}

// Counts addresses instead of ids, because the cluster may have replaced members in the meantime.
Result<void> check_force_is_needed(const ServerConfig& config, const Configuration& own,
                                   const std::vector<DiscoveryAnswer>& answers) {
  const Members members = Members::of(own);
  std::set<NodeId> running{config.self};
  std::string addresses;
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report || answer.report->cluster != config.cluster) {
      continue;
    }
    if (excludes(*answer.report, config.self)) {
      return invalid(fmt::format(
          "--force-new-cluster: the member at {} already continues without this one. {}. To force "
          "this member instead, stop the other one first",
          env::describe(answer.address), kReplaceMember));
    }
    for (const Location& member : members.all()) {
      if (own.is_voter(member.id) && has_address(member, answer.address) &&
          running.insert(member.id).second) {
        addresses += (addresses.empty() ? "" : ", ") + env::describe(answer.address);
      }
    }
  }
  const bool has_majority = is_majority_of(own.voters, running) &&
                            (!own.joint() || is_majority_of(own.old_voters, running));
  if (has_majority && !addresses.empty()) {
    return invalid(fmt::format(
        "--force-new-cluster: the majority is not lost, because members answer at {}. Start this "
        "member without the flag. To give up these members, stop them first",
        addresses));
  }
  return {};
}

}  // namespace quorate::server
