#include "runtime/replica/replica.h"

#include <algorithm>
#include <utility>

#include "runtime/replica/output_mark.h"

namespace quorate {
namespace {

constexpr Duration kBetweenPromotions = std::chrono::milliseconds{500};
// How often a leader checks whether learners have caught up.
constexpr Duration kPromotionCheckInterval = std::chrono::milliseconds{50};
// The length of a promotion round (see promote_learners). A learner can be this far behind when it
// becomes a voter, and may then delay commits for as long.
constexpr Duration kRound = std::chrono::seconds{1};
// The shortest and the longest pause before a leader tries to transfer the leadership to a voter
// with a higher priority. A transfer that fails delays commands, so the pause doubles after each
// attempt.
constexpr Duration kFirstHandoverPause = std::chrono::seconds{1};
constexpr Duration kMaxHandoverPause = std::chrono::seconds{32};
// The limit of messages that wait for a write. It is enough for an answer to each append that a
// leader has in flight. Without a limit, answers would accumulate while a disk hangs.
constexpr std::size_t kMaxDeferredMessages = 256;

Outcome refused(const Refused& refusal) {
  return refused(refusal.why, refusal.detail, refusal.leader);
}

// Returns whether this event requires a working state machine.
bool needs_machine(const Event& event) {
  const auto* received = std::get_if<Received>(&event);
  return std::holds_alternative<Propose>(event) || std::holds_alternative<Read>(event) ||
         (received != nullptr && std::holds_alternative<TimeoutNow>(received->message.body));
}

// Returns the body of the message in this event, or null if the event has no message of this type.
template <class Body>
const Body* received_body(const Event& event) {
  const auto* received = std::get_if<Received>(&event);
  return received != nullptr ? std::get_if<Body>(&received->message.body) : nullptr;
}

std::string explain_lost_entries(const std::string& evidence) {
  return "the log lacks entries that this node has acknowledged (" + evidence +
         "): its directory is an older copy, or its disk has lost synced data. The replica has "
         "stopped. Remove this node from the group, and add it as a new one with an empty "
         "directory";
}

std::string explain_two_histories(const std::string& evidence) {
  return "this node and the leader have committed different entries (" + evidence +
         "): a member was started with an older copy of its directory, or its disk has lost synced "
         "data. The replica has stopped, and serves no reads. It may have the only copy of "
         "acknowledged writes, so copy its directory before any restart. Then remove this node "
         "from the group, and add it as a new one with an empty directory";
}

void report_if_vote_or_rejection(RuntimeObserver* observer, GroupId group, const Message& message) {
  const bool is_reported = std::holds_alternative<raft::PreVoteAnswer>(message.body) ||
                           std::holds_alternative<raft::VoteAnswer>(message.body) ||
                           std::holds_alternative<raft::AppendRejected>(message.body);
  if (is_reported && observer != nullptr) {
    observer->on_vote_or_rejection(group, message);
  }
}

}  // namespace

Replica::Replica(GroupId id, Raft raft, std::shared_ptr<FlightRecorder> history,
                 RuntimeObserver* observer, bool is_witness, std::uint32_t machine_version)
    : id_(id),
      core_(std::move(raft), std::move(history)),
      observer_(observer),
      traced_(observer != nullptr && observer->traces()),
      is_witness_(is_witness),
      versions_(core_.raft().basic_status().id, is_witness ? 0 : machine_version) {
  const BasicStatus at = core_.raft().basic_status();
  delivered_ = at.applied;
  wake_at_ = Instant::min();  // so the first turn sends a Tick to the core
  update_configuration();
}

Replica::PendingWork& Replica::pending_work() {
  if (pending_work_ == nullptr) {
    pending_work_ = std::make_unique<PendingWork>();
  }
  return *pending_work_;
}

// Waits until this member has applied the entry. After a change of leaders, this member may apply
// the entry before it learns the position. The result of the command is then lost.
void Replica::await(LogPosition position, Completion completion) {
  if (end_reason_ != nullptr) {
    completion.callback(unknown(*end_reason_, position), nullptr);
    return;
  }
  if (position.index <= delivered_ || core_.poisoned()) {
    completion.callback(
        unknown("this member may have applied the entry before it learned its position", position),
        nullptr);
    return;
  }
  pending_work().proposals.wait(position, completion.deadline, std::move(completion.callback));
}

void Replica::turn(DriverTurn& turn) {
  const bool due = wake_at_ <= turn.now;
  pending_work();
  turn.output.clear();
  turn.encoded.clear();
  turn.event_queues.each(std::exchange(events_, {}),
                         [&](ReplicaEvent& pending) { step(pending, turn); });
  if (due) {
    ReplicaEvent tick{Tick{}};
    step(tick, turn);
  }
  const BasicStatus at = core_.raft().basic_status();
  pending_work_->ready = std::min(at.committed, at.stable);
  pending_work_->proposals.expire(turn.now, pending_work_->ready,
                                  !at.joint && at.configuration_index <= pending_work_->ready);
  expire_reads(turn);
  hand_over_if_stalled(at, turn);
  if (has_learners_to_promote_) {
    promote_learners(turn);
  }
  if (handover_ != nullptr) {
    prefer_better_leader(turn);
  }
  if (command_timer_ != nullptr) {
    expire_command_timer(turn);
  }
  const OutputMark mark{turn.output};
  core_.collect(turn.now, turn.output);
  if (traced_) {
    observer_->on_step(id_, turn.now, at, core_.raft().basic_status(), nullptr,
                       mark.additions(turn.output, turn.output));
  }
  carry_out(turn);
  if (core_.poisoned() &&
      !(pending_work_->proposals.empty() && pending_work_->ready_reads.empty())) {
    abandon("a bug has stopped this replica");
  }
  if (end_reason_ != nullptr && !pending_work_->ready_reads.empty()) {
    abandon(*end_reason_);  // reads that arrived just before the replica stopped
  }
  if (wake_at() == kNever && pending_work_->empty()) {
    pending_work_.reset();  // saves memory, because most groups are idle
  }
}

// Gives a request an id. The core's answer contains the same id.
RequestId Replica::assign_request_id(Event& event) {
  const RequestId id{++requests_};
  std::visit(
      [id](auto& e) {
        if constexpr (requires { e.id = id; }) {
          e.id = id;
        }
      },
      event);
  return id;
}

void Replica::step(ReplicaEvent& pending, DriverTurn& turn) {
  if (const auto* persisted = std::get_if<Persisted>(&pending.event)) {
    on_write_durable(persisted->number, turn);
  }
  const auto* append = received_body<Append>(pending.event);
  if (append != nullptr && !pending.entries.empty()) {
    turn.encoded.set(append->entries, std::move(pending.entries));
  }
  const bool request = pending.completion.callback || pending.forwarded_by.peer != kNoNode;
  const RequestId id = request ? assign_request_id(pending.event) : RequestId{};
  if (end_reason_ != nullptr && needs_machine(pending.event)) {
    if (request) {
      turn.output.answers.push_back({id, Refused{Refusal::kShutDown, {}, *end_reason_}});
    }
    handle_answers(pending, id, turn);
    return;
  }
  if (pending.term != Term{}) {
    if (const BasicStatus at = raft().basic_status();
        at.role != Role::kLeader || at.term != pending.term) {
      const std::string why =
          "this node does not lead in term " + std::to_string(pending.term.value());
      turn.output.answers.push_back(
          {id, Refused{Refusal::kNotLeader, at.leader != at.id ? at.leader : kNoNode, why}});
      handle_answers(pending, id, turn);
      return;
    }
  }
  if (is_read_only_ && std::holds_alternative<Propose>(pending.event) &&
      raft().basic_status().role == Role::kLeader) {
    turn.output.answers.push_back({id, Refused{Refusal::kInvalid, {}, "the group is read-only"}});
    handle_answers(pending, id, turn);
    return;
  }
  if (pending.min_version > group_version_ && !raise_version(pending.min_version, id, turn)) {
    handle_answers(pending, id, turn);
    return;
  }
  if (pending.is_timed) {
    write_timestamp(std::get<Propose>(pending.event).payload, turn.wall_clock());
  }
  const bool is_change = std::holds_alternative<ChangeMembership>(pending.event);
  const bool is_heartbeat = received_body<Heartbeat>(pending.event) != nullptr;
  const Index leader_commit = append != nullptr ? append->commit : Index{};
  const Result<void> result = step_core(std::move(pending.event), turn);
  if (is_change) {
    is_read_only_ = members().is_read_only();  // already applies to the next command of this turn
  }
  if (!result && request) {
    turn.output.answers.push_back({id, Refused{Refusal::kInvalid, {}, result.error().message}});
  }
  const bool lost = !result && result.error().code == ErrorCode::kCorrupt;
  if (!result && !request && !lost) {
    log_note(observer_, id_, "dropped an invalid message",
             {{"error", result.error().message},
              {"advice", "check which program runs on its sender, and its version"}});
  }
  handle_answers(pending, id, turn);
  if (lost) {
    const std::string& evidence = result.error().message;
    fence(is_heartbeat ? explain_lost_entries(evidence) : explain_two_histories(evidence), turn);
  } else if (leader_commit > Index{} && raft().configuration_index() != role_checked_at_) {
    check_own_role(leader_commit, turn);
  }
}

// Appends a configuration with this version. Each member receives it before the command, so the
// command need not wait for its commit. Returns false if it has refused the command instead.
bool Replica::raise_version(std::uint32_t version, RequestId command, DriverTurn& turn) {
  if (raft().basic_status().role != Role::kLeader) {
    return true;  // the core refuses the command
  }
  auto& answers = turn.output.answers;
  auto target = versions_.raise(raft().configuration(), version);
  const auto raised = target ? step_core(ChangeMembership{command, *target}, turn) : target.error();
  if (!raised) {
    answers.push_back({command, Refused{Refusal::kNeedsUpgrade, {}, raised.error().message}});
    return false;
  }
  const auto answer = std::ranges::find(answers, command, &Answer::id);
  QUORATE_ASSERT(answer != answers.end());
  if (auto* refusal = std::get_if<Refused>(&answer->outcome)) {
    refusal->why = refusal->why == Refusal::kChangePending ? Refusal::kNotReady : refusal->why;
    return false;
  }
  answers.erase(answer);
  group_version_ = version;
  return true;
}

// Fences the replica if this node and the configuration disagree about whether it is a witness. The
// current append is then not acknowledged, so the leader does not promote this node. The check
// waits until the log has caught up, because an old configuration may contain a corrected mistake.
void Replica::check_own_role(Index leader_commit, DriverTurn& turn) {
  const BasicStatus at = raft().basic_status();
  if (at.stopped || at.committed < leader_commit || at.last.term != at.term) {
    return;
  }
  role_checked_at_ = at.configuration_index;
  const Members members = this->members();
  const Location* self = members.find(at.id);
  if (self != nullptr && self->is_witness != is_witness_) {
    const std::string mistake = is_witness_
                                    ? "this node is a witness, but was added as an ordinary member"
                                    : "this node is no witness, but was added as one";
    fence(mistake + ". The replica has stopped. Remove this node from the group, add it again " +
              (is_witness_ ? "with" : "without") + " Member::witness (--witness), and restart it",
          turn);
  }
}

Result<void> Replica::step_core(Event&& event, DriverTurn& turn) {
  if (const auto* received = std::get_if<Received>(&event)) {
    report_if_vote_or_rejection(observer_, id_, received->message);
  }
  if (!traced_) {
    return core_.step(turn.now, std::move(event), turn.output);
  }
  const BasicStatus before = core_.raft().basic_status();
  const Event copy = event;
  const OutputMark mark{turn.output};
  auto result = core_.step(turn.now, std::move(event), turn.output);
  Output added = mark.additions(turn.output, {});
  added.answers = turn.output.answers;  // handle_answers() has removed all earlier ones
  observer_->on_step(id_, turn.now, before, core_.raft().basic_status(), &copy, added);
  return result;
}

// Stops the replica because of a problem that only an operator can solve (rule 13). The stop is not
// recorded on disk. If the problem still exists after a restart, the leader's messages reveal it
// again.
void Replica::fence(const std::string& why, DriverTurn& turn) {
  is_fenced_ = true;
  report_event(observer_, NodeEvent::Kind::kFenced, id_, "the replica has stopped",
               {{"error", why}});
  ReplicaEvent stop{Stop{}};
  step(stop, turn);
  end(why);
}

// Passes the answers of the core to the callbacks. If the core has not answered the request
// `pending` yet, keeps its callback.
void Replica::handle_answers(ReplicaEvent& pending, RequestId current, DriverTurn& turn) {
  bool answered = false;
  for (Answer& answer : turn.output.answers) {
    if (answer.id == current && pending.forwarded_by.peer != kNoNode) {
      answered = true;
      respond(answer, pending.forwarded_by, turn);
    } else if (answer.id == current) {
      answered = true;
      handle_answer(answer, pending.completion, turn);
    } else if (const auto open = pending_work_->open.find(answer.id);
               open != pending_work_->open.end()) {
      handle_answer(answer, open->second, turn);
      pending_work_->open.erase(open);
    }
  }
  turn.output.answers.clear();
  if (current != RequestId{} && !answered) {
    pending_work_->open.emplace(current, std::move(pending.completion));
  }
}

void Replica::handle_answer(Answer& answer, Completion& completion, DriverTurn& turn) {
  const ResultCallback& callback = completion.callback;
  if (const auto* appended = std::get_if<Appended>(&answer.outcome)) {
    pending_work_->proposals.wait(appended->position, completion.deadline,
                                  std::move(completion.callback));
  } else if (const auto* ready = std::get_if<ReadReady>(&answer.outcome)) {
    serve_read(std::move(completion), ready->index, turn);
  } else if (auto* refusal = std::get_if<Refused>(&answer.outcome)) {
    if (end_reason_ != nullptr && refusal->why == Refusal::kShutDown) {
      refusal->detail = *end_reason_;
      refusal->leader = kNoNode;  // a stopped replica does not know the current leader
    }
    callback(refused(*refusal), nullptr);
  } else if (std::holds_alternative<TransferUnconfirmed>(answer.outcome)) {
    callback(unknown("the other member was asked to take over, but has not confirmed it yet"),
             nullptr);
  } else {
    callback(done_at({}), nullptr);  // leadership was transferred
  }
}

void Replica::respond(const Answer& answer, ForwardedBy by, DriverTurn& turn) {
  const auto* appended = std::get_if<Appended>(&answer.outcome);
  turn.responses.push_back({by.peer, by.number,
                            appended != nullptr ? done_at(appended->position)
                                                : refused(std::get<Refused>(answer.outcome)),
                            turn.now + kResponseLifetime});
}

void Replica::serve_read(Completion completion, Index index, DriverTurn& turn) {
  if (index > delivered_) {
    pending_work_->ready_reads.emplace(index, std::move(completion));
    return;
  }
  turn.applier.push_back({id_, RunQuery{std::move(completion.callback)}});
}

void Replica::serve_ready_reads(DriverTurn& turn) {
  auto& ready = pending_work_->ready_reads;
  while (!ready.empty() && ready.begin()->first <= delivered_) {
    auto node = ready.extract(ready.begin());
    serve_read(std::move(node.mapped()), node.key(), turn);
  }
}

// Refuses the reads that wait for entries which did not arrive in time, for example because the
// leader has failed.
void Replica::expire_reads(DriverTurn& turn) {
  while (pending_work_->reads_until() <= turn.now) {
    auto node = pending_work_->ready_reads.extract(pending_work_->next_read());
    const std::string why = "entry " + std::to_string(node.key().value()) +
                            ", which the read must include, did not arrive in time";
    node.mapped().callback(refused(Refusal::kTimedOut, why), nullptr);
  }
}

void Replica::carry_out(DriverTurn& turn) {
  Output& output = turn.output;
  ReplicaEvent no_request{Tick{}};
  handle_answers(no_request, RequestId{}, turn);
  for (DeferredMessage& deferred : output.send_after_persist) {
    pending_work_->deferred.push_back(std::move(deferred));
  }
  send_durable(turn);
  while (pending_work_->deferred.size() > kMaxDeferredMessages) {
    pending_work_->deferred.pop_front();  // any message may be lost, and newer ones are more useful
  }
  for (Message& message : output.send_now) {
    send(message, turn);
  }
  persist(turn);  // after the messages, because the write reuses their encoded entries
  deliver(turn);
  if (std::ranges::count(output.state_changes, StateChange::kRemoved) > 0) {
    pending_work_->proposals.on_removed();
  }
  for (const LoadEntries& read : output.entries_to_load) {
    turn.reader.push_back({id_, ReadEntries{read}});
  }
  // After a truncation, another configuration can have the index of the previous one.
  if (core_.raft().configuration_index() != configuration_index_ ||
      std::ranges::count(output.state_changes, StateChange::kTruncated) > 0) {
    const Index before = configuration_index_;
    update_configuration();
    if (configuration_index_ != before) {
      report_event(observer_, NodeEvent::Kind::kMembers, id_, "the members have changed",
                   {{"configuration", describe(raft().configuration())}});
    }
  }
  wake_at_ = std::min(output.wake_at, next_leader_duty());
  notify_observer(turn);
}

// Returns when the leader needs its next turn to promote a learner, transfer the leadership or fire
// a timer. This applies even if the group is quiescent.
Instant Replica::next_leader_duty() const {
  if (!has_learners_to_promote_ && handover_ == nullptr && command_timer_ == nullptr) {
    return kNever;
  }
  const BasicStatus at = raft().basic_status();
  if (at.role != Role::kLeader || at.stopped) {
    return kNever;
  }
  return std::min({has_learners_to_promote_ && may_promote() ? next_promotion_ : kNever,
                   // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it misses this check
                   handover_ != nullptr ? handover_->next : kNever,
                   command_timer_ != nullptr ? command_timer_->wake_at() : kNever});
}

void Replica::set_command_timer(std::optional<Timestamp> due) {
  if (!due) {
    command_timer_.reset();
    return;
  }
  if (command_timer_ == nullptr) {
    command_timer_ = std::make_unique<CommandTimer>();
  }
  command_timer_->set(*due);
}

void Replica::expire_command_timer(DriverTurn& turn) {
  const BasicStatus at = raft().basic_status();
  if (at.role == Role::kLeader && command_timer_->expire(turn.now, turn.wall_clock(), at.term)) {
    ReplicaEvent request{Propose{{}, Bytes::copy_of(kTimeOnlyCommand)},
                         {[](const Outcome&, StateMachine*) {}, turn.now + kResponseLifetime}};
    request.is_timed = true;
    step(request, turn);
  }
}

NodeId Replica::best_successor(const raft::SuccessorConditions& conditions) const {
  const Members members = this->members();
  std::vector<raft::PossibleSuccessor> peers;
  for (const PeerStatus& peer : raft().status().peers) {
    const Location* member = members.find(peer.id);
    peers.push_back({.id = peer.id,
                     .is_voter = peer.voter,
                     .is_witness = member != nullptr && member->is_witness,
                     .is_responsive = peer.pace == ProgressState::kReplicate,
                     .priority = member != nullptr ? member->priority : 0,
                     .match = peer.match});
  }
  return raft::choose_successor(peers, conditions);
}

// Transfers the leadership to the voter with the highest priority that has caught up, if its
// priority is higher than this member's. A new leader waits first, because the previous leader may
// have transferred the leadership in order to stop.
void Replica::prefer_better_leader(DriverTurn& turn) {
  const BasicStatus at = raft().basic_status();
  if (at.role == Role::kLeader && at.term != handover_->term) {
    *handover_ = {at.term, turn.now + kFirstHandoverPause, kFirstHandoverPause, at.committed};
  }
  if (at.role != Role::kLeader || turn.now < handover_->next) {
    return;
  }
  // If the leader has appended an entry in this term, it waits until such an entry is committed. On
  // slow links, leaders could otherwise replace each other for ever without committing anything.
  if (at.last.term == at.term && raft().term_at(at.committed) != at.term) {
    handover_->next = turn.now + kFirstHandoverPause;
    return;
  }
  const Members members = this->members();
  const Location* self = members.find(at.id);
  if (self == nullptr) {
    return;  // the leader is removing itself, and update_configuration() will reset handover_
  }
  const Location* best =
      members.find(best_successor({.must_be_responsive = true, .min_match = handover_->committed}));
  handover_->committed = at.committed;
  handover_->next = turn.now + kFirstHandoverPause;
  if (best != nullptr && best->priority > self->priority) {
    handover_->pause = std::min(2 * handover_->pause, kMaxHandoverPause);
    handover_->next = turn.now + handover_->pause;
    ReplicaEvent request{TransferLeadership{{}, best->id},
                         {[](const Outcome&, StateMachine*) {}, kNever}};
    step(request, turn);
  }
}

// Reports a stalled state machine. A leader also transfers its leadership, because its heartbeats
// would otherwise keep the clients at a member that cannot answer them.
void Replica::hand_over_if_stalled(const BasicStatus& at, DriverTurn& turn) {
  using Stall = ApplyStallDetector::Stall;
  const bool should_apply = pause_ == nullptr && end_reason_ == nullptr && !at.stopped;
  const Stall stall = pending_work_->stall_detector.check(should_apply ? at.committed : at.applied,
                                                          at.applied, turn.now);
  if (stall == Stall::kNone) {
    return;
  }
  if (stall == Stall::kNew) {
    const std::string advice =
        "unless it restores a large snapshot, check whether its disk hangs, or its thread is "
        "blocked";
    report_event(observer_, {.message = "the state machine has applied nothing for a while",
                             .fields = {{"applied", at.applied.value()}, {"advice", advice}},
                             .group = id_,
                             .topic = RuntimeEvent::Topic::kStall});
  }
  if (const NodeId successor = best_successor({.must_be_responsive = true}); successor != kNoNode) {
    ReplicaEvent request{TransferLeadership{{}, successor},
                         {[](const Outcome&, StateMachine*) {}, kNever}};
    step(request, turn);
  }
}

void Replica::persist(DriverTurn& turn) {
  Persist& wanted = turn.output.persist;
  if (wanted.number == WriteNumber{}) {
    return;
  }
  if (wanted.taken_snapshot) {  // older snapshots are deleted when the write is durable
    pending_work_->snapshot_writes.push_back({wanted.number, wanted.taken_snapshot->last});
  }
  const std::size_t usual = wanted.entries.size();
  Bytes entries = turn.encoded.find(wanted.entries);
  turn.writes.push_back({std::exchange(wanted, Persist{}), id_, std::move(entries)});
  wanted.entries.reserve(usual);
}

// Sends the messages that have waited for a write which is durable now. All other messages of the
// turn are sent after them.
void Replica::send_durable(DriverTurn& turn) {
  auto& deferred = pending_work_->deferred;
  while (!deferred.empty() && deferred.front().after <= durable_) {
    send(deferred.front().message, turn);
    deferred.pop_front();
  }
}

void Replica::on_write_durable(WriteNumber number, DriverTurn& turn) {
  durable_ = std::max(durable_, number);
  auto& snapshots = pending_work_->snapshot_writes;
  while (!snapshots.empty() && snapshots.front().number <= durable_) {
    SnapshotterTask& task = turn.snapshots.emplace_back();
    task.group = id_;
    task.what.emplace<DeleteOlderSnapshots>(snapshots.front().last);
    snapshots.erase(snapshots.begin());
  }
}

void Replica::send(Message& message, DriverTurn& turn) {
  report_if_vote_or_rejection(observer_, id_, message);
  if (std::holds_alternative<InstallSnapshot>(message.body)) {
    turn.reader.push_back({id_, OfferSnapshot{std::move(message)}});
    return;
  }
  const auto* append = std::get_if<Append>(&message.body);
  turn.outbox.add(id_, message, append != nullptr ? turn.encoded.encode(append->entries) : Bytes{});
  turn.output.give_back(std::move(message));
}

void Replica::request_snapshot(Index reaching, Done done, DriverTurn& turn) const {
  const Index index = raft().basic_status().snapshot;
  const LogPosition newest{index, raft().term_at(index).value_or(Term{})};
  turn.applier.push_back({id_, TakeSnapshot{newest, std::move(done), reaching}});
}

void Replica::set_paused(bool paused) {
  if (paused && pause_ == nullptr) {
    pause_ = std::make_unique<Pause>();
  }
  if (pause_ != nullptr) {
    pause_->has_ended = !paused;
  }
}

// During a pause, moves the committed entries and any received snapshot from `output` to `pause_`,
// and returns true. Once the pause has ended, moves all held-back work to `output`, and returns
// false.
bool Replica::hold_back(Output& output) {
  if (output.restore_snapshot) {
    pause_->snapshot = std::exchange(output.restore_snapshot, std::nullopt);
    pause_->entries.clear();
  }
  pause_->entries.insert(pause_->entries.end(), output.committed.begin(), output.committed.end());
  output.committed.clear();
  if (!pause_->has_ended) {
    return true;
  }
  output.restore_snapshot = std::move(pause_->snapshot);
  output.committed = std::move(pause_->entries);
  pause_.reset();
  return false;
}

void Replica::deliver(DriverTurn& turn) {
  Output& output = turn.output;
  if (pause_ != nullptr && hold_back(output)) {
    return;
  }
  if (output.restore_snapshot) {
    delivered_ = output.restore_snapshot->last.index;
    pending_work_->proposals.on_snapshot(delivered_);
    turn.applier.push_back({id_, RestoreSnapshot{std::move(*output.restore_snapshot)}});
  }
  if (has_new_skips_ && configuration_index_ <= pending_work_->ready) {
    has_new_skips_ = false;
    turn.applier.push_back({id_, SkipCommands{members().skipped_commands()}});
  }
  if (!output.committed.empty()) {
    QUORATE_ASSERT(output.committed.front().index == delivered_.next());
    ApplyBatch batch;
    pending_work_->proposals.take_applied(output.committed, batch.due);
    delivered_ = output.committed.back().index;
    batch.entries = std::exchange(output.committed, {});
    output.committed.reserve(batch.entries.size());
    turn.applier.push_back({id_, std::move(batch)});
  }
  serve_ready_reads(turn);
}

bool Replica::may_promote() const {
  const BasicStatus at = core_.raft().basic_status();
  return !core_.raft().configuration().joint() && at.role == Role::kLeader && !at.stopped;
}

// Promotes the learners that have caught up and shall become voters. A learner has caught up if it
// receives, within a round, all entries that were committed when the round began (dissertation
// 4.2.1). While clients write, a distant learner never has all entries that are committed now. If
// the core refuses the change, the leader tries again later.
void Replica::promote_learners(DriverTurn& turn) {
  if (turn.now < next_promotion_ || !may_promote()) {
    return;
  }
  next_promotion_ = turn.now + kPromotionCheckInterval;
  const Status status = core_.raft().status();
  if (core_.raft().term_at(status.at.committed) != status.at.term) {
    return;  // a new leader does not know the commit index yet
  }
  if (round_began_ + kRound <= turn.now) {
    round_began_ = turn.now;
    round_target_ = status.at.committed;
  }
  const Members members = this->members();
  const Configuration& now = core_.raft().configuration();
  Configuration target = now;
  for (const PeerStatus& peer : status.peers) {
    const Location* member = members.find(peer.id);
    const bool wanted = member != nullptr && member->promote && !peer.voter &&
                        (member->is_witness || versions_.of(peer.id) >= group_version_);
    // The learner must also have accepted its role in the configuration (see check_own_role).
    const bool knows_role = peer.match >= status.at.configuration_index;
    if (wanted && knows_role && peer.pace == ProgressState::kReplicate &&
        peer.match >= round_target_) {
      std::erase(target.learners, peer.id);
      target.voters.push_back(peer.id);
    }
  }
  if (target.voters.size() == now.voters.size()) {
    return;
  }
  std::ranges::sort(target.voters);
  next_promotion_ = turn.now + kBetweenPromotions;
  ReplicaEvent request{ChangeMembership{{}, std::move(target)},
                       {[](const Outcome&, StateMachine*) {}, next_promotion_}};
  step(request, turn);
}

// Decodes the members in each call. Calls are rare, and a copy would need memory in every group.
Members Replica::members() const {
  auto members = Members::decode(core_.raft().configuration().context);
  return members ? std::move(*members) : Members{};
}

void Replica::update_configuration() {
  configuration_index_ = core_.raft().configuration_index();
  const auto members = Members::decode(core_.raft().configuration().context);
  if (!members) {
    log_note(observer_, id_, "the configuration has no valid addresses",
             {{"error", members.error().message}});
  }
  has_new_skips_ = members && !members->skipped_commands().empty();
  group_version_ = members ? members->version() : 0;
  is_read_only_ = members && members->is_read_only();
  has_learners_to_promote_ =
      std::ranges::any_of(core_.raft().configuration().learners, [&](NodeId id) {
        const Location* member = members ? members->find(id) : nullptr;
        return member != nullptr && member->promote;
      });
  const Location* self = members ? members->find(raft().basic_status().id) : nullptr;
  const bool has_better_leader =
      self != nullptr && std::ranges::any_of(members->all(), [self](const Location& other) {
        return other.priority > self->priority;
      });
  handover_ = has_better_leader ? std::make_unique<Handover>() : nullptr;
  core_.set_witnesses(members ? members->witnesses() : std::vector<NodeId>{});
  if (observer_ != nullptr) {
    observer_->on_configuration(id_, core_.raft().configuration());
  }
}

void Replica::notify_observer(DriverTurn& turn) {
  const BasicStatus at = core_.raft().basic_status();
  leader_ = is_fenced_ ? kNoNode : at.leader;
  if (observer_ == nullptr) {
    return;
  }
  for (const StateChange what : turn.output.state_changes) {
    observer_->on_state_change(id_, at, what);
  }
  // Compares terms, because a leader that was restarted and elected again is a new leader.
  const Term led_in = leader_ == kNoNode ? Term{} : at.term;
  if (std::exchange(reported_leader_term_, led_in) != led_in) {
    observer_->on_leader_change(id_, leader_, at.term);
  }
  if (at.role == Role::kLeader && ready_term_ != at.term && raft().term_at(at.applied) == at.term) {
    ready_term_ = at.term;
    observer_->on_leader_ready(id_, at.term);
  }
  if (committed_ != at.committed || applied_ != at.applied) {
    committed_ = at.committed;
    applied_ = at.applied;
    observer_->on_progress(id_, committed_, applied_);
  }
}

std::size_t Replica::waiting() const {
  return pending_work_ == nullptr ? 0 : pending_work_->proposals.size();
}

std::size_t Replica::reads_waiting() const {
  return pending_work_ == nullptr ? 0 : pending_work_->ready_reads.size();
}

Instant Replica::wake_at() const {
  return pending_work_ == nullptr
             ? wake_at_
             : std::min({wake_at_, pending_work_->proposals.deadline(),
                         pending_work_->reads_until(), pending_work_->stall_detector.next_check()});
}

void Replica::end(const std::string& why, CommandId failed_command) {
  end_reason_ = std::make_unique<const std::string>(why);
  failed_command_ = failed_command;
  abandon(why);
}

void Replica::resume() {
  if (!is_fenced_) {
    end_reason_.reset();
  }
  failed_command_ = {};
}

void Replica::abandon(const std::string& why) {
  if (pending_work_ == nullptr) {
    return;
  }
  pending_work_->proposals.abandon(why);
  for (const auto& [id, open] : pending_work_->open) {
    open.callback(unknown(why), nullptr);
  }
  pending_work_->open.clear();
  for (const auto& [index, read] : pending_work_->ready_reads) {
    read.callback(unknown(why), nullptr);
  }
  pending_work_->ready_reads.clear();
}

}  // namespace quorate
