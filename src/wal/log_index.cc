#include "wal/log_index.h"

#include <algorithm>

#include "base/assert.h"
#include "wal/little_endian.h"

namespace quorate::wal {
namespace {

Extent extent_of_record(const Record& record, std::uint32_t segment, std::uint32_t offset) {
  return {record.index, record.term,          record.count,         0,           segment,
          offset,       offset + record.body, offset + record.data, record.bytes};
}

// Returns the part of an extent that is in [first, end).
Extent part_of(Extent extent, Index first, Index end) {
  const Index from = std::max(extent.first, first);
  const Index to = std::min(extent.first + extent.count, end);
  const std::uint32_t count = to > from ? static_cast<std::uint32_t>(to - from) : 0;
  extent.bytes =
      static_cast<std::uint32_t>(std::uint64_t{extent.bytes} * count / std::max(extent.count, 1U));
  extent.skip += static_cast<std::uint32_t>(from - extent.first);
  extent.first = from;
  extent.count = count;
  return extent;
}

// Appends a piece, or merges it with the last one if both belong to the same record.
void add_piece(std::vector<Extent>& pieces, const Extent& piece) {
  if (piece.count == 0) {
    return;
  }
  if (!pieces.empty() && pieces.back().segment == piece.segment &&
      pieces.back().table == piece.table) {
    pieces.back().count += piece.count;
    pieces.back().bytes += piece.bytes;
  } else {
    pieces.push_back(piece);
  }
}

// Returns the sequence number of a batch from its control section.
std::uint64_t batch_of(std::string_view control) { return get64(control, 16); }

}  // namespace

std::uint64_t LiveEntries::of(std::uint32_t segment) const {
  const auto found = segments_.find(segment);
  return found == segments_.end() ? 0 : found->second.live;
}

LiveEntries::Count LiveEntries::up_to(std::uint32_t last_segment) const {
  Count sum;
  for (const auto& [segment, count] : segments_) {
    if (segment > last_segment) {
      break;
    }
    sum.live += count.live;
    sum.ever += count.ever;
    sum.live_bytes += count.live_bytes;
    sum.ever_bytes += count.ever_bytes;
  }
  return sum;
}

// ---- One group

std::optional<SnapshotMeta> GroupLog::snapshot() const {
  return snapshot_.empty() ? std::nullopt : meta_of(snapshot_.text());
}

LogPosition GroupLog::last() const {
  return extents_.empty() ? base_ : LogPosition{extents_.back().last(), extents_.back().term};
}

std::optional<Term> GroupLog::term_at(Index index) const {
  if (index == base_.index) {
    return base_.term;
  }
  if (index < base_.index || index > last().index) {
    return std::nullopt;
  }
  return extents_[extent_of(index)].term;
}

std::size_t GroupLog::extent_of(Index index) const {
  QUORATE_ASSERT(index > base_.index);
  QUORATE_ASSERT(index <= last().index);
  std::size_t low = 0;
  std::size_t high = extents_.size() - 1;
  while (low < high) {
    const std::size_t middle = (low + high + 1) / 2;
    if (extents_[middle].first <= index) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  return low;
}

std::uint64_t GroupLog::bytes_between(Index after, Index last) const {
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < extents_.size(); ++i) {
    sum += part_of(extents_[i], after.next(), last.next()).bytes;
  }
  return sum;
}

void GroupLog::append(const Extent& extent, LiveEntries& live) {
  QUORATE_ASSERT(extent.count > 0);
  QUORATE_ASSERT(extent.first > base_.index);
  QUORATE_ASSERT(extent.first <= last().index.next());
  truncate_from(extent.first, live);
  extents_.push_back(extent);
  live.add(extent);
}

void GroupLog::truncate_from(Index first, LiveEntries& live) {
  while (!extents_.empty() && extents_.back().last() >= first) {
    Extent& back = extents_.back();
    const Extent kept = part_of(back, back.first, first);
    live.remove(back, back.count - kept.count);
    if (kept.count == 0) {
      extents_.pop_back();
    } else {
      back = kept;
    }
  }
  while (!configurations_.empty() && configurations_.back() >= first) {
    configurations_.pop_back();
  }
}

void GroupLog::compact(LogPosition upto, LiveEntries& live) {
  if (upto.index <= base_.index) {
    return;
  }
  while (!extents_.empty() && extents_.front().first <= upto.index) {
    Extent& front = extents_.front();
    const Extent kept = part_of(front, upto.index.next(), front.last().next());
    live.remove(front, front.count - kept.count);
    if (kept.count == 0) {
      extents_.pop_front();
    } else {
      front = kept;
    }
  }
  base_ = upto;
  std::erase_if(configurations_, [&](Index at) { return at <= upto.index; });
}

void GroupLog::reset(LogPosition base, LiveEntries& live) {
  while (!extents_.empty()) {
    live.remove(extents_.back(), extents_.back().count);
    extents_.pop_back();
  }
  configurations_.clear();
  base_ = base;
}

void GroupLog::note_configuration(Index index) {
  const auto at = std::ranges::lower_bound(configurations_, index);
  const bool known = at != configurations_.end() && *at == index;
  if (!known && index > base_.index && index <= last().index) {
    configurations_.insert(at, index);
  }
}

void GroupLog::move(const Extent& extent, LiveEntries& live) {
  const Extent held = part_of(extent, base_.index.next(), last().index.next());
  if (held.count == 0) {
    return;
  }
  const std::size_t from = extent_of(held.first);
  const std::size_t end = extent_of(held.last()) + 1;
  std::vector<Extent> pieces;
  for (std::size_t i = from; i < end; ++i) {
    const Extent& old = extents_[i];
    if (old.term != held.term && old.term != Term{}) {
      pieces.push_back(old);
      continue;
    }
    const Extent moved = part_of(held, old.first, old.last().next());
    live.remove(old, moved.count);
    live.add(moved);
    for (const Extent& piece : {part_of(old, old.first, held.first), moved,
                                part_of(old, held.last().next(), old.last().next())}) {
      add_piece(pieces, piece);
    }
  }
  replace(from, end, pieces);
}

void GroupLog::replace(std::size_t from, std::size_t end, const std::vector<Extent>& pieces) {
  const std::size_t before = end - from;
  if (pieces.size() > before) {
    const std::size_t more = pieces.size() - before;
    for (std::size_t i = 0; i < more; ++i) {
      extents_.push_back({});
    }
    for (std::size_t i = extents_.size(); i-- > end + more;) {
      extents_[i] = extents_[i - more];
    }
  } else if (pieces.size() < before) {
    // Moves the extents before `from`. They are few, because copied entries are the oldest ones.
    const std::size_t fewer = before - pieces.size();
    for (std::size_t i = from; i-- > 0;) {
      extents_[i + fewer] = extents_[i];
    }
    for (std::size_t i = 0; i < fewer; ++i) {
      extents_.pop_front();
    }
  }
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    extents_[from + i] = pieces[i];
  }
}

