#include "runtime/raft_driver.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/overloaded.h"
#include "base/vector_reuse.h"
#include "runtime/applier.h"
#include "runtime/disk_reader.h"
#include "runtime/log_writer.h"
#include "runtime/snapshotter.h"

namespace quorate {
RaftDriver::RaftDriver(env::Env& env, NodeId self, DriverLimits limits, Duration election_timeout,
                       RuntimeObserver* observer)
    : env_(env),
      self_(self),
      limits_(limits),
      election_timeout_(election_timeout),
      observer_(observer),
      sent_(env.random() / 2),
      repairs_(self) {
  turn_.env = &env;
}

void RaftDriver::connect(DriverActors actors, Send send, MembershipCallbacks membership_callbacks) {
  actors_ = actors;
  send_ = std::move(send);
  membership_callbacks_ = std::move(membership_callbacks);
}

// ---- A turn

Instant RaftDriver::work() {
  in_turn_ = true;
  mailbox_.take(tasks_);
  queued_command_bytes_ -= std::exchange(direct_bytes_, 0);
  now_ = env_.now();  // not earlier than any event in the tasks
  for (DriverTask& task : tasks_) {
    run_task(task);
  }
  recycle(tasks_);
  if (sent_.deadline() <= now_) {
    sent_.expire(now_);
  }
  if (!waiting_requests_.empty() && retry_at_ <= now_) {
    retry_waiting();
  }
  run_due_timers();
  const Instant next_loss = find_lost_peers();
  if (stopping_ && !stopped_) {
    continue_stop();
  }
  run_scheduled_replicas();
  drop_removed_replicas();
  const Instant repairs_want = repair();
  send_output();
  in_turn_ = false;
  return std::min({next_turn(), next_loss, repairs_want, release_memory_when_idle()});
}

void RaftDriver::run_task(DriverTask& task) {
  if (const auto* ask = std::get_if<ProposeTask>(&task)) {
    queued_command_bytes_ -= ask->payload.size();
  }
  std::visit(Overloaded{[&](ProposeTask& it) { on_propose(it); },
                        [&](ReadTask& it) { on_read(it); },
                        [&](PeerRequestTask& it) { on_peer_request(it); },
                        [&](PeerResponseTask& it) { on_peer_response(it); },
                        [&](CallFunction& it) { on_call_function(it); },
                        [&](ChangeMembershipTask& it) { on_change_membership(it); },
                        [&](TransferLeadershipTask& it) { on_transfer_leadership(it); },
                        [&](SkipCommandTask& it) { on_skip_command(it); },
                        [&](StatusTask& it) { on_status(it); },
                        [&](AllStatusesTask& it) { on_all_statuses(it); },
                        [&](RequestSnapshotTask& it) { on_request_snapshot(it); },
                        [&](CoreEvent& it) { on_core_event(it); },
                        [&](AddReplica& it) { on_add_replica(it); },
                        [&](CreateReplica& it) { on_create_replica(it); },
                        [&](DiskStatus& it) { on_disk_status(it); },
                        [&](MachineFailed& it) { on_machine_failed(it); },
                        [&](ApplierBlocked& it) { hand_over(find(it.group)); },
                        [&](MachineReplaced& it) { on_machine_replaced(it); },
                        [&](FenceReplica& it) { on_fence_replica(it); },
                        [&](CorruptEntryFound& it) { on_corrupt_entry_found(it); },
                        [&](CorruptSnapshotFound& it) { on_corrupt_snapshot_found(it); },
                        [&](RepairCompleted& it) { on_repair_completed(it); },
                        [&](AnswerMissingEntry& it) { on_answer_missing_entry(it); },
                        [&](SendToPeer& it) { on_send_to_peer(it); },
                        [&](RemoveGroupTask& it) { on_remove_group(it); },
                        [&](SetCommandTimer& it) { on_set_command_timer(it); },
                        [&](StopDriver& it) { on_stop_driver(it); }},
             task);
}

// Gives a turn to each group whose timer has expired.
void RaftDriver::run_due_timers() {
  while (!timers_.empty() && timers_.top().at <= now_) {
    const GroupTimer timer = timers_.top();
    timers_.pop();
    Replica* group = find(timer.group);
    if (group != nullptr && group->timer_at == timer.at) {
      group->timer_at = kNever;
      schedule(*group);
      if (observer_ != nullptr && group->raft().basic_status().role == Role::kLeader) {
        // If the group has postponed its wake-up since the timer was set, the later time counts.
        observer_->on_timer_delay(now_ - std::max(timer.at, group->wake_at()));
      }
    }
  }
}

void RaftDriver::run_scheduled_replicas() {
  turn_.now = now_;
  turn_.timestamp.reset();
  // A turn of one group schedules no other group, so `scheduled_` does not change in this loop.
  for (Replica* group : scheduled_) {
    group->is_scheduled = false;
    const Index before = group->configuration_index();
    const bool poisoned = group->poisoned();
    const NodeId leader = group->leader();
    group->turn(turn_);
    if (group->leader() != leader) {
      sent_.on_leader_change(group->id());
      retry_at_ = now_;
      offer_leadership(group->id(), {});
    }
    if (group->poisoned() && !poisoned) {
      report_event(observer_, NodeEvent::Kind::kInternalError, group->id(),
                   "a bug has stopped this replica: " + group->report());
    }
    if (group->configuration_index() != before) {
      report_addresses(group->members());
      report_departed_nodes();
    }
    set_timer(*group);
  }
  turn_.event_queues.clear();
  recycle(scheduled_);
}

void RaftDriver::set_timer(Replica& group) {
  const Instant wanted = group.wake_at();
  if (wanted == kNever || group.poisoned()) {
    ++newly_quiescent_;
    last_quiescent_ = now_;
    return;
  }
  // If a group wakes soon, for example to send a delayed append, its timer is rounded to 1 ms.
  constexpr std::int64_t kFine = 1000;
  const bool soon = wanted < now_ + limits_.timer_precision;
  const auto timer_precision =
      soon ? std::min(limits_.timer_precision.count(), kFine) : limits_.timer_precision.count();
  const Instant at = instant((std::max(micros(wanted), micros(now_) + 1) + timer_precision - 1) /
                             timer_precision * timer_precision);
  if (at < group.timer_at) {
    group.timer_at = at;
    timers_.push({at, group.id()});
  }
}

// Returns memory to the operating system after many groups have become quiescent. The allocator
// does not do this by itself while nearby memory is in use. The disk reader does the work, which
// can take a second, so that heartbeats do not wait.
Instant RaftDriver::release_memory_when_idle() {
  constexpr std::size_t kMany = 256;
  constexpr Duration kCalm = std::chrono::seconds{1};
  if (newly_quiescent_ < kMany) {
    return kNever;
  }
  if (now_ < last_quiescent_ + kCalm) {
    return last_quiescent_ + kCalm;
  }
  newly_quiescent_ = 0;
  actors_.reader->put({GroupId{}, ReleaseMemory{}});
  return kNever;
}

// Sends the results of the turn. Messages go first, because the disk and the state machines take
// longer. Responses to forwarded proposals go before the messages on the same channel: a member
// must know the position of its entry before it receives the entry.
void RaftDriver::send_output() {
  for (PeerResponseTask& response : std::exchange(turn_.responses, {})) {
    if (!respond_on(Channel::kLog, response)) {
      // Tries the other channel, and tries again later if there is no connection.
      on_peer_response(response);
    }
  }
  turn_.outbox.flush(send_);
  actors_.log->put_all(turn_.writes);
  actors_.machine->put_all(turn_.machine);
  actors_.log->repair_all(repair_tasks_);
  actors_.reader->put_all(turn_.reader);
  actors_.snapshots->put_all(turn_.snapshots);
}

Instant RaftDriver::next_turn() const {
  const Instant next = std::min({timers_.empty() ? kNever : timers_.top().at, sent_.deadline(),
                                 waiting_requests_.empty() ? kNever : retry_at_});
  return stopping_ && !stopped_ ? std::min(next, stop_by_) : next;
}

void RaftDriver::schedule(Replica& group) {
  if (!std::exchange(group.is_scheduled, true)) {
    scheduled_.push_back(&group);
  }
}

Replica* RaftDriver::find(GroupId group) {
  const auto at = groups_.find(group);
  return at != groups_.end() ? at->second.get() : nullptr;
}

// ---- Tasks

void RaftDriver::on_core_event(CoreEvent& task) {
  Replica* group = find(task.group);
  const auto* received = std::get_if<Received>(&task.event);
  if (group != nullptr && !stopped_) {
    if (received != nullptr && received->message.term == Term{}) {
      return;  // the message belongs to a repair that has ended
    }
    group->add_event(std::move(task.event));
    schedule(*group);
  } else if (received != nullptr) {
    if (const auto* install = std::get_if<InstallSnapshot>(&received->message.body)) {
      repairs_.on_snapshot(task.group, install->snapshot, actions_);
    }
  } else if (const auto removed = removing_.find(task.group); removed != removing_.end()) {
    // Only the write that deletes the group's log has no number. When it is durable, the applier
    // continues the removal.
    const auto* persisted = std::get_if<Persisted>(&task.event);
    if (persisted != nullptr && persisted->number == WriteNumber{}) {
      turn_.machine.push_back({task.group, std::move(removed->second)});
      removing_.erase(removed);
    }
  } else if (std::holds_alternative<Persisted>(task.event) && !stopped_) {
    auto created = creating_.extract(task.group);  // the log contains the new group now
    QUORATE_ASSERT(!created.empty());
    adopt(created.mapped().begin());
    created.mapped().done(done_at({}));
  }
}

void RaftDriver::on_add_replica(AddReplica& adopt) { this->adopt(std::move(adopt.group)); }

void RaftDriver::adopt(std::shared_ptr<Replica> group) {
  Replica& adopted = *group;
  const bool is_new = groups_.emplace(adopted.id(), std::move(group)).second;
  QUORATE_ASSERT(is_new);
  replicas_.push_back(&adopted);
  adopted.set_event_queues(turn_.event_queues);
  if (restarting_.erase(adopted.id()) > 0) {
    report_event(observer_, NodeEvent::Kind::kRepaired, adopted.id(),
                 "the repair is complete, and the replica starts");
  }
  now_ = env_.now();  // the core may have been created after this turn had begun
  report_addresses(adopted.members());
  if (stopped_) {
    adopted.add_event(Stop{});  // the repair has ended after the node had stopped
  }
  schedule(adopted);
}

void RaftDriver::on_create_replica(CreateReplica& begin) {
  if (stopping_) {
    return begin.done(refused(Refusal::kShutDown, "the node is stopping"));
  }
  if (groups_.contains(begin.group) || creating_.contains(begin.group) ||
      repairs_.fenced(begin.group) || restarting_.contains(begin.group)) {
    return begin.done(
        refused(Refusal::kInvalid, describe(begin.group) + " is on this node already"));
  }
  SnapshotMeta before_all;
  before_all.configuration = begin.members;
  Persist record;
  record.taken_snapshot = std::move(before_all);
  record.hard_state = begin.hard_state;
  turn_.writes.push_back({std::move(record), begin.group});
  creating_.emplace(begin.group, std::move(begin));
}

void RaftDriver::on_remove_group(RemoveGroupTask& remove) {
  if (const auto rejection = rejection_for(remove.group)) {
    return remove.done(*rejection);
  }
  Replica& group = *find(remove.group);
  const Raft& raft = group.raft();
  const BasicStatus at = raft.basic_status();
  // The group needs this node until a configuration without it is committed. A leader that sends to
  // this node may have added it again.
  const bool is_needed =
      !at.removed && (raft.configuration().contains(self_) || at.leader != kNoNode ||
                      at.configuration_index > at.committed);
  if (is_needed && !remove.ends_everywhere) {
    return remove.done(refused(Refusal::kInvalid,
                               "this node is still a member of " + describe(remove.group) +
                                   "; first remove it with Group::remove() at the leader, or end "
                                   "the group with Removal::kAllMembers"));
  }
  if (removing_.contains(remove.group) ||
      std::ranges::count(repairs_.running(), remove.group) > 0) {
    return remove.done(refused(Refusal::kNotReady, "the group is being removed or repaired"));
  }
  if (const HardState now{at.term, at.vote}; std::exchange(remove.recorded, now) != now) {
    const auto record = [this, remove, tombstone = Tombstone{now, at.last}] {
      const auto written = remove.tombstones->write(remove.group, tombstone);
      written ? post(remove) : remove.done(refused(Refusal::kNotReady, written.error().message));
    };
    return actors_.snapshots->put({remove.group, CallFunction{record}});
  }
  group.add_event(Stop{});
  schedule(group);
  removing_.emplace(remove.group, std::move(remove));
}

// Destroys the replicas that on_remove_group() has stopped, and lets the log writer delete their
// logs. Requires: no replica is scheduled.
void RaftDriver::drop_removed_replicas() {
  for (const auto& [id, remove] : removing_) {
    if (const auto removed = groups_.extract(id)) {
      std::erase(replicas_, removed.mapped().get());
      removed.mapped()->abandon("the group was removed from this node");
      wal::GroupWrite& write = turn_.writes.emplace_back();
      write.group = id;
      write.forget = true;
    }
  }
}

Outcome RaftDriver::set_durations(GroupId group, const Options& options) {
  if (const auto rejection = rejection_for(group)) {
    return *rejection;
  }
  const auto changed = find(group)->set_durations(options);
  schedule(*find(group));
  return changed ? done_at({}) : refused(Refusal::kInvalid, changed.error().message);
}

void RaftDriver::set_paused(GroupId group, bool paused, Done done) {
  if (const auto rejection = rejection_for(group)) {
    return done(*rejection);
  }
  find(group)->set_paused(paused);
  schedule(*find(group));
  log_note(observer_, group, paused ? "the state machine is paused" : "the state machine resumes");
  turn_.machine.push_back({group, RunQuery{without_machine(std::move(done))}});
}

void RaftDriver::on_set_command_timer(SetCommandTimer& timer) {
  if (Replica* group = find(timer.group)) {
    group->set_command_timer(timer.due);
    schedule(*group);
  }
}

void RaftDriver::on_disk_status(DiskStatus& disk) {
  disk_ = std::move(disk);
  switch (disk_.state) {
    case DiskStatus::DiskState::kHealthy:
      report_event(observer_, NodeEvent::Kind::kDiskHasSpace, {}, "the disk has room again");
      break;
    case DiskStatus::DiskState::kFull:
      report_event(observer_, NodeEvent::Kind::kDiskFull, {},
                   "the disk is full, proposals are refused: " + disk_.why);
      break;
    case DiskStatus::DiskState::kBroken:
      report_event(observer_, NodeEvent::Kind::kDiskFailed, {},
                   "the disk has failed, this node stops: " + disk_.why);
      break;
  }
  if (disk_.state == DiskStatus::DiskState::kBroken) {
    stopping_ = true;
    stop_all("the disk of this node has failed: " + disk_.why);
  }
}

void RaftDriver::on_machine_failed(MachineFailed& failed) {
  if (failed.lacks && !repairs_.is_lost_everywhere(failed.group, *failed.lacks)) {
    return log_note(observer_, failed.group,
                    "its state machine needs entry " + std::to_string(failed.lacks->value()) +
                        ", which is corrupt here, and no other member has sent it yet; if the "
                        "unreachable members do not return, restart this node");
  }
  const std::string why = "the state machine of this node has failed: " + failed.why;
  report_event(observer_, NodeEvent::Kind::kMachineFailed, failed.group, why);
  Replica* group = find(failed.group);
  if (group == nullptr) {
    return;
  }
  if (failed.command == LogPosition{}) {
    group->add_event(Stop{});
    schedule(*group);
  }
  group->end(why, failed.command);
  offer_leadership(failed.group, {});
}

// If this member is the leader, but its state machine has failed at a command, transfers the
// leadership to another voter, whose state machine may still work. Tries the voters one after the
// other, except for those that it has already `tried`. A voter whose state machine has
// failed, too, ignores the request (Replica::end).
void RaftDriver::offer_leadership(GroupId id, std::vector<NodeId> tried) {
  const Replica* group = find(id);
  if (group == nullptr || group->failed_command() == LogPosition{} || group->leader() != self_) {
    return;
  }
  const NodeId successor = group->best_successor({.excluded = tried});
  if (successor == kNoNode) {
    return;
  }
  tried.push_back(successor);
  post(TransferLeadershipTask{id, successor, [this, id, tried](const Outcome& outcome) {
                                if (!outcome.done()) {
                                  offer_leadership(id, tried);
                                }
                              }});
}

void RaftDriver::on_machine_replaced(MachineReplaced& replaced) {
  if (Replica* group = find(replaced.group)) {
    group->resume();
  }
  report_event(observer_, NodeEvent::Kind::kRepaired, replaced.group,
               "the state machine continues without the skipped commands");
}

void RaftDriver::on_send_to_peer(SendToPeer& post) {
  send_(post.to, post.channel, std::move(post.body));
}

// ---- Fenced groups

void RaftDriver::on_fence_replica(FenceReplica& fence) {
  for (const auto& [index, configuration] : fence.replica.configurations) {
    report_member_addresses(configuration);
  }
  restarting_.erase(fence.group);
  std::visit([&](const auto& what) { repairs_.fence(fence.group, what, fence.replica); },
             fence.what);
  report_event(observer_, NodeEvent::Kind::kFenced, fence.group, repairs_.describe(fence.group),
               self_);
}

void RaftDriver::on_corrupt_entry_found(CorruptEntryFound& rot) {
  Replica* group = find(rot.lost.group);
  if (group != nullptr && !group->poisoned()) {
    repairs_.fetch(rot.lost, group->raft().configuration());
    auto held = group->raft().entry_at(rot.lost.position.index);
    log_note(observer_, rot.lost.group,
             wal::describe(rot.lost) + (held ? "; it is still in memory, so it is written again"
                                             : "; it is fetched from other members"));
    if (held) {
      repairs_.on_entry_found({rot.lost.group, std::move(*held)}, actions_);
    }
  }
}

// Lets the applier replace a corrupt snapshot. If the group is not running, does nothing: the
// snapshot is verified when the group starts.
void RaftDriver::on_corrupt_snapshot_found(CorruptSnapshotFound& rotten) {
  const auto& [id, last] = rotten.snapshot;
  const Replica* group = find(id);
  if (group != nullptr && !group->poisoned()) {
    turn_.machine.push_back({id, RemakeSnapshot{last}});
  }
}

void RaftDriver::report_member_addresses(const Configuration& configuration) {
  if (const auto members = Members::decode(configuration.context)) {
    report_addresses(members.value());
  }
}

void RaftDriver::report_addresses(const Members& members) {
  for (const Location& member : members.all()) {
    known_nodes_.insert(member.id);
  }
  membership_callbacks_.members_changed(members);
}

// Reports the nodes that are no longer members of any group on this node. Reports none while a
// group is being repaired, because its latest configuration may be lost.
void RaftDriver::report_departed_nodes() {
  if (!repairs_.idle()) {
    return;
  }
  std::erase_if(known_nodes_, [this](NodeId node) {
    const bool departed = std::ranges::none_of(replicas_, [node](const Replica* group) {
      return group->raft().configuration().contains(node);
    });
    if (departed) {
      membership_callbacks_.departed(node);
    }
    return departed;
  });
}

void RaftDriver::on_repair_completed(RepairCompleted& completed) {
  repairs_.on_change_completed(completed.group, completed.change, completed.done, actions_);
}

namespace {

// Returns why a running group cannot send an entry. Entries that are only in memory count as
// present, because they may become durable soon. A stopped core answers `kNotNow`, because it may
// have lost entries that it had acknowledged (Replica::fence).
EntryMissing why_missing(const Replica& group, const LogPosition& asked) {
  EntryMissing missing{group.id(), asked, EntryMissing::Why::kNotNow};
  if (group.poisoned()) {
    return missing;
  }
  const BasicStatus at = group.raft().basic_status();
  if (asked.index <= at.base) {
    missing.why = EntryMissing::Why::kCompacted;
  } else if (!at.stopped && group.raft().term_at(asked.index) != asked.term) {
    missing.why = EntryMissing::Why::kLacking;
    missing.last_term = at.last.term;
  }
  return missing;
}

}  // namespace

// Answers another node that has lost an entry. The disk reader has not found the entry in this
// node's log either.
void RaftDriver::on_answer_missing_entry(AnswerMissingEntry& judge) {
  EntryMissing& missing = judge.missing;
  Replica* group = find(missing.group);
  if (group != nullptr) {
    missing = why_missing(*group, missing.position);
    if (is_witness_ && missing.why == EntryMissing::Why::kCompacted) {
      // After kCompacted, the other node would request a snapshot, which a witness cannot provide.
      missing.why = EntryMissing::Why::kNotNow;
    }
  } else if (!repairs_.fenced(missing.group) || repairs_.has_unknown_losses(missing.group)) {
    missing = {missing.group, missing.position, EntryMissing::Why::kNotNow};
  }
  send_(judge.to, Channel::kBulk, encode(missing));
  const bool is_fenced = judge.term != Term{};
  if (group != nullptr && is_fenced && missing.why == EntryMissing::Why::kLacking) {
    help_to_find_leader(*group, judge.to, judge.term);
  }
}

Instant RaftDriver::repair() {
  const bool was_repairing = std::exchange(repairing_, !repairs_.idle());
  if (stopped_ || (!repairing_ && !was_repairing)) {
    return kNever;
  }
  if (!repairing_) {
    report_departed_nodes();
  }
  for (const GroupId group : repairs_.running()) {
    if (const Replica* here = find(group)) {
      repairs_.compacted(group, here->raft().basic_status().base, actions_);
    }
  }
  const Instant next = repairs_.work(now_, actions_);
  for (const auto& [group, text] : actions_.notes) {
    log_note(observer_, group, text);
  }
  for (const Configuration& configuration : actions_.configurations) {
    report_member_addresses(configuration);
  }
  for (const auto& [to, ask] : actions_.entry_requests) {
    send_(to, Channel::kBulk, encode(ask));
  }
  for (const auto& [to, ask] : actions_.snapshot_requests) {
    send_(to, Channel::kBulk, encode(ask));
  }
  for (const auto& [to, ask] : actions_.log_end_requests) {
    send_(to, Channel::kBulk, encode(ask));
  }
  for (const auto& [group, reaching] : actions_.snapshot) {
    if (const Replica* here = find(group);
        here && here->raft().basic_status().snapshot < reaching) {
      RequestSnapshotTask wanted{group, [](const Outcome&) {}, reaching};
      on_request_snapshot(wanted);
    }
  }
  for (auto& [group, entry] : actions_.rewrite) {
    repair_tasks_.push_back({group, std::move(entry)});
  }
  for (const auto& [group, cut] : actions_.cut) {
    repair_tasks_.push_back({group, cut});
  }
  for (const Repairs::LogReplacement& replacement : actions_.replace) {
    repair_tasks_.push_back({replacement.group, replacement});
  }
  if (actions_.must_mark_losses_repaired) {
    repair_tasks_.push_back({GroupId{}, MarkLossesRepaired{}});
  }
  for (const GroupId group : actions_.repaired) {
    restarting_.insert(group);
    turn_.reader.push_back({group, RestartReplica{}});
  }
  actions_ = {};
  return next;
}

// ---- Stopping

void RaftDriver::on_stop_driver(StopDriver& stop) {
  if (stopped_) {
    return stop.done();
  }
  when_stopped_.push_back(std::move(stop.done));
  if (std::exchange(stopping_, true)) {
    return;
  }
  stop_by_ = now_ + limits_.transfer_timeout;
  for (Replica* group : replicas_) {
    hand_over(group);
  }
}

// Transfers the leadership of a group to the best other voter. Does nothing if `group` is null, or
// if this node does not lead.
void RaftDriver::hand_over(Replica* group) {
  if (group == nullptr) {
    return;
  }
  if (const NodeId successor = group->best_successor({}); successor != kNoNode) {
    group->add_event(TransferLeadership{{}, successor},
                     {[](const Outcome&, StateMachine*) {}, kNever});
    schedule(*group);
  }
}

// Stops the groups when this node no longer leads any other member, or when the time for the
// handover has passed.
void RaftDriver::continue_stop() {
  const bool leads = std::ranges::any_of(replicas_, [](const Replica* group) {
    const Raft& raft = group->raft();
    return raft.basic_status().role == Role::kLeader && raft.configuration().voters.size() > 1;
  });
  if (!leads || stop_by_ <= now_) {
    stop_all("the node was stopped");
  }
}

void RaftDriver::stop_all(const std::string& why) {
  if (std::exchange(stopped_, true)) {
    return;
  }
  for (Replica* group : replicas_) {
    group->add_event(Stop{});
    schedule(*group);
  }
  run_scheduled_replicas();
  for (Replica* group : replicas_) {
    group->abandon(why);
  }
  sent_.expire(kNever);
  retry_waiting();  // refuses the requests, because this node is stopping
  for (auto& [id, begin] : creating_) {
    begin.done(unknown(why));
  }
  creating_.clear();
  for (const auto& done : when_stopped_) {
    done();
  }
  when_stopped_.clear();
}

}  // namespace quorate
