// Passes each message to its handler, after a check of its term. CallHandler has one function for
// each pair of role and message type. If a pair is missing, the code does not compile.
#include <cstdint>
#include <type_traits>
#include <variant>

#include "base/assert.h"
#include "raft/core.h"

namespace quorate::raft {
namespace {

// ---- Messages of another term

// How to handle a message of a lower term. This member answers a request with its own term, so that
// the sender adopts it. Otherwise, a member that has reached a higher term while it was
// disconnected could never rejoin (rule 7).
enum class LowerTermAction : std::uint8_t {
  kIgnore,      // ignores the message, which is an answer or a notice
  kAnswer,      // answers the request with this member's term
  kRefuseVote,  // refuses the vote
  kSendWake,    // tells the leader of a quiescent group that it no longer leads
  kHandle,      // handles the message, because its term does not matter
};

// How to handle a message of a higher term. In most cases, the member adopts the term and becomes a
// follower (5.1).
enum class HigherTermAction : std::uint8_t {
  kAdoptTerm,
  kAdoptTermUnlessLed,  // adopts the term, but not while a live leader is known (rule 7)
  kHandle,              // handles the message, because its term does not matter
};

struct TermRule {
  LowerTermAction lower;
  HigherTermAction higher;
};

template <class Body>
constexpr TermRule kTermRule{
    Body::kClass == MessageClass::kRequest ? LowerTermAction::kAnswer : LowerTermAction::kIgnore,
    HigherTermAction::kAdoptTerm};
template <>
constexpr TermRule kTermRule<RequestVote>{LowerTermAction::kRefuseVote,
                                          HigherTermAction::kAdoptTermUnlessLed};
template <>
constexpr TermRule kTermRule<Quiesce>{LowerTermAction::kSendWake, HigherTermAction::kAdoptTerm};
// A PreVote never changes a term, and the message Removed is valid in all terms.
template <>
constexpr TermRule kTermRule<PreVote>{LowerTermAction::kHandle, HigherTermAction::kHandle};
template <>
constexpr TermRule kTermRule<Removed>{LowerTermAction::kHandle, HigherTermAction::kHandle};
// The notice of a slow leader often arrives after the next election has begun.
template <>
constexpr TermRule kTermRule<SlowLeader>{LowerTermAction::kHandle, HigherTermAction::kAdoptTerm};
// A member grants a PreVote without adopting its term, so the answer may have a lower term.
template <>
constexpr TermRule kTermRule<PreVoteAnswer>{LowerTermAction::kHandle, HigherTermAction::kAdoptTerm};

TermRule term_rule(const MessageBody& body) {
  return std::visit([](const auto& m) { return kTermRule<std::decay_t<decltype(m)>>; }, body);
}

// Reacts to a message of a lower term. Returns true if the message itself must still be handled.
[[gnu::cold]] bool must_handle_lower_term(const MessageContext& context) {
  switch (term_rule(context.message.body).lower) {
    case LowerTermAction::kIgnore:
      return false;
    case LowerTermAction::kAnswer:
      reply(context, StaleTerm{});
      return false;
    case LowerTermAction::kRefuseVote:
      reply(context, VoteAnswer{false});
      return false;
    case LowerTermAction::kSendWake:
      reply(context, Wake{});
      return false;
    case LowerTermAction::kHandle:
      return true;
  }
  return false;
}

// Returns whether to ignore a vote request and its term (rule 7). A member ignores the request
// while its leader is alive, unless this leader has requested the election (`handover`). It also
// ignores the request while it has promised to grant no vote.
bool must_ignore_vote_request(const Core& core, const RequestVote& request) {
  return (!request.handover && leader_is_alive(core)) || core.now < core.no_votes_before;
}

// Reacts to a message of a higher term: in most cases, this member adopts the term. Returns true if
// the message itself must still be handled.
[[gnu::cold]] bool must_handle_higher_term(const MessageContext& context) {
  const HigherTermAction rule = term_rule(context.message.body).higher;
  if (rule == HigherTermAction::kHandle) {
    return true;
  }
  if (rule == HigherTermAction::kAdoptTermUnlessLed &&
      must_ignore_vote_request(context.core, std::get<RequestVote>(context.message.body))) {
    reply(context, VoteAnswer{false});
    return false;
  }
  // Before this member forgets its leader, it promises to grant no vote for some time. For a vote
  // request, it needs no promise: the leader has requested the election, or is not alive.
  if (rule != HigherTermAction::kAdoptTermUnlessLed) {
    promise_no_votes(context.core);
  }
  become_follower(context.core, context.output, context.message.term, kNoNode);
  return true;
}

// ---- One handler for each pair of role and message

// Fails an assertion: two leaders in one term must never exist.
[[noreturn]] void fail_two_leaders(const MessageContext& context) {
  fail_assertion("one leader a term", __FILE__, __LINE__, describe(context.message));
}

// The handler for each pair of role and message type. All messages are of the current term, except
// for types whose term does not matter. Empty functions ignore messages that arrive too late.
struct CallHandler {
  const MessageContext& context;

