// Leadership transfer (dissertation, 3.10). The leader waits until the target has all entries, and
// then requests that the target campaigns. The transfer is done when the target leads. If the
// target is too slow, the leader ends the transfer and continues to lead.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "raft/core.h"
#include "raft/successor.h"

namespace quorate::raft {
namespace {

// Returns why the leader has not sent TimeoutNow to the target yet.
std::string obstacle_of_transfer(Core& core, NodeId target) {
  const Progress* peer = core.leader() != nullptr ? find_peer(*core.leader(), target) : nullptr;
  if (peer == nullptr) {
    return {};
  }
  if (core.disk_hangs()) {
    return "the disk of the leader hangs";
  }
  if (peer->heard() + core.options.election_timeout <= core.now) {
    return "the target does not answer";
  }
  return "the target answers, but has stored the log only up to entry " +
         std::to_string(peer->match().value()) + " of " +
         std::to_string(core.log.last().index.value());
}

}  // namespace

void transfer_leadership(Core& core, const TransferLeadership& request, Output& output) {
  Leader* leader = core.leader();
  if (leader == nullptr) {
    refuse(core, output, request.id, Refusal::kNotLeader);
    return;
  }
  if (core.is_transferring()) {
    refuse(core, output, request.id, Refusal::kTransferring);
    return;
  }
  if (!core.configuration().is_voter(request.target)) {
    refuse(core, output, request.id, Refusal::kInvalid,
           "transfer.target: not a voter of this group");
    return;
  }
  if (request.target == core.self()) {
    answer(output, request.id, TransferDone{});
    return;
  }
  leader->idle_since = core.now;
  // The target needs up to two round trips, including its disk writes, to catch up, and two more to
  // be elected. The wait is capped, because the leader accepts no commands during a transfer.
  const Duration timeout = core.options.transfer_timeout;
  const Duration needed = 4 * find_peer(*leader, request.target)->answer_time();
  core.transfer =
      Transfer{request.id, request.target, core.now + std::clamp(needed, timeout, 8 * timeout)};
}

// Sends TimeoutNow to the target as soon as the target has all entries. The message is sent only
// once: if it is lost, the transfer ends at its deadline. A leader whose disk hangs cannot vote, so
// it leaves the decision to a speed test (slow_leader.h).
void drive_transfer(Core& core, Leader& leader, Output& output) {
  if (core.transfer->sent) {
    return;
  }
  const Progress* target = find_peer(leader, core.transfer->target);
  if (target == nullptr || !core.configuration().is_voter(core.transfer->target)) {
    const RequestId id = core.transfer->id;
    core.transfer.reset();
    refuse(core, output, id, Refusal::kInvalid, "transfer.target: no voter of this group any more");
    return;
  }
  if (target->match() == core.log.last().index && !core.disk_hangs()) {
    core.transfer->sent = true;
    leader.lease_ended = true;  // rule 6: the target may be elected at any moment from now on
    send(core, output, core.transfer->target, TimeoutNow{});
  }
}

// Ends the transfer after a change of the role, unless the next leader is still unknown. A higher
// term may come from the target or from a third member. Only a message of the next leader shows
// which of them has won.
void transfer_in_new_role(Core& core, Output& output) {
  const auto* follower = std::get_if<Follower>(&core.role);
  const bool open =
      core.transfer && core.transfer->sent && follower != nullptr && follower->leader == kNoNode;
  if (!open) {
    end_transfer(core, Refusal::kNotLeader, output);
  }
}

void expire_transfer(Core& core, Output& output) {
  if (core.transfer && core.transfer->deadline <= core.now) {
    end_transfer(core, Refusal::kTimedOut, output);
  }
}

void end_transfer(Core& core, Refusal why, Output& output) {
  if (!core.transfer) {
    return;
  }
  const Transfer ended = *core.transfer;
  core.transfer.reset();
  if (core.known_leader() == ended.target) {
    answer(output, ended.id, TransferDone{});
  } else if (ended.sent) {
    answer(output, ended.id, TransferUnconfirmed{});
  } else {
    refuse(core, output, ended.id, why,
           why == Refusal::kTimedOut ? obstacle_of_transfer(core, ended.target) : "");
  }
}

// Requests that the best successor campaigns, because this leader was removed. Otherwise the group
// would have to wait for an election timeout. Priorities do not count here, because the successor
// gets no time to catch up.
void request_election_by_best_peer(Core& core, Leader& leader, Output& output) {
  std::vector<PossibleSuccessor> peers;
  peers.reserve(leader.peers.size());
  for (const Progress& peer : leader.peers) {
    peers.push_back({.id = peer.id(),
                     .is_voter = core.configuration().is_voter(peer.id()),
                     .is_witness = core.is_witness(peer.id()),
                     .is_responsive = peer.pace() == ProgressState::kReplicate,
                     .match = peer.match(),
                     .applied = peer.applied()});
  }
  const NodeId successor = choose_successor(
      peers, {.prefers = SuccessorConditions::Preference::kLog, .min_match = core.log.committed()});
  if (successor != kNoNode) {
    send(core, output, successor, TimeoutNow{});
  }
}

void on_timeout_now(const MessageContext& context) {
  campaign(context.core, context.output, /*handover=*/true);
}

}  // namespace quorate::raft
