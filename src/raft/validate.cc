// Validates events and messages. Invalid ones change nothing, and the error names the field.
#include <algorithm>
#include <string>
#include <variant>

#include "base/assert.h"
#include "base/result.h"
#include "base/text.h"
#include "raft/core.h"

namespace quorate::raft {
namespace {

std::string number(std::uint64_t value) { return std::to_string(value); }

[[gnu::cold]] Result<void> wrong(const Message& message, const std::string& what) {
  return invalid(std::string{message_name(message.body)} + " from " + node_label(message.from) +
                 ": " + what);
}

[[gnu::cold]] Result<void> wrong_index(const Message& message, const char* field, Index index) {
  return wrong(message, std::string{field} + ": " + number(index.value()) + " is out of range");
}

bool possible(const LogPosition& position) {
  return (position.index == Index{}) == (position.term == Term{}) &&
         position.index.value() < kEndOfCounts && position.term.value() < kEndOfCounts;
}

[[gnu::cold]] Result<void> wrong_position(const Message& message, const LogPosition& position,
                                          const char* field) {
  return wrong(message, std::string{field} + ": " + describe(position) +
                            " is not a valid position; index and term must both be 0 or both "
                            "be above 0, and far below 2^62");
}

Result<void> check_position(const Message& message, const LogPosition& position,
                            const char* field) {
  if (!possible(position)) {
    return wrong_position(message, position, field);
  }
  return {};
}

// The result of check_entries().
struct EntryCheck {
  // The number of entries before the first invalid one. A valid entry has the expected index, and a
  // term between those of the previous entry and of the sender.
  std::size_t valid_count = 0;
  bool has_configuration = false;
};

EntryCheck check_entries(const Append& append, Term sender) {
  LogPosition before = append.prev;
  bool has_configuration = false;
  for (const Entry& entry : append.entries) {
    const bool follows = entry.index == before.index.next() && entry.term >= before.term &&
                         entry.term <= sender && entry.term > Term{};
    if (!follows) {
      break;
    }
    before = entry.position();
    has_configuration |= entry.kind == EntryKind::kConfiguration;
  }
  return {static_cast<std::size_t>(before.index - append.prev.index), has_configuration};
}

[[gnu::cold]] Result<void> wrong_head(const Message& message, const Append& append) {
  if (!possible(append.prev)) {
    return wrong_position(message, append.prev, "prev");
  }
  if (append.prev.term > message.term) {
    return wrong(message, "prev: its term is higher than the term of the sender");
  }
  return wrong_index(message, "commit", append.commit);
}

[[gnu::cold]] Result<void> wrong_entry(const Message& message, const Append& append,
                                       std::size_t at) {
  const Entry& entry = append.entries[at];
  const Index expected = append.prev.index.next() + at;
  if (entry.index != expected) {
    return wrong(message, "entries: index " + number(entry.index.value()) + " does not follow " +
                              number(expected.previous().value()));
  }
  return wrong(message, "entries: the term of " + describe(entry.position()) +
                            " must be between the terms of the previous entry and of the sender");
}

// Validates the configurations in an append. They are rare, so this function is not inlined.
[[gnu::cold, gnu::noinline]] Result<void> check_configurations(const Message& message,
                                                               const Append& append) {
  for (const Entry& entry : append.entries) {
    if (entry.kind != EntryKind::kConfiguration) {
      continue;
    }
    if (auto configuration = Configuration::decode(entry.payload); !configuration) {
      return wrong(message,
                   "entries: " + describe(entry.position()) + ": " + configuration.error().message);
    }
  }
  return {};
}

// Checks the runs of a rejected append. Every log has at least one run, because its base counts.
// Without a run, the leader would learn nothing, and would probe at the same position again.
Result<void> check_runs(const Message& message, const AppendRejected& answer) {
  if (answer.runs.empty()) {
    return wrong(message, "runs: empty, so the leader cannot find out where the logs agree");
  }
  Index above = answer.last.next();
  for (const TermRun& run : answer.runs) {
    if (run.first >= above) {
      return wrong(message, "runs: must be in descending order, from `last` downwards");
    }
    above = run.first;
  }
  if (answer.last > answer.prev) {
    return wrong(message, "last: beyond prev");
  }
  return {};
}

// Returns whether a log that contains `position` must differ from the entries that are committed
// here. If the index is compacted or not committed here, only the order of the terms can show this.
bool contradicts_committed(const Log& log, LogPosition position) {
  if (position.index > log.committed()) {
    return position.term < *log.term_at(log.committed());
  }
  if (position.index < log.base().index) {
    return position.term > log.base().term;
  }
  return log.term_at(position.index) != position.term;
}

// Requires: `index` is that of `append.prev` or of one of the entries.
LogPosition position_in(const Append& append, Index index) {
  return index == append.prev.index ? append.prev
                                    : append.entries[index - append.prev.index - 1].position();
}

// Returns the error for an entry that the sender has committed, although it contradicts the entries
// that are committed here. This proves that a member has lost durable data (rule 13).
[[gnu::cold]] Result<void> two_histories(const Message& message, const char* field,
                                         LogPosition position) {
  return corrupt(wrong(message, std::string{field} + ": the committed entry " + describe(position) +
                                    " contradicts the one that is committed here")
                     .error()
                     .message);
}

// Returns the error for an append that contradicts the committed entries at `index`. Unless the
// sender has committed its own entry, it may just be a deposed leader. Its term does not rule this
// out: this member can know of a commit without knowing the term in which it happened, after
// CommittedElsewhere, after a repair, or if it crashed before that term was durable.
[[gnu::cold]] Result<void> wrong_at_committed(const Log& log, const Message& message,
                                              const Append& append, Index index) {
  if (append.commit >= append.prev.index) {
    const LogPosition committed = position_in(append, std::min(index, append.commit));
    if (contradicts_committed(log, committed)) {
      return two_histories(message, "entries", committed);
    }
  }
  return wrong(message, "entries: the entry at " + number(index.value()) +
                            " contradicts the one that is committed here");
}

[[gnu::cold]] Result<void> wrong_round(const Message& message, Round round) {
  return wrong(message, "round: " + number(round.value()) + " has not begun");
}

// Rejects a message from a second leader in the current term if either leader is outside this
// member's configuration: a stray node must not be able to stop this member. Two leaders that are
// both members prove a bug, so that message passes and fails the assertion in become_follower().
[[gnu::cold, gnu::noinline]] Result<void> check_other_leader(const Core& core,
                                                             const Message& message) {
  const NodeId known = core.known_leader();
  if (message.term != core.term() || known == kNoNode || known == message.from ||
      (core.configuration().contains(message.from) && core.configuration().contains(known))) {
    return {};
  }
  return wrong(message, "from: in term " + number(core.term().value()) + " " + node_label(known) +
                            " leads already, and one of the two is not a member here");
}

struct CheckBody {
  const Core& core;
  const Message& message;