  // Requests and notices of the leader.
  void operator()(Follower& /*role*/, const Append& m) const { on_append(context, m); }
  void operator()(Candidate& /*role*/, const Append& m) const { on_append(context, m); }
  void operator()(Leader& /*role*/, const Append& /*m*/) const { fail_two_leaders(context); }
  void operator()(Follower& /*role*/, const Heartbeat& m) const { on_heartbeat(context, m); }
  void operator()(Candidate& /*role*/, const Heartbeat& m) const { on_heartbeat(context, m); }
  void operator()(Leader& /*role*/, const Heartbeat& /*m*/) const { fail_two_leaders(context); }
  void operator()(Follower& /*role*/, const InstallSnapshot& m) const {
    on_install_snapshot(context, m);
  }
  void operator()(Candidate& /*role*/, const InstallSnapshot& m) const {
    on_install_snapshot(context, m);
  }
  void operator()(Leader& /*role*/, const InstallSnapshot& /*m*/) const {
    fail_two_leaders(context);
  }
  void operator()(Follower& /*role*/, const TimeoutNow& /*m*/) const { on_timeout_now(context); }
  void operator()(Candidate& /*role*/, const TimeoutNow& /*m*/) const { on_timeout_now(context); }
  void operator()(Leader& /*role*/, const TimeoutNow& /*m*/) const {}
  void operator()(Follower& role, const Quiesce& m) const { on_quiesce(context, role, m); }
  void operator()(Candidate& /*role*/, const Quiesce& /*m*/) const { reply(context, Wake{}); }
  void operator()(Leader& /*role*/, const Quiesce& /*m*/) const { fail_two_leaders(context); }

  // Votes.
  void operator()(auto& /*role*/, const PreVote& m) const { on_pre_vote(context, m); }
  void operator()(Follower& /*role*/, const PreVoteAnswer& /*m*/) const {}
  void operator()(Candidate& role, const PreVoteAnswer& m) const {
    on_pre_vote_answer(context, role, m);
  }
  void operator()(Leader& /*role*/, const PreVoteAnswer& /*m*/) const {}
  void operator()(auto& /*role*/, const RequestVote& m) const { on_request_vote(context, m); }
  void operator()(Follower& /*role*/, const VoteAnswer& /*m*/) const {}
  void operator()(Candidate& role, const VoteAnswer& m) const { on_vote_answer(context, role, m); }
  void operator()(Leader& /*role*/, const VoteAnswer& /*m*/) const {}

