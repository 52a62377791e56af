// Applier: runs the state machines of all groups. It applies committed entries, completes their
// proposals, serves reads between two batches, and begins snapshots. The Raft driver never waits
// for it.
//
// A group with waiting tasks has a turn (applier_queue.h), which one actor at a time runs. The
// actors in `appliers_` handle the tasks. For work that may take seconds, the turn moves to an
// actor of another pool, and the group's later tasks wait until it returns (ADR 37).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mutex.h"
#include "quorate/state_machine.h"
#include "runtime/common/actor_limits.h"
#include "runtime/repair/hash_schedule.h"
#include "runtime/workers/actor_pool.h"
#include "runtime/workers/actor_tasks.h"
#include "runtime/workers/applier_queue.h"
#include "wal/snapshot_store.h"

namespace quorate {

class Applier {
 public:
  // An open state machine, and the last entry that it has applied.
  struct OpenMachine {
    std::unique_ptr<StateMachine> machine;  // null if it has failed to open
    SnapshotMeta at;
    std::uint64_t bytes_since_snapshot = 0;  // the size of the commands since the last snapshot
  };

  // `hashes` selects the entries after which the observer receives the hash of the state machine.
  // `threads` is NodeOptions::apply_threads.
  Applier(env::Env& env, wal::SnapshotStore& snapshots, SnapshotPolicy policy, HashPolicy hashes,
          DriverMailbox& driver, RuntimeObserver* observer, std::size_t threads = 1);

  // Adds the state machine of a group, before its first task. Requires: the group has none.
  void add_group(GroupId group, OpenMachine open_machine);
  // Sets the function that passes a begun snapshot to the snapshotter.
  void set_snapshotter(std::function<void(SnapshotterTask)> finish) { finish_ = std::move(finish); }
  void put(ApplierTask task) { enqueue({&task, 1}); }
  // Adds all tasks, and empties `tasks`.
  void put_all(std::vector<ApplierTask>& tasks);
  [[nodiscard]] std::size_t backlog(GroupId group) const { return queue_.backlog(group); }
  // Waits for the running calls of state machines. No other call begins afterwards.
  void end();

 private:
  // Work that continues the turn of a group on an actor of `pool`, before the group's next task.
  struct NextStep {
    ActorPool* pool = nullptr;
    std::function<void()> run;
  };
  // Only the actor that runs the group's turn uses this state.
  struct GroupState {
    // Returns whether the group shortens its log by flushing the state machine. It then takes
    // snapshots only for backups and transfers, and deletes them soon afterwards.
    [[nodiscard]] bool prefers_flush() const { return after_bytes == 0; }

    std::optional<NextStep> next_step;
    OpenMachine open_machine;
    HashSchedule hashes{{}, {}};
    std::uint64_t after_bytes = 0;           // SnapshotPolicy::after_bytes of this group
    std::uint64_t snapshot_after = 0;        // `after_bytes` plus up to a quarter, at random
    std::optional<Timestamp> timer;          // the last result of TimedMachine::next_timer()
    std::optional<RemoveGroupTask> removal;  // waits until no snapshot or hash uses the machine
    bool snapshotting = false;
    Instant snapshot_begun;
    bool hashing = false;  // the snapshotter is computing a hash
    // True if the snapshotter has computed the last hash. The applier then expects the same for the
    // next hash, and skips it during a snapshot.
    bool hashes_in_background = false;
    std::vector<TakeSnapshot> waiting_snapshots;  // requests that arrived during `hashing`
    // Whether the next snapshot must not contain links to files of the newest one, which may be
    // missing or corrupt.
    bool without_links = true;
    Index last_flush_due;                  // the applied index when the previous flush was due
    Instant next_flush;                    // the earliest time of the next flush
    Instant next_snapshot;                 // the earliest time of the next snapshot after a failure
    std::optional<LogPosition> snapshot;   // the newest snapshot that was taken since the start
    std::vector<Done> snapshot_callbacks;  // called when the current snapshot has ended
    std::string failure;                   // why the state machine has failed, or empty
  };

  void enqueue(std::span<ApplierTask> tasks);
  void schedule(ActorPool& pool, GroupId group);
  GroupState& state_of(GroupId group);
  void run_turn(GroupId group);
  void handle(ApplierTask& task, GroupState& state);
  static void continue_on(ActorPool& pool, GroupState& state, std::function<void()> step);
  static bool is_in_use(const GroupState& state);
  void remove_group(GroupId group);
  void on_apply_batch(GroupId group, GroupState& state, ApplyBatch& batch);
  void on_restore_snapshot(GroupId group, GroupState& state, RestoreSnapshot& restore);
  void restore_snapshot(GroupId group, GroupState& state, const SnapshotMeta& snapshot);
  void on_run_query(GroupId group, GroupState& state, RunQuery& query);
  void on_snapshot_ended(GroupId group, GroupState& state, SnapshotEnded& ended);
  void on_hash_ended(GroupId group, GroupState& state, HashEnded& ended);
  void on_take_snapshot(GroupId group, GroupState& state, TakeSnapshot& take);
  void on_remake_snapshot(GroupId group, GroupState& state, RemakeSnapshot& remake);
  void on_expire_snapshot(GroupId group, GroupState& state);
  using DueProposals = std::span<CommandBatch>;
  void apply(GroupId group, GroupState& state, const ApplyBatch& batch, DueProposals& due);
  bool apply_commands(GroupId group, GroupState& state, std::vector<Command>& commands,
                      DueProposals& due);
  void report_failed_apply(GroupId group, GroupState& state, std::span<const Command> commands,
                           std::size_t results, const Result<std::size_t>& applied);
  void begin_hash(GroupId group, GroupState& state);
  void report_hash(GroupId group, GroupState& state, const HashEnded& ended);
  static void complete_proposals(std::span<const Command> commands,
                                 std::span<Result<std::string>> results, Index last,
                                 DueProposals& due);
  void set_snapshot_interval(GroupState& state, std::uint64_t bytes);
  void snapshot_if_due(GroupId group, GroupState& state);
  void flush_if_due(GroupId group, GroupState& state);
  void begin_flush(GroupId group, GroupState& state, Index reaching, const Done& done);
  Index flush(GroupId group, GroupState& state, Index reaching);
  Result<void> begin_snapshot(GroupId group, GroupState& state);
  void fail(GroupId group, GroupState& state, const std::string& why, bool is_at_command = false);
  void report_work(MachineWork what, Instant since);

  env::Env& env_;
  wal::SnapshotStore& snapshots_;
  SnapshotPolicy policy_;
  HashPolicy hashes_;
  DriverMailbox& driver_;
  RuntimeObserver* observer_;
  std::function<void(SnapshotterTask)> finish_;
  ApplierQueue queue_;
  Mutex mutex_;
  std::unordered_map<GroupId, GroupState> groups_ QUORATE_GUARDED_BY(mutex_);
  ActorPool appliers_;
  ActorPool restorers_;  // restore state machines
  // Flush and destroy state machines. A flush delays a healthy group, so it must not wait for the
  // restores of others.
  ActorPool flushers_;
};

}  // namespace quorate
