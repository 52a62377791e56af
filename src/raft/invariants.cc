#include "raft/invariants.h"

#include <variant>

#include "raft/text_of.h"

namespace quorate::raft {
namespace {

using Broken = std::optional<std::string>;

Broken breach(const char* rule, const BasicStatus& before, const BasicStatus& after) {
  return std::string{rule} + ": from " + describe(before) + " to " + describe(after);
}

// Checks the order of the indexes (rule 2).
const char* watermarks_in_order(const BasicStatus& at) {
  if (at.stable > at.last.index) {
    return "stable <= last";
  }
  if (at.committed > at.last.index) {
    return "committed <= last";
  }
  if (at.applied > at.committed) {
    return "applied <= committed";
  }
  if (at.applied > at.stable) {
    return "applied <= stable";
  }
  if (at.restoring) {
    return nullptr;  // applied follows when the state machine has restored the snapshot
  }
  if (at.snapshot > at.applied) {
    return "snapshot <= applied";
  }
  return at.base > at.snapshot ? "base <= snapshot" : nullptr;
}

const char* only_grow(const BasicStatus& before, const BasicStatus& after) {
  if (after.term < before.term) {
    return "terms never decrease";
  }
  if (after.durable.term < before.durable.term) {
    return "the durable term never decreases";
  }
  if (after.committed < before.committed) {
    return "committed never decreases";
  }
  if (after.applied < before.applied) {
    return "applied never decreases";
  }
  if (after.snapshot < before.snapshot) {
    return "a snapshot is only replaced by a newer one";
  }
  return after.base < before.base ? "the base of the log never decreases" : nullptr;
}

// Checks that the member votes at most once in a term, and that the vote on its disk is the one in
// memory (5.2).
const char* votes(const BasicStatus& before, const BasicStatus& after) {
  if (after.term == before.term && before.vote != kNoNode && after.vote != before.vote) {
    return "a vote given in a term is never changed";
  }
  if (after.durable.term > after.term) {
    return "the disk is never ahead in terms";
  }
  const bool same_term = after.durable.term == after.term;
  if (same_term && after.durable.vote != kNoNode && after.durable.vote != after.vote) {
    return "a vote on disk is the vote in memory";
  }
  return nullptr;
}

const char* roles(const BasicStatus& before, const BasicStatus& after) {
  if (after.role == Role::kLeader) {
    if (after.leader != after.id) {
      return "a leader knows itself as the leader";
    }
    if (after.durable != HardState{after.term, after.id}) {
      return "a leader's vote for itself is durable";
    }
  }
  if (after.role == Role::kCandidate && after.vote != after.id) {
    return "a candidate votes for itself";
  }
  const bool campaigns = after.role == Role::kCandidate || after.role == Role::kPreCandidate;
  if (campaigns && after.quiescent) {
    return "a candidate is not quiescent";
  }
  if (after.term != before.term) {
    return nullptr;
  }
  if (before.leader != kNoNode && after.leader != kNoNode && before.leader != after.leader) {
    return "one leader a term";
  }
  const bool led_on = before.role == Role::kLeader && after.role == Role::kLeader;
  return led_on && (after.last.index < before.last.index || after.stable < before.stable)
             ? "a leader only appends to its log (5.3)"
             : nullptr;
}

struct CheckClaims {
  const BasicStatus& at;
  const Message& message;

  // Returns whether the message is from the current term. After a change of the term, `at` no
  // longer shows whether the message was correct.
  [[nodiscard]] bool of_this_term() const { return message.term == at.term; }

  [[nodiscard]] const char* voted_for(NodeId candidate) const {
    const bool on_disk = at.durable.term > message.term || at.durable.vote == candidate;
    return on_disk ? nullptr : "a vote is sent only when it is durable";
  }
  [[nodiscard]] const char* holds(Index match) const {
    return of_this_term() && match > at.stable
               ? "an acknowledgement is sent only when it is durable"
               : nullptr;
  }
  [[nodiscard]] const char* knows_committed(Index index) const {
    return of_this_term() && index > at.committed ? "a message contains no unknown commit index"
                                                  : nullptr;
  }

  const char* operator()(const VoteAnswer& m) const {
    return m.granted ? voted_for(message.to) : nullptr;
  }
  const char* operator()(const RequestVote& /*m*/) const { return voted_for(message.from); }
  const char* operator()(const AppendAccepted& m) const { return holds(m.match); }
  const char* operator()(const SnapshotAccepted& m) const { return holds(m.match); }
  const char* operator()(const Append& m) const { return knows_committed(m.commit); }
  const char* operator()(const Heartbeat& m) const { return knows_committed(m.commit); }
  const char* operator()(const ReadIndexAnswer& m) const { return knows_committed(m.index); }
  const char* operator()(const Quiesce& m) const { return knows_committed(m.last.index); }
  const char* operator()(const auto& /*m*/) const { return nullptr; }
};

}  // namespace

std::optional<std::string> check_invariants(const BasicStatus& before, const BasicStatus& after) {
  const char* broken = watermarks_in_order(after);
  for (const auto& rule : {only_grow, votes, roles}) {
    broken = broken != nullptr ? broken : rule(before, after);
  }
  return broken != nullptr ? breach(broken, before, after) : std::nullopt;
}

std::optional<std::string> check_may_send(const BasicStatus& at, const Message& message) {
  const char* broken = nullptr;
  const bool pre_vote = std::holds_alternative<PreVote>(message.body);
  if (!pre_vote && message.term > at.durable.term) {
    broken = "only a pre-vote carries a term that is not durable";
  } else {
    broken = std::visit(CheckClaims{at, message}, message.body);
  }
  if (broken == nullptr) {
    return std::nullopt;
  }
  return std::string{broken} + ": " + describe(message) + " from " + describe(at) + ", on disk " +
         describe(at.durable);
}

}  // namespace quorate::raft
