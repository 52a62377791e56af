// Election timing: how long members wait, so that elections succeed on slow links and disks, too.
// These heuristics only move deadlines and discard PreVotes. A mistake here can leave a group
// without a leader, but cannot elect a wrong one. The safety rules are in vote.cc and roles.cc.
#pragma once

#include "raft/core.h"

namespace quorate::raft {

// Members extend some timeouts by the duration of an election, but by at most this number of
// election timeouts. A longer duration results from a hanging disk or a suspended machine.
inline constexpr int kMaxElectionDuration = 20;

// Returns an election timer that starts now. Its timeout is random, between `election_timeout` and
// `election_timeout + election_jitter`, so that split votes do not repeat (dissertation, 9.3).
[[nodiscard]] inline ElectionTimer draw_election_timer(Core& core) {
  const Duration low = core.options.election_timeout;
  const Duration timeout = core.random.between(low, low + core.options.election_jitter);
  return {timeout, core.now + timeout};
}

// ---- Voters

// Lets `sender` campaign before this member, if that avoids a split vote. Requires: this member has
// granted the request.
void give_way_to(Core& core, NodeId sender, const PreVote& request);

// Restarts the timer of a follower that has granted its vote. The candidate gets time until a
// majority has made the votes durable. On a slow disk, this can take two writes: the one in
// progress, and the one with the vote.
void wait_for_election_result(Core& core, Follower& follower);

// Shortens the random part of the election timeout to a quarter, because the connection to the
// leader has broken. The fixed part remains, since the leader may be alive and have a lease (rule
// 6). The next message of the leader restores the whole timeout.
void expect_leader_failure(const Core& core, Follower& follower);

// ---- Candidates and new leaders

// Returns whether a member that has won the PreVotes should call yield_to_rival().
[[nodiscard]] bool should_yield(const Candidate& candidate);

// Discards the PreVotes that this member has won, so that its rival becomes a candidate first.
// Otherwise, both would become candidates and split the votes. On slow links, this could happen in
// every term. This member asks again when its election timer expires, so the rival gains a timeout
// and a round trip. The real votes in `earlier_votes` stay, because a late vote can still elect
// this member.
void yield_to_rival(Core& core, Candidate& candidate);

// Restarts the timer of a candidate whose own vote has become durable, because its requests are
// sent only now. Adds the time that the write took, because the voters need about as long.
void wait_for_votes(const Core& core, Candidate& candidate);

// Extends the timer of a member that has lost an election by a random part of the time that the
// election took. Votes split if several members campaign within this time. On slow links or disks,
// it is longer than the random part of the election timer.
void back_off_after_defeat(Core& core, Follower& follower, Duration took);

// Returns the time since the candidacy began, but at most kMaxElectionDuration election timeouts.
Duration election_duration(const Core& core, const Candidate& candidate);

// Returns how long the leader may hear no majority before it steps down (CheckQuorum).
Duration quorum_timeout(const Core& core, const Leader& leader);

}  // namespace quorate::raft
