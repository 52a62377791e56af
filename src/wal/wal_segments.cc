// The functions of Wal that begin new segments and reuse old ones.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.h"
#include "wal/little_endian.h"
#include "wal/wal.h"

namespace quorate::wal {

// Adds a checkpoint: the current state of all groups.
void Wal::add_checkpoint(BatchBuilder& batch) const {
  batch.add(RecordKind::kCheckpoint, GroupId{}, Index{}, Term{});
  for (const auto& [id, group] : groups_.all()) {
    batch.add(RecordKind::kHardState, id, Index{group.hard_state.vote.value()},
              group.hard_state.term);
    if (const auto snapshot = group.snapshot()) {
      batch.add(RecordKind::kSnapshot, id, *snapshot);
    }
    batch.add(RecordKind::kCompact, id, group.base().index, group.base().term);
    batch.add(RecordKind::kLogEnd, id, group.last().index, group.last().term,
              Term{group.known_since});
  }
  if (unrepaired_.last_sequence > 0) {
    batch.add(RecordKind::kUnrepairedLosses, GroupId{}, Index{unrepaired_.last_sequence},
              Term{unrepaired_.first_sequence});
  }
}

// Returns whether a batch of this size must go to a new segment.
bool Wal::needs_new_segment(std::uint64_t bytes, Reserve reserve) const {
  const std::uint32_t size = segments_.rbegin()->second->size;
  if (begin_segment_first_ || tip_.offset + bytes > size) {
    return true;
  }
  const bool is_in_reserve = tip_.offset + bytes > size - size / 4;
  // Without an older segment, the reserve could free nothing.
  if (!is_in_reserve || reserve == Reserve::kUse || segments_.size() == 1) {
    return false;
  }
  {
    const MutexLock lock{mutex_};
    if (!spares_.empty() || !retired_.empty()) {
      return false;
    }
  }
  return files_.free_bytes(directory_.log()).value_or(UINT64_MAX) < options_.segment_bytes;
}

Result<void> Wal::begin_segment(std::uint64_t room) {
  // This segment must be durable, because the next segment's header states that it is.
  QUORATE_RETURN_IF_ERROR(sync_segment());
  BatchBuilder checkpoint;
  add_checkpoint(checkpoint);
  const std::uint64_t state = checkpoint.max_bytes();
  std::uint64_t size =
      std::max<std::uint64_t>(options_.segment_bytes, round_up(kFirstBatch + state + room, kPage));
  // A segment becomes larger if the state of all groups would take more than a quarter of it.
  if (4 * state > size) {
    size = round_up(kFirstBatch + 4 * state + room, kPage);
  }
  if (size > std::numeric_limits<std::uint32_t>::max()) {
    return invalid("the state of all groups does not fit into a segment of 4 GiB");
  }
  auto spare = take_spare(static_cast<std::uint32_t>(size));
  if (!spare) {
    if (spare.error().code == ErrorCode::kExhausted) {
      return spare.error();
    }
    return fail(spare.error());
  }
  SegmentHeader header{directory_.identity(),
                       segments_.rbegin()->first + std::uint64_t{1},
                       tip_.sequence - 1,
                       tip_.chain,
                       tip_.state,
                       spare->size};
  skipped_segment_ = 0;
  pending_.clear();  // so that removed groups do not accumulate
  const std::uint32_t here = std::exchange(tip_.offset, static_cast<std::uint32_t>(kFirstBatch));
  const auto parts = checkpoint.finish(next_head(), key_of(header.identity, header.segment));
  auto started = start_segment(files_, directory_.log(), spare->path, header, parts);
  if (!started) {
    tip_.offset = here;
    if (started.error().code == ErrorCode::kExhausted) {
      return started.error();
    }
    return fail(started.error());
  }
  // If the disk is full, the segment stays unsealed. Then recovery does not notice if the next
  // segment is missing.
  if (auto done = seal(*segments_.rbegin()->second);
      !done && done.error().code != ErrorCode::kExhausted) {
    return fail(done.error());
  }
  const std::uint32_t number = started->number;
  {
    const MutexLock lock{mutex_};
    segments_.emplace(number, std::make_shared<Segment>(std::move(*started)));
  }
  synced_ = tip_.sequence;
  advance(checkpoint);
  begin_segment_first_ = false;
  is_in_checkpoint_ = true;
  return {};
}

// ---- Spares

Result<Wal::Spare> Wal::take_spare(std::uint32_t size) {
  const auto take = [&]() -> std::optional<Spare> {
    const MutexLock lock{mutex_};
    if (size != options_.segment_bytes || spares_.empty()) {
      return std::nullopt;
    }
    Spare spare{std::move(spares_.back()), size};
    spares_.pop_back();
    return spare;
  };
  if (auto spare = take()) {
    return *spare;
  }
  if (begin_maintenance()) {
    auto done = recycle_segments();
    end_maintenance();
    QUORATE_RETURN_IF_ERROR(done);
    if (auto spare = take()) {
      return *spare;
    }
  }
  return make_spare(size, size, Zeros::kReserved);  // all writes wait for this segment
}

// Creates an unused segment file. Fails early if the disk has less free space than `needed`,
// because filling it up would make other writers fail.
Result<Wal::Spare> Wal::make_spare(std::uint32_t size, std::uint64_t needed, Zeros zeros) {
  const auto free = files_.free_bytes(directory_.log());
  if (free && free.value() < needed) {
    return Error{ErrorCode::kExhausted, directory_.log() + ": the next segment of the log needs " +
                                            std::to_string(needed) + " bytes, but only " +
                                            std::to_string(free.value()) + " are free"};
  }
  std::uint32_t number = 0;
  {
    const MutexLock lock{mutex_};
    number = next_spare_++;
  }
  const std::string unfinished = env::join(directory_.log(), unfinished_name(number));
  Spare spare{env::join(directory_.log(), spare_name(number)), size};
  QUORATE_RETURN_IF_ERROR(make_zeros(files_, unfinished, size, zeros));
  QUORATE_RETURN_IF_ERROR(files_.rename(unfinished, spare.path));
  return spare;
}

// ---- Segments that are not needed any more

// Removes the segments that no group needs any more. Requires: all batches are durable, because the
// newest ones may be the reason why a segment is not needed any more.
void Wal::retire() {
  QUORATE_ASSERT(synced());
  if (unrepaired_.last_sequence > 0 && !is_in_checkpoint_) {
    return;
  }
  const MutexLock lock{mutex_};
  while (segments_.size() > 1 && groups_.live().of(segments_.begin()->first) == 0) {
    groups_.live().drop(segments_.begin()->first);
    retired_.push_back(std::move(segments_.begin()->second));
    segments_.erase(segments_.begin());
  }
}

// Reuses or deletes the removed segments, the oldest first. The directory is synced after each one,
// because the log must not have a gap after a crash.
Result<void> Wal::recycle_segments() {
  for (;;) {
    SegmentPointer oldest;
    std::string spare;
    {
      const MutexLock lock{mutex_};
      if (retired_.empty() || retired_.front()->readers > 0) {
        return {};
      }
      oldest = retired_.front();
      const bool there = !oldest->path.empty();
      if (there && !oldest->has_read_errors && oldest->size == options_.segment_bytes &&
          spares_.size() < options_.spare_segments) {
        spare = env::join(directory_.log(), spare_name(next_spare_++));
      }
    }
    Result<void> done;
    if (!oldest->path.empty() && spare.empty()) {
      done = files_.remove(oldest->path);
    } else if (!oldest->path.empty()) {
      done = files_.rename(oldest->path, spare);
    }
    if (done) {
      done = files_.sync_directory(directory_.log());
      if (!done && done.error().code == ErrorCode::kExhausted) {
        oldest->path = spare;  // no descriptor was free; tried again later
      }
    }
    if (!done) {
      return done;
    }
    const MutexLock lock{mutex_};
    QUORATE_ASSERT(maintaining_ && retired_.front() == oldest);
    retired_.erase(retired_.begin());
    if (!spare.empty()) {
      spares_.push_back(spare);
    }
  }
}

bool Wal::begin_maintenance() {
  const MutexLock lock{mutex_};
  return !std::exchange(maintaining_, true);
}
void Wal::end_maintenance() {
  const MutexLock lock{mutex_};
  QUORATE_ASSERT(maintaining_);
  maintaining_ = false;
}

bool Wal::needs_maintenance() const {
  const MutexLock lock{mutex_};
  const bool can_recycle = !retired_.empty() && retired_.front()->readers == 0;
  return !maintaining_ && (can_recycle || spares_.empty());
}

bool Wal::has_retired_segments() const {
  const MutexLock lock{mutex_};
  return !retired_.empty() && retired_.front()->readers == 0;
}

Result<void> Wal::maintain() {
  if (!begin_maintenance()) {
    return {};
  }
  auto done = recycle_segments();
  bool enough = false;
  {
    const MutexLock lock{mutex_};
    enough = !spares_.empty();
  }
  if (done && !enough) {
    // Leaves space for the state machines, which may need it earlier than the log.
    const std::uint64_t needed = std::uint64_t{2} * options_.segment_bytes;
    auto spare = make_spare(options_.segment_bytes, needed, Zeros::kWritten);
    if (spare) {
      const MutexLock lock{mutex_};
      spares_.push_back(spare->path);
    } else {
      done = spare.error();
    }
  }
  end_maintenance();
  return done;
}

Result<void> Wal::delete_spares() {
  std::vector<std::string> spares;
  {
    const MutexLock lock{mutex_};
    spares.swap(spares_);
  }
  Result<void> done;
  for (const std::string& spare : spares) {
    const auto removed = files_.remove(spare);
    if (done) {
      done = removed;
    }
  }
  return done;
}

std::size_t Wal::segments() const {
  const MutexLock lock{mutex_};
  return segments_.size();
}

// Returns the newest segment that would be beyond three quarters of the budget, or 0.
std::uint32_t Wal::last_old_segment() const {
  const std::uint32_t young = options_.max_segments - options_.max_segments / 4;
  const std::uint32_t newest = segments_.rbegin()->first;
  return newest - std::min(newest, young);
}

std::vector<OldEntries> Wal::take_old_entries() {
  const std::uint32_t newest = segments_.rbegin()->first;
  const bool is_reported = std::exchange(reported_segment_, newest) == newest;
  return is_reported ? std::vector<OldEntries>{} : entries_through(last_old_segment());
}

// A group is also worth a snapshot if its entries in the oldest segment exceed an equal part of
// half the reserve. Otherwise, a quiet group could keep all later segments in use.
std::vector<OldEntries> Wal::entries_in_full_segments() const {
  std::vector<OldEntries> found = entries_through(segments_.rbegin()->first - 1);
  for (OldEntries& old : found) {
    const std::uint64_t bytes = bytes_in_oldest_segment(*groups_.find(old.group), Index{});
    old.is_worth_snapshot |= 8 * bytes * found.size() >= options_.segment_bytes;
  }
  return found;
}

// Returns a generous estimate of the room that a copy of these entries after `deleted` would take.
std::uint64_t Wal::bytes_in_oldest_segment(const GroupLog& group, Index deleted) const {
  constexpr std::uint64_t kEntryBytes = 32;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < group.extents().size(); ++i) {
    const Extent& extent = group.extents()[i];
    if (extent.segment == segments_.begin()->first && extent.last() > deleted) {
      bytes += extent.bytes + extent.count * kEntryBytes;
    }
  }
  return bytes;
}

