#include "raft/election_timing.h"

#include <algorithm>

#include "base/assert.h"

namespace quorate::raft {
namespace {

// Returns whether `sender` should become a candidate before this member: its log is newer, or the
// logs are equal and its id is higher. A former voter that still campaigns always has precedence,
// because it receives no PreVote requests and therefore cannot yield.
// Requires: the sender's log is at least as up to date as this member's log.
bool has_precedence(const Core& core, NodeId sender, const PreVote& request) {
  return request.last != core.log.last() || sender > core.self() ||
         !core.configuration().is_voter(sender);
}

// The maximum number of yields in one election. There is a limit because the rival may never reach
// a majority. One yield is not enough if the rival's links are slower than this member's.
constexpr int kMaxYields = 2;

// Postpones the campaign of a follower that has granted a PreVote. The candidate sends its vote
// requests only when its own vote is durable. On slow disks, the follower would often campaign in
// the meantime, and split the votes. The follower's own disk serves as an estimate of the
// candidate's. The follower waits only once, because the candidate may never reach a majority.
void wait_for_vote_request(Core& core, Follower& follower) {
  const Instant expected = core.now + 2 * core.persistence.slowest_write();
  if (follower.election.deadline < expected && !follower.has_waited) {
    follower.has_waited = true;
    follower.election.deadline = expected;
  }
}

}  // namespace

void give_way_to(Core& core, NodeId sender, const PreVote& request) {
  // Learners and witnesses never campaign. Their PreVotes claim an empty log
  // (ask_whether_removed()).
  const bool only_asks = request.last == LogPosition{} &&
                         (!core.configuration().is_voter(sender) || core.is_witness(sender));
  if (only_asks || seems_removed(core, sender)) {
    return;
  }
  if (auto* follower = std::get_if<Follower>(&core.role)) {
    wait_for_vote_request(core, *follower);
  } else if (auto* candidate = std::get_if<Candidate>(&core.role)) {
    candidate->has_rival |= candidate->pre && has_precedence(core, sender, request);
  }
}

void wait_for_election_result(Core& core, Follower& follower) {
  follower.election = draw_election_timer(core);
  follower.election.deadline += 2 * core.persistence.slowest_write();
}

void expect_leader_failure(const Core& core, Follower& follower) {
  const Duration fixed = core.options.election_timeout;
  if (follower.election.deadline == follower.heard + follower.election.timeout) {
    follower.election.deadline = follower.heard + fixed + (follower.election.timeout - fixed) / 4;
  }
}

bool should_yield(const Candidate& candidate) {
  return candidate.has_rival && candidate.yields < kMaxYields;
}

void yield_to_rival(Core& core, Candidate& candidate) {
  QUORATE_ASSERT(candidate.pre);
  ++core.attempts;
  ++candidate.yields;
  candidate.has_rival = false;
  candidate.repeats = 0;
  candidate.granted = {core.self()};
  candidate.refused.clear();
  candidate.election = draw_election_timer(core);
}

void wait_for_votes(const Core& core, Candidate& candidate) {
  // A working disk needs at most two writes for a vote: the one in progress, and the vote itself.
  const Duration writing = std::min(core.now - candidate.began, 2 * core.options.persist_timeout);
  candidate.election.deadline = core.now + candidate.election.timeout + writing;
}

void back_off_after_defeat(Core& core, Follower& follower, Duration took) {
  if (took > Duration{0}) {
    follower.election.deadline += core.random.between(Duration{0}, took);
  }
}

Duration election_duration(const Core& core, const Candidate& candidate) {
  return std::min(core.now - candidate.began, kMaxElectionDuration * core.options.election_timeout);
}

// On slow links, the answers of the peers may take as long as the election took. So a new leader
// waits this much longer until it has committed an entry of its term. Otherwise, a member with slow
// and unsteady links could win every election, and step down each time before it commits anything.
Duration quorum_timeout(const Core& core, const Leader& leader) {
  const bool is_new = core.log.committed() < leader.term_start;
  return core.options.election_timeout + (is_new ? leader.election_took : Duration{0});
}

}  // namespace quorate::raft
