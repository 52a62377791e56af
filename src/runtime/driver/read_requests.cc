#include "runtime/driver/read_requests.h"

#include <string>
#include <utility>

namespace quorate {

// Returns a refusal if this node must not try or retry the read, and otherwise nullopt.
std::optional<Outcome> ReadRequests::final_rejection_for(const ReadTask& task) const {
  if (task.route == RequestRoute::kThroughLeader && task.deadline <= turn_.now) {
    return no_leader();
  }
  if (task.conditions.cancel.stop_requested()) {
    return cancelled();
  }
  if (context_.is_witness) {
    return gate_.witness_rejection_for(task.group);
  }
  return std::nullopt;
}

void ReadRequests::on_read(ReadTask& task) {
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
  add_request(replica, std::move(task));
}

void ReadRequests::add_request(Replica& replica, ReadTask task) {
  ReplicaEvent request{.event = Read{{}, task.kind},
                       .completion = {{}, task.deadline},
                       .term = task.conditions.term};
  if (task.route == RequestRoute::kThisMember) {
    request.completion.callback = std::move(task.callback);
  } else {
    // The core reports refusals on the event loop, so retry() always runs there.
    request.completion.callback = [this, task = std::move(task)](Outcome outcome,
                                                                 StateMachine* machine) mutable {
      if (is_temporary(outcome)) {
        retry(std::move(task), std::move(outcome));
      } else {
        task.callback(std::move(outcome), machine);
      }
    };
  }
  replica.add_request(std::move(request));
  groups_.schedule(replica);
}

// Lets a refused read wait for a leader, or passes the refusal to the caller.
void ReadRequests::retry(ReadTask task, Outcome refusal) {
  const bool may_wait = task.route == RequestRoute::kThroughLeader && is_temporary(refusal);
  const Replica* replica = groups_.find(task.group);
  if (may_wait && replica != nullptr && replica->raft().basic_status().removed) {
    end(std::move(task.callback), removed_from(task.group));
  } else if (may_wait && !retries_.is_full()) {
    retries_.add(std::move(task));
  } else {
    end(std::move(task.callback), std::move(refusal));
  }
}

// Calls the callback of a request, but not within the call that has made the request.
void ReadRequests::end(ResultCallback callback, Outcome outcome) {
  if (turn_.is_running) {
    callback(std::move(outcome), nullptr);
    return;
  }
  context_.inbox.post(CallFunction{[callback = std::move(callback), outcome = std::move(outcome)] {
    callback(outcome, nullptr);
  }});
}

}  // namespace quorate
