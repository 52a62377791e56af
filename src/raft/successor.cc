#include "raft/successor.h"

#include <tuple>

namespace quorate::raft {

NodeId choose_successor(std::span<const PossibleSuccessor> peers,
                        const SuccessorConditions& conditions) {
  using Preference = SuccessorConditions::Preference;
  const auto rank = [&](const PossibleSuccessor& peer) {
    return std::tuple{peer.is_responsive,
                      conditions.prefers == Preference::kPriority ? peer.priority : 0,
                      conditions.prefers == Preference::kLog ? peer.match : Index{},
                      peer.applied,
                      peer.priority,
                      peer.match};
  };
  const PossibleSuccessor* best = nullptr;
  for (const PossibleSuccessor& peer : peers) {
    const bool may_lead = peer.is_voter && !peer.is_witness && peer.applied;
    const bool meets_conditions = (peer.is_responsive || !conditions.must_be_responsive) &&
                                  peer.match >= conditions.min_match &&
                                  peer.applied >= conditions.min_applied;
    if (may_lead && meets_conditions && (best == nullptr || rank(peer) > rank(*best))) {
      best = &peer;
    }
  }
  return best != nullptr ? best->id : kNoNode;
}

}  // namespace quorate::raft