  [[nodiscard]] bool is_from_leader() const {
    const auto* follower = std::get_if<Follower>(&core.role);
    return follower != nullptr && follower->leader == message.from;
  }

  Result<void> operator()(const PreVote& m) const {
    if (m.candidate_term <= message.term) {
      return wrong(message, "candidate_term: must be above the sender's own term");
    }
    return check_position(message, m.last, "last");
  }
  Result<void> operator()(const RequestVote& m) const {
    return check_position(message, m.last, "last");
  }
  Result<void> operator()(const Append& m) const {
    if (!is_from_leader()) {
      if (auto result = check_other_leader(core, message); !result) {
        return result;
      }
    }
    // Checks both indexes with one comparison, which works because the limit is a power of two.
    const bool possible = (m.prev.index == Index{}) == (m.prev.term == Term{}) &&
                          (m.prev.index.value() | m.commit.value()) < kEndOfCounts &&
                          m.prev.term <= message.term;
    if (!possible) {
      return wrong_head(message, m);
    }
    const EntryCheck row = check_entries(m, message.term);
    if (row.valid_count < m.entries.size()) {
      return wrong_entry(message, m, row.valid_count);
    }
    // A leader has all entries that were committed before its term (leader completeness, 5.4.3).
    if (message.term >= core.term() && m.prev.index <= core.log.committed()) {
      const Index index = std::min(core.log.committed(), m.prev.index + m.entries.size());
      if (contradicts_committed(core.log, position_in(m, index))) {
        return wrong_at_committed(core.log, message, m, index);
      }
    }
    return row.has_configuration ? check_configurations(message, m) : Result<void>{};
  }
  Result<void> operator()(const AppendRejected& m) const {
    if (core.leader() != nullptr && message.term == core.term() && m.prev > core.log.last().index) {
      return wrong_index(message, "prev", m.prev);
    }
    QUORATE_RETURN_IF_ERROR(check_round(m.round));
    return check_runs(message, m);
  }
  Result<void> operator()(const HeartbeatAnswer& m) const { return check_round(m.round); }
  Result<void> operator()(const TryLater& m) const { return check_round(m.round); }
  Result<void> operator()(const Quiesce& m) const {
    QUORATE_RETURN_IF_ERROR(check_position(message, m.last, "last"));
    return check_other_leader(core, message);
  }
  Result<void> operator()(const Removed& m) const {
    return check_position(message, m.as_of, "as_of");
  }
  Result<void> operator()(const ReadIndex& m) const {
    return m.tag.batch > 0 ? Result<void>{} : wrong(message, "batch: must be above 0");
  }
  Result<void> operator()(const ReadIndexAnswer& m) const {
    return m.index.value() < kEndOfCounts ? check_tag(m.tag)
                                          : wrong_index(message, "index", m.index);
  }
  Result<void> operator()(const ReadIndexRefused& m) const { return check_tag(m.tag); }
  // The commit index in a heartbeat is at most the last entry that this member has acknowledged. If
  // this log is shorter, it has lost durable entries, unless the heartbeat is a late one from the
  // time before this member deleted its log (rule 8).
  Result<void> operator()(const Heartbeat& m) const {
    if (m.commit.value() >= kEndOfCounts) {
      return wrong_index(message, "commit", m.commit);
    }
    if (message.term >= core.term() && m.commit > core.log.last().index) {
      const Result<void> lost = wrong(message, "commit: " + number(m.commit.value()) +
                                                   " is beyond the log here, which ends at " +
                                                   number(core.log.last().index.value()));
      const bool is_late = m.commit <= core.options.deleted_log_end.index;
      return is_late ? lost : Error{ErrorCode::kCorrupt, lost.error().message};
    }
    return is_from_leader() ? Result<void>{} : check_other_leader(core, message);
  }
  Result<void> operator()(const AppendAccepted& m) const { return check_match(m.match, m.round); }
  Result<void> operator()(const SnapshotAccepted& m) const { return check_match(m.match, m.round); }
  Result<void> operator()(const InstallSnapshot& m) const {
    if (auto result = check_position(message, m.snapshot.last, "snapshot.last"); !result) {
      return result;
    }
    if (m.snapshot.last.index == Index{} || m.snapshot.last.term == Term{} ||
        m.snapshot.last.term > message.term) {
      return wrong(message, "snapshot.last: " + describe(m.snapshot.last) + " is not valid");
    }
    if (m.snapshot.configuration_index > m.snapshot.last.index) {
      return wrong(message, "snapshot.configuration_index: beyond the snapshot");
    }
    if (message.term >= core.term() && contradicts_committed(core.log, m.snapshot.last)) {
      return two_histories(message, "snapshot.last", m.snapshot.last);
    }
    QUORATE_RETURN_IF_ERROR(m.snapshot.configuration.validate());
    return check_other_leader(core, message);
  }
  Result<void> operator()(const SpeedTest& m) const { return check_test_bytes(m.bytes); }
  Result<void> operator()(const SpeedTestPassed& m) const { return check_test_bytes(m.bytes); }
  Result<void> operator()(const SlowLeader& m) const {
    if (m.handovers >= kEndOfCounts) {
      return wrong(message, "handovers: " + number(m.handovers) + " is out of range");
    }
    return {};
  }
  Result<void> operator()(const auto& /*m*/) const { return {}; }

