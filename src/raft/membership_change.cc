// Membership changes (dissertation, 4.1 to 4.3). A single request can make any change. If the
// voters change, the leader uses a joint configuration.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "raft/core.h"

namespace quorate::raft {
namespace {

void append_configuration(Core& core, Leader& leader, Configuration configuration) {
  const Index index =
      append_as_leader(core, leader, EntryKind::kConfiguration, configuration.encode());
  configuration_appended(core, index, std::move(configuration));
  refresh_peers(core, leader);
}

// Returns the position of the committed configuration at `index`. If its entry was compacted,
// returns the base of the log, where the configuration is in effect as well.
LogPosition position_of(const Core& core, Index index) {
  return index > core.log.base().index ? LogPosition{index, *core.log.term_at(index)}
                                       : core.log.base();
}

// Sends the message Removed to each member that is no longer in the latest configuration. If the
// message is lost, the member receives another one when it campaigns.
void notify_removed_members(Core& core, Output& output) {
  for (const NodeId id : core.membership.all_members()) {
    if (id != core.self() && !core.configuration().contains(id)) {
      send(core, output, id, Removed{position_of(core, core.membership.latest_index())});
    }
  }
}

void set_removed(Core& core, Index as_of, Output& output) {
  if (!core.removed()) {
    core.removed_at = as_of;
    output.state_changes.push_back(StateChange::kRemoved);
  }
}

// Marks this member as not removed if a later configuration contains it again.
void clear_removal_if_member(Core& core) {
  if (core.removed() && core.membership.latest_index() > core.removed_at &&
      core.configuration().contains(core.self())) {
    core.removed_at = Index{};
  }
}

}  // namespace

void change_membership(Core& core, const ChangeMembership& request, Output& output) {
  Leader* leader = core.leader();
  if (leader == nullptr) {
    refuse(core, output, request.id, Refusal::kNotLeader);
    return;
  }
  if (core.is_transferring()) {
    refuse(core, output, request.id, Refusal::kTransferring);
    return;
  }
  if (core.configuration().joint() || core.membership.latest_index() > core.log.committed()) {
    refuse(core, output, request.id, Refusal::kChangePending);
    return;
  }
  // Rule 8: until a new leader has committed an entry of its own term, it cannot be sure that it
  // knows all committed changes.
  if (!committed_in_own_term(core, *leader)) {
    refuse(core, output, request.id, Refusal::kNotReady);
    return;
  }
  Configuration next = request.target;
  if (next.voters != core.configuration().voters) {
    next.old_voters = core.configuration().voters;
  }
  append_configuration(core, *leader, std::move(next));
  answer(output, request.id, Appended{core.log.last()});
}

// Puts a configuration into effect as soon as its entry is appended, even before it is committed
// (4.1).
void configuration_appended(Core& core, Index index, Configuration configuration) {
  core.membership.appended(index, std::move(configuration));
  clear_removal_if_member(core);
}

// Puts the configuration of a received snapshot into effect.
void configuration_installed(Core& core, ConfigurationAt of_snapshot) {
  core.membership.replaced_by(std::move(of_snapshot));
  clear_removal_if_member(core);
}

// Removes the configurations of truncated entries.
void configurations_truncated(Core& core, Index first) { core.membership.truncated_from(first); }

void configuration_committed(Core& core, Output& output) {
  if (core.configuration().joint()) {
    return;
  }
  // Only a leader learns from its log that it was removed. To a removed follower, the leader sends
  // a Removed message, and no more entries. So a follower that receives the entry of its own
  // removal has been added again.
  if (core.leader() == nullptr) {
    return;
  }
  const bool was_member = core.membership.previous().contains(core.self());
  if (was_member && !core.configuration().contains(core.self())) {
    set_removed(core, core.membership.latest_index(), output);
  }
  notify_removed_members(core, output);
}

// Continues a membership change after the commit index has advanced. Only the latest configuration
// matters, even if several were committed together (scenario 21). Returns true if it has appended a
// new configuration. The caller must then count the acknowledgements again, because the new
// configuration needs another majority.
bool continue_membership_change(Core& core, Leader& leader, Output& output) {
  if (core.membership.latest_index() > core.log.committed()) {
    return false;
  }
  if (core.configuration().joint()) {
    // Rule 4: when the joint configuration is committed, the leader appends the final one.
    const bool may = committed_in_own_term(core, leader);
    if (may) {
      append_configuration(core, leader, core.configuration().final_form());
    }
    return may;
  }
  if (!leader.self_votes) {
    // Dissertation, 4.2.2: a leader that has removed itself steps down when the change is
    // committed, but not earlier.
    request_election_by_best_peer(core, leader, output);
    step_down(core, output, StateChange::kSteppedDownRemoved);
  }
  return false;
}

void refresh_peers(Core& core, Leader& leader) {
  const auto among = [](const std::vector<NodeId>& ids, NodeId id) {
    return std::ranges::binary_search(ids, id);
  };
  const Configuration& configuration = core.configuration();
  std::vector<Progress> peers;
  for (const NodeId id : configuration.members()) {
    if (id == core.self()) {
      continue;
    }
    Progress* known = find_peer(leader, id);
    peers.push_back(known != nullptr
                        ? std::move(*known)
                        : Progress{id, core.log.last().index.next(), core.now, leader.round});
    peers.back().set_votes(among(configuration.voters, id), among(configuration.old_voters, id));
  }
  // A removal begins a new round, so that the leader recognizes late answers of the removed peer.
  if (!std::ranges::all_of(leader.peers,
                           [&](const Progress& old) { return configuration.contains(old.id()); })) {
    leader.round = leader.round.next();
  }
  leader.peers = std::move(peers);
  leader.self_votes = among(configuration.voters, core.self());
  leader.self_votes_old = among(configuration.old_voters, core.self());
}

// Handles the notice that this member was removed. The notice is outdated if a later configuration
// contains this member again. Such a configuration only counts if the log matches the position of
// the notice. Otherwise, it conflicts with the removal, which is committed.
//
// This member may not have received the later configuration yet. But a leader sends messages only
// to members. So the notice is also outdated if this member has received an Append whose commit
// index is at least the notice's index, or if it hears from a leader other than the sender.
void on_removed(const MessageContext& context, const Removed& notice) {
  Core& core = context.core;
  const bool has_other_leader = leader_is_alive(core) &&
                                context.message.from != core.known_leader() &&
                                context.message.term <= core.term();
  const bool is_outdated = has_other_leader || notice.as_of.index <= core.member_at;
  const bool agrees = notice.as_of.index <= core.log.base().index || core.log.matches(notice.as_of);
  const bool named_later = core.membership.contains_after(notice.as_of.index, core.self());
  if (core.removed() || core.configuration().voters.empty() || is_outdated ||
      (agrees && named_later)) {
    return;
  }
  set_removed(core, notice.as_of.index, context.output);
  if (!std::holds_alternative<Follower>(core.role)) {
    become_follower(core, context.output, core.term(), kNoNode);
  }
}

// Returns whether a node was removed, as far as this member knows: neither the committed
// configuration nor a later one contains the node.
bool seems_removed(const Core& core, NodeId id) {
  const ConfigurationAt& known = core.membership.at(core.log.committed());
  const bool settled = !known.configuration.joint() && !known.configuration.voters.empty();
  return settled && !known.configuration.contains(id) &&
         !core.membership.contains_after(known.index, id);
}

// Notifies a node of its removal (rule 8), once confirm_removal() has obtained a read index. If
// this member has not committed `read_index` yet, it sends nothing, and the node asks again later.
void notify_if_removed(Core& core, NodeId id, Index read_index, Output& output) {
  const Index committed = core.log.committed();
  if (committed >= read_index && seems_removed(core, id)) {
    send(core, output, id, Removed{{committed, *core.log.term_at(committed)}});
  }
}

}  // namespace quorate::raft