// A group is worth a snapshot if it has at least a quarter of an equal part of the log. So all
// other groups together have at most a quarter of the log, which is little enough for
// rewrite_oldest().
std::vector<OldEntries> Wal::entries_through(std::uint32_t last_segment) const {
  const std::uint32_t newest = segments_.rbegin()->first;
  if (last_segment < segments_.begin()->first) {
    return {};
  }
  const std::uint64_t written = groups_.live().up_to(newest).ever_bytes;
  std::vector<OldEntries> found;
  for (const auto& [id, group] : groups_.all()) {
    const Ring<Extent>& extents = group.extents();
    std::size_t end = extents.size();
    while (end > 0 && extents[end - 1].segment > last_segment) {
      --end;
    }
    if (end > 0) {
      const Index covered = group.snapshot().value_or(SnapshotMeta{}).last.index;
      const std::uint64_t bytes = group.bytes_between(covered, group.last().index);
      found.push_back(
          {id, extents[end - 1].last(), bytes, 4 * bytes * groups_.all().size() >= written});
    }
  }
  return found;
}

// ---- Copying old entries

// Returns whether copying frees at least as much as it writes: for the whole log, or for its old
// segments. The young segments of busy groups are often needed almost completely.
bool Wal::is_worth_copying() const {
  const auto is_mostly_unneeded = [this](std::uint32_t last_segment) {
    const LiveEntries::Count count = groups_.live().up_to(last_segment);
    return count.live_bytes * 2 <= count.ever_bytes;
  };
  return is_mostly_unneeded(segments_.rbegin()->first) || is_mostly_unneeded(last_old_segment());
}

