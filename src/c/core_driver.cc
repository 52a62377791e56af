#include "c/core_driver.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "c/core_packet.h"

namespace quorate::abi {
namespace {

const std::uint8_t* pointer_to(std::string_view bytes) {
  return reinterpret_cast<const std::uint8_t*>(bytes.data());
}

std::uint64_t in_micros(Instant at) {
  return at == kNever ? QUORATE_NEVER : static_cast<std::uint64_t>(micros(at));
}

}  // namespace

CoreDriver::CoreDriver(CoreSetup setup, Raft raft)
    : self_(setup.options.id),
      min_report_interval_(setup.options.heartbeat_interval / 4),
      core_(std::move(raft)),
      storage_(std::move(setup.storage)),
      now_(setup.now),
      deadline_(setup.now) {}

// ---- Input

AbiOutcome CoreDriver::poisoned_outcome() const {
  return refused(QUORATE_INTERNAL_ERROR,
                 "this core has found a bug in itself, and has stopped: " +
                     report_.substr(0, report_.find('\n')) +
                     "; quorate_core_report() returns the details; create the "
                     "member again from its persisted state");
}

void CoreDriver::poison(const std::string& what) {
  if (report_.empty()) {
    report_ = what;
  }
  // The failed step may have produced wrong messages, so no message is sent any more.
  outbox_.clear();
  waiting_.clear();
}

// Returns whether the core has failed. If it has, stores its report.
bool CoreDriver::has_failed() {
  if (core_.poisoned()) {
    poison(core_.report());
  }
  return poisoned();
}

AbiOutcome CoreDriver::pass_event(Instant now, Event event) {
  if (poisoned()) {
    return poisoned_outcome();
  }
  now_ = std::max(now_, now);
  const Result<void> taken = core_.step(now_, std::move(event), output_);
  if (has_failed()) {
    return poisoned_outcome();
  }
  if (!taken) {
    return refused(taken.error());
  }
  is_idle_ = false;
  return {};
}

AbiOutcome CoreDriver::tick(Instant now) {
  AbiOutcome outcome = pass_event(now, Tick{});
  collect();
  return outcome;
}

AbiOutcome CoreDriver::step(Instant now, NodeId from, const Bytes& bytes, std::uint64_t& request) {
  if (poisoned()) {
    return poisoned_outcome();
  }
  auto packet = decode_packet(bytes);
  if (!packet) {
    return refused(packet.error());
  }
  Message& message = packet->message;
  if (message.from != from) {
    return refused(QUORATE_INVALID, "from: " + std::to_string(from.value()) +
                                        ", but the message was sent by member " +
                                        std::to_string(message.from.value()));
  }
  if (!core_.raft().configuration().contains(from)) {
    return refused(QUORATE_INVALID, "from: " + std::to_string(from.value()) +
                                        " is not a member of this group; the message may belong to "
                                        "another group");
  }
  if (std::holds_alternative<ReadIndex>(message.body)) {
    return refused(QUORATE_INVALID, "message: ReadIndex, which the C interface does not support");
  }
  const bool is_request = message_class(message.body) == MessageClass::kRequest;
  const auto* install = std::get_if<InstallSnapshot>(&message.body);
  const Index brought = install != nullptr ? install->snapshot.last.index : Index{};
  AbiOutcome outcome = pass_event(now, Received{std::move(message)});
  if (!outcome.ok()) {
    return outcome;
  }
  if (brought > Index{}) {
    storage_.stage_received(brought, std::move(packet->content));
  }
  request = is_request ? ++requests_ : 0;
  collect({request, from});
  return outcome;
}

namespace {

AbiOutcome refused_proposal(const Refused& refusal) {
  if (refusal.refusal == Refusal::kBusy) {
    return refused(
        QUORATE_BUSY,
        "command: the uncommitted commands have reached max_uncommitted_bytes; try again "
        "later");
  }
  if (refusal.leader == kNoNode) {
    return refused(QUORATE_NOT_LEADER, "this member does not lead, and knows no leader");
  }
  return {QUORATE_NOT_LEADER,
          "this member does not lead; " + std::to_string(refusal.leader.value()) +
              " leads, propose there",
          refusal.leader.value()};
}

}  // namespace

AbiOutcome CoreDriver::propose(Instant now, Bytes command, LogPosition& place) {
  const RequestId id{++proposals_};
  const bool settled = is_idle_;
  AbiOutcome outcome = pass_event(now, Propose{id, std::move(command)});
  if (!outcome.ok()) {
    return outcome;
  }
  const auto answer = std::ranges::find(output_.answers, id, &Answer::id);
  QUORATE_ASSERT(answer != output_.answers.end());
  if (const auto* appended = std::get_if<Appended>(&answer->outcome)) {
    place = appended->position;
  } else {
    is_idle_ = settled;
    outcome = refused_proposal(std::get<Refused>(answer->outcome));
  }
  collect();
  return outcome;
}

AbiOutcome CoreDriver::snapshot(Index index, Bytes content) {
  if (poisoned()) {
    return poisoned_outcome();
  }
  const BasicStatus at = core_.raft().basic_status();
  if (index == Index{} || index > at.applied) {
    return refused(QUORATE_INVALID, "index: " + std::to_string(index.value()) +
                                        "; must be the index of an applied entry, from 1 to " +
                                        std::to_string(at.applied.value()));
  }
  if (index <= at.snapshot) {
    return {};
  }
  storage_.stage(index, std::move(content));
  AbiOutcome outcome = pass_event(now_, SnapshotTaken{index});
  collect();
  return outcome;
}

AbiOutcome CoreDriver::unreachable(Instant now, NodeId peer) {
  if (poisoned()) {
    return poisoned_outcome();
  }
  if (!core_.raft().configuration().contains(peer) || peer == self_) {
    return refused(QUORATE_INVALID,
                   "peer: " + std::to_string(peer.value()) + " is not another member of the group");
  }
  // Ignores frequent reports about the same peer. Otherwise, a caller whose sends fail immediately
  // would send and report in an endless loop.
  now_ = std::max(now_, now);
  const auto [last, first] = reported_.try_emplace(peer, now_);
  if (!first && now_ < last->second + min_report_interval_) {
    return {};
  }
  last->second = now_;
  AbiOutcome outcome = pass_event(now_, Unreachable{peer});
  collect();
  return outcome;
}

// ---- Messages, and the requests that they answer

// Moves new messages from the core's output to the outbox. Remembers `request` if none of them
// answers it, because the core may answer only after a write.
void CoreDriver::collect(CoreRequest request) {
  for (Message& message : output_.send_now) {
    const std::uint64_t answers = request_answered_by(message, request);
    outbox_.push_back({std::move(message), answers});
  }
  for (DeferredMessage& deferred : output_.send_after_persist) {
    const std::uint64_t answers = request_answered_by(deferred.message, request);
    outbox_.push_back({std::move(deferred.message), answers});
  }
  output_.send_now.clear();
  output_.send_after_persist.clear();
  output_.answers.clear();
  if (request.number != 0) {
    waiting_.push_back(request);
  }
}

std::uint64_t CoreDriver::request_answered_by(const Message& message, CoreRequest& request) {
  if (message_class(message.body) != MessageClass::kAnswer) {
    return 0;
  }
  if (request.number != 0 && message.to == request.from) {
    return std::exchange(request.number, 0);
  }
  const auto pending = std::ranges::find(waiting_, message.to, &CoreRequest::from);
  QUORATE_ASSERT(pending != waiting_.end(), "an answer without a request: " + describe(message));
  const std::uint64_t number = pending->number;
  waiting_.erase(pending);
  return number;
}

// ---- Output

AbiOutcome CoreDriver::take(std::unique_ptr<OwnedOutput>& output) {
  if (poisoned()) {
    return poisoned_outcome();
  }
  taken_ = std::make_unique<OwnedOutput>();
  // Handles a deadline that has passed, even if the caller has not called tick(). Otherwise, a
  // caller that repeats take() until the deadline is in the future would never stop.
  if (deadline_ <= now_) {
    if (AbiOutcome ticked = tick(now_); !ticked.ok()) {
      return ticked;
    }
  }
  run_until_idle();
  if (poisoned()) {
    return poisoned_outcome();
  }
  QUORATE_ASSERT(waiting_.empty(), "a request was not answered");
  storage_.forget_staged();
  is_idle_ = true;
  output = std::move(taken_);
  return {};
}

void CoreDriver::run_until_idle() {
  do {
    core_.collect(now_, output_);
    if (has_failed()) {
      return;
    }
    collect();
    deadline_ = output_.wake_at;
    carry_out();
    output_.clear();
    for (const Event& done : completions_) {
      const Result<void> taken = core_.step(now_, done, output_);
      if (has_failed()) {
        return;
      }
      QUORATE_ASSERT(taken.has_value(), taken.error().message);
      collect();
    }
  } while (!completions_.empty());
  pack();
}

// Carries out the writes and applies that the core requests. Creates the events that report their
// completion to the core.
void CoreDriver::carry_out() {
  completions_.clear();
  if (output_.persist.number != WriteNumber{}) {
    storage_.write(output_.persist);
    completions_.emplace_back(Persisted{output_.persist.number});
  }
  QUORATE_ASSERT(output_.entries_to_load.empty(), "the whole log is in memory");
  if (output_.restore_snapshot) {
    add_apply(QUORATE_APPLY_SNAPSHOT, output_.restore_snapshot->last,
              storage_.content_of(*output_.restore_snapshot));
    completions_.emplace_back(Applied{output_.restore_snapshot->last.index});
  }
  add_committed_entries();
}

void CoreDriver::add_committed_entries() {
  for (const Entry& entry : output_.committed) {
    const bool command = entry.kind == EntryKind::kCommand;
    add_apply(command ? QUORATE_APPLY_COMMAND : QUORATE_APPLY_EMPTY, entry.position(),
              command ? entry.payload : Bytes{});
  }
  if (!output_.committed.empty()) {
    completions_.emplace_back(Applied{output_.committed.back().index});
  }
}

void CoreDriver::add_apply(std::uint32_t kind, LogPosition at, const Bytes& payload) {
  const Bytes& kept = taken_->payloads.emplace_back(payload);
  taken_->entries.push_back({kind, 0, at.index.value(), at.term.value(),
                             kept.empty() ? nullptr : pointer_to(kept.text()), kept.size()});
}

// ---- Conversion to C structs

void CoreDriver::pack() {
  pack_state();
  pack_messages();
  quorate_output& out = *taken_;
  out.messages = taken_->sends.empty() ? nullptr : taken_->sends.data();
  out.message_count = taken_->sends.size();
  out.applies = taken_->entries.empty() ? nullptr : taken_->entries.data();
  out.apply_count = taken_->entries.size();
  out.deadline = in_micros(deadline_);
}

void CoreDriver::pack_state() {
  // An empty snapshot needs a pointer as well, because a null pointer means that there is no
  // snapshot.
  static constexpr std::uint8_t kNoBytes = 0;
  quorate_output& out = *taken_;
  const MemoryStorage::Changes changes = storage_.take_changes();
  if (changes.state) {
    taken_->state_bytes = storage_.encode_state();
    out.state = pointer_to(taken_->state_bytes);
    out.state_size = taken_->state_bytes.size();
  }
  if (changes.snapshot) {
    taken_->snapshot_bytes = storage_.snapshot();
    out.snapshot =
        taken_->snapshot_bytes.empty() ? &kNoBytes : pointer_to(taken_->snapshot_bytes.text());
    out.snapshot_size = taken_->snapshot_bytes.size();
    out.snapshot_index = storage_.state().snapshot.last.index.value();
  }
}

void CoreDriver::pack_messages() {
  for (const Outgoing& each : outbox_) {
    const auto* install = std::get_if<InstallSnapshot>(&each.message.body);
    const std::size_t begin = taken_->packets.size();
    encode_packet(each.message,
                  install != nullptr ? storage_.content_of(install->snapshot) : Bytes{},
                  taken_->packets);
    taken_->sends.push_back(
        {each.message.to.value(), nullptr, taken_->packets.size() - begin, each.answers});
  }
  // taken_->packets is complete, so its memory does not move any more, and messages can point to
  // it.
  const std::uint8_t* at = pointer_to(taken_->packets);
  for (quorate_message& message : taken_->sends) {
    message.bytes = at;
    at += message.size;
  }
  outbox_.clear();
}

// ---- Status

std::uint64_t CoreDriver::deadline() const { return in_micros(is_idle_ ? deadline_ : now_); }

quorate_state CoreDriver::state() const {
  const BasicStatus at = core_.raft().basic_status();
  quorate_state state{};
  state.role = role_of(at.role);
  state.term = at.term.value();
  state.leader = at.leader.value();
  state.commit = at.committed.value();
  state.applied = at.applied.value();
  state.last = at.last.index.value();
  state.snapshot = at.snapshot.value();
  return state;
}

}  // namespace quorate::abi
