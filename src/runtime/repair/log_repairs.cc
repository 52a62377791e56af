#include "runtime/repair/log_repairs.h"

#include <algorithm>

#include "base/assert.h"
#include "runtime/common/members.h"

namespace quorate {
namespace {

// The maximum number of lost entries that are requested together.
constexpr std::size_t kMaxRequestedEntries = 64;
constexpr Duration kBetweenRounds = std::chrono::milliseconds{100};
constexpr Duration kBetweenOffers = std::chrono::seconds{5};
constexpr Duration kBetweenRequests = std::chrono::milliseconds{500};  // for a snapshot

}  // namespace

Repairs::GroupRepair& Repairs::begin_fence(GroupId group, FencedReplica replica) {
  GroupRepair fence;
  for (const auto& [index, configuration] : replica.configurations) {
    add_members(fence, configuration);
  }
  fence.members.insert(replica.others.begin(), replica.others.end());
  fence.members.erase(self_);
  fence.replica = std::move(replica);
  return repairs_.insert_or_assign(group, std::move(fence)).first->second;
}

void Repairs::fence(GroupId group, const std::vector<wal::LostEntry>& lost, FencedReplica replica) {
  QUORATE_ASSERT(!lost.empty());
  GroupRepair& fence = begin_fence(group, std::move(replica));
  for (const wal::LostEntry& what : lost) {
    QUORATE_ASSERT(fence.losses.empty() ||
                   fence.losses.back().what.position.index < what.position.index);
    fence.losses.push_back({what, {}, {}});
  }
}

void Repairs::fence(GroupId group, const RequiredSnapshot& wanted, FencedReplica replica) {
  begin_fence(group, std::move(replica)).wanted = wanted;
}

void Repairs::fetch(const wal::LostEntry& lost, const Configuration& configuration) {
  const auto [at, is_new] = repairs_.try_emplace(lost.group);
  GroupRepair& fence = at->second;
  QUORATE_ASSERT(is_new || fence.runs);
  fence.runs = true;
  fence.members.clear();  // forgets members that were removed
  add_members(fence, configuration);
  const auto after =
      std::ranges::upper_bound(fence.losses, lost.position.index, {},
                               [](const LossState& loss) { return loss.what.position.index; });
  if (loss_at(fence, lost.position.index) == nullptr) {
    fence.losses.insert(after, {lost, {}, {}});
  }
}

std::vector<GroupId> Repairs::running() const {
  std::vector<GroupId> groups;
  for (const auto& [group, fence] : repairs_) {
    if (fence.runs) {
      groups.push_back(group);
    }
  }
  return groups;
}

void Repairs::compacted(GroupId group, Index base, RepairActions& actions) {
  on_change_completed(group, {LogChange::RepairKind::kReplaced, base}, true, actions);
}

bool Repairs::fenced(GroupId group) const {
  const auto fence = repairs_.find(group);
  return fence != repairs_.end() && !fence->second.runs;
}

bool Repairs::has_unknown_losses(GroupId group) const {
  const auto fence = repairs_.find(group);
  return fence != repairs_.end() && fence->second.wanted && fence->second.wanted->replaces_log;
}

bool Repairs::has_unknown_losses() const {
  return std::ranges::any_of(repairs_,
                             [this](const auto& each) { return has_unknown_losses(each.first); });
}

void Repairs::add_members(GroupRepair& fence, const Configuration& configuration) const {
  for (const NodeId member : configuration.members()) {
    fence.members.insert(member);
  }
  fence.members.erase(self_);
}

bool Repairs::is_lost_everywhere(GroupId group, Index index) const {
  const auto fence = repairs_.find(group);
  return fence != repairs_.end() &&
         std::ranges::any_of(fence->second.losses, [&](const LossState& loss) {
           return loss.what.position.index == index &&
                  std::ranges::includes(loss.without, fence->second.members);
         });
}

std::string Repairs::describe(GroupId group) const {
  const auto fence = repairs_.find(group);
  if (fence == repairs_.end()) {
    return "nothing is lost";
  }
  if (const auto& wanted = fence->second.wanted) {
    return std::string{wanted->replaces_log ? "the log on this node has lost unknown entries"
                                            : "the snapshot on this node is corrupt"} +
           "; a snapshot of another member replaces it";
  }
  return std::to_string(fence->second.losses.size()) +
         " entries of the log on this node are corrupt; the first is " +
         quorate::describe(fence->second.losses.front().what.position) +
         "; they are fetched from other members";
}

void Repairs::on_entry_found(const EntryFound& found, RepairActions& actions) {
  const auto fence = repairs_.find(found.group);
  LossState* loss = fence == repairs_.end() ? nullptr : loss_at(fence->second, found.entry.index);
  if (loss == nullptr || loss->being_written || fence->second.being_changed ||
      found.entry.position() != loss->what.position) {
    return;
  }
  loss->without.clear();  // this member has the entry, so it is not lost everywhere
  loss->being_written = true;
  if (found.entry.kind == EntryKind::kConfiguration) {
    if (auto held = Configuration::decode(found.entry.payload)) {
      loss->held = std::move(*held);
    }
  }
  actions.rewrite.emplace_back(found.group, found.entry);
}

void Repairs::on_entry_missing(NodeId from, const EntryMissing& missing, RepairActions& actions) {
  const auto at = repairs_.find(missing.group);
  LossState* loss = at == repairs_.end() ? nullptr : loss_at(at->second, missing.position.index);
  if (loss == nullptr || missing.position != loss->what.position) {
    return;
  }
  GroupRepair& fence = at->second;
  if (missing.why == EntryMissing::Why::kNotNow) {
    loss->without.erase(from);
    return;
  }
  loss->without.insert(from);
  if (missing.why == EntryMissing::Why::kCompacted) {
    fence.compacted = from;
    return;
  }
  const bool may_change = !fence.runs && !fence.being_changed && !loss->being_written;
  if (may_change && is_unused(fence, *loss, from, missing.last_term)) {
    fence.being_changed = true;
    const Term next = std::max(fence.replica.term.next(), missing.last_term);
    actions.cut.emplace_back(missing.group, Truncation{missing.position.index, next});
  }
}

// Returns whether no quorum relied on this replica's copy of a lost entry. `member` lacks the
// entry, and its log ends in an entry of `last_term`. docs/internals/adr/0009 has the proof.
bool Repairs::is_unused(const GroupRepair& fence, const LossState& loss, NodeId member,
                        Term last_term) const {
  // If this holds, the leader of `last_term` lacked the entry, too. So no leader up to that term
  // has committed the entry, and this replica has not acknowledged it to any later leader.
  const bool later_leader_lacked_it =
      last_term >= fence.replica.term && last_term > loss.what.position.term;
  return later_leader_lacked_it || are_the_voters(fence, member);
}

// Returns whether every quorum contains both this replica and `member`, because there are no other
// voters. Returns false during a membership change: the new configuration may be in use already.
bool Repairs::are_the_voters(const GroupRepair& fence, NodeId member) const {
  const bool configuration_is_lost = std::ranges::any_of(fence.losses, [](const LossState& loss) {
    return loss.what.kind == EntryKind::kConfiguration;
  });
  if (configuration_is_lost || fence.replica.configurations.empty()) {
    return false;
  }
  const Configuration& latest = fence.replica.configurations.rbegin()->second;
  return !latest.joint() &&
         latest.voters == std::vector{std::min(self_, member), std::max(self_, member)};
}

// Handles a leader's answer with the last index of its log. Lost entries after this index can never
// be committed, even if this node has acknowledged them (docs/internals/adr/0014). This is true for
// each answer, so a snapshot up to the smallest of these indexes is enough. A snapshot up to a
// larger one may never exist, because the leader that reported this index can lose its last
// entries.
void Repairs::on_log_end(const LeaderLogEnd& end) {
  const auto fence = repairs_.find(end.group);
  if (fence == repairs_.end() || !fence->second.wanted) {
    return;
  }
  RequiredSnapshot& wanted = *fence->second.wanted;
  const bool counts = wanted.replaces_log && end.term >= wanted.term;
  if (counts && (!wanted.reaching || end.last < *wanted.reaching)) {
    wanted.reaching = end.last;
    fence->second.next_offer_request_at = Instant::min();
  }
}

void Repairs::add_member(GroupId group, NodeId member) {
  const auto fence = repairs_.find(group);
  if (fence != repairs_.end()) {
    fence->second.members.insert(member);
  }
}

bool Repairs::helps(const GroupRepair& fence, const SnapshotMeta& snapshot) {
  const Index last = snapshot.last.index;
  if (fence.wanted) {
    return fence.wanted->reaching && *fence.wanted->reaching <= last;
  }
  // If the last lost entries are being written, the replica starts as soon as they are durable.
  // The snapshot would then replace the log of a running replica.
  return fence.losses.front().what.position.index <= last &&
         !std::ranges::all_of(fence.losses, &LossState::being_written);
}

bool Repairs::has_other_origin(GroupId group, std::uint64_t origin) const {
  const auto at = repairs_.find(group);
  return at != repairs_.end() &&
         std::ranges::any_of(at->second.replica.configurations, [origin](const auto& known) {
           return !known.second.voters.empty() && Members::of(known.second).origin() != origin;
         });
}

void Repairs::on_snapshot(GroupId group, const SnapshotMeta& snapshot, RepairActions& actions) {
  const auto at = repairs_.find(group);
  if (at == repairs_.end() || at->second.being_changed || at->second.runs ||
      !helps(at->second, snapshot)) {
    return;
  }
  GroupRepair& fence = at->second;
  fence.being_changed = true;
  // The configuration at the end of the snapshot is committed. So it is valid even if the log
  // cannot store the snapshot.
  fence.replica.configurations[snapshot.last.index] = snapshot.configuration;
  actions.replace.push_back({group, snapshot, fence.wanted && fence.wanted->replaces_log});
}

void Repairs::on_change_completed(GroupId group, const LogChange& change, bool done,
                                  RepairActions& actions) {
  const auto at = repairs_.find(group);
  if (at == repairs_.end()) {
    return;
  }
  GroupRepair& fence = at->second;
  const bool had_unknown_losses = has_unknown_losses(group);
  switch (change.kind) {
    case LogChange::RepairKind::kRewritten:
      rewritten(fence, change.index, done, actions);
      break;
    case LogChange::RepairKind::kCut:
    case LogChange::RepairKind::kReplaced:
      fence.being_changed = false;
      if (done) {
        cut_or_replaced(fence, change);
      }
      if (done && change.kind == LogChange::RepairKind::kCut) {
        actions.notes.push_back(
            {"a corrupt entry is deleted with all entries after it, because another member's log "
             "proves that no quorum relied on them",
             {{"index", change.index.value()}},
             group});
      }
      break;
  }
  if (fence.losses.empty() && !fence.wanted) {
    actions.notes.push_back({"the log is repaired", {}, group});
    if (!fence.runs) {
      actions.repaired.push_back(group);
    }
    repairs_.erase(at);
    actions.must_mark_losses_repaired |= had_unknown_losses && !has_unknown_losses();
  }
}

void Repairs::cut_or_replaced(GroupRepair& fence, const LogChange& change) {
  const bool cut = change.kind == LogChange::RepairKind::kCut;
  fence.wanted.reset();
  std::erase_if(fence.losses, [&](const LossState& loss) {
    const Index index = loss.what.position.index;
    return cut ? index >= change.index : index <= change.index;
  });
  FencedReplica& replica = fence.replica;
  replica.term = std::max(replica.term, change.term);
  if (cut) {
    auto& configurations = replica.configurations;
    configurations.erase(configurations.lower_bound(change.index), configurations.end());
  }
}

void Repairs::rewritten(GroupRepair& fence, Index index, bool done, RepairActions& actions) {
  LossState* loss = loss_at(fence, index);
  if (loss == nullptr) {
    return;
  }
  loss->being_written = false;
  const auto held = std::exchange(loss->held, std::nullopt);
  if (!done) {
    return;
  }
  if (held) {
    fence.replica.configurations[index] = *held;
    add_members(fence, *held);
    actions.configurations.push_back(*held);
  }
  std::erase_if(fence.losses,
                [&](const LossState& each) { return each.what.position.index == index; });
  if (std::ranges::none_of(fence.losses, &LossState::being_written)) {
    fence.next_request_at = Instant::min();  // the next entries can be requested
  }
}

Repairs::LossState* Repairs::loss_at(GroupRepair& fence, Index index) {
  const auto at = std::ranges::find(fence.losses, index,
                                    [](const LossState& loss) { return loss.what.position.index; });
  return at == fence.losses.end() ? nullptr : &*at;
}

// Returns whether another member has compacted the lost entry, or all other members lack it. A
// running group then takes a snapshot of its own.
bool Repairs::is_unavailable(const GroupRepair& fence) {
  return fence.compacted != kNoNode ||
         std::ranges::includes(fence.losses.front().without, fence.members);
}

Instant Repairs::work(Instant now, RepairActions& actions) {
  Instant next = kNever;
  for (auto& [group, fence] : repairs_) {
    if (fence.next_request_at <= now) {
      const bool takes_own_snapshot = fence.runs && is_unavailable(fence);
      fence.next_request_at = now + (takes_own_snapshot ? kBetweenOffers : kBetweenRounds);
      if (fence.wanted) {
        request_snapshot(group, fence, now, actions);
      } else {
        request_entries(group, fence, actions);
      }
      if (takes_own_snapshot) {
        actions.snapshot.emplace_back(group, fence.losses.front().what.position.index);
      } else if (fence.compacted != kNoNode && fence.next_offer_request_at <= now) {
        fence.next_offer_request_at = now + kBetweenOffers;
        actions.snapshot_requests.emplace_back(
            fence.compacted,
            SnapshotOfferRequest{group, fence.losses.front().what.position.index, {}});
      }
    }
    next = std::min(next, fence.next_request_at);
  }
  return next;
}

NodeId Repairs::next_member(GroupRepair& fence) {
  QUORATE_ASSERT(!fence.members.empty());
  const auto after = fence.members.upper_bound(fence.last_requested);
  fence.last_requested = after == fence.members.end() ? *fence.members.begin() : *after;
  return fence.last_requested;
}

// Requests a snapshot from another member. If the member has none that reaches far enough, it takes
// one, and offers it after the next request.
void Repairs::request_snapshot(GroupId group, GroupRepair& fence, Instant now,
                               RepairActions& actions) {
  const std::optional<Index> reaching = fence.wanted->reaching;
  if (fence.being_changed || fence.members.empty() ||
      (reaching && now < fence.next_offer_request_at)) {
    return;
  }
  const NodeId to = next_member(fence);
  if (fence.wanted->replaces_log) {
    actions.log_end_requests.emplace_back(to, LogEndRequest{group, fence.wanted->term});
  }
  if (reaching) {
    fence.next_offer_request_at = now + kBetweenRequests;
    actions.snapshot_requests.emplace_back(
        to, SnapshotOfferRequest{group, *reaching, fence.wanted->committed});
  }
}

void Repairs::request_entries(GroupId group, GroupRepair& fence, RepairActions& actions) {
  if (fence.being_changed || fence.members.empty()) {
    return;
  }
  const NodeId to = next_member(fence);
  std::size_t left = kMaxRequestedEntries;
  for (const LossState& loss : fence.losses) {
    if (left-- == 0) {
      break;
    }
    if (!loss.being_written) {
      actions.entry_requests.emplace_back(
          to, LostEntryRequest{group, loss.what.position, fence.replica.term});
    }
  }
}

}  // namespace quorate
