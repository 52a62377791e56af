// Pacing: when a leader sends entries and commit indexes, and when it writes its own log. These
// heuristics only delay work. A mistake here can slow a group down or stall it, but cannot lose a
// committed entry. The safety rules are in replicate.cc.
//
// The functions that run for every proposal and every peer are inline.
#pragma once

#include <algorithm>
#include <cstdint>

#include "raft/core.h"

namespace quorate::raft {

// If all uncommitted entries together are smaller than this, they may wait for more entries.
inline constexpr std::uint64_t kSmallBytes = std::uint64_t{64} << 10U;

// Returns whether the last message to this peer is so recent that the next one may wait.
inline bool may_delay(const Core& core, const Progress& peer) {
  return core.now < peer.sent() + core.options.batch_delay;
}

// Returns whether a few new entries for this peer should wait until there are more. They wait while
// an append is in flight, because the peer's disk is then busy anyway. They also wait while the
// state machine is busy, because clients may propose more as soon as they get its results.
inline bool should_wait_for_more(const Core& core, const Leader& leader, const Progress& peer) {
  const bool more_may_come = peer.inflight() > 0 || core.log.applied() < core.log.committed();
  return more_may_come && peer.pace() == ProgressState::kReplicate &&
         peer.next() > core.log.committed() && peer.next() <= core.log.last().index &&
         leader.uncommitted_bytes < kSmallBytes;
}

// Returns whether `one` has acknowledged more entries than `other`. If both have acknowledged the
// same entries, the order of the peers decides.
inline bool is_ahead(const Progress& one, const Progress& other) {
  return one.match() != other.match() ? one.match() > other.match() : &one < &other;
}

// Returns whether a majority gets the new entries without this peer, because enough other peers are
// ahead of it. The leader sends the entries to those peers immediately. This peer receives them a
// little later, together with newer ones. That saves messages, writes and answers.
//
// If a peer that is ahead stops answering, this peer soon has more entries than that one, and is
// not delayed any more. A peer that needs entries from the leader's disk is catching up, and is not
// delayed either. If the leader's own disk is slow, one more peer must take the leader's place in
// the majority. In a group with a witness, this function selects no peer, because last_for()
// already delays the witness.
inline bool majority_without(const Core& core, const Leader& leader, const Progress& peer) {
  const Index last = core.log.last().index;
  const bool slow = core.persistence.oldest() <= core.now - core.options.batch_delay;
  const auto gets_it = [&](const Progress& other) {
    return other.pace() == ProgressState::kReplicate && is_ahead(other, peer) ? last : Index{};
  };
  return peer.votes() && peer.pace() == ProgressState::kReplicate && peer.next() <= last &&
         peer.next() >= core.log.window_first() && !peer.has_waiting_client() &&
         core.witnesses.empty() && reached(core, leader, slow ? Index{} : last, gets_it) == last;
}

// Returns whether the leader sends no entries to this peer for now.
inline bool may_wait(const Core& core, const Leader& leader, const Progress& peer) {
  return may_delay(core, peer) &&
         (should_wait_for_more(core, leader, peer) || majority_without(core, leader, peer));
}

// Returns whether an idle follower does not know the current commit index. The leader then sends
// the index before the next heartbeat is due.
inline bool lacks_commit(const Core& core, const Progress& peer) {
  return peer.idle() && peer.sent_commit() < std::min(peer.match(), core.log.committed());
}

// A waiting client needs the commit index at once, even while later appends are in flight.
inline bool should_send_commit(const Core& core, const Progress& peer) {
  if (peer.has_waiting_client() && peer.pace() == ProgressState::kReplicate) {
    return peer.sent_commit() < std::min(peer.match(), core.log.committed());
  }
  return lacks_commit(core, peer) && !may_delay(core, peer);
}

// Returns the last entry that a peer may receive. A witness never leads, and does not vote for a
// candidate that lacks one of its entries. If it were ahead of the other followers, the group could
// not replace the leader. So it receives only committed entries, as long as the other voters form a
// majority without it. A voter does not count for this majority if it is silent, is behind the
// witness, or has let an entry wait for half an election timeout. Otherwise, the witness receives
// the entries that are durable on the leader, so that it can still vote for this leader after a
// crash.
[[gnu::cold, gnu::noinline]] Index last_for(const Core& core, const Leader& leader,
                                            const Progress& peer);

// Returns whether the leader may delay the write of new entries, so that one write contains more of
// them. It may do so while it delays sending them as well, and has sent them to no peer yet.
bool writes_may_wait(const Core& core, const Leader& leader);

// Returns when the next delay or timeout of the leader ends.
Instant leader_wake_at(const Core& core, const Leader& leader);

}  // namespace quorate::raft
