#include "runtime/driver/admin_requests.h"

#include <utility>
#include <vector>

namespace quorate {

void AdminRequests::on_change_membership(ChangeMembershipTask& task) {
  if (const auto rejection = gate_.write_rejection_for(task.group)) {
    task.done(*rejection);
    return;
  }
  Replica& replica = *groups_.find(task.group);
  auto target = task.revise(replica.raft().configuration());
  if (!target) {
    task.done(refused(Refusal::kInvalid, target.error().message));
    return;
  }
  if (const auto fits = replica.versions().check_change(replica.raft().configuration(), *target);
      !fits && replica.leader() == context_.self) {
    task.done(refused(Refusal::kNeedsUpgrade, fits.error().message));
    return;
  }
  replica.add_request({.event = ChangeMembership{{}, std::move(*target)},
                       .completion = {without_machine(std::move(task.done)), task.deadline},
                       .term = task.term});
  groups_.schedule(replica);
}

void AdminRequests::on_transfer_leadership(TransferLeadershipTask& task) {
  if (const auto rejection = gate_.rejection_for(task.group)) {
    task.done(*rejection);
    return;
  }
  Replica& replica = *groups_.find(task.group);
  if (task.target == kNoNode && replica.leader() == context_.self) {
    task.target = best_successor(replica.raft(), {.must_be_responsive = true});
    if (task.target == kNoNode) {
      task.done(refused(Refusal::kNotReady, "no other member can lead now"));
      return;
    }
  }
  replica.add_request({.event = TransferLeadership{{}, task.target},
                       .completion = {without_machine(std::move(task.done)), kNever},
                       .term = task.term});
  groups_.schedule(replica);
}

void AdminRequests::on_status(StatusTask& task) {
  Replica* replica = groups_.find(task.group);
  if (replica == nullptr) {
    task.done(Error{ErrorCode::kNotFound, gate_.missing_group(task.group).detail});
    return;
  }
  task.done(replica->raft().status());
}

void AdminRequests::on_all_statuses(AllStatusesTask& task) {
  std::vector<std::pair<GroupId, Status>> all;
  for (const Replica* replica : groups_.all()) {
    all.emplace_back(replica->id(), replica->raft().status());
  }
  task.done(std::move(all));
}

void AdminRequests::on_request_snapshot(RequestSnapshotTask& task) {
  if (const auto rejection = gate_.write_rejection_for(task.group)) {
    task.done(*rejection);
    return;
  }
  groups_.find(task.group)->request_snapshot(task.reaching, std::move(task.done), turn_);
}

Outcome AdminRequests::set_durations(GroupId group, const Options& options) {
  if (const auto rejection = gate_.rejection_for(group)) {
    return *rejection;
  }
  const auto changed = groups_.find(group)->set_durations(options);
  groups_.schedule(*groups_.find(group));
  return changed ? done_at({}) : refused(Refusal::kInvalid, changed.error().message);
}

void AdminRequests::confirm_leadership(GroupId group, Done done) {
  if (const auto rejection = gate_.rejection_for(group)) {
    done(*rejection);
    return;
  }
  Replica& replica = *groups_.find(group);
  // The condition on the term prevents that a follower forwards the read.
  replica.add_request({.event = Read{},
                       .completion = {without_machine(std::move(done)), kNever, false},
                       .term = replica.raft().basic_status().term});
  groups_.schedule(replica);
}

}  // namespace quorate
