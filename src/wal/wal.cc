#include "wal/wal.h"

#include <algorithm>
#include <limits>

#include "base/assert.h"

namespace quorate::wal {
namespace {

// The maximum size of a batch, because offsets and sizes have 32 bits.
constexpr std::uint64_t kMaxBatch = std::uint64_t{1} << 31U;

}  // namespace

// ---- Opening

Result<OpenedWal> Wal::open(env::Files& files, DataDirectory directory, const WalOptions& options) {
  auto read = Recovery::read(files, directory.log(), directory.identity(), env::OpenMode::kWrite);
  QUORATE_RETURN_IF_ERROR(read);
  Recovery& recovery = read.value();
  // The names of all segments must be durable before repair_disk() seals a segment, because a seal
  // states that the next segment exists.
  QUORATE_RETURN_IF_ERROR(directory.sync_names(files));
  QUORATE_RETURN_IF_ERROR(recovery.repair_disk());
  OpenedWal opened;
  opened.wal = std::unique_ptr<Wal>{new Wal{files, std::move(directory), options}};
  Wal& wal = *opened.wal;
  QUORATE_RETURN_IF_ERROR(wal.find_spares());
  Replay& replay = recovery.replay();
  opened.lost = replay.lost();
  opened.unknown = replay.unknown();
  if (!opened.unknown.empty()) {
    wal.unrepaired_.first_sequence = opened.unknown.front().first_sequence;
    wal.unrepaired_.last_sequence = opened.unknown.back().last_sequence;
  }
  opened.damaged_copies = recovery.damaged_copies();
  opened.torn = recovery.torn();
  for (const auto& [id, group] : replay.groups().all()) {
    opened.groups.push_back(id);
  }
  wal.groups_ = std::move(replay.groups());
  for (Segment& segment : recovery.segments()) {
    const std::uint32_t number = segment.number;
    wal.segments_.emplace(number, std::make_shared<Segment>(std::move(segment)));
  }
  wal.tip_ = recovery.tip();
  wal.synced_ = wal.tip_.sequence - 1;
  wal.needs_end_marker_ = wal.tip_.proved < wal.synced_;
  wal.boot_ = replay.boot() + 1;
  wal.begin_segment_first_ = recovery.tail_is_proof();
  return opened;
}

// Finds unused segment files of earlier runs, and deletes unfinished ones.
Result<void> Wal::find_spares() {
  const auto entries = files_.list(directory_.log());
  QUORATE_RETURN_IF_ERROR(entries);
  std::vector<std::string> spares;
  std::uint32_t next_spare = 1;
  for (const env::DirectoryEntry& entry : entries.value()) {
    const std::string path = env::join(directory_.log(), entry.name);
    const auto spare = number_of(entry.name, kSparePrefix);
    if (!spare && !number_of(entry.name, kUnfinishedPrefix)) {
      continue;
    }
    if (spare && spares.size() < options_.spare_segments) {
      const auto file = files_.open(path, env::OpenMode::kRead);
      const auto size = file.and_then([](const auto& opened) { return opened->size(); });
      if (size && size.value() == options_.segment_bytes) {
        next_spare = std::max(next_spare, *spare + 1);
        spares.push_back(path);
        continue;
      }
    }
    QUORATE_RETURN_IF_ERROR(files_.remove(path));
  }
  const MutexLock lock{mutex_};
  spares_ = std::move(spares);
  next_spare_ = next_spare;
  return {};
}

// ---- Writing

Result<void> Wal::fail(Error error) {
  error.message +=
      "; the content of the disk is unknown, so nothing is written until the log is opened again";
  if (error.code == ErrorCode::kExhausted) {
    error.code = ErrorCode::kIo;
  }
  failed_ = std::move(error);
  return *failed_;
}

Result<void> Wal::write(std::span<const GroupWrite> writes, Reserve reserve) {
  if (failed_) {
    return *failed_;
  }
  batch_.clear();
  ++attempt_;
  for (const GroupWrite& write : writes) {
    add(write);
  }
  if (batch_.empty()) {
    return {};
  }
  return commit(reserve);
}

void Wal::add(const GroupWrite& write) {
  QUORATE_ASSERT(write.group != GroupId{});
  if (write.forget) {
    batch_.add(RecordKind::kRemoveGroup, write.group, Index{}, Term{});
    note_pending(write.group, batch_.records().size() - 1);
    return;
  }
  const std::size_t first = batch_.records().size();
  if (write.hard_state) {
    batch_.add(RecordKind::kHardState, write.group, Index{write.hard_state->vote.value()},
               write.hard_state->term);
  }
  if (write.received_snapshot) {
    batch_.add(RecordKind::kInstall, write.group, *write.received_snapshot);
  }
  if (write.taken_snapshot) {
    batch_.add(RecordKind::kSnapshot, write.group, *write.taken_snapshot);
  }
  note_pending(write.group, first);
  if (!write.entries.empty()) {
    const std::size_t run = batch_.records().size();
    const auto before = term_before(write.group, write.entries.front().index);
    QUORATE_ASSERT(before.has_value(), describe(write.entries.front()) + " follows nothing");
    batch_.add(RecordKind::kEntries, write.group, *before, write.entries,
               write.encoded.empty() ? raft::encode(write.entries) : write.encoded);
    note_pending(write.group, run);
  }
  if (write.compact) {
    if (const auto term = term_before(write.group, write.compact->next())) {
      batch_.add(RecordKind::kCompact, write.group, *write.compact, *term);
    }
  }
}

// Remembers the position of the group's newest record in the batch.
void Wal::note_pending(GroupId id, std::size_t from) {
  if (from < batch_.records().size()) {
    pending_[id] = {attempt_, batch_.records().size() - 1};
  }
}

// Returns the term of the entry before `first`, as it will be after this batch. Returns nullopt if
// the log will not contain that entry.
std::optional<Term> Wal::term_before(GroupId id, Index first) const {
  const Index before = first.previous();
  const auto pending = pending_.find(id);
  if (pending != pending_.end() && pending->second.attempt == attempt_) {
    for (std::size_t i = pending->second.record + 1; i-- > 0;) {
      const Record& record = batch_.records()[i];
      if (record.group != id) {
        continue;
      }
      if (record.kind == RecordKind::kInstall || record.kind == RecordKind::kRemoveGroup) {
        return record.index == before ? std::optional{record.term} : std::nullopt;
      }
      if (record.kind == RecordKind::kEntries && record.index <= before) {
        QUORATE_ASSERT(before < record.index + record.count);
        return record.term;
      }
    }
  }
  // Only the log writer modifies `groups_`, so it can read them without the mutex.
  const GroupLog* group = groups_.find(id);
  return group == nullptr ? GroupLog{}.term_at(before) : group->term_at(before);
}

Result<void> Wal::commit(Reserve reserve) {
  if (batch_.max_bytes() > kMaxBatch) {
    return invalid("a batch exceeds 2 GiB; write less at a time");
  }
  if (needs_new_segment(batch_.max_bytes(), reserve)) {
    QUORATE_RETURN_IF_ERROR(begin_segment(batch_.max_bytes()));
  }
  Segment& segment = *segments_.rbegin()->second;
  const auto parts = batch_.finish(next_head(), segment.key);
  if (auto written = segment.file->write(tip_.offset, parts); !written) {
    // Some file systems need space even to overwrite a file. The caller may try again, because the
    // next attempt writes to the same place.
    if (written.error().code == ErrorCode::kExhausted) {
      return written;
    }
    return fail(written.error());
  }
  {
    const MutexLock lock{mutex_};
    for (const Record& record : batch_.records()) {
      groups_.apply(record, batch_.control(), segment.number, tip_.offset);
    }
  }
  advance(batch_);
  needs_end_marker_ = needs_end_marker_ || !batch_.empty();
  return {};
}

BatchHead Wal::next_head() const {
  BatchHead head;
  head.sequence = tip_.sequence;
  head.chain = tip_.chain;
  head.synced = synced_;
  head.state = tip_.state;
  head.boot = boot_;
  head.offset = tip_.offset;
  return head;
}

void Wal::advance(const BatchBuilder& batch) {
  QUORATE_ASSERT(batch.head().sequence == tip_.sequence);
  if (std::ranges::any_of(batch.records(), [](const Record& r) { return is_state(r.kind); })) {
    tip_.state = tip_.sequence;
  }
  tip_.offset += batch.head().size;
  written_ += batch.head().size;
  tip_.chain = batch.checksum();
  ++tip_.sequence;
}

// ---- Making durable

Result<void> Wal::sync_segment() {
  if (synced()) {
    return {};
  }
  if (auto done = segments_.rbegin()->second->file->sync(); !done) {
    return fail(done.error());
  }
  synced_ = tip_.sequence - 1;
  return {};
}

Result<void> Wal::sync() {
  if (failed_) {
    return *failed_;
  }
  if (synced()) {
    return {};
  }
  auto done = sync_segment();
  if (done) {
    retire();
    rewrite_oldest();
  }
  return done;
}

Result<void> Wal::append_end_marker() {
  if (auto done = sync(); !done || !needs_end_marker_) {
    return done;
  }
  // Frees the memory, because an idle node needs none.
  pending_.clear();
  batch_ = {};
  auto done = commit(Reserve::kUse);
  if (done) {
    done = sync_segment();
  }
  needs_end_marker_ = !done;
  return done;
}

// ---- After losses

Result<void> Wal::mark_losses_repaired() {
  if (failed_) {
    return *failed_;
  }
  batch_.clear();
  // Only losses that open() reported are repaired. Newer damage is found at the next start.
  batch_.add(RecordKind::kLossesRepaired, GroupId{}, Index{unrepaired_.last_sequence}, Term{});
  auto done = commit();
  if (done) {
    unrepaired_ = {};
  }
  return done;
}

bool Wal::may_have_lost_entries(GroupId id) const {
  const GroupLog* group = groups_.find(id);
  return unrepaired_.last_sequence > 0 && group != nullptr &&
         group->known_since <= unrepaired_.last_sequence;
}

Result<void> Wal::cut(GroupId id, Index first) {
  if (failed_) {
    return *failed_;
  }
  const GroupLog* group = groups_.find(id);
  QUORATE_ASSERT(group != nullptr && first > group->base().index);
  batch_.clear();
  batch_.add(RecordKind::kTruncate, id, first, Term{});
  return commit();
}

Result<void> Wal::repair(GroupId id, const Entry& entry) {
  if (failed_) {
    return *failed_;
  }
  const auto found = read(id, entry.index, entry.index, 0);
  QUORATE_RETURN_IF_ERROR(found);
  const std::string what = describe(entry) + " of group " + std::to_string(id.value());
  if (!found->lost) {
    // The disk has returned the intact entry this time.
    corrupt_entry_.reset();
    if (found->entries.front() != entry) {
      return invalid(what + " is not corrupt");
    }
    return {};
  }
  batch_.clear();
  batch_.add(RecordKind::kCopiedEntries, id, Term{}, std::span{&entry, 1});
  const EntryLine line = line_at(batch_.control(), batch_.records().front().body);
  const LostEntry& lost = *found->lost;
  if (entry.term != lost.position.term || line.kind != lost.kind || line.size != lost.size ||
      line.checksum != lost.checksum) {
    return invalid(what + " is not the corrupt entry; " + describe(lost));
  }
  corrupt_entry_.reset();
  return commit();
}

}  // namespace quorate::wal
