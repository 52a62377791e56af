#include "runtime/driver/group_lifecycle.h"

#include <utility>
#include <vector>

#include "base/assert.h"

namespace quorate {
namespace {

Outcome in_transition(GroupId group) {
  return refused(Refusal::kNotReady,
                 describe(group) + " is being created, removed or repaired on this node");
}

// Returns whether the group may rely on this replica. It does so until a configuration without the
// node is committed. The knowledge of a stopped replica is outdated.
bool may_be_member(Replica& replica, std::optional<LogPosition> removal_confirmed_at) {
  const Raft& raft = replica.raft();
  const BasicStatus at = raft.basic_status();
  if (at.stopped) {
    return !removal_confirmed_at;
  }
  if (removal_confirmed_at) {  // a leader may have added this node again since then
    return replica.share().member_at() >= removal_confirmed_at->index ||
           !at_least_as_up_to_date(*removal_confirmed_at, at.last);
  }
  const bool has_leader = !at.removed && at.leader != kNoNode;  // it sends only to members
  return has_leader || (!at.removed && (raft.configuration().contains(at.id) ||
                                        at.configuration_index > at.committed));
}

}  // namespace

void GroupLifecycle::start(std::shared_ptr<Replica> replica) {
  Replica& started = groups_.add(std::move(replica));
  repairs_.on_replica_started(started.id());
  turn_.now = context_.env.now();  // the core may have been created after this turn had begun
  peers_.add_members(started.members());
  if (state_.is_stopped()) {
    started.add_event(Stop{});  // the repair has ended after the node had stopped
  }
  if (context_.campaigns_early &&
      started.raft().configuration().voters == std::vector{context_.self}) {
    started.add_event(Campaign{});
  }
  groups_.schedule(started);
}

void GroupLifecycle::on_create_replica(CreateReplica& task) {
  if (state_.is_stopping()) {
    task.done(refused(Refusal::kShutDown, "the node is stopping"));
    return;
  }
  if (groups_.contains(task.group) || creating_.contains(task.group) ||
      repairs_.why_not_running(task.group).has_value()) {
    task.done(refused(Refusal::kInvalid, describe(task.group) + " is on this node already"));
    return;
  }
  SnapshotMeta initial = first_snapshot_of(task.members);
  Persist record;
  if (initial.last.index == Index{}) {
    record.taken_snapshot = std::move(initial);
    record.hard_state = task.hard_state;
  } else {
    record.hard_state = HardState{initial.last.term, kNoNode};
    record.received_snapshot = std::move(initial);
  }
  turn_.writes.push_back({std::move(record), task.group});
  creating_.emplace(task.group, std::move(task));
}

Outcome GroupLifecycle::outcome_of_repeated_join(GroupId group) const {
  if (state_.is_stopping()) {
    return refused(Refusal::kShutDown, "the node is stopping");
  }
  const Replica* replica = groups_.find(group);
  if (replica == nullptr || removing_.contains(group)) {
    return in_transition(group);
  }
  if (replica->has_ended() || replica->poisoned()) {
    return refused(Refusal::kInvalid, "this node has a failed replica of " + describe(group) +
                                          "; first remove it with Node::remove()");
  }
  return done_at({});
}

void GroupLifecycle::on_remove_group(RemoveGroupTask& task) {
  if (const auto rejection = gate_.rejection_for(task.group)) {
    task.done(rejection->refusal == Refusal::kInvalid ? in_transition(task.group) : *rejection);
    return;
  }
  Replica& replica = *groups_.find(task.group);
  const BasicStatus status = replica.raft().basic_status();
  if (!task.ends_everywhere && may_be_member(replica, task.confirmed_at)) {
    task.done(refused(Refusal::kNotReady,
                      "no leader has confirmed that this node was removed from " +
                          describe(task.group) + "; try again when the group has a leader"));
    return;
  }
  if (removing_.contains(task.group) || repairs_.is_fetching(task.group)) {
    task.done(in_transition(task.group));
    return;
  }
  if (const HardState now{status.term, status.vote}; std::exchange(task.recorded, now) != now) {
    const auto record = [&inbox = context_.inbox, task, tombstone = Tombstone{now, status.last}] {
      const auto written = task.tombstones->write(task.group, tombstone);
      if (written) {
        inbox.post(task);
      } else {
        task.done(refused(Refusal::kIo, written.error().message));
      }
    };
    context_.workers.post_to_snapshotter({task.group, CallFunction{record}});
    return;
  }
  groups_.add_event(replica, Stop{});
  removing_.emplace(task.group, std::move(task));
}

void GroupLifecycle::on_persisted(GroupId group, WriteNumber number) {
  QUORATE_ASSERT(!groups_.contains(group) || state_.is_stopped());
  if (const auto removed = removing_.find(group); removed != removing_.end()) {
    // Only the write that deletes the group's log has no number. When it is durable, the applier
    // continues the removal.
    if (number == WriteNumber{}) {
      turn_.applier.push_back({group, std::move(removed->second)});
      removing_.erase(removed);
    }
  } else if (!state_.is_stopped()) {
    auto created = creating_.extract(group);  // the log contains the new group now
    QUORATE_ASSERT(!created.empty());
    start(created.mapped().make_replica());
    created.mapped().done(done_at({}));
  }
}

void GroupLifecycle::drop_removed_replicas() {
  for (const auto& [id, task] : removing_) {
    if (const auto removed = groups_.remove(id)) {
      removed->abandon("the group was removed from this node");
      wal::GroupWrite& write = turn_.writes.emplace_back();
      write.group = id;
      write.forget = true;
    }
  }
}

void GroupLifecycle::abandon_creations(const std::string& why) {
  for (auto& [id, task] : creating_) {
    task.done(unknown(why));
  }
  creating_.clear();
}

}  // namespace quorate