void Wal::rewrite_oldest() {
  const bool is_due = segments_.size() > options_.max_segments && is_worth_copying();
  copy_from_oldest(is_due ? options_.rewrite_bytes : 0, Reserve::kKeep);
}

// Copies about `budget` bytes of needed entries from the oldest segment to the newest one.
void Wal::copy_from_oldest(std::uint64_t budget, Reserve reserve) {
  const auto oldest = segments_.begin();
  if (corrupt_entry_ && !needs(*corrupt_entry_)) {
    corrupt_entry_.reset();
  }
  if (budget == 0 || corrupt_entry_ || oldest->first == skipped_segment_) {
    to_rewrite_.clear();
    return;
  }
  if (to_rewrite_.empty()) {
    for (const auto& [id, group] : groups_.all()) {
      to_rewrite_.push_back(id);
    }
  }
  const SegmentPointer segment = oldest->second;
  while (budget > 0 && !to_rewrite_.empty()) {
    const auto more = rewrite_some(segment, to_rewrite_.back(), budget, reserve);
    if (!more) {
      // If the disk is full or an entry is corrupt, other functions report it. After any other
      // error, the segment is skipped, because trying it again would delay each sync.
      if (more.error().code != ErrorCode::kExhausted && !corrupt_entry_) {
        skipped_segment_ = segment->number;
      }
      to_rewrite_.clear();
      return;
    }
    if (!more.value()) {
      to_rewrite_.pop_back();
    }
  }
}

