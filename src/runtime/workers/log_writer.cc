#include "runtime/workers/log_writer.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <set>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/vector_reuse.h"
#include "raft/shared_entries.h"
#include "runtime/peers/known_peer_incarnations.h"

namespace quorate {
namespace {

constexpr Duration kRetryWhenFull = std::chrono::seconds{1};
// If there is nothing to write for this time, the log writer appends an end marker. Damage before
// an end marker is corruption, and not a torn write. The log writer extends this time by four times
// the duration of the last write, up to kMaxIdle. Otherwise, on a slow disk, the marker's sync
// would delay the writes of an election.
constexpr Duration kIdle = std::chrono::milliseconds{100};
constexpr Duration kMaxIdle = std::chrono::seconds{3};
constexpr Duration kBetweenWarnings = std::chrono::hours{1};
constexpr Duration kBetweenDirectoryChecks = std::chrono::seconds{1};

// Returns the first command in the writes, or null if there is none.
const Bytes* first_command(std::span<const wal::GroupWrite> writes) {
  for (const wal::GroupWrite& write : writes) {
    for (const Entry& entry : write.entries) {
      if (entry.kind == EntryKind::kCommand) {
        return &entry.payload;
      }
    }
  }
  return nullptr;
}

}  // namespace

LogWriter::LogWriter(env::Env& env, wal::Wal& wal, DriverMailbox& driver,
                     std::function<void()> request_maintenance, Duration election_timeout,
                     RuntimeObserver* observer)
    : env_(env),
      wal_(wal),
      driver_(driver),
      request_maintenance_(std::move(request_maintenance)),
      election_timeout_(election_timeout),
      observer_(observer) {
  actor_ = env_.start_blocking_actor("log", [this] { work(); });
}

// Appends an end marker only if the node has written something. Otherwise its start has failed, and
// the log must stay unchanged.
void LogWriter::end() {
  actor_->end();
  if (!broken_ && wal_.written() > 0) {
    append_end_marker();
  }
}

void LogWriter::work() {
  mailbox_.take(incoming_);
  waiting_.insert(waiting_.end(), std::make_move_iterator(incoming_.begin()),
                  std::make_move_iterator(incoming_.end()));
  recycle(incoming_);
  repair_mailbox_.take(repair_tasks_);
  if (!broken_ && !repair_tasks_.empty()) {
    run_repairs();
  }
  recycle(repair_tasks_);
  if (broken_) {
    recycle(waiting_);
    return;
  }
  if (env_.now() < retry_at_) {
    actor_->alarm(retry_at_);
    return;
  }
  if (!write_known_peers()) {
    return;
  }
  if (waiting_.empty()) {
    recycle(waiting_);
    append_end_marker();
    return;
  }
  const Instant before = env_.now();
  const std::size_t durable = write();
  if (durable == 0) {
    return;
  }
  report_durable(durable);
  if (durable == waiting_.size()) {
    recycle(waiting_);
    const Instant now = env_.now();
    actor_->alarm(now + std::min(kIdle + 4 * (now - before), kMaxIdle));
  } else {
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(durable));
    actor_->alarm(env_.now());
  }
  if (const auto lost = wal_.take_corrupt_entry()) {
    driver_.post(CorruptEntryFound{*lost});
  }
  if (auto old = wal_.take_old_entries(); !old.empty()) {
    driver_.post(OldEntriesFound{std::move(old)});
  }
  if (wal_.needs_maintenance()) {
    request_maintenance_();
  }
}

// Returns whether all lists of known peers are saved. Each list contains the earlier ones.
bool LogWriter::write_known_peers() {
  std::vector<std::string> lists;
  peers_mailbox_.take(lists);
  if (!lists.empty()) {
    unsaved_peers_ = std::move(lists.back());
  }
  if (unsaved_peers_.empty()) {
    return true;
  }
  const std::string path = env::join(wal_.directory().path(), kKnownPeersFile);
  if (!check_written(KnownPeers::save(env_.files(), path, unsaved_peers_))) {
    return false;
  }
  unsaved_peers_.clear();
  return true;
}

void LogWriter::append_end_marker() {
  if (!wal_.needs_end_marker() || full_) {
    return;
  }
  if (const auto closed = wal_.append_end_marker();
      !closed && closed.error().code != ErrorCode::kExhausted) {
    stop_writing(closed.error());
  }
}

