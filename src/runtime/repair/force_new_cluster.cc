#include "runtime/repair/force_new_cluster.h"

#include <algorithm>
#include <utility>

#include "runtime/common/members.h"
#include "runtime/common/runtime_observer.h"
#include "runtime/common/witness.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "wal/wal.h"

namespace quorate {
namespace {

// A configuration takes effect when it is appended (section 4.1 of the Raft dissertation), so the
// last one in the log counts.
Configuration latest_of(const wal::RecoveredGroup& held) {
  if (!held.configurations.empty()) {
    return held.configurations.back().configuration;
  }
  return held.snapshot ? held.snapshot->configuration : Configuration{};
}

Result<Configuration> without_others(const Configuration& before, NodeId self,
                                     const std::vector<env::Address>& addresses) {
  auto members = Members::decode(before.context);
  QUORATE_RETURN_IF_ERROR(members);
  for (const NodeId other : before.members()) {
    if (other != self) {
      members->remove(other);
    }
  }
  if (const Location* own = members->find(self); own != nullptr && !addresses.empty()) {
    Location moved = *own;
    moved.address = addresses.front();
    moved.others = {addresses.begin() + 1, addresses.end()};
    members->set(std::move(moved));
  }
  Configuration configuration;
  configuration.voters = {self};
  configuration.context = members->encode();
  return configuration;
}

// Returns whether the group still needs the lost entry. It does not if a snapshot covers the entry.
bool needs(wal::Wal& log, const wal::LostEntry& lost) {
  const auto outline = log.outline(lost.group);
  return !outline || !outline->snapshot || outline->snapshot->last.index < lost.position.index;
}

Result<void> check_log(const wal::OpenedWal& opened, const std::string& directory) {
  if (!opened.unknown.empty() || std::ranges::any_of(opened.lost, [&](const auto& lost) {
        return needs(*opened.wal, lost);
      })) {
    return corrupt(directory +
                   ": the log is corrupt, and only other members could repair it. `quorate log "
                   "verify` shows the damage. Use the directory of another member, or a backup");
  }
  return {};
}

// Makes this node refuse the former members. If one of them still runs, it would otherwise treat
// the new term as proof that a leader was elected, and could delete committed entries (rule 12).
Result<void> exclude_others(env::Files& files, const std::string& directory, NodeId self,
                            const std::vector<ForcedGroup>& forced) {
  const std::string path = env::join(directory, kKnownPeersFile);
  auto known_peers = KnownPeers::load(files, path);
  QUORATE_RETURN_IF_ERROR(known_peers);
  for (const ForcedGroup& group : forced) {
    for (const NodeId member : group.before.members()) {
      if (member != self) {
        known_peers->exclude(member);
      }
    }
  }
  return KnownPeers::save(files, path, known_peers->text());
}

Result<wal::OpenedWal> open_intact_log(env::Files& files, const std::string& directory) {
  const auto identity = wal::DataDirectory::read_identity(files, directory);
  QUORATE_RETURN_IF_ERROR(identity);
  if (files.exists(env::join(directory, kWitnessFile))) {
    return invalid(directory + " belongs to a witness, which has no commands; use another member");
  }
  auto taken = wal::DataDirectory::open(files, directory, identity->cluster, identity->node);
  QUORATE_RETURN_IF_ERROR(taken);
  auto opened = wal::Wal::open(files, std::move(*taken), {});
  QUORATE_RETURN_IF_ERROR(opened);
  QUORATE_RETURN_IF_ERROR(check_log(opened.value(), directory));
  return opened;
}

}  // namespace

Result<Configuration> read_configuration(env::Files& files, const std::string& directory,
                                         GroupId group) {
  const auto opened = open_intact_log(files, directory);
  QUORATE_RETURN_IF_ERROR(opened);
  if (!std::ranges::contains(opened->groups, group)) {
    return Configuration{};
  }
  const auto held = opened->wal->recover(group, 0);
  QUORATE_RETURN_IF_ERROR(held);
  return latest_of(*held);
}

Result<std::vector<ForcedGroup>> force_new_cluster(env::Files& files, const std::string& directory,
                                                   const std::vector<env::Address>& addresses) {
  const auto opened = open_intact_log(files, directory);
  QUORATE_RETURN_IF_ERROR(opened);
  wal::Wal& log = *opened->wal;
  const NodeId self = log.directory().identity().node;
  std::vector<ForcedGroup> forced;
  std::vector<wal::GroupWrite> writes;
  for (const GroupId group : opened->groups) {
    const auto held = log.recover(group, 0);
    QUORATE_RETURN_IF_ERROR(held);
    const Configuration before = latest_of(held.value());
    if (!before.contains(self)) {
      continue;  // the node was removed, or was never added
    }
    const auto after = without_others(before, self, addresses);
    if (!after) {
      return Error{after.error().code, describe(group) + ": " + after.error().message};
    }
    // The node votes for itself in a new term, so that it is a valid leader of the new
    // configuration.
    const Index last = held->last;
    const Term term = held->hard_state.term.next();
    wal::GroupWrite& write = writes.emplace_back();
    write.group = group;
    write.hard_state = HardState{term, self};
    write.entries.push_back({term, last.next(), EntryKind::kConfiguration, after->encode()});
    forced.push_back({group,
                      before,
                      {last, log.term_at(group, last).value_or(Term{})},
                      write.entries.back().position()});
  }
  if (forced.empty()) {
    return invalid(directory + ": this node is not a member of any group");
  }
  // The exclusion comes first, because a second attempt finds no other members in the new log.
  QUORATE_RETURN_IF_ERROR(exclude_others(files, directory, self, forced));
  for (const auto& done : {log.write(writes), log.sync(), log.append_end_marker()}) {
    QUORATE_RETURN_IF_ERROR(done);
  }
  return forced;
}

}  // namespace quorate