// Returns whether the lost entry is still needed. It is not needed any more after a compaction, or
// after a leader has replaced it.
bool Wal::needs(const LostEntry& lost) const {
  const GroupLog* group = groups_.find(lost.group);
  const LogPosition& at = lost.position;
  return group != nullptr && group->base().index < at.index && group->term_at(at.index) == at.term;
}

// Copies entries of a group from the oldest segment to the newest one. Returns false if the oldest
// segment has none. Consecutive entries become one record for each term, because a record for each
// entry would need more writes and more memory.
Result<bool> Wal::rewrite_some(const SegmentPointer& oldest, GroupId id, std::uint64_t& budget,
                               Reserve reserve) {
  const GroupLog* group = groups_.find(id);
  const std::size_t end = group == nullptr ? 0 : group->extents().size();
  const auto is_in_oldest = [&](std::size_t i) {
    return group->extents()[i].segment == oldest->number;
  };
  std::size_t i = 0;
  while (i < end && !is_in_oldest(i)) {
    ++i;
  }
  if (i == end) {
    return false;
  }
  ReadEntries some;
  for (bool all = true; all && i < end && is_in_oldest(i); ++i) {
    const Extent& extent = group->extents()[i];
    const std::size_t before = some.entries.size();
    const auto done = read_piece({id, extent, oldest}, budget, some);
    if (!done && some.entries.empty()) {
      return done.error();
    }
    // read_piece() returns fewer entries if the budget is used up, or if the next entry is corrupt.
    // The next call of this function reports the corrupt entry.
    all = some.entries.size() - before == extent.count;
  }
  if (some.entries.empty()) {
    corrupt_entry_ = some.lost;
    has_new_corrupt_entry_ = corrupt_entry_.has_value();
    return corrupt(some.lost ? describe(*some.lost) : "nothing could be read");
  }
  batch_.clear();
  batch_.add(RecordKind::kCopiedEntries, id, Term{}, some.entries);
  QUORATE_RETURN_IF_ERROR(commit(reserve));
  return true;
}

// ---- Freeing a segment on a full disk

bool Wal::can_free_segment(std::span<const GroupWrite> records) const {
  constexpr std::uint64_t kRecordBytes = 128;
  if (failed_ || segments_.size() == 1) {
    return false;
  }
  std::uint64_t bytes = records.size() * kRecordBytes;
  std::map<GroupId, Index> deleted_through;
  for (const GroupWrite& record : records) {
    QUORATE_ASSERT(record.entries.empty());
    Index& last = deleted_through[record.group];
    last = record.deletes_log() ? Index{UINT64_MAX} : std::max(last, record.compact.value_or(last));
  }
  for (const auto& [id, group] : groups_.all()) {
    bytes += bytes_in_oldest_segment(group, deleted_through[id]);
  }
  return !needs_new_segment(bytes, Reserve::kUse);
}

Result<bool> Wal::free_oldest_segment() {
  QUORATE_ASSERT(!failed_ && segments_.size() > 1);
  const std::uint32_t oldest = segments_.begin()->first;
  to_rewrite_.clear();
  copy_from_oldest(options_.segment_bytes, Reserve::kUse);
  if (failed_) {
    return *failed_;
  }
  QUORATE_RETURN_IF_ERROR(sync_segment());
  retire();
  return segments_.begin()->first > oldest;
}

}  // namespace quorate::wal
