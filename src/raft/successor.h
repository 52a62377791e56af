// The rule by which a leader chooses its successor, for example before it stops.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "quorate/types.h"

namespace quorate::raft {

// The state of a peer, as the leader knows it.
struct PossibleSuccessor {
  NodeId id;
  bool is_voter = true;
  bool is_witness = false;
  bool is_responsive = true;  // the peer accepts appends (ProgressState::kReplicate)
  std::int32_t priority = 0;
  Index match = {};
  std::optional<Index> applied = Index{};  // nullopt if the peer cannot apply commands now
};

// The conditions that depend on the reason for the change of the leader.
struct SuccessorConditions {
  // The first criterion by which choose_successor() ranks the responsive peers.
  enum class Preference : std::uint8_t {
    kApplied,   // the successor shall serve soon
    kPriority,  // `min_applied` ensures that the successor can serve
    kLog,       // the successor gets no time to catch up, and could lose its election
  };
  Preference prefers = Preference::kApplied;
  // A leader that can continue sets this, because it accepts no commands during a transfer.
  bool must_be_responsive = false;
  Index min_match = {};
  Index min_applied = {};
};

// Returns the best voter that is no witness, can apply commands and meets the conditions, or
// kNoNode. Prefers responsive peers, and then follows `conditions.prefers`. Among equals, prefers
// more applied entries, a higher priority, a longer log, and then the first peer.
[[nodiscard]] NodeId choose_successor(std::span<const PossibleSuccessor> peers,
                                      const SuccessorConditions& conditions);

}  // namespace quorate::raft
