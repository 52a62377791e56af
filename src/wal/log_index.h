// LogIndex: the state of each group, and the location of its entries in the segments. apply()
// updates it for each record of the log. It does not access files.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ring.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "wal/format.h"

namespace quorate::wal {

// Consecutive entries of one term in the same record. An extent can be a part of a record.
struct Extent {
  Index first;
  Term term;
  std::uint32_t count = 0;
  std::uint32_t skip = 0;     // number of entries in the record before this extent
  std::uint32_t segment = 0;  // 0 if the location and the content are unknown
  std::uint32_t batch = 0;    // offset of the batch in the segment
  std::uint32_t table = 0;    // offset of the record's table in the segment
  std::uint32_t data = 0;     // offset of the record's first entry in the segment
  std::uint32_t bytes = 0;    // size of these entries; approximate for a part of a record

  [[nodiscard]] Index last() const { return first + (count - 1); }
  [[nodiscard]] bool missing() const { return segment == 0; }
};

// Counts for each segment how many entries were written, and how many of them are still needed.
class LiveEntries {
 public:
  struct Count {
    std::uint64_t live = 0;
    std::uint64_t ever = 0;
    std::uint64_t live_bytes = 0;  // approximate
    std::uint64_t ever_bytes = 0;
  };

  void add(const Extent& extent) {
    if (!extent.missing()) {
      Count& count = segments_[extent.segment];
      count.live += extent.count;
      count.ever += extent.count;
      count.live_bytes += extent.bytes;
      count.ever_bytes += extent.bytes;
    }
  }
  void remove(const Extent& extent, std::uint32_t entries) {
    if (!extent.missing()) {
      Count& count = segments_[extent.segment];
      count.live -= entries;
      const std::uint64_t bytes = std::uint64_t{extent.bytes} * entries / extent.count;
      count.live_bytes -= count.live == 0 ? count.live_bytes : std::min(bytes, count.live_bytes);
    }
  }
  void drop(std::uint32_t segment) { segments_.erase(segment); }
  [[nodiscard]] std::uint64_t of(std::uint32_t segment) const;
  // Returns the sum for all segments up to this one.
  [[nodiscard]] Count up_to(std::uint32_t last_segment) const;

 private:
  std::map<std::uint32_t, Count> segments_;
};

class GroupLog {
 public:
  HardState hard_state;
  // The batch that created the group, or replaced its log with a snapshot. Corruption in older
  // batches does not affect this group. 0 if unknown.
  std::uint64_t known_since = 0;

  // Returns the newest snapshot that was taken or received.
  [[nodiscard]] std::optional<SnapshotMeta> snapshot() const;
  void note_snapshot(Bytes record) { snapshot_ = std::move(record); }

  // Returns the position before the first entry.
  [[nodiscard]] LogPosition base() const { return base_; }
  [[nodiscard]] LogPosition last() const;
  // Returns the term of an entry, or 0 if it is unknown. Returns nullopt outside the log.
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  [[nodiscard]] const Ring<Extent>& extents() const { return extents_; }
  // Returns the position in extents() of the extent that contains `index`. Requires: base().index <
  // index <= last().index.
  [[nodiscard]] std::size_t extent_of(Index index) const;
  // Returns the approximate size of the entries after `after` up to `last`.
  [[nodiscard]] std::uint64_t bytes_between(Index after, Index last) const;
  // Returns the indexes of configuration entries, in order.
  [[nodiscard]] const std::vector<Index>& configurations() const { return configurations_; }

  // Appends an extent. Existing entries from its first index on are deleted. Requires: the extent
  // leaves no gap, and begins after the base.
  void append(const Extent& extent, LiveEntries& live);
  // Records that the entry at `index` is a configuration. Ignored if the log does not contain it.
  void note_configuration(Index index);
  void truncate_from(Index first, LiveEntries& live);
  void compact(LogPosition upto, LiveEntries& live);
  void reset(LogPosition base, LiveEntries& live);
  // Records that existing entries were copied to `extent`. Ignores entries outside the log.
  void move(const Extent& extent, LiveEntries& live);

 private:
  // Replaces the extents at the positions [from, end) with `pieces`.
  void replace(std::size_t from, std::size_t end, const std::vector<Extent>& pieces);

  Bytes snapshot_;  // still encoded, which needs less memory
  LogPosition base_;
  Ring<Extent> extents_;  // without gaps
  std::vector<Index> configurations_;
};

class LogIndex {
 public:
  [[nodiscard]] GroupLog* find(GroupId id);
  [[nodiscard]] const GroupLog* find(GroupId id) const;
  GroupLog& at(GroupId id) { return groups_[id]; }
  [[nodiscard]] const std::map<GroupId, GroupLog>& all() const { return groups_; }
  [[nodiscard]] std::map<GroupId, GroupLog>& all() { return groups_; }
  [[nodiscard]] const LiveEntries& live() const { return live_; }
  [[nodiscard]] LiveEntries& live() { return live_; }

  // Applies a record of a batch that begins at `offset` in the segment. `control` is the control
  // section of the batch. Requires: the record continues the group's log without a gap.
  void apply(const Record& record, std::string_view control, std::uint32_t segment,
             std::uint32_t offset);
  void forget(GroupId id);

 private:
  GroupLog& at(const Record& record, std::string_view control);
  static void note_configurations(GroupLog& group, const Record& record, std::string_view control);
  const Bytes& snapshot_of(const Record& record, std::string_view control);

  std::map<GroupId, GroupLog> groups_;
  Bytes newest_snapshot_;  // encoded; groups with the same snapshot record share the memory
  LiveEntries live_;
};

}  // namespace quorate::wal
