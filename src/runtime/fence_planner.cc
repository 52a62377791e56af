#include "runtime/fence_planner.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"

namespace quorate {
namespace {

// Returns the error for lost data that no other member can send. The node must not start, because
// it may have acknowledged this data. An older copy of the directory does not help, because it
// would lack acknowledged data, too.
Error unrepairable(const std::string& what) {
  return corrupt(what +
                 "; no other member can repair it. Keep this directory, which may have the only "
                 "copy of some writes. "
                 "If the group has other members, remove this "
                 "node and add it as a new one with an empty directory. Otherwise restore a backup "
                 "of the state in a new cluster");
}

bool names_others(const FenceReplica& fence, NodeId self) {
  return std::ranges::any_of(fence.replica.configurations, [self](const auto& each) {
    const std::vector<NodeId> members = each.second.members();
    return std::ranges::any_of(members, [self](NodeId member) { return member != self; });
  });
}

// Returns whether the lost data may have contained the ids of other members.
bool may_have_named_others(const FenceReplica& fence) {
  const bool has_no_members = std::ranges::all_of(
      fence.replica.configurations, [](const auto& each) { return each.second.members().empty(); });
  if (const auto* wanted = std::get_if<Repairs::RequiredSnapshot>(&fence.what)) {
    return has_no_members || wanted->replaces_log;
  }
  return has_no_members || std::ranges::any_of(std::get<std::vector<wal::LostEntry>>(fence.what),
                                               [](const wal::LostEntry& each) {
                                                 return each.kind == EntryKind::kConfiguration;
                                               });
}

}  // namespace

FencePlanner::FencePlanner(NodeStorage& storage, const RuntimeOptions& options,
                           RuntimeObserver* observer)
    : storage_(storage),
      self_(options.id),
      observer_(observer),
      known_nodes_(storage.known_peers.nodes()) {
  for (const auto& [node, address] : options.contacts) {
    known_nodes_.push_back(node);
  }
  std::erase(known_nodes_, self_);
  for (const wal::LostEntry& entry : storage.lost) {
    lost_[entry.group].push_back(entry);
  }
}

Result<std::set<GroupId>> FencePlanner::groups_with_losses() {
  std::set<GroupId> damaged;
  std::vector<wal::GroupWrite> writes;
  for (const GroupId group : storage_.groups) {
    const bool has_unknown_losses = storage_.wal->may_have_lost_entries(group);
    const auto lost = lost_.find(group);
    if (!has_unknown_losses && lost == lost_.end()) {
      continue;
    }
    const auto outline = storage_.wal->outline(group);
    QUORATE_RETURN_IF_ERROR(outline);
    const SnapshotMeta snapshot = outline->snapshot.value_or(SnapshotMeta{});
    wal::GroupWrite write;
    write.group = group;
    if (has_unknown_losses && outline->hard_state.term == Term{}) {
      write.received_snapshot = snapshot;  // a replica without a term has acknowledged nothing
    } else if (!has_unknown_losses) {
      // Entries that the snapshot covers are not needed. The snapshot itself is verified later.
      std::erase_if(lost->second, [&](const wal::LostEntry& each) {
        const bool covered = each.position.index <= snapshot.last.index;
        if (covered) {
          write.compact = std::max(write.compact, {each.position.index});
        }
        return covered;
      });
    }
    if (has_unknown_losses ? !write.received_snapshot : !lost->second.empty()) {
      damaged.insert(group);
    }
    if (write.received_snapshot || write.compact) {
      writes.push_back(std::move(write));
    }
  }
  QUORATE_RETURN_IF_ERROR(record_losses(writes));
  return damaged;
}

// Makes the results of groups_with_losses() durable. If the disk is full, writes without
// `received_snapshot` can wait until the next start. A group with `received_snapshot` cannot start
// before its write, because the log still records that it may have lost entries.
Result<void> FencePlanner::record_losses(const std::vector<wal::GroupWrite>& writes) {
  if (!writes.empty()) {
    if (auto written = storage_.wal->write(writes); !written) {
      const bool can_wait = std::ranges::none_of(
          writes, [](const wal::GroupWrite& each) { return each.received_snapshot.has_value(); });
      if (can_wait && written.error().code == ErrorCode::kExhausted) {
        return {};
      }
      return written;
    }
  }
  const bool needs_repair = std::ranges::any_of(storage_.groups, [this](GroupId group) {
    return storage_.wal->may_have_lost_entries(group);
  });
  if (storage_.unknown_loss.empty() || needs_repair) {
    return {};
  }
  auto marked = storage_.wal->mark_losses_repaired();
  if (!marked && marked.error().code == ErrorCode::kExhausted) {
    return {};
  }
  return marked;
}

Result<FencePlanner::PlannedFence> FencePlanner::fence_for_losses(GroupId group) {
  if (storage_.wal->may_have_lost_entries(group)) {
    return fence_for_log(group, storage_.unknown_loss);
  }
  std::vector<wal::LostEntry>& lost = lost_[group];
  QUORATE_ASSERT(!lost.empty());
  std::ranges::sort(lost, {}, [](const wal::LostEntry& each) { return each.position.index; });
  const std::string why = wal::describe(lost.front());
  return fence(group, why, [&](const wal::GroupOutline&) { return std::move(lost); });
}

Result<FencePlanner::PlannedFence> FencePlanner::fence_for_snapshot(GroupId group,
                                                                    const std::string& why) {
  const auto missing = [](const wal::GroupOutline& outline) {
    const LogPosition last = outline.snapshot->last;
    return Repairs::RequiredSnapshot{last.index, {}, false, last.term};
  };
  return fence(group, why, missing);
}

Result<FencePlanner::PlannedFence> FencePlanner::fence_for_log(GroupId group,
                                                               const std::string& why) {
  const auto missing = [](const wal::GroupOutline& outline) {
    return Repairs::RequiredSnapshot{std::nullopt, outline.hard_state.term, true};
  };
  return fence(group, why, missing);
}

Result<FencePlanner::PlannedFence> FencePlanner::fence(GroupId group, const std::string& why,
                                                       const DescribeLoss& missing) {
  auto outline = storage_.wal->outline(group);
  QUORATE_RETURN_IF_ERROR(outline);
  const auto& snapshot = outline->snapshot;
  const auto snapshot_end = snapshot ? std::optional{snapshot->last} : std::nullopt;
  const Term term = outline->hard_state.term;
  FenceReplica fence{
      group, missing(outline.value()), {term, std::move(outline->configurations), {}}};
  if (!names_others(fence, self_)) {
    if (known_nodes_.empty() || !may_have_named_others(fence)) {
      return unrepairable(describe(group) + ": " + why);
    }
    log_note(observer_, group,
             "the log names no other member, so all known nodes are asked. If none of them is a "
             "member, restore a backup of the state in a new cluster");
    fence.what = Repairs::RequiredSnapshot{std::nullopt, term, true};
  }
  const auto* wanted = std::get_if<Repairs::RequiredSnapshot>(&fence.what);
  if (wanted != nullptr && wanted->replaces_log) {
    // The repair needs all known nodes: the lost data may contain newer members, and the members in
    // the remaining configurations may have left the group.
    fence.replica.others = known_nodes_;
  }
  return PlannedFence{std::move(fence), snapshot_end};
}

}  // namespace quorate
