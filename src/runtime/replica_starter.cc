#include "runtime/replica_starter.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "runtime/common/user_callback.h"

#include "quorate/detail/timed_machine.h"

namespace quorate {
namespace {

// How many events of all groups are kept for a bug report.
constexpr std::size_t kRememberedEvents = 512;
// How many bytes of the newest entries of each group are loaded at the start. Peers need these
// entries most often. With many groups, each one loads only its part of the cache.
constexpr std::uint64_t kTailBytes = 1U << 20U;

// This error stops the whole node. If its directory is an older copy, all of its groups have
// forgotten entries and votes.
Error machine_is_ahead(GroupId group, const LogPosition& applied, Index last) {
  return corrupt(
      describe(group) + ": the state machine has applied " + describe(applied) +
      ", but the log ends at " + std::to_string(last.value()) +
      ". Either the end of the log was damaged, or the log is an older copy or belongs to another "
      "node. The state machine may hold the only copy of the newest data, so don't move or delete "
      "its files. If the other nodes have a leader, replace this node. Otherwise, start them or "
      "save the state machine's data first (for a server, with `quorate snapshot extract`)");
}

}  // namespace

ReplicaStarter::ReplicaStarter(env::Env& env, const RuntimeOptions& options,
                               const MachineFactory& machines, NodeStorage& storage,
                               Applier& applier, DriverMailbox& driver, RuntimeObserver* observer)
    : env_(env),
      options_(options),
      machines_(machines),
      storage_(storage),
      applier_(applier),
      driver_(driver),
      observer_(observer),
      fences_(storage, options, observer),
      history_(std::make_shared<FlightRecorder>(kRememberedEvents)),
      reserved_groups_(storage.groups.begin(), storage.groups.end()) {}

Result<void> ReplicaStarter::start_all() {
  std::map<GroupId, wal::RecoveredGroup> intact;
  std::map<GroupId, LogPosition> recorded;
  DriverTasks tasks;
  const auto damaged = fences_.groups_with_losses();
  QUORATE_RETURN_IF_ERROR(damaged);
  for (const GroupId group : storage_.groups) {
    if (damaged->contains(group)) {
      auto fence = fences_.fence_for_losses(group);
      QUORATE_RETURN_IF_ERROR(fence);
      if (fence->snapshot) {
        recorded[group] = *fence->snapshot;
      }
      tasks.emplace_back(std::move(fence->task));
      continue;
    }
    const std::uint64_t part = options_.limits.budgets.cache_bytes / 2 / storage_.groups.size();
    auto recovered = storage_.wal->recover(group, std::min(kTailBytes, part));
    QUORATE_RETURN_IF_ERROR(recovered);
    if (recovered->snapshot) {
      recorded[group] = recovered->snapshot->last;
    }
    intact.emplace(group, std::move(*recovered));
  }
  QUORATE_RETURN_IF_ERROR(storage_.snapshots->sweep(recorded));
  std::vector<Error> failures;
  for (const auto& [group, recovered] : intact) {
    auto replica = open_replica(group, recovered);
    if (replica && replica->core.applied > recovered.last) {
      return machine_is_ahead(group, replica->open_machine.at.last, recovered.last);
    }
    if (auto started = start_group(group, std::move(replica), tasks); !started) {
      failures.push_back(started.error());
      start_stopped(group, recovered, started.error(), tasks);
    }
  }
  if (!failures.empty() && failures.size() == storage_.groups.size()) {
    return failures.front();
  }
  // Sends all tasks only now, so that no group starts after an error. If a repair
  // began earlier, it could record that no losses are left before all groups are fenced, and
  // sweep() could delete a snapshot that the repair has just received.
  driver_.post_all(tasks);
  return {};
}

Result<RecoveredReplica> ReplicaStarter::open_replica(GroupId group,
                                                      const wal::RecoveredGroup& recovered) {
  auto machine = make_machine(machines_, group);
  QUORATE_RETURN_IF_ERROR(machine);
  return recover(group, std::move(*machine), recovered, *storage_.snapshots);
}

// Starts the replica of a group, or fences it if its snapshot is corrupt.
Result<void> ReplicaStarter::start_group(GroupId group, Result<RecoveredReplica> replica,
                                         DriverTasks& tasks) {
  QUORATE_RETURN_IF_ERROR(replica);
  if (!replica->snapshot_error.empty()) {
    auto fence = fences_.fence_for_snapshot(group, replica->snapshot_error);
    QUORATE_RETURN_IF_ERROR(fence);
    tasks.emplace_back(std::move(fence->task));
    return {};
  }
  // Counts the commands from before the restart. Otherwise, the log of a node that restarts often
  // would never be compacted.
  Applier::OpenMachine& open_machine = replica->open_machine;
  open_machine.bytes_since_snapshot = storage_.wal->bytes_between(
      group, replica->core.snapshot.last.index, open_machine.at.last.index);
  tasks.emplace_back(AddReplica{make_replica(group, std::move(*replica))});
  return {};
}

// Adds a replica that only reports its status, until the program removes it or restarts the node.
// The driver receives both tasks in one turn, so the replica never sends a message.
void ReplicaStarter::start_stopped(GroupId group, const wal::RecoveredGroup& recovered,
                                   const Error& why, DriverTasks& tasks) {
  tasks.emplace_back(AddReplica{make_replica(group, recover_without_machine(recovered))});
  tasks.emplace_back(MachineFailed{group, why.message});
}

bool ReplicaStarter::restart_replica(GroupId group) {
  DriverTasks tasks;
  auto recovered = storage_.wal->recover(group, kTailBytes);
  if (!recovered && recovered.error().code == ErrorCode::kCorrupt) {
    if (auto fence = fences_.fence_for_log(group, recovered.error().message)) {
      driver_.post(std::move(fence->task));
      return true;
    }
  }
  auto replica = recovered.and_then([&](const auto& log) { return open_replica(group, log); });
  if (replica && replica->core.applied > recovered->last) {
    replica = machine_is_ahead(group, replica->open_machine.at.last, recovered->last);
  }
  if (const auto started = start_group(group, std::move(replica), tasks); !started) {
    if (recovered && started.error().code != ErrorCode::kExhausted) {
      start_stopped(group, *recovered, started.error(), tasks);
    } else if (started.error().code == ErrorCode::kCorrupt) {
      tasks.emplace_back(MachineFailed{group, started.error().message});
    } else {
      log_note(observer_, group, "the replica cannot start", {{"error", started.error().message}});
      return false;
    }
  }
  driver_.post_all(tasks);
  return true;
}

void ReplicaStarter::create(GroupId group, const Configuration& members, Done done,
                            const InitialSnapshot& initial_snapshot) {
  if (group == GroupId{}) {
    done(refused(Refusal::kInvalid, "group 0 is invalid; the first group is 1"));
    return;
  }
  const std::optional<Tombstone> removed = storage_.tombstones->find(group);
  if (removed && !members.voters.empty()) {
    done(refused(Refusal::kInvalid, describe(group) + " has existed before; use join()"));
    return;
  }
  if (!reserve_group(group)) {
    const bool joins = members.voters.empty();  // a concurrent join has come first
    done(refused(joins ? Refusal::kNotReady : Refusal::kInvalid,
                 describe(group) + " is on this node already"));
    return;
  }
  done = [this, group, done = std::move(done)](Outcome outcome) {
    if (outcome.status == OutcomeStatus::kRefused) {
      release_group(group);
    }
    done(std::move(outcome));
  };
  auto machine = make_machine(machines_, group);
  if (!machine) {
    done(refused(Refusal::kInvalid, machine.error().message));
    return;
  }
  auto replica = initial_snapshot.folder.empty()
                     ? begin_new_replica(std::move(*machine), members)
                     : begin_replica_from(initial_snapshot, group, std::move(*machine), members,
                                          options_.is_witness, *storage_.snapshots);
  if (!replica) {
    done(refusal_of(replica.error()));
    return;
  }
  const auto initial = std::make_shared<RecoveredReplica>(std::move(*replica));
  if (removed) {
    initial->core.hard_state = removed->hard_state;
  }
  driver_.post(
      CreateReplica{group, initial->core.snapshot.configuration,
                    [this, group, initial] { return make_replica(group, std::move(*initial)); },
                    std::move(done), removed ? std::optional{removed->hard_state} : std::nullopt});
}

std::shared_ptr<Replica> ReplicaStarter::make_replica(GroupId id, RecoveredReplica replica) {
  const auto found = options_.group_options.find(id);
  const GroupOptions own = found != options_.group_options.end() ? found->second : GroupOptions{};
  Options core = with_group_options(options_.core, own);
  core.id = options_.id;
  core.may_lead = !options_.is_witness;
  core.deleted_log_end = storage_.tombstones->find(id).value_or(Tombstone{}).last;
  core.run_id = env_.random() | 1U;
  core.seed = env_.random();
  auto raft = Raft::create(core, std::move(replica.core), env_.now());
  QUORATE_ASSERT(raft.has_value(), raft.error().message);
  StateMachine* const machine = replica.open_machine.machine.get();
  const std::uint32_t version = machine != nullptr ? machine->version() : 0;
  const std::type_info* const handle_type =
      machine != nullptr ? &detail::timers_of(*machine).handle_type() : nullptr;
  applier_.add_group(id, std::move(replica.open_machine));
  if (own.snapshot_after_bytes) {
    applier_.put({id, SetSnapshotInterval{*own.snapshot_after_bytes}});
  }
  return std::make_shared<Replica>(id, std::move(*raft), history_, observer_, options_.is_witness,
                                   version, handle_type);
}

bool ReplicaStarter::reserve_group(GroupId group) {
  const MutexLock lock{mutex_};
  return reserved_groups_.insert(group).second;
}

bool ReplicaStarter::has_group(GroupId group) {
  const MutexLock lock{mutex_};
  return reserved_groups_.contains(group);
}

void ReplicaStarter::release_group(GroupId group) {
  const MutexLock lock{mutex_};
  reserved_groups_.erase(group);
}

}  // namespace quorate