  // Answers to a leader.
  void operator()(Follower& /*role*/, const AppendAccepted& /*m*/) const {}
  void operator()(Candidate& /*role*/, const AppendAccepted& /*m*/) const {}
  void operator()(Leader& role, const AppendAccepted& m) const {
    on_accepted(context, role, m.match, m.round);
  }
  void operator()(Follower& /*role*/, const AppendRejected& /*m*/) const {}
  void operator()(Candidate& /*role*/, const AppendRejected& /*m*/) const {}
  void operator()(Leader& role, const AppendRejected& m) const { on_rejected(context, role, m); }
  void operator()(Follower& /*role*/, const HeartbeatAnswer& /*m*/) const {}
  void operator()(Candidate& /*role*/, const HeartbeatAnswer& /*m*/) const {}
  void operator()(Leader& role, const HeartbeatAnswer& m) const {
    on_heartbeat_answer(context, role, m.round);
  }
  void operator()(Follower& /*role*/, const SnapshotAccepted& /*m*/) const {}
  void operator()(Candidate& /*role*/, const SnapshotAccepted& /*m*/) const {}
  void operator()(Leader& role, const SnapshotAccepted& m) const {
    on_accepted(context, role, m.match, m.round);
  }
  void operator()(Follower& /*role*/, const TryLater& /*m*/) const {}
  void operator()(Candidate& /*role*/, const TryLater& /*m*/) const {}
  void operator()(Leader& role, const TryLater& m) const { on_try_later(context, role, m); }
  void operator()(auto& /*role*/, const StaleTerm& /*m*/) const {}  // only the term matters

  // Reads.
  void operator()(Follower& /*role*/, const ReadIndex& m) const {
    reply(context, ReadIndexRefused{m.tag});
  }
  void operator()(Candidate& /*role*/, const ReadIndex& m) const {
    reply(context, ReadIndexRefused{m.tag});
  }
  void operator()(Leader& role, const ReadIndex& m) const { on_read_index(context, role, m); }
  void operator()(Follower& role, const ReadIndexAnswer& m) const {
    on_read_index_answer(context, role, m);
  }
  void operator()(Candidate& /*role*/, const ReadIndexAnswer& /*m*/) const {}
  void operator()(Leader& /*role*/, const ReadIndexAnswer& /*m*/) const {}
  void operator()(Follower& role, const ReadIndexRefused& m) const {
    on_read_index_refused(context, role, m);
  }
  void operator()(Candidate& /*role*/, const ReadIndexRefused& /*m*/) const {}
  void operator()(Leader& /*role*/, const ReadIndexRefused& /*m*/) const {}

  // Speed tests.
  void operator()(Follower& role, const SpeedTest& m) const { on_speed_test(context, role, m); }
  void operator()(Candidate& /*role*/, const SpeedTest& /*m*/) const {}
  void operator()(Leader& /*role*/, const SpeedTest& /*m*/) const {}
  void operator()(auto& /*role*/, const TestWrite& m) const { on_test_write(context, m); }
  void operator()(Follower& role, const TestWriteDone& m) const {
    on_test_write_done(context, role, m);
  }
  void operator()(Candidate& /*role*/, const TestWriteDone& /*m*/) const {}
  void operator()(Leader& /*role*/, const TestWriteDone& /*m*/) const {}
  void operator()(Follower& /*role*/, const SpeedTestPassed& /*m*/) const {}
  void operator()(Candidate& /*role*/, const SpeedTestPassed& /*m*/) const {}
  void operator()(Leader& role, const SpeedTestPassed& m) const {
    on_speed_test_passed(context, role, m);
  }

  // Notices.
  void operator()(auto& /*role*/, const SlowLeader& m) const { on_slow_leader(context, m); }
  void operator()(auto& /*role*/, const Wake& /*m*/) const {}  // dispatch() has woken the member
  void operator()(auto& /*role*/, const Removed& m) const { on_removed(context, m); }
};

bool wakes(const Message& message) {
  return message_class(message.body) != MessageClass::kAnswer &&
         !std::holds_alternative<Quiesce>(message.body);
}

}  // namespace

void dispatch(Core& core, const Message& message, Output& output) {
  const MessageContext context{core, message, output};
  if (core.quiescent() && wakes(message)) {
    const bool by_leader = message.from == core.known_leader();
    wake_up(core, output, by_leader ? WakeReason::kLeaderMessage : WakeReason::kMessage);
  }
  if (message.term < core.term() && !must_handle_lower_term(context)) {
    return;
  }
  if (message.term > core.term() && !must_handle_higher_term(context)) {
    return;
  }
  std::visit(CallHandler{context}, core.role, message.body);
}

}  // namespace quorate::raft
