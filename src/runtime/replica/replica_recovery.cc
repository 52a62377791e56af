#include "runtime/replica/replica_recovery.h"

#include <utility>

#include "runtime/common/members.h"
#include "runtime/common/runtime_observer.h"
#include "runtime/common/user_callback.h"
#include "runtime/workers/applied_state.h"
#include "runtime/workers/machine_versions.h"

namespace quorate {
namespace {

bool unreadable(const Result<wal::Manifest>& read) {
  return !read && read.error().code == ErrorCode::kIo;
}

// Verifies the snapshot, and repeats this a few times if the disk reports read errors, which may be
// temporary.
Result<wal::Manifest> verify_with_retries(wal::SnapshotStore& snapshots, GroupId id,
                                          const LogPosition& last) {
  constexpr int kAttempts = 3;
  auto verified = snapshots.verify(id, last);
  for (int i = 1; i < kAttempts && unreadable(verified); ++i) {
    verified = snapshots.verify(id, last);
  }
  return verified;
}

Error machine_is_not_empty() {
  return invalid(
      "the state machine is not empty, but the group is new. Its files may be the only copy of "
      "this data: move them elsewhere, and pass them as an initial snapshot if you need them");
}

}  // namespace

Result<RecoveredReplica> recover(GroupId id, std::unique_ptr<StateMachine> machine,
                                 const wal::RecoveredGroup& recovered,
                                 wal::SnapshotStore& snapshots) {
  const std::string group = describe(id) + ": ";
  const SnapshotMeta snapshot = recovered.snapshot.value_or(SnapshotMeta{});
  const Configuration& latest = recovered.configurations.empty()
                                    ? snapshot.configuration
                                    : recovered.configurations.back().configuration;
  if (const auto fits = check_machine_version(machine->version(), latest); !fits) {
    return invalid(group + fits.error().message);
  }
  const auto blob = call_user_code("open()", [&] { return machine->open(); });
  if (!blob) {
    return Error{blob.error().code, group + "opening the state machine: " + blob.error().message};
  }
  auto at = decode_applied_state(blob.value());
  if (!at) {
    return Error{at.error().code, group + "the state machine's position: " + at.error().message};
  }
  if (at->last.index < snapshot.last.index) {
    if (const auto verified = verify_with_retries(snapshots, id, snapshot.last); !verified) {
      const Error& error = verified.error();
      const bool others_have_one = snapshot.configuration.members().size() > 1;
      const bool lost = error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kNotFound ||
                        (unreadable(verified) && others_have_one);
      if (!lost) {
        return Error{error.code, group + error.message};
      }
      return RecoveredReplica{{}, {}, error.message};
    }
    const std::string folder = snapshots.files_of(id, snapshot.last);
    const auto restored = call_user_code("restore()", [&] {
      return machine->restore(snapshots.resolve(folder), encode_applied_state(snapshot));
    });
    if (!restored) {
      const std::string why = "restoring " + folder + ": " + restored.error().message;
      if (restored.error().code != ErrorCode::kCorrupt) {
        return Error{restored.error().code, group + why};
      }
      snapshots.mark_corrupt(id, snapshot.last, why);  // the snapshot was made from corrupt data
      return RecoveredReplica{{}, {}, why};
    }
    at.value() = snapshot;
  }
  if (at->last.index == Index{}) {
    at.value() = snapshot;  // nothing was applied, so the members are those of the group's creation
  }
  RecoveredReplica replica = recover_without_machine(recovered);
  replica.core.applied = at->last.index;
  replica.open_machine = {std::move(machine), std::move(*at)};
  return replica;
}

RecoveredReplica recover_without_machine(const wal::RecoveredGroup& recovered) {
  RecoveredReplica replica;
  replica.core.hard_state = recovered.hard_state;
  replica.core.snapshot = recovered.snapshot.value_or(SnapshotMeta{});
  replica.core.base = recovered.base;
  replica.core.terms = recovered.runs;
  replica.core.last = recovered.last;
  for (const auto& [index, configuration] : recovered.configurations) {
    replica.core.configurations.push_back({index, configuration});
  }
  replica.core.tail = recovered.tail;
  replica.core.applied = replica.core.snapshot.last.index;
  return replica;
}

Result<RecoveredReplica> begin_new_replica(std::unique_ptr<StateMachine> machine,
                                           Configuration members) {
  const auto blob = call_user_code("open()", [&] { return machine->open(); });
  QUORATE_RETURN_IF_ERROR(blob);
  if (!blob->empty()) {
    return machine_is_not_empty();
  }
  RecoveredReplica replica;
  SnapshotMeta at;
  at.configuration = members;
  replica.core = InitialState::new_group(std::move(members));
  replica.open_machine = {std::move(machine), std::move(at)};
  return replica;
}

Result<RecoveredReplica> begin_replica_from(const InitialSnapshot& initial, GroupId group,
                                            std::unique_ptr<StateMachine> machine,
                                            const Configuration& members, bool is_witness,
                                            wal::SnapshotStore& snapshots) {
  const auto blob = call_user_code("open()", [&] { return machine->open(); });
  QUORATE_RETURN_IF_ERROR(blob);
  const auto at = decode_applied_state(*blob);
  const bool is_interrupted_attempt =
      at && at->last == kInitialSnapshotPosition && Members::of(at->configuration).origin() != 0;
  if (!blob->empty() && !is_interrupted_attempt) {
    return machine_is_not_empty();
  }
  const auto with_origin = [&members](std::uint64_t checksum) {
    const auto set_origin = [checksum](Members& all) { all.set_origin(checksum); };
    return first_snapshot_of(with_revised_members(members, set_origin).value());
  };
  const auto copied = snapshots.copy_in(group, kInitialSnapshotPosition, initial.folder,
                                        !is_witness, with_origin, *initial.cancelled);
  const auto restore = [&]() -> Result<void> {
    QUORATE_RETURN_IF_ERROR(copied);
    const std::string folder =
        snapshots.resolve(snapshots.files_of(group, kInitialSnapshotPosition));
    QUORATE_RETURN_IF_ERROR(call_user_code(
        "restore()", [&] { return machine->restore(folder, encode_applied_state(copied->meta)); }));
    // A power failure must not bring back an earlier attempt, which has the same index.
    return call_user_code("flush()", [&] { return machine->flush(); });
  };
  if (const auto restored = restore(); !restored) {
    static_cast<void>(snapshots.remove_group(group));  // otherwise, the next start deletes it
    return Error{restored.error().code,
                 "the initial snapshot " + initial.folder + ": " + restored.error().message};
  }
  const SnapshotMeta& meta = copied->meta;
  auto core =
      InitialState::from_entries({meta.last.term, kNoNode}, meta, meta.last, {}, meta.last.index);
  return RecoveredReplica{std::move(core.value()), {std::move(machine), meta}, {}};
}

}  // namespace quorate
