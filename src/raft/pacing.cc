#include "raft/pacing.h"

#include <algorithm>

namespace quorate::raft {

Index last_for(const Core& core, const Leader& leader, const Progress& peer) {
  const Index last = core.log.last().index;
  if (!core.is_witness(peer.id())) {
    return last;
  }
  const LeaderHealth::Sample& sample = leader.health.sample;
  const auto gets_it = [&](const Progress& other) {
    // The sample also covers entries that the leader can't send yet, because a window is full.
    const Instant waiting_since =
        std::min(other.oldest_inflight(), other.match() < sample.last ? sample.began : kNever);
    const bool keeps_up = other.pace() == ProgressState::kReplicate &&
                          other.next() > peer.match() &&
                          waiting_since > core.now - core.options.election_timeout / 2;
    return keeps_up && !core.is_witness(other.id()) ? last : Index{};
  };
  return reached(core, leader, last, gets_it) == last ? core.log.committed() : core.log.stable();
}

bool writes_may_wait(const Core& core, const Leader& leader) {
  const Index written = core.persistence.written();
  return !core.persistence.has_pending_records() &&
         std::ranges::none_of(leader.peers,
                              [&](const Progress& peer) { return peer.next() > written.next(); }) &&
         std::ranges::any_of(leader.peers, [&](const Progress& peer) {
           return peer.votes() && may_delay(core, peer) && should_wait_for_more(core, leader, peer);
         });
}

Instant leader_wake_at(const Core& core, const Leader& leader) {
  if (leader.quiescent) {
    return kNever;
  }
  Instant at = core.options.check_quorum ? leader.quorum_deadline : kNever;
  for (const Progress& peer : leader.peers) {
    at = std::min(at, peer.heartbeat_due(core.options.heartbeat_interval));
    at = std::min(at, peer.deadline());
    if (may_delay(core, peer) &&
        (lacks_commit(core, peer) || peer.next() <= core.log.last().index)) {
      at = std::min(at, peer.sent() + core.options.batch_delay);
    }
  }
  if (leader.health.handover && core.now < leader.health.handover->deadline) {
    at = std::min(at, leader.health.handover->deadline);
  }
  if (!leader.reads.empty()) {
    at = std::min(at, leader.reads.front().deadline);
  }
  if (core.options.quiesce_after > Duration::zero()) {
    at = std::min(at, std::max(core.now + core.options.heartbeat_interval,
                               leader.idle_since + core.options.quiesce_after));
  }
  return at;
}

}  // namespace quorate::raft
