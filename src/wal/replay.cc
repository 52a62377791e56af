#include "wal/replay.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "wal/segment_files.h"

namespace quorate::wal {
namespace {

// The largest valid index. This limit prevents overflows.
constexpr std::uint64_t kMaxIndex = std::uint64_t{1} << 62U;

bool has_index(RecordKind kind) {
  return kind != RecordKind::kHardState && kind != RecordKind::kLossesRepaired;
}

}  // namespace

void Replay::apply_batch(const FoundBatch& batch, std::uint32_t segment) {
  oldest_ = oldest_ == 0 ? segment : oldest_;
  boot_ = std::max(boot_, batch.control.head.boot);
  for (const Record& record : batch.control.records) {
    if (is_plausible(record, batch.bytes)) {
      apply(record, batch, segment);
    } else if (!implausible_) {
      implausible_ =
          corrupt("segment " + std::to_string(segment) + ", batch " +
                  std::to_string(batch.control.head.sequence) + ": a record (" +
                  describe(record.kind) + " of group " + std::to_string(record.group.value()) +
                  ") has a valid checksum and impossible content, probably because of a bug. "
                  "Remove the node from its groups, and add it as a new one with an "
                  "empty directory. Keep this one, which may have the only copy of some writes");
    }
  }
  for (const BrokenEntry& broken : batch.broken) {
    const Record& record = batch.control.records[broken.record];
    candidates_.push_back({{record.group,
                            {record.index + broken.position, record.term},
                            broken.line.kind,
                            broken.line.checksum,
                            broken.line.size,
                            segment,
                            broken.offset},
                           batch.control.head.offset + record.body});
  }
}

// Returns false if the content of the record is impossible. A valid checksum does not exclude this:
// a bug may have written a wrong record.
bool Replay::is_plausible(const Record& record, std::string_view control) const {
  if (has_index(record.kind) && record.index.value() > kMaxIndex) {
    return false;
  }
  if (record.kind == RecordKind::kSnapshot || record.kind == RecordKind::kInstall) {
    const auto meta = meta_of(control.substr(record.body, record.count));
    return meta && meta->last == LogPosition{record.index, record.term};
  }
  if (!has_entries(record.kind) && record.kind != RecordKind::kLogEnd) {
    return true;
  }
  const GroupLog* group = groups_.find(record.group);
  const Index last = group != nullptr ? group->last().index : Index{};
  const bool near =
      record.index <= last || record.index - last <= std::numeric_limits<std::uint32_t>::max();
  return near && (record.kind == RecordKind::kLogEnd || record.index > Index{});
}

void Replay::lost(const UnknownLoss& unknown, std::uint64_t newest_state) {
  ever_lost_ = true;
  unknown_.push_back(unknown);
  if (newest_state >= unknown.first_sequence) {
    state_lost_with_ = unknown;
  }
}

void Replay::apply(const Record& record, const FoundBatch& batch, std::uint32_t segment) {
  switch (record.kind) {
    case RecordKind::kEntries:
      if (record.count == 0 || record.index <= groups_.at(record.group).base().index) {
        return;
      }
      connect(record);
      break;
    case RecordKind::kCheckpoint:
      begin_checkpoint(batch.control);
      return;
    case RecordKind::kLogEnd:
      check_last(record);
      return;
    case RecordKind::kTruncate:
      if (record.index <= groups_.at(record.group).base().index) {
        return;
      }
      break;
    case RecordKind::kCompact:
      check_base(record);
      break;
    case RecordKind::kUnrepairedLosses:
      if (unknown_.empty() || unknown_.back().last_sequence < record.index.value()) {
        lost({0, 0, 0, record.term.value(), record.index.value()}, 0);
      }
      return;
    case RecordKind::kLossesRepaired:
      std::erase_if(unknown_,
                    [&](const UnknownLoss& u) { return u.last_sequence <= record.index.value(); });
      return;
    default:
      break;
  }
  groups_.apply(record, batch.bytes, segment, batch.control.head.offset);
}

// Marks the entries from `first` to `last` as lost. Only the term of the last one is known.
void Replay::mark_lost(GroupLog& group, Index first, Index last, Term term, LiveEntries& live) {
  if (first < last) {
    group.append({first, Term{}, static_cast<std::uint32_t>(last - first)}, live);
  }
  group.append({last, term, 1}, live);
}

// Prepares the group's log for a record of entries. After a loss, there may be a gap before the
// record, or the entry before it has another term than the record expects. Then the entries before
// the record are marked as lost.
void Replay::connect(const Record& record) {
  GroupLog& group = groups_.at(record.group);
  const Index before = record.index.previous();
  const std::optional<Term> term = group.term_at(before);
  if (!term) {
    mark_lost(group, group.last().index.next(), before, record.before, groups_.live());
  } else if (*term != record.before && before != group.base().index) {
    mark_lost(group, before, before, record.before, groups_.live());
  }
}

// Deletes the groups that the checkpoint does not name, because they were removed. A checkpoint
// contains the whole state, so earlier losses of state do not matter any more.
void Replay::begin_checkpoint(const ControlSection& control) {
  state_known_ = true;
  state_lost_with_.reset();
  std::set<GroupId> named;
  for (const Record& record : control.records) {
    named.insert(record.group);
  }
  std::vector<GroupId> gone;
  for (const auto& [id, group] : groups_.all()) {
    if (!named.contains(id)) {
      gone.push_back(id);
    }
  }
  for (const GroupId id : gone) {
    groups_.forget(id);
  }
}

void Replay::check_base(const Record& record) {
  GroupLog& group = groups_.at(record.group);
  const std::optional<Term> term = group.term_at(record.index);
  const bool known = term && (*term == record.term || *term == Term{});
  if (!known && record.index > group.base().index) {
    group.reset({record.index, record.term}, groups_.live());
  }
}

void Replay::check_last(const Record& record) {
  GroupLog& group = groups_.at(record.group);
  group.known_since = record.before.value();
  if (record.index <= group.base().index) {
    group.reset(group.base(), groups_.live());
    return;
  }
  const std::optional<Term> term = group.term_at(record.index);
  if (!term) {
    mark_lost(group, group.last().index.next(), record.index, record.term, groups_.live());
    return;
  }
  group.truncate_from(record.index.next(), groups_.live());
  if (*term != record.term) {
    mark_lost(group, record.index, record.index, record.term, groups_.live());
  }
}

Result<void> Replay::finish() {
  if (implausible_) {
    return *implausible_;
  }
  if (!state_known_ || state_lost_with_) {
    return corrupt(
        "hard state is lost: both copies are corrupt" +
        (state_lost_with_ ? " (" + describe(*state_lost_with_) + ")" : std::string{}) +
        ". So the node does not know for whom it has voted, and its disk counts as lost. Remove "
        "the node from its groups, and add it as a new one with an empty directory. Keep this one, "
        "which may have the only copy of some writes");
  }
  return cut_groups();
}

Result<void> Replay::cut_groups() {
  for (auto& [id, group] : groups_.all()) {
    const Ring<Extent>& extents = group.extents();
    for (std::size_t i = 0; i < extents.size(); ++i) {
      if (!extents[i].missing()) {
        continue;
      }
      if (!ever_lost_) {
        return corrupt(
            "entries " + std::to_string(extents[i].first.value()) + " to " +
            std::to_string(extents[i].last().value()) + " of group " + std::to_string(id.value()) +
            " were in a segment before the oldest one: " + segment_name(oldest_ - 1) +
            " is missing. Move it back if it was moved, or remove the node from its groups and "
            "add it as a new one with an empty directory. Keep this one, which may have the only "
            "copy of some writes");
      }
      group.truncate_from(extents[i].first, groups_.live());
      break;
    }
  }
  return {};
}

std::vector<LostEntry> Replay::lost() const {
  std::vector<LostEntry> still;
  for (const PossibleLoss& candidate : candidates_) {
    const LostEntry& lost = candidate.lost;
    const GroupLog* group = groups_.find(lost.group);
    if (group == nullptr || lost.position.index <= group->base().index ||
        lost.position.index > group->last().index) {
      continue;
    }
    const Extent& extent = group->extents()[group->extent_of(lost.position.index)];
    if (extent.segment == lost.segment && extent.table == candidate.table) {
      still.push_back(lost);
    }
  }
  return still;
}

}  // namespace quorate::wal
