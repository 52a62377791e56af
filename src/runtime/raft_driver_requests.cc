// The part of the Raft driver that carries out requests of callers on this node and of other
// members.
#include <algorithm>
#include <utility>

#include "raft/text_of.h"
#include "runtime/applier.h"
#include "runtime/raft_driver.h"

namespace quorate {
namespace {

// How often a request is repeated while there is no leader. A new leader receives it immediately.
constexpr Duration kBetweenRepeats = std::chrono::milliseconds{25};
// The maximum number of requests that are repeated in one turn, and the pause before the next ones.
// Otherwise thousands of them would delay an election, or be too many for the connection to the new
// leader.
constexpr std::size_t kRepeatsPerTurn = 1000;
constexpr Duration kBetweenTurns = std::chrono::milliseconds{1};

// Returns whether this node repeats a refused request. All other refusals go to the caller.
bool is_temporary(const Outcome& outcome) {
  return outcome.fate == Fate::kRefused &&
         (outcome.why == Refusal::kNotLeader || outcome.why == Refusal::kTransferring ||
          outcome.why == Refusal::kNotReady || outcome.why == Refusal::kTimedOut);
}

// Returns whether this node repeats a request that another member has refused, because another
// leader may accept it. A refusal as busy or invalid goes to the caller.
bool is_temporary_there(const Outcome& outcome) {
  return outcome.fate == Fate::kRefused && outcome.why != Refusal::kBusy &&
         outcome.why != Refusal::kInvalid;
}

bool is_command(const PeerRequest& request) {
  return request.kind == kAppendCommand || request.kind == kAppendTimedCommand;
}

Outcome no_leader() {
  return refused(Refusal::kNotLeader, "no leader has accepted the request in time");
}

}  // namespace

// ---- Proposals and reads

// Returns the refusal if this node cannot accept any request of the group now.
std::optional<Outcome> RaftDriver::rejection_for(GroupId group) const {
  if (stopping_) {
    return refused(Refusal::kShutDown, "the node is stopping");
  }
  return groups_.contains(group) ? std::nullopt : std::optional{missing_group(group)};
}

// Returns the refusal if this node cannot carry out a write of a caller on this node. While its
// disk is full, the node could not apply the write.
std::optional<Outcome> RaftDriver::write_rejection_for(GroupId group) const {
  auto rejection = rejection_for(group);
  const bool is_full = disk_.state == DiskStatus::DiskState::kFull;
  return rejection || !is_full ? rejection : refused(Refusal::kBusy, disk_.why);
}

Outcome RaftDriver::missing_group(GroupId group) const {
  if (repairs_.fenced(group)) {
    return refused(Refusal::kNotReady, describe(group) + ": " + repairs_.describe(group));
  }
  if (restarting_.contains(group)) {
    return refused(Refusal::kNotReady, describe(group) + " is starting");
  }
  return refused(Refusal::kInvalid, describe(group) + " is not on this node");
}

// Returns a refusal if this node must not try or retry the proposal or read, and otherwise nullopt.
template <class Ask>
std::optional<Outcome> RaftDriver::final_rejection_for(const Ask& ask) {
  if (ask.route == RequestRoute::kThroughLeader && ask.deadline <= now_) {
    return no_leader();
  }
  if (ask.conditions.cancel.stop_requested()) {
    return refused(Refusal::kTimedOut, "the request was cancelled");
  }
  if (is_witness_) {
    const Replica* group = find(ask.group);
    return refused(Refusal::kNotLeader, "this node is a witness, and has no state machine",
                   group != nullptr ? group->leader() : kNoNode);
  }
  return std::nullopt;
}

void RaftDriver::on_propose(ProposeTask& ask) {
  if (auto refusal = final_rejection_for(ask)) {
    return end(std::move(ask.callback), std::move(*refusal));
  }
  if (auto refusal = write_rejection_for(ask.group)) {
    return retry(std::move(ask), std::move(*refusal));
  }
  Replica& group = *find(ask.group);
  if (group.waiting() >= limits_.max_requests) {
    return end(std::move(ask.callback),
               refused(Refusal::kBusy, "too many commands wait to be committed and executed"));
  }
  Event event = Propose{{}, ask.payload};
  add_request(group, std::move(event), std::move(ask));
}

void RaftDriver::on_read(ReadTask& ask) {
  if (auto refusal = final_rejection_for(ask)) {
    return end(std::move(ask.callback), std::move(*refusal));
  }
  if (auto refusal = rejection_for(ask.group)) {
    return retry(std::move(ask), std::move(*refusal));
  }
  Replica& group = *find(ask.group);
  if (const std::string* why = group.fence_reason()) {
    return end(std::move(ask.callback), refused(Refusal::kShutDown, *why));
  }
  if (actors_.machine->waiting() + turn_.machine.size() >= limits_.max_requests) {
    return end(std::move(ask.callback),
               refused(Refusal::kBusy, "too many reads wait for the state machines"));
  }
  const bool is_local = ask.kind == ReadKind::kLocal;
  if (is_local && ask.conditions.min_index == Index{}) {
    turn_.machine.push_back({ask.group, RunQuery{std::move(ask.callback)}});
    return;
  }
  if (group.reads_waiting() >= limits_.max_requests) {
    return end(std::move(ask.callback),
               refused(Refusal::kBusy, "too many reads wait for earlier entries"));
  }
  if (is_local) {
    group.read_after(ask.conditions.min_index, {std::move(ask.callback), ask.deadline}, turn_);
    return schedule(group);
  }
  Event event = Read{{}, ask.kind};
  add_request(group, std::move(event), std::move(ask));
}

// Passes the event of a proposal or a read to the replica.
template <class Ask>
void RaftDriver::add_request(Replica& group, Event&& event, Ask&& ask) {
  ReplicaEvent request{.event = std::move(event),
                       .completion = {{}, ask.deadline},
                       .term = ask.conditions.term,
                       .is_timed = ask.conditions.is_timed};
  request.completion.callback = ask.route == RequestRoute::kThroughLeader
                                    ? retry_callback(std::forward<Ask>(ask))
                                    : std::move(ask.callback);
  group.add_request(std::move(request));
  schedule(group);
}

// Returns a callback that retries the request if this member's core refuses it temporarily. The
// core reports refusals on the event loop, so retry() always runs there.
template <class Ask>
ResultCallback RaftDriver::retry_callback(Ask ask) {
  return [this, ask = std::move(ask)](Outcome outcome, StateMachine* machine) mutable {
    is_temporary(outcome) ? retry(std::move(ask), std::move(outcome))
                          : ask.callback(std::move(outcome), machine);
  };
}

// Returns whether to retry a refused request. If this node was removed from the group, returns
// false and changes `refusal` to say so.
bool RaftDriver::may_retry(GroupId group, RequestRoute route, Outcome& refusal) {
  if (route == RequestRoute::kThisMember || !is_temporary(refusal)) {
    return false;
  }
  if (const Replica* own = find(group); own != nullptr && own->raft().basic_status().removed) {
    refusal = refused(Refusal::kNotLeader,
                      "this node was removed from " + describe(group) + "; ask another node");
    return false;
  }
  return waiting_requests_.size() < limits_.max_requests;
}

void RaftDriver::retry(ProposeTask ask, Outcome refusal) {
  if (!may_retry(ask.group, ask.route, refusal)) {
    end(std::move(ask.callback), std::move(refusal));
  } else if (refusal.leader != kNoNode && refusal.leader != self_) {
    forward(refusal.leader, std::move(ask));
  } else {
    retry_later(std::move(ask));
  }
}

void RaftDriver::retry(ReadTask ask, Outcome refusal) {
  may_retry(ask.group, ask.route, refusal) ? retry_later(std::move(ask))
                                           : end(std::move(ask.callback), std::move(refusal));
}

// Sends a command to the leader. Sends it again only if it certainly was not appended.
void RaftDriver::forward(NodeId leader, ProposeTask ask) {
  PeerRequest request{0, ask.conditions.is_timed ? kAppendTimedCommand : kAppendCommand, ask.group,
                      ask.payload};
  const Instant deadline = ask.deadline;
  queued_command_bytes_ += ask.payload.size();
  send_request(leader, std::move(request), deadline, false,
               [this, ask = std::move(ask)](const Outcome& outcome) mutable {
                 queued_command_bytes_ -= ask.payload.size();
                 if (is_temporary_there(outcome)) {
                   return retry_later(std::move(ask));
                 }
                 Replica* group = find(ask.group);
                 if (!outcome.done() || group == nullptr) {
                   return end(
                       std::move(ask.callback),
                       outcome.done() ? unknown("the group is no longer on this node") : outcome);
                 }
                 group->await(outcome.position, {std::move(ask.callback), ask.deadline});
                 schedule(*group);
                 actor_->wake();
               });
}

// Calls the callback of a request, but not within the call that has made the request.
void RaftDriver::end(ResultCallback callback, Outcome outcome) {
  if (in_turn_) {
    return callback(std::move(outcome), nullptr);
  }
  post(CallFunction{[callback = std::move(callback), outcome = std::move(outcome)] {
    callback(outcome, nullptr);
  }});
}

// ---- Requests that wait for a leader, and responses that wait for a connection

void RaftDriver::retry_later(DriverTask request) {
  if (waiting_requests_.empty()) {
    retry_at_ = now_ + kBetweenRepeats;
  }
  if (const auto* ask = std::get_if<ProposeTask>(&request)) {
    queued_command_bytes_ += ask->payload.size();
  }
  waiting_requests_.push_back(std::move(request));
  if (!in_turn_) {
    actor_->wake();
  }
}

void RaftDriver::retry_waiting() {
  std::vector<DriverTask> requests = std::exchange(waiting_requests_, {});
  const std::size_t count = std::min(requests.size(), kRepeatsPerTurn);
  const auto postponed = requests.begin() + static_cast<std::ptrdiff_t>(count);
  waiting_requests_.assign(std::make_move_iterator(postponed),
                           std::make_move_iterator(requests.end()));
  retry_at_ = now_ + (waiting_requests_.empty() ? kBetweenRepeats : kBetweenTurns);
  for (std::size_t i = 0; i < count; ++i) {
    run_task(requests[i]);
  }
}

// ---- Requests between members

void RaftDriver::on_peer_request(PeerRequestTask& ask) {
  if (stopping_) {
    return ask.done(refused(Refusal::kShutDown, "the node is stopping"));
  }
  if (ask.deadline <= now_) {
    return ask.done(no_leader());
  }
  const Replica* group = find(ask.group);
  const NodeId leader = group != nullptr ? group->leader() : kNoNode;
  const NodeId to = ask.member != kNoNode ? ask.member : leader;
  if (to == kNoNode) {
    return retry_later(std::move(ask));
  }
  PeerRequest request{0, ask.kind, ask.group, ask.body};
  const Instant deadline = ask.deadline;
  const bool repeatable = ask.repeatable;
  send_request(to, std::move(request), deadline, repeatable,
               [this, ask = std::move(ask)](Outcome outcome) mutable {
                 const bool repeats = ask.member == kNoNode && is_temporary_there(outcome);
                 repeats ? retry_later(std::move(ask)) : ask.done(std::move(outcome));
               });
}

// Commands use the channel of the log. All other requests are small, and must not wait behind
// entries for a member that is catching up.
void RaftDriver::send_request(NodeId to, PeerRequest request, Instant deadline, bool repeatable,
                              Done done) {
  request.number = sent_.add(to, request.group, deadline, repeatable, std::move(done));
  if (to == self_) {
    return on_peer_request(self_, request);
  }
  const Bytes body = encode(request);
  const bool is_urgent = !is_command(request);
  if (!(is_urgent && send_(to, Channel::kControl, body)) && !send_(to, Channel::kLog, body)) {
    sent_.end(to, request.number,
              refused(Refusal::kNotReady, raft::text_of(to) + " is not connected"));
  }
}

void RaftDriver::on_peer_request(NodeId from, PeerRequest& request) {
  const auto respond = [this, from, number = request.number](Outcome outcome) {
    post(PeerResponseTask{from, number, std::move(outcome), env_.now() + kResponseLifetime});
  };
  if (is_command(request)) {
    // A leader with a full disk appends the command, too, because the other members can commit it.
    if (auto refusal = rejection_for(request.group)) {
      return respond(std::move(*refusal));
    }
    Replica& group = *find(request.group);
    group.add_request({.event = Propose{{}, std::move(request.body), from},
                       .forwarded_by = {from, request.number},
                       .is_timed = request.kind == kAppendTimedCommand});
    return schedule(group);
  }
  const auto handler = handlers_.find(request.kind);
  handler != handlers_.end()
      ? handler->second(from, request.body, respond)
      : respond(refused(Refusal::kNotReady, "this member does not handle such requests yet"));
}

void RaftDriver::on_peer_response(NodeId from, PeerResponse& response) {
  sent_.end(from, response.number, std::move(response.outcome));
}

void RaftDriver::on_peer_response(PeerResponseTask& response) {
  const bool is_sent =
      respond_on(Channel::kControl, response) || respond_on(Channel::kLog, response);
  if (!is_sent && !stopping_ && now_ < response.deadline) {
    retry_later(std::move(response));
  }
}

bool RaftDriver::respond_on(Channel channel, const PeerResponseTask& response) {
  if (response.to == self_) {
    sent_.end(self_, response.number, response.outcome);
    return true;
  }
  return send_(response.to, channel, encode(PeerResponse{response.number, response.outcome}));
}

// ---- Other requests

void RaftDriver::on_change_membership(ChangeMembershipTask& ask) {
  if (const auto rejection = write_rejection_for(ask.group)) {
    return ask.done(*rejection);
  }
  Replica& group = *find(ask.group);
  auto target = ask.revise(group.raft().configuration());
  if (!target) {
    return ask.done(refused(Refusal::kInvalid, target.error().message));
  }
  group.add_request({.event = ChangeMembership{{}, std::move(target.value())},
                     .completion = {without_machine(std::move(ask.done)), ask.deadline},
                     .term = ask.term});
  schedule(group);
}

void RaftDriver::on_transfer_leadership(TransferLeadershipTask& ask) {
  if (const auto rejection = rejection_for(ask.group)) {
    return ask.done(*rejection);
  }
  Replica& group = *find(ask.group);
  if (ask.target == kNoNode && group.leader() == self_) {
    ask.target = group.best_successor({.must_be_responsive = true});
    if (ask.target == kNoNode) {
      ask.done(refused(Refusal::kNotReady, "no other member can lead now"));
      return;
    }
  }
  group.add_request({.event = TransferLeadership{{}, ask.target},
                     .completion = {without_machine(std::move(ask.done)), kNever},
                     .term = ask.term});
  schedule(group);
}

// Appends a configuration that lists the skipped command. Refuses to skip any other command than
// the one at which the leader's state machine has failed, because other members may have executed
// it.
void RaftDriver::on_skip_command(SkipCommandTask& ask) {
  if (const auto rejection = rejection_for(ask.group)) {
    return ask.done(*rejection);
  }
  const Replica& group = *find(ask.group);
  if (group.leader() != self_) {
    return ask.done(refused(Refusal::kNotLeader, {}, group.leader()));
  }
  const LogPosition command = group.failed_command();
  if (ask.index == Index{} || ask.index != command.index) {
    return ask.done(
        refused(Refusal::kInvalid, "the state machine of the leader has not failed at entry " +
                                       std::to_string(ask.index.value())));
  }
  ChangeMembershipTask change{ask.group, {}, {}, ask.deadline};
  change.revise = [command](const Configuration& now) {
    return with_revised_members(now, [&](Members& members) { members.skip_command(command); });
  };
  change.done = [this, ask = std::move(ask)](const Outcome& outcome) {
    const bool again = outcome.fate == Fate::kRefused && now_ < ask.deadline &&
                       (outcome.why == Refusal::kTransferring || outcome.why == Refusal::kNotReady);
    again ? retry_later(ask) : ask.done(outcome);
  };
  on_change_membership(change);
}

void RaftDriver::on_status(StatusTask& ask) {
  Replica* group = find(ask.group);
  if (group == nullptr) {
    ask.done(Error{ErrorCode::kNotFound, missing_group(ask.group).detail});
    return;
  }
  ask.done(group->raft().status());
}

void RaftDriver::on_all_statuses(AllStatusesTask& ask) {
  std::vector<std::pair<GroupId, Status>> all;
  for (const Replica* group : replicas_) {
    all.emplace_back(group->id(), group->raft().status());
  }
  ask.done(std::move(all));
}

void RaftDriver::on_request_snapshot(RequestSnapshotTask& ask) {
  if (const auto rejection = write_rejection_for(ask.group)) {
    return ask.done(*rejection);
  }
  const Raft& raft = find(ask.group)->raft();
  const Index newest = raft.basic_status().snapshot;
  turn_.machine.push_back({ask.group, TakeSnapshot{{newest, raft.term_at(newest).value_or(Term{})},
                                                   std::move(ask.done),
                                                   ask.reaching}});
}

void RaftDriver::handle_kind(std::uint64_t kind, PeerRequests::RequestHandler handler) {
  handlers_[kind] = std::move(handler);
}

}  // namespace quorate