// Returns the oldest waiting writes, up to half a segment. A larger batch might need a segment of
// its own size, so that a full disk could not reuse an old one.
std::span<const wal::GroupWrite> LogWriter::next_writes() const {
  std::uint64_t bytes = 0;
  std::size_t count = 0;
  for (; count < waiting_.size(); ++count) {
    for (const Entry& entry : waiting_[count].entries) {
      bytes += entry.cost();
    }
    if (bytes > wal_.segment_bytes() / 2 && count > 0) {
      break;
    }
  }
  return std::span{waiting_}.first(count);
}

std::size_t LogWriter::write() {
  const std::span<const wal::GroupWrite> writes = next_writes();
  must_mark_losses_repaired_ = must_mark_losses_repaired_ && !wal_.mark_losses_repaired();
  Result<void> done = check_directory();
  if (done) {
    done = wal_.write(writes);
  }
  if (done) {
    done = sync(writes);
  }
  return check_written(done) ? writes.size() : 0;
}

Result<void> LogWriter::check_directory() {
  const Instant now = env_.now();
  if (now < next_directory_check_) {
    return {};
  }
  next_directory_check_ = now + kBetweenDirectoryChecks;
  return env_.files().check_pins(wal_.directory().path());
}

// Returns whether a write has succeeded. Reports the state of the disk if it has changed, and
// schedules the next attempt if the disk is full.
bool LogWriter::check_written(const Result<void>& written) {
  if (written) {
    if (std::exchange(full_, false)) {
      driver_.post(DiskStatus{DiskStatus::DiskState::kHealthy, {}});
    }
    return true;
  }
  if (written.error().code != ErrorCode::kExhausted) {
    stop_writing(written.error());
    return false;
  }
  const Result<bool> has_freed = free_segment();
  if (!has_freed && wal_.failed()) {
    stop_writing(has_freed.error());
  } else if (has_freed.value_or(false)) {
    actor_->alarm(env_.now());
  } else {
    if (!std::exchange(full_, true)) {
      driver_.post(DiskStatus{DiskStatus::DiskState::kFull, written.error().message});
    }
    driver_.post(OldEntriesFound{wal_.entries_in_full_segments()});
    retry_at_ = env_.now() + kRetryWhenFull;
    actor_->alarm(retry_at_);
  }
  return false;
}

// Writes all waiting records before the waiting entries, if the log can then free a segment. The
// records do not depend on these entries, because a snapshot covers only durable ones. Nothing is
// reported yet, so the replicas still see their writes complete in order.
Result<bool> LogWriter::free_segment() {
  std::vector<wal::GroupWrite> records;
  for (const wal::GroupWrite& write : waiting_) {
    if (write.hard_state || write.taken_snapshot || write.deletes_log()) {
      wal::GroupWrite& record = records.emplace_back(write);
      record.entries.clear();
    }
  }
  if (!wal_.can_free_segment(records)) {
    return false;
  }
  QUORATE_RETURN_IF_ERROR(wal_.write_to_reserve(records));
  std::set<GroupId> deleted;
  for (wal::GroupWrite& write : std::views::reverse(waiting_)) {
    wal::GroupWrite rest;
    rest.group = write.group;
    rest.number = write.number;
    if (!deleted.contains(write.group)) {
      rest.entries = std::move(write.entries);
      rest.encoded = std::move(write.encoded);
    }
    if (write.deletes_log()) {
      deleted.insert(write.group);
    }
    write = std::move(rest);
  }
  return wal_.free_oldest_segment();
}

Result<void> LogWriter::sync(std::span<const wal::GroupWrite> writes) {
  const Instant before = env_.now();
  Result<void> done = wal_.sync();
  const Duration took = env_.now() - before;
  syncs_.fetch_add(1, std::memory_order_relaxed);
  if (observer_ != nullptr) {
    observer_->on_sync(took, wal_.written(), first_command(writes));
  }
  if (took > election_timeout_ / 2 && before >= next_warning_) {
    next_warning_ = before + kBetweenWarnings;
    log_long_delay(observer_, {{"operation", "disk sync of the log"}}, took, election_timeout_);
  }
  return done;
}

