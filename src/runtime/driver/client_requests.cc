#include "runtime/driver/client_requests.h"

#include <string>
#include <utility>

namespace quorate {
namespace {

// Returns whether this node repeats a refused request. All other refusals go to the caller.
bool is_temporary(const Outcome& outcome) {
  return outcome.fate == Fate::kRefused &&
         (outcome.why == Refusal::kNotLeader || outcome.why == Refusal::kTransferring ||
          outcome.why == Refusal::kNotReady || outcome.why == Refusal::kTimedOut);
}

}  // namespace

// Returns a refusal if this node must not try or retry the proposal or read, and otherwise nullopt.
template <class Task>
std::optional<Outcome> ClientRequests::final_rejection_for(const Task& task) {
  if (task.route == RequestRoute::kThroughLeader && task.deadline <= turn_.now) {
    return no_leader();
  }
  if (task.conditions.cancel.stop_requested()) {
    return refused(Refusal::kTimedOut, "the request was cancelled");
  }
  if (context_.is_witness) {
    const Replica* replica = groups_.find(task.group);
    return refused(Refusal::kNotLeader, "this node is a witness, and has no state machine",
                   replica != nullptr ? replica->leader() : kNoNode);
  }
  return std::nullopt;
}

void ClientRequests::on_propose(ProposeTask& task) {
  if (auto refusal = final_rejection_for(task)) {
    end(std::move(task.callback), std::move(*refusal));
    return;
  }
  if (auto refusal = gate_.write_rejection_for(task.group)) {
    retry(std::move(task), std::move(*refusal));
    return;
  }
  Replica& replica = *groups_.find(task.group);
  if (replica.waiting() >= context_.limits.max_requests) {
    end(std::move(task.callback),
        refused(Refusal::kBusy, "too many commands wait to be committed and executed"));
    return;
  }
  Event event = Propose{{}, task.payload};
  add_request(replica, std::move(event), std::move(task));
}

void ClientRequests::on_read(ReadTask& task) {
  if (auto refusal = final_rejection_for(task)) {
    end(std::move(task.callback), std::move(*refusal));
    return;
  }
  if (auto refusal = gate_.rejection_for(task.group)) {
    retry(std::move(task), std::move(*refusal));
    return;
  }
  Replica& replica = *groups_.find(task.group);
  if (const std::string* why = replica.fence_reason()) {
    end(std::move(task.callback), refused(Refusal::kShutDown, *why));
    return;
  }
  if (context_.workers.applier_backlog(task.group) + turn_.applier.size() >=
      context_.limits.max_requests) {
    end(std::move(task.callback),
        refused(Refusal::kBusy, "too many reads wait for the state machines"));
    return;
  }
  const bool is_local = task.kind == ReadKind::kLocal;
  if (is_local && task.conditions.min_index == Index{}) {
    turn_.applier.push_back({task.group, RunQuery{std::move(task.callback)}});
    return;
  }
  if (replica.reads_waiting() >= context_.limits.max_requests) {
    end(std::move(task.callback),
        refused(Refusal::kBusy, "too many reads wait for earlier entries"));
    return;
  }
  if (is_local) {
    replica.read_after(task.conditions.min_index, {std::move(task.callback), task.deadline}, turn_);
    groups_.schedule(replica);
    return;
  }
  Event event = Read{{}, task.kind};
  add_request(replica, std::move(event), std::move(task));
}

// Passes the event of a proposal or a read to the replica.
template <class Task>
void ClientRequests::add_request(Replica& replica, Event&& event, Task&& task) {
  ReplicaEvent request{.event = std::move(event),
                       .completion = {{}, task.deadline},
                       .term = task.conditions.term,
                       .is_timed = task.conditions.is_timed,
                       .min_version = task.conditions.min_version};
  request.completion.callback = task.route == RequestRoute::kThroughLeader
                                    ? retry_callback(std::forward<Task>(task))
                                    : std::move(task.callback);
  replica.add_request(std::move(request));
  groups_.schedule(replica);
}

// Returns a callback that retries the request if this member's core refuses it temporarily. The
// core reports refusals on the event loop, so retry() always runs there.
template <class Task>
ResultCallback ClientRequests::retry_callback(Task task) {
  return [this, task = std::move(task)](Outcome outcome, StateMachine* machine) mutable {
    if (is_temporary(outcome)) {
      retry(std::move(task), std::move(outcome));
    } else {
      task.callback(std::move(outcome), machine);
    }
  };
}

// Returns whether to retry a refused request. If this node was removed from the group, returns
// false and changes `refusal` to say so.
bool ClientRequests::may_retry(GroupId group, RequestRoute route, Outcome& refusal) {
  if (route == RequestRoute::kThisMember || !is_temporary(refusal)) {
    return false;
  }
  if (const Replica* replica = groups_.find(group);
      replica != nullptr && replica->raft().basic_status().removed) {
    refusal = refused(Refusal::kNotLeader,
                      "this node was removed from " + describe(group) + "; ask another node");
    return false;
  }
  return !retries_.is_full();
}

void ClientRequests::retry(ProposeTask task, Outcome refusal) {
  if (!may_retry(task.group, task.route, refusal)) {
    end(std::move(task.callback), std::move(refusal));
  } else if (refusal.leader != kNoNode && refusal.leader != context_.self) {
    forward(refusal.leader, std::move(task));
  } else {
    retries_.add(std::move(task));
  }
}

void ClientRequests::retry(ReadTask task, Outcome refusal) {
  if (may_retry(task.group, task.route, refusal)) {
    retries_.add(std::move(task));
  } else {
    end(std::move(task.callback), std::move(refusal));
  }
}

// Sends a command to the leader. Sends it again only if it certainly was not appended.
void ClientRequests::forward(NodeId leader, ProposeTask task) {
  PeerRequest request{0, task.conditions.is_timed ? kAppendTimedCommand : kAppendCommand,
                      task.group, task.payload, task.conditions.min_version};
  const Instant deadline = task.deadline;
  context_.inbox.add_command_bytes(task.payload.size());
  forwarder_.send_request(leader, std::move(request), deadline, false,
                          [this, task = std::move(task)](const Outcome& outcome) mutable {
                            on_leader_response(task, outcome);
                          });
}

void ClientRequests::on_leader_response(ProposeTask& task, const Outcome& outcome) {
  context_.inbox.remove_command_bytes(task.payload.size());
  if (is_temporary_there(outcome)) {
    retries_.add(std::move(task));
    return;
  }
  Replica* replica = groups_.find(task.group);
  if (!outcome.done() || replica == nullptr) {
    end(std::move(task.callback),
        outcome.done() ? unknown("the group is no longer on this node") : outcome);
    return;
  }
  replica->await(outcome.position, {std::move(task.callback), task.deadline});
  groups_.schedule(*replica);
  context_.inbox.wake();
}

// Calls the callback of a request, but not within the call that has made the request.
void ClientRequests::end(ResultCallback callback, Outcome outcome) {
  if (turn_.is_running) {
    callback(std::move(outcome), nullptr);
    return;
  }
  context_.inbox.post(CallFunction{[callback = std::move(callback), outcome = std::move(outcome)] {
    callback(outcome, nullptr);
  }});
}

}  // namespace quorate
