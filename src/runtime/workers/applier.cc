#include "runtime/workers/applier.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/overloaded.h"
#include "base/prefix_machine.h"
#include "quorate/detail/timed_machine.h"
#include "raft/shared_entries.h"
#include "runtime/common/user_callback.h"
#include "runtime/common/witness.h"
#include "runtime/workers/applied_state.h"
#include "runtime/workers/machine_versions.h"

namespace quorate {
namespace {

// The pause between a failed snapshot and the next one. If the disk was full, an immediate attempt
// would fail, too.
constexpr Duration kSnapshotRetryDelay = std::chrono::seconds{10};
// The number of groups that can restore at the same time.
constexpr std::size_t kMaxRestores = 4;
// The number of groups that can flush at the same time. It is far above what the log's budget
// requests at once, because a healthy group applies nothing while it waits for its flush.
constexpr std::size_t kMaxFlushes = 32;

std::string machine_failed(const std::string& why) {
  return "the state machine of this node has failed: " + why;
}

// Returns whether `at` contains the members of the group. A new member learns them from the first
// configuration entry that it applies. It cannot take a snapshot before, because each snapshot
// contains the members.
bool knows_members(const SnapshotMeta& at) { return !at.configuration.voters.empty(); }

Result<SnapshotMeta> persisted_state(StateMachine& machine) {
  const auto position = call_user_code("persisted()", [&] { return machine.persisted(); });
  QUORATE_RETURN_IF_ERROR(position);
  return decode_applied_state(position.value());
}

// Applies the first commands, or all of them, and returns their number.
Result<std::size_t> apply_prefix(StateMachine& machine, std::span<const Command> commands,
                                 const PrefixMachine::PositionAfter& position_after,
                                 std::vector<Result<std::string>>& results) {
  if (auto* const partial = dynamic_cast<PrefixMachine*>(&machine)) {
    return partial->apply_prefix(commands, position_after, results);
  }
  QUORATE_RETURN_IF_ERROR(machine.apply(commands, position_after(commands.size()), results));
  return commands.size();
}

}  // namespace

Applier::Applier(env::Env& env, wal::SnapshotStore& snapshots, SnapshotPolicy policy,
                 HashPolicy hashes, DriverMailbox& driver, RuntimeObserver* observer,
                 std::size_t threads)
    : env_(env),
      snapshots_(snapshots),
      policy_(policy),
      hashes_(hashes),
      driver_(driver),
      observer_(observer),
      // A single applier may run on the thread of the event loop, which saves wake-ups (ADR 23).
      appliers_(env, "machine", threads,
                threads == 1 ? ActorPool::Kind::kBlocking : ActorPool::Kind::kLong),
      restorers_(env, "restore", kMaxRestores),
      flushers_(env, "flush", kMaxFlushes) {}

void Applier::add_group(GroupId group, OpenMachine open_machine) {
  GroupState state;
  state.open_machine = std::move(open_machine);
  if (state.open_machine.machine == nullptr) {
    state.failure = "it could not be opened";
  }
  state.hashes = HashSchedule{hashes_, env_.now()};
  set_snapshot_interval(state, policy_.after_bytes);
  const MutexLock lock{mutex_};
  const bool is_new = groups_.try_emplace(group, std::move(state)).second;
  QUORATE_ASSERT(is_new);
}

void Applier::put_all(std::vector<ApplierTask>& tasks) {
  if (!tasks.empty()) {
    enqueue(tasks);
    tasks.clear();
  }
}

void Applier::end() {
  appliers_.end();
  restorers_.end();
  flushers_.end();
}

// ---- Turns

void Applier::enqueue(std::span<ApplierTask> tasks) {
  for (const GroupId group : queue_.put(tasks)) {
    schedule(appliers_, group);
  }
}

void Applier::schedule(ActorPool& pool, GroupId group) {
  pool.run([this, group] { run_turn(group); });
}

Applier::GroupState& Applier::state_of(GroupId group) {
  const MutexLock lock{mutex_};
  const auto state = groups_.find(group);
  QUORATE_ASSERT(state != groups_.end());
  return state->second;
}

// Runs the next step of the group, or handles the tasks that wait now. For further work, the group
// queues behind the others, so that a busy group cannot starve them.
void Applier::run_turn(GroupId group) {
  GroupState& state = state_of(group);
  if (const std::optional<NextStep> step = std::exchange(state.next_step, std::nullopt)) {
    step->run();
  } else {
    std::vector<ApplierTask> tasks = queue_.take(group);
    std::size_t handled = 0;
    while (handled < tasks.size() && !state.next_step) {
      handle(tasks[handled++], state);
    }
    queue_.put_back(group, std::move(tasks), handled);
  }
  if (state.next_step) {
    schedule(*state.next_step->pool, group);
  } else if (state.removal && !is_in_use(state)) {
    flushers_.run([this, group] { remove_group(group); });
  } else if (!queue_.end_turn(group)) {
    schedule(appliers_, group);
  }
}

void Applier::handle(ApplierTask& task, GroupState& state) {
  const GroupId group = task.group;
  std::visit(Overloaded{[&](ApplyBatch& it) { on_apply_batch(group, state, it); },
                        [&](RestoreSnapshot& it) { on_restore_snapshot(group, state, it); },
                        [&](RunQuery& it) { on_run_query(group, state, it); },
                        [&](SnapshotEnded& it) { on_snapshot_ended(group, state, it); },
                        [&](HashEnded& it) { on_hash_ended(group, state, it); },
                        [&](TakeSnapshot& it) { on_take_snapshot(group, state, it); },
                        [&](ExpireSnapshot&) { on_expire_snapshot(group, state); },
                        [&](SnapshotFetched&) { state.next_flush = {}; },
                        [&](SetSnapshotInterval& it) { set_snapshot_interval(state, it.bytes); },
                        [&](RemoveGroupTask& it) { state.removal = std::move(it); },
                        [&](RemakeSnapshot& it) { on_remake_snapshot(group, state, it); }},
             task.what);
}

void Applier::continue_on(ActorPool& pool, GroupState& state, std::function<void()> step) {
  QUORATE_ASSERT(!state.next_step);
  state.next_step = NextStep{&pool, std::move(step)};
}

// Returns whether the next step or the snapshotter still needs the state machine.
bool Applier::is_in_use(const GroupState& state) {
  return state.next_step || state.snapshotting || state.hashing;
}

// Destroys the state machine, and lets the snapshotter continue the removal.
void Applier::remove_group(GroupId group) {
  GroupState& state = state_of(group);
  state.open_machine.machine.reset();
  RemoveGroupTask removal = std::move(*state.removal);
  MutexLock lock{mutex_};
  const auto removed = groups_.extract(group);
  lock.unlock();
  const bool has_ended = queue_.end_turn(group);
  QUORATE_ASSERT(has_ended, "a removed group has received a task");
  finish_({group, std::move(removal)});
}

// ---- Tasks

void Applier::on_apply_batch(GroupId group, GroupState& state, ApplyBatch& batch) {
  DueProposals due{batch.due};  // proposals that are not completed yet
  if (state.failure.empty()) {
    apply(group, state, batch, due);
  }
  clear_entries(batch.entries);
  if (!state.failure.empty()) {
    for (CommandBatch& each : due) {
      each.end(unknown(machine_failed(state.failure)));
    }
    return;
  }
  driver_.post(CoreEvent{group, Applied{state.open_machine.at.last.index}});
  if (const auto timer = detail::timers_of(*state.open_machine.machine).next_timer();
      timer != state.timer) {
    state.timer = timer;
    driver_.post(SetCommandTimer{group, timer});
  }
  snapshot_if_due(group, state);
}

void Applier::apply(GroupId group, GroupState& state, const ApplyBatch& batch, DueProposals& due) {
  SnapshotMeta& at = state.open_machine.at;
  std::vector<Command> commands;
  commands.reserve(batch.entries.size());
  bool applied = false;
  for (const Entry& entry : batch.entries) {
    QUORATE_ASSERT(entry.index == at.last.index.next());
    // The position after each command of a call must contain the same configuration.
    if (entry.kind == EntryKind::kConfiguration && !commands.empty() &&
        !apply_commands(group, state, commands, due)) {
      return;
    }
    applied = false;
    at.last = entry.position();
    if (entry.kind == EntryKind::kCommand) {
      commands.push_back({entry.index, entry.term, entry.payload.text()});
      state.open_machine.bytes_since_snapshot += entry.cost();
    } else if (entry.kind == EntryKind::kConfiguration) {
      at.configuration = Configuration::decode(entry.payload).value();
      at.configuration_index = entry.index;
      const auto fits =
          check_machine_version(state.open_machine.machine->version(), at.configuration);
      if (!fits) {
        fail(group, state, fits.error().message);
        return;
      }
    }
    if (state.hashes.is_due(entry.index)) {
      if (!apply_commands(group, state, commands, due)) {
        return;
      }
      begin_hash(group, state);
      applied = true;
    }
  }
  if (!applied) {
    apply_commands(group, state, commands, due);
  }
}

// Passes the collected commands to the state machine, in as many calls as it needs. Returns false
// if the state machine has failed.
bool Applier::apply_commands(GroupId group, GroupState& state, std::vector<Command>& commands,
                             DueProposals& due) {
  const SnapshotMeta& at = state.open_machine.at;
  std::vector<Result<std::string>> results;
  results.reserve(commands.size());
  std::span<const Command> rest{commands};
  const PrefixMachine::PositionAfter position_after = [&at, &rest](std::size_t count) {
    if (count == rest.size()) {
      return encode_applied_state(at);
    }
    QUORATE_ASSERT(count > 0 && count < rest.size());
    SnapshotMeta within = at;
    within.last = {rest[count - 1].index, rest[count - 1].term};
    return encode_applied_state(within);
  };
  do {
    results.clear();
    const Instant since = env_.now();
    const Result<std::size_t> count = call_user_code("apply()", [&] {
      return apply_prefix(*state.open_machine.machine, rest, position_after, results);
    });
    report_work(MachineWork::kApply, since);
    if (!count || *count != results.size()) {
      report_failed_apply(group, state, rest, results.size(), count);
      return false;
    }
    QUORATE_ASSERT(*count <= rest.size() && (*count > 0 || rest.empty()));
    const auto executed = rest.first(*count);
    rest = rest.subspan(*count);
    complete_proposals(executed, results, rest.empty() ? at.last.index : executed.back().index,
                       due);
  } while (!rest.empty());
  commands.clear();
  return true;
}

void Applier::report_failed_apply(GroupId group, GroupState& state,
                                  std::span<const Command> commands, std::size_t results,
                                  const Result<std::size_t>& applied) {
  const SnapshotMeta& at = state.open_machine.at;
  if (!applied && results < commands.size()) {
    const Command& command = commands[results];
    const LogPosition position{command.index, command.term};
    fail(group, state,
         "entry " + describe(position) + " of " + describe(group) + ": " + applied.error().message +
             ". This node won't apply more entries until you restart it with a version that can "
             "execute this command (docs/library/troubleshooting.md)",
         /*is_at_command=*/true);
    return;
  }
  fail(group, state,
       "applying the entries up to " + describe(at.last) + ": " +
           (applied ? std::to_string(results) + " results for " + std::to_string(*applied) +
                          " commands; apply() must add one for each"
                    : applied.error().message));
}

// Computes the hash of the state machine. All members do this after the same entries, so that they
// can compare the hashes.
//
// A background hash is skipped during a snapshot, and a snapshot waits for a background hash. A
// MemoryMachine forks for both, and a fork takes several times as long while another child exists.
void Applier::begin_hash(GroupId group, GroupState& state) {
  if (state.hashing) {
    state.hashes.skip();
    return;
  }
  if (state.snapshotting && state.hashes_in_background) {
    return;
  }
  StateMachine& machine = *state.open_machine.machine;
  const LogPosition at = state.open_machine.at.last;
  const Instant since = env_.now();
  auto finish = call_user_code(
      "begin_hash()", [&] { return Result<StateMachine::FinishHash>{machine.begin_hash()}; });
  HashEnded ended{at, since, std::uint64_t{0}};
  state.hashing = state.hashes_in_background = finish && finish.value();
  if (!finish) {
    ended.hash = finish.error();
  } else if (!state.hashing) {
    ended.hash = call_user_code("hash()", [&] { return Result<std::uint64_t>{machine.hash()}; });
  }
  report_work(MachineWork::kPause, since);
  if (state.hashing) {
    finish_({group, CompleteHash{at, since, std::move(*finish)}});
    return;
  }
  report_hash(group, state, ended);
}

// Reports a hash that the snapshotter has computed. Then begins a snapshot if one is requested or
// due.
void Applier::on_hash_ended(GroupId group, GroupState& state, HashEnded& ended) {
  state.hashing = false;
  report_hash(group, state, ended);
  for (TakeSnapshot& take : std::exchange(state.waiting_snapshots, {})) {
    on_take_snapshot(group, state, take);
  }
  if (state.failure.empty() && !state.removal) {
    snapshot_if_due(group, state);
  }
}

// Passes the hash to the observer. After an error, no more hashes are computed.
void Applier::report_hash(GroupId group, GroupState& state, const HashEnded& ended) {
  state.hashes.record_duration(ended.applied.index, ended.begun, env_.now());
  report_work(MachineWork::kHash, ended.begun);
  if (!ended.hash) {
    state.hashes = HashSchedule{{}, ended.begun};
    log_note(observer_, group, "the state machine is no longer compared with other members",
             {{"entry", describe(ended.applied)}, {"error", ended.hash.error().message}});
    return;
  }
  if (observer_ != nullptr) {
    observer_->on_hash(group, ended.applied.index, ended.hash.value());
  }
}

// Completes the proposals up to the entry `last`. The state machine has just applied `commands`.
void Applier::complete_proposals(std::span<const Command> commands,
                                 std::span<Result<std::string>> results, Index last,
                                 DueProposals& due) {
  while (!due.empty() && due.front().position().index <= last) {
    CommandBatch& batch = due.front();
    const Index first = batch.position().index;
    const auto command = std::ranges::lower_bound(commands, first, {}, &Command::index);
    if (command == commands.end() || command->index != first) {
      batch.end(done_at({}));  // a membership change has no result
    } else {
      const auto place = static_cast<std::size_t>(command - commands.begin());
      batch.complete(results.subspan(place, std::min(batch.size(), results.size() - place)));
    }
    if (batch.empty()) {
      due = due.subspan(1);
    }
  }
}

void Applier::on_restore_snapshot(GroupId group, GroupState& state, RestoreSnapshot& restore) {
  if (!state.failure.empty()) {
    return;
  }
  const auto fits =
      check_machine_version(state.open_machine.machine->version(), restore.snapshot.configuration);
  if (!fits) {
    fail(group, state, fits.error().message);
    return;
  }
  *restore.has_begun = true;
  continue_on(restorers_, state, [this, group, &state, snapshot = std::move(restore.snapshot)] {
    restore_snapshot(group, state, snapshot);
  });
}

void Applier::restore_snapshot(GroupId group, GroupState& state, const SnapshotMeta& snapshot) {
  const auto folder = snapshots_.files_of(group, snapshot.last);
  // The snapshot was valid when it arrived, but may have become corrupt since then.
  if (const auto verified = snapshots_.verify(group, snapshot.last); !verified) {
    fail(group, state, verified.error().message + "; restart this node to fetch another snapshot");
    return;
  }
  const Result<void> restored = call_user_code("restore()", [&] {
    return state.open_machine.machine->restore(snapshots_.resolve(folder),
                                               encode_applied_state(snapshot));
  });
  if (!restored) {
    const bool is_corrupt = restored.error().code == ErrorCode::kCorrupt;
    fail(group, state,
         "restoring " + folder + ": " + restored.error().message +
             (is_corrupt ? "; restart this node to fetch another snapshot" : ""));
    return;
  }
  finish_({group, DeleteOlderSnapshots{snapshot.last}});
  state.open_machine.at = snapshot;
  state.open_machine.bytes_since_snapshot = 0;
  driver_.post(CoreEvent{group, Applied{state.open_machine.at.last.index}});
}

void Applier::on_run_query(GroupId /*group*/, GroupState& state, RunQuery& query) {
  if (!state.failure.empty()) {
    query.callback(refused(Refusal::kShutDown, machine_failed(state.failure)), nullptr);
    return;
  }
  // The outcome contains the position of the state that the read sees.
  query.callback(done_at(state.open_machine.at.last), state.open_machine.machine.get());
}

void Applier::on_snapshot_ended(GroupId group, GroupState& state, SnapshotEnded& ended) {
  state.snapshotting = false;
  if (ended.made) {
    report_work(MachineWork::kSnapshot, state.snapshot_begun);
    quorate::report_event(observer_, NodeEvent::Kind::kSnapshotMade, group, "a snapshot was taken",
                          {{"snapshot", describe(ended.made->last)}});
    driver_.post(CoreEvent{group, SnapshotTaken{ended.made->last.index}});
  }
  for (const Done& done : std::exchange(state.snapshot_callbacks, {})) {
    done(ended.made ? done_at(ended.made->last) : refused(Refusal::kIo, ended.why));
  }
  if (ended.made) {
    state.snapshot = ended.made->last;
    state.next_flush = env_.now() + kSnapshotLifetime;
    return;
  }
  state.without_links = true;
  state.next_snapshot = env_.now() + kSnapshotRetryDelay;
  if (state.prefers_flush() && state.failure.empty()) {
    flush_if_due(group, state);  // the flush was postponed until the end of the snapshot
  }
}

// Takes a snapshot, unless one is being written or the newest snapshot has the current state.
void Applier::on_take_snapshot(GroupId group, GroupState& state, TakeSnapshot& take) {
  if (!state.failure.empty()) {
    take.done(refused(Refusal::kShutDown, machine_failed(state.failure)));
    return;
  }
  if (state.snapshotting) {
    take.done(refused(Refusal::kBusy, "another snapshot is being written"));
    return;
  }
  // A snapshot without the requested entry is useless to a replica under repair. It would also
  // delay the transfers of other snapshots, which the group may need for a majority.
  if (state.open_machine.at.last.index < take.reaching) {
    take.done(refused(Refusal::kBusy, "the requested entry is not applied yet"));
    return;
  }
  if (take.is_for_log_budget && state.prefers_flush()) {
    begin_flush(group, state, take.reaching, take.done);
    return;
  }
  if (state.snapshot == state.open_machine.at.last) {
    take.done(done_at(*state.snapshot));
    return;
  }
  const bool covered = state.open_machine.at.last.index <= take.newest.index;
  // The newest snapshot can also be one that was received, or taken before the restart.
  if (covered && snapshots_.manifest(group, take.newest)) {
    take.done(done_at(take.newest));
    return;
  }
  // Without automatic snapshots, other members request most snapshots, and immediately repeat a
  // refused request. The pause after a failure prevents an attempt for each of these requests.
  if ((state.prefers_flush() || take.is_for_log_budget) && env_.now() < state.next_snapshot) {
    take.done(refused(Refusal::kBusy, "the last snapshot has failed; try again later"));
    return;
  }
  if (state.hashing) {
    state.waiting_snapshots.push_back(std::move(take));
    return;
  }
  if (const auto begun = begin_snapshot(group, state); !begun) {
    if (take.is_for_log_budget) {  // on a full disk, the request comes once a second
      state.next_snapshot = env_.now() + kSnapshotRetryDelay;
    }
    take.done(refused(Refusal::kIo, begun.error().message));
    return;
  }
  state.snapshot_callbacks.push_back(std::move(take.done));
}

// Replaces the snapshot `remake.last`, which is corrupt or was deleted, by a new one. Does
// nothing if a newer snapshot exists or is being written, if an attempt has just failed, or if the
// state machine has not restored `remake.last` yet.
void Applier::on_remake_snapshot(GroupId group, GroupState& state, RemakeSnapshot& remake) {
  state.without_links = true;
  const Index corrupt_index = remake.last.index;
  const bool newer = state.snapshot && state.snapshot->index > corrupt_index;
  const bool waits = state.snapshotting || env_.now() < state.next_snapshot;
  if (!state.failure.empty() || waits || newer ||
      state.open_machine.at.last.index < corrupt_index) {
    return;
  }
  // If the snapshot has no files, it is only a flushed state (see begin_flush), and another member
  // needs a snapshot with files. If it has files, they are corrupt.
  const auto kept = snapshots_.list(group);
  const bool was_there = kept && std::ranges::contains(kept.value(), remake.last);
  const RuntimeEvent::Fields fields{{"snapshot", describe(remake.last)}};
  if (was_there) {
    log_note(observer_, group, "a snapshot is corrupt; taking a new one", fields);
  } else {
    log_note(observer_, group, "another member has requested a missing snapshot; taking a new one",
             fields);
  }
  static_cast<void>(begin_snapshot(group, state));
}

// A state machine on disk needs no second copy of its state once that state is durable. The core
// keeps the position of the snapshot, like that of a flush.
void Applier::on_expire_snapshot(GroupId group, GroupState& state) {
  if (!state.prefers_flush() || state.snapshotting || !state.failure.empty()) {
    return;
  }
  continue_on(flushers_, state, [this, group, &state] {
    const auto kept = snapshots_.list(group);
    if (!kept || kept->empty()) {
      return;
    }
    const LogPosition last = kept->back();
    if (last.index <= state.open_machine.at.last.index &&
        flush(group, state, last.index) >= last.index) {
      state.snapshot.reset();
      state.without_links = true;
      finish_({group, DeleteOlderSnapshots{{last.index.next(), last.term}}});
    }
  });
}

// A witness has no state to flush, so only snapshots can shorten its log.
void Applier::set_snapshot_interval(GroupState& state, std::uint64_t bytes) {
  if (bytes == 0 && dynamic_cast<WitnessMachine*>(state.open_machine.machine.get()) != nullptr) {
    bytes = SnapshotPolicy{}.after_bytes;
  }
  state.after_bytes = bytes;
  state.snapshot_after = bytes + env_.random() % (bytes / 4 + 1);
}

void Applier::snapshot_if_due(GroupId group, GroupState& state) {
  if (!knows_members(state.open_machine.at)) {
    return;
  }
  if (state.prefers_flush()) {
    flush_if_due(group, state);
    return;
  }
  if (state.snapshotting || state.hashing ||
      state.open_machine.bytes_since_snapshot < state.snapshot_after) {
    return;
  }
  static_cast<void>(begin_snapshot(group, state));
}

void Applier::flush_if_due(GroupId group, GroupState& state) {
  if (state.open_machine.bytes_since_snapshot >= policy_.flush_after_bytes) {
    begin_flush(group, state, state.last_flush_due.next(), [](const Outcome&) {});
  }
}

// Flushes the state machine, so that the log can be compacted. The core treats the flushed state
// like a snapshot, although it has no files. If another member needs the files, the applier takes a
// real snapshot (RemakeSnapshot).
void Applier::begin_flush(GroupId group, GroupState& state, Index reaching, const Done& done) {
  if (state.snapshotting || env_.now() < state.next_flush) {
    done(refused(Refusal::kBusy, "another member may need the newest snapshot"));
    return;
  }
  state.open_machine.bytes_since_snapshot = 0;
  continue_on(flushers_, state, [this, group, &state, reaching, done] {
    flush(group, state, reaching);
    done(done_at({}));
  });
}

// A flush delays the commands of its group. So it is omitted if the state machine has persisted
// the entry at `reaching` by itself, or if `reaching` is 0. Returns the last durable entry, or 0
// after an error.
Index Applier::flush(GroupId group, GroupState& state, Index reaching) {
  StateMachine& machine = *state.open_machine.machine;
  state.last_flush_due = state.open_machine.at.last.index;
  auto at = persisted_state(machine);
  if (at && (at->last.index < reaching || !knows_members(*at))) {
    if (reaching == Index{}) {
      return {};
    }
    const auto flushed = call_user_code("flush()", [&] { return machine.flush(); });
    at = flushed.and_then([&] { return persisted_state(machine); });
  }
  if (!at) {
    fail(group, state,
         "flushing the state machine at " + describe(state.open_machine.at.last) + ": " +
             at.error().message);
    return {};
  }
  if (at->last.index > Index{}) {
    driver_.post(CoreEvent{group, SnapshotTaken{at->last.index}});
  }
  return at->last.index;
}

// Begins a snapshot. If the state machine cannot begin it, also notifies the observer.
Result<void> Applier::begin_snapshot(GroupId group, GroupState& state) {
  const LogPosition last = state.open_machine.at.last;
  if (!knows_members(state.open_machine.at)) {
    return invalid("the members at " + describe(last) + " are not known yet");
  }
  // If snapshots are not automatic, the next flush stays due, because this snapshot may fail.
  if (!state.prefers_flush()) {
    state.open_machine.bytes_since_snapshot = 0;
  }
  const bool without_links =
      state.without_links || !state.open_machine.machine->snapshot_links_are_final();
  set_snapshot_interval(state, state.after_bytes);
  state.snapshot_begun = env_.now();
  const auto folder = snapshots_.begin(group, last);
  const auto snapshot = [&] {
    return state.open_machine.machine->snapshot(snapshots_.resolve(*folder));
  };
  auto finish = folder ? call_user_code("snapshot()", snapshot)
                       : Result<StateMachine::FinishSnapshot>{folder.error()};
  report_work(MachineWork::kPause, state.snapshot_begun);
  if (!finish) {
    snapshots_.discard(group, last);
    log_note(observer_, group, "no snapshot could be taken",
             {{"snapshot", describe(last)}, {"error", finish.error().message}});
    return finish.error();
  }
  state.snapshotting = true;
  state.without_links = false;
  finish_({group, CompleteSnapshot{state.open_machine.at, std::move(*finish), without_links}});
  return {};
}

void Applier::fail(GroupId group, GroupState& state, const std::string& why, bool is_at_command) {
  state.failure = why;
  driver_.post(MachineFailed{group, why, {}, is_at_command});
}

void Applier::report_work(MachineWork what, Instant since) {
  if (observer_ != nullptr) {
    observer_->on_machine_work(what, env_.now() - since);
  }
}

}  // namespace quorate