// Changes the log as requested by a repair. A change can fail temporarily, for example because the
// disk is full or the log rejects the peer's entry. Then the Raft driver repeats its requests to
// the peers. If the log itself has failed, the log writer stops.
void LogWriter::run_repairs() {
  std::vector<RepairCompleted> results;
  Result<void> done;
  for (const RepairTask& task : repair_tasks_) {
    RepairCompleted& completed = results.emplace_back(RepairCompleted{task.group, {}, false});
    done = std::visit([&](const auto& what) { return repair(task.group, what, completed.change); },
                      task.what);
    if (!done && wal_.failed()) {
      stop_writing(done.error());
      return;
    }
    completed.done = done.has_value();
  }
  done = wal_.sync();
  if (!done && wal_.failed()) {
    stop_writing(done.error());
    return;
  }
  for (auto& result : results) {
    result.done = result.done && done.has_value();
    driver_.post(result);
  }
}

Result<void> LogWriter::repair(GroupId group, const Entry& lost, Repairs::LogChange& change) {
  change = {Repairs::LogChange::RepairKind::kRewritten, lost.index};
  return wal_.repair(group, lost);
}

// Deletes entries, but first makes a higher term durable. The leader of an older term may still
// count this replica's copies of the entries, so the replica must refuse its messages.
Result<void> LogWriter::repair(GroupId group, const Repairs::Truncation& cut,
                               Repairs::LogChange& change) {
  // the Raft driver needs this value after an error, too
  change = {Repairs::LogChange::RepairKind::kCut, cut.first, cut.term};
  const auto outline = wal_.outline(group);
  QUORATE_RETURN_IF_ERROR(outline);
  // An earlier attempt may have written a higher term, and then failed because the disk was full.
  change.term = std::max(outline->hard_state.term, cut.term);
  wal::GroupWrite write;
  write.group = group;
  write.hard_state = HardState{change.term, kNoNode};
  QUORATE_RETURN_IF_ERROR(wal_.write({&write, 1}));
  return wal_.cut(group, cut.first);
}

// Replaces the beginning of the log by a snapshot. Entries after the snapshot stay if the log
// contains the snapshot's last entry (figure 13 of the Raft paper, step 6). Otherwise, or if the
// positions of the lost entries are unknown, the snapshot replaces the whole log.
Result<void> LogWriter::repair(GroupId group, const Repairs::LogReplacement& by,
                               Repairs::LogChange& change) {
  const SnapshotMeta& snapshot = by.snapshot;
  change = {Repairs::LogChange::RepairKind::kReplaced, snapshot.last.index};
  const auto outline = wal_.outline(group);
  QUORATE_RETURN_IF_ERROR(outline);
  change.term = std::max(outline->hard_state.term, snapshot.last.term);
  wal::GroupWrite write;
  write.group = group;
  if (outline->hard_state.term < snapshot.last.term) {
    write.hard_state = HardState{snapshot.last.term, kNoNode};
  }
  if (!by.replaces_log && wal_.term_at(group, snapshot.last.index) == snapshot.last.term) {
    write.taken_snapshot = snapshot;
    write.compact = snapshot.last.index;
  } else {
    write.received_snapshot = snapshot;
    change.index = std::max(snapshot.last.index, outline->last);
  }
  return wal_.write({&write, 1});
}

Result<void> LogWriter::repair(GroupId /*group*/, const MarkLossesRepaired& /*settle*/,
                               Repairs::LogChange& /*change*/) {
  auto done = wal_.mark_losses_repaired();
  must_mark_losses_repaired_ = !done;
  return done;
}

void LogWriter::stop_writing(const Error& error) {
  broken_ = true;
  recycle(waiting_);
  driver_.post(DiskStatus{DiskStatus::DiskState::kBroken, error.message});
}

void LogWriter::report_durable(std::size_t count) {
  QUORATE_ASSERT(count <= waiting_.size());
  for (wal::GroupWrite& write : std::span{waiting_}.first(count)) {
    clear_entries(write.entries);
    completed_.emplace_back(CoreEvent{write.group, Persisted{write.number}});
  }
  driver_.post_all(completed_);
  recycle(completed_);
}

}  // namespace quorate
