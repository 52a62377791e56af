// Quiescence (rule 14): if a group is idle and all members have all entries, its heartbeats stop.
//
// Only the leader makes the group quiescent. A follower agrees only if its log is the same.
// Otherwise it wakes the leader. Any message wakes the group, and so does the loss of the leader's
// node.
#include <algorithm>

#include "base/assert.h"
#include "raft/core.h"

namespace quorate::raft {
namespace {

bool all_quiet(const Core& core, const Leader& leader) {
  const Index last = core.log.last().index;
  const bool settled = core.log.committed() == last && core.log.stable() == last &&
                       core.log.applied() == last && core.persistence.outstanding() == 0 &&
                       !core.configuration().joint();
  if (!settled || core.is_transferring() || !leader.reads.empty()) {
    return false;
  }
  return std::ranges::all_of(leader.peers, [&](const Progress& peer) {
    return peer.idle() && peer.match() == last && peer.sent_commit() == last &&
           core.now - peer.heard() < core.options.election_timeout;
  });
}

}  // namespace

void quiesce_if_idle(Core& core, Leader& leader, Output& output) {
  const bool idle = !leader.quiescent && leader.idle_since + core.options.quiesce_after <= core.now;
  if (!idle || !all_quiet(core, leader)) {
    return;
  }
  leader.quiescent = true;
  leader.health = {};
  for (Progress& peer : leader.peers) {
    send(core, output, peer.id(), Quiesce{core.log.last()});
    peer.release_memory();
  }
  core.log.release_memory();
  core.persistence.release_memory();
  output.state_changes.push_back(StateChange::kBecameQuiescent);
}

void on_quiesce(const MessageContext& context, Follower& follower, const Quiesce& notice) {
  Core& core = context.core;
  const Index last = core.log.last().index;
  const bool same = notice.last == core.log.last() && core.log.committed() == last &&
                    core.log.stable() == last && follower.reads.empty() && !core.installing;
  if (follower.leader != context.message.from || !same) {
    send(core, context.output, context.message.from, Wake{});
    return;
  }
  follower.quiescent = true;
  core.log.release_memory();
  core.persistence.release_memory();
  context.output.state_changes.push_back(StateChange::kBecameQuiescent);
}

void wake_up(Core& core, Output& output, WakeReason why) {
  QUORATE_ASSERT(core.quiescent());
  output.state_changes.push_back(StateChange::kWokeUp);
  if (Leader* leader = core.leader()) {
    leader->quiescent = false;
    leader->idle_since = core.now;
    leader->quorum_deadline = core.now + core.options.election_timeout;
    for (Progress& peer : leader->peers) {
      peer.restart_timeouts(core.now);
      send_heartbeat(core, *leader, peer, output);
    }
    return;
  }
  auto& follower = std::get<Follower>(core.role);
  follower.quiescent = false;
  follower.heard = why == WakeReason::kLeaderLost ? Instant::min() : core.now;
  follower.election.restart(core.now);
  if (why == WakeReason::kMessage) {
    send(core, output, follower.leader, Wake{});
  }
}

}  // namespace quorate::raft