  [[nodiscard]] Result<void> check_test_bytes(std::uint64_t bytes) const {
    if (bytes < kMinTestBytes || bytes > kMaxTestBytes) {
      return wrong(message, "bytes: " + number(bytes) + " is out of range");
    }
    return {};
  }
  // Refuses a round that this leader has not begun (rule 5).
  [[nodiscard]] Result<void> check_round(Round round) const {
    const Leader* leader = core.leader();
    if (leader != nullptr && message.term == core.term() && round > leader->round) {
      return wrong_round(message, round);
    }
    return {};
  }
  [[nodiscard]] Result<void> check_match(Index match, Round round) const {
    if (core.leader() != nullptr && message.term == core.term() && match > core.log.last().index) {
      return wrong_index(message, "match", match);
    }
    return check_round(round);
  }
  [[nodiscard]] Result<void> check_tag(ReadTag tag) const {
    if (tag.run_id == core.options.run_id && (tag.batch == 0 || tag.batch > core.read_batches)) {
      return wrong(message, "batch: " + number(tag.batch) + " was never requested");
    }
    return {};
  }
};

// Returns whether a message of this type may have term 0. Members send only these types before the
// first election.
bool may_be_of_term_0(const MessageBody& body) {
  return std::holds_alternative<PreVote>(body) || std::holds_alternative<PreVoteAnswer>(body) ||
         std::holds_alternative<Removed>(body);
}

[[gnu::cold]] Result<void> wrong_envelope(const Core& core, const Message& message) {
  if (message.to != core.self()) {
    return wrong(message,
                 "to: " + node_label(message.to) + ", but this is " + node_label(core.self()));
  }
  if (message.term.value() >= kEndOfCounts) {
    return wrong(message, "term: " + number(message.term.value()) + " is out of range");
  }
  if (message.term == Term{}) {
    return wrong(message, "term: 0 is before the first election");
  }
  return wrong(message, "from: must be another node");
}

}  // namespace

Result<void> validate(const Core& core, const Received& e) {
  const Message& message = e.message;
  const bool right_envelope = message.to == core.self() && message.from != kNoNode &&
                              message.from != core.self() && message.term.value() < kEndOfCounts &&
                              (message.term > Term{} || may_be_of_term_0(message.body));
  if (!right_envelope) {
    return wrong_envelope(core, message);
  }
  return std::visit(CheckBody{core, message}, message.body);
}

Result<void> validate(const Core& /*core*/, const ChangeMembership& e) {
  if (e.target.joint()) {
    return invalid(
        "change.old_voters: must be empty; the core makes the joint configuration itself");
  }
  return e.target.validate();
}

Result<void> validate(const Core& /*core*/, const Read& e) {
  return e.kind != ReadKind::kLocal
             ? Result<void>{}
             : invalid("read.kind: must not be kLocal; a local read needs only the state machine");
}

Result<void> validate(const Core& /*core*/, const ForwardingDelayed& e) {
  if (e.delay < Duration::zero() || e.delay > std::chrono::hours{24} || e.bytes >= kEndOfCounts) {
    return invalid("forwarding-delayed: delay must be between 0 and a day, and bytes below 2^62");
  }
  return {};
}

Result<void> validate(const Core& core, const Persisted& e) {
  if (!core.persistence.issued(e.number)) {
    return invalid("persisted.number: " + number(e.number.value()) + " was never issued");
  }
  return {};
}

Result<void> validate(const Core& core, const Applied& e) {
  if (e.index < core.log.applied()) {
    return invalid("applied.index: " + number(e.index.value()) +
                   " is lower than the last applied index, " + number(core.log.applied().value()));
  }
  if (e.index > core.applying.delivered) {
    return invalid("applied.index: " + number(e.index.value()) + " was not in Output::committed");
  }
  return {};
}

Result<void> validate(const Core& core, const SnapshotTaken& e) {
  if (e.index > core.log.applied() && e.index > core.log.snapshot()) {
    return invalid("snapshot.index: " + number(e.index.value()) + " is not applied yet");
  }
  if (core.membership.at(e.index).configuration.voters.empty()) {
    return invalid("snapshot.index: the members at " + number(e.index.value()) +
                   " are unknown; take a snapshot at a later index");
  }
  return {};
}

Result<void> validate(const Core& core, const EntriesLoaded& e) {
  if (!e.entries) {
    return {};
  }
  // Entries for a peer may have been truncated since the request, so their terms are not checked.
  const bool for_machine = e.reader == core.self();
  Index expected = e.first;
  for (const Entry& entry : e.entries.value()) {
    if (entry.index != expected) {
      return invalid("entries-loaded: index " + number(entry.index.value()) + " instead of " +
                     number(expected.value()));
    }
    const auto term = core.log.term_at(entry.index);
    if (for_machine && term && *term != entry.term) {
      return invalid("entries-loaded: " + describe(entry.position()) +
                     " is not the entry of this log");
    }
    expected = expected.next();
  }
  if (expected == e.first) {
    return invalid("entries-loaded: no entry");
  }
  // The state machine may only receive entries that are committed and durable.
  if (for_machine && expected.previous() > std::min(core.log.committed(), core.log.stable())) {
    return invalid("entries-loaded: " + number(expected.previous().value()) +
                   " is beyond the requested entries");
  }
  return {};
}

}  // namespace quorate::raft