// ---- All groups

GroupLog* LogIndex::find(GroupId id) {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}
const GroupLog* LogIndex::find(GroupId id) const {
  const auto found = groups_.find(id);
  return found == groups_.end() ? nullptr : &found->second;
}

void LogIndex::forget(GroupId id) {
  if (GroupLog* group = find(id)) {
    group->reset({}, live_);
    groups_.erase(id);
  }
}

void LogIndex::note_configurations(GroupLog& group, const Record& record,
                                   std::string_view control) {
  for (std::uint32_t i = 0; i < record.count; ++i) {
    if (line_at(control, record.body + i * kTableBytes).kind == EntryKind::kConfiguration) {
      group.note_configuration(record.index + i);
    }
  }
}

// Returns the record's group. If the group does not exist yet, creates it and stores this batch as
// its `known_since`.
GroupLog& LogIndex::at(const Record& record, std::string_view control) {
  const auto [group, begins] = groups_.try_emplace(record.group);
  if (begins) {
    group->second.known_since = batch_of(control);
  }
  return group->second;
}

const Bytes& LogIndex::snapshot_of(const Record& record, std::string_view control) {
  const std::string_view written = control.substr(record.body, record.count);
  if (newest_snapshot_.text() != written) {
    newest_snapshot_ = Bytes::copy_of(written);
  }
  return newest_snapshot_;
}

void LogIndex::apply(const Record& record, std::string_view control, std::uint32_t segment,
                     std::uint32_t offset) {
  const LogPosition position{record.index, record.term};
  switch (record.kind) {
    case RecordKind::kEntries: {
      GroupLog& group = at(record.group);
      group.append(extent_of_record(record, segment, offset), live_);
      note_configurations(group, record, control);
      return;
    }
    case RecordKind::kCopiedEntries:
      if (GroupLog* group = find(record.group)) {
        group->move(extent_of_record(record, segment, offset), live_);
        note_configurations(*group, record, control);
      }
      return;
    case RecordKind::kHardState:
      at(record, control).hard_state = {record.term, NodeId{record.index.value()}};
      return;
    case RecordKind::kSnapshot:
      at(record, control).note_snapshot(snapshot_of(record, control));
      return;
    case RecordKind::kInstall: {
      GroupLog& group = at(record, control);
      group.note_snapshot(snapshot_of(record, control));
      group.known_since = batch_of(control);
      group.reset(position, live_);
      return;
    }
    case RecordKind::kCompact:
      at(record.group).compact(position, live_);
      return;
    case RecordKind::kTruncate:
      at(record.group).truncate_from(record.index, live_);
      return;
    case RecordKind::kRemoveGroup:
      forget(record.group);
      return;
    case RecordKind::kCheckpoint:
    case RecordKind::kLogEnd:
    case RecordKind::kLossesRepaired:
    case RecordKind::kUnrepairedLosses:
      return;
  }
}

}  // namespace quorate::wal
