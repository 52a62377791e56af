// Wal: the write-ahead log of a node. It contains the logs of all its groups.
//
// All GroupWrites of one write() become one batch, which is written with one system call. One
// sync() makes all previous batches durable. Any thread may read the log, even while the log writer
// works.
//
// After a crash, the log contains everything that was synced. It may also contain some of the later
// batches: each of them completely, in order and without a gap.
//
// Errors. If the disk is full (kExhausted), nothing has changed, and the caller may repeat the call
// when there is space. After any other error of a write or a sync, the content of the disk is
// unknown. All later calls of the log writer return the same error. The log must be opened again,
// preferably by a new process.
//
// Corruption. Damage to a batch that a later one proves durable is never mistaken for a torn write.
// open() reports it in two forms:
//
//   - LostEntry: an entry with a known index, term and checksum. repair() accepts a peer's copy.
//   - UnknownLoss: batches with unknown content (rule 12). The caller repairs the groups that may
//     be affected, and then calls mark_losses_repaired().
//
// If hard state is lost, open() returns an error, because the disk counts as lost. Damage that
// extends to the end of the log is not recognized, because it looks like a torn write. An idle log
// writer calls append_end_marker(), so that the last batch is an empty one.
//
// Disk space. Segments have a fixed size, and are reused when no group needs them. Each segment
// begins with the state of all groups, so older ones are only needed for their entries. If there
// are more than `max_segments`, the needed entries of the oldest one are copied to the newest one.
// Before that, take_old_entries() names the groups that should compact their logs.
//
// If the disk has no room for another segment, the last quarter of the newest one is a reserve. It
// takes the records of compactions and the copied entries, with which the log frees its oldest
// segment.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "env/mutex.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/output.h"
#include "quorate/types.h"
#include "wal/batch_builder.h"
#include "wal/corruption.h"
#include "wal/data_directory.h"
#include "wal/log_index.h"
#include "wal/recovery.h"
#include "wal/segment_files.h"

namespace quorate::wal {

struct WalOptions {
  // The size of a new segment: a multiple of 4096. A segment is larger if a single batch needs it.
  std::uint32_t segment_bytes = 64U << 20U;
  // The budget of the log. Segments beyond three quarters of it count as old (OldEntries). If the
  // log exceeds the budget, sync() copies the needed entries of the oldest segment to the newest
  // one. It copies nothing if most bytes are needed, also in the old segments, because this would
  // free little space.
  std::uint32_t max_segments = 16;
  // The maximum number of unused segments that are kept for later use.
  std::uint32_t spare_segments = 2;
  // The maximum number of bytes that one sync() copies from the oldest segment.
  std::uint64_t rewrite_bytes = 1U << 20U;
};

// The changes that the Raft core of one group wants to store. They are applied atomically, in the
// order of the fields of Persist. The log ignores `number`.
struct GroupWrite : Persist {
  GroupId group;
  Bytes encoded = {};   // the encoded entries (quorate/raft/codec.h), or empty
  bool forget = false;  // deletes everything of the group

  // Returns whether this write deletes all earlier entries of the group.
  [[nodiscard]] bool deletes_log() const { return forget || received_snapshot; }
};

struct ConfigurationFound {
  Index index;
  Configuration configuration;

  friend bool operator==(const ConfigurationFound&, const ConfigurationFound&) = default;
};

// Everything that a replica needs to start.
struct RecoveredGroup {
  HardState hard_state;
  std::optional<SnapshotMeta> snapshot;            // the newest snapshot, taken or received
  LogPosition base;                                // the position before the first entry
  Index last;                                      // the index of the last entry
  std::vector<TermRun> runs;                       // the terms of the entries, in order
  std::vector<ConfigurationFound> configurations;  // configurations after the snapshot, in order
  std::vector<Entry> tail;                         // the newest entries, without a gap
};

// The state of a group without its entries.
struct GroupOutline {
  HardState hard_state;
  std::optional<SnapshotMeta> snapshot;
  LogPosition base;
  Index last;
  // Includes the configuration of the snapshot. Lost configurations are omitted.
  std::map<Index, Configuration> configurations;
};

// The term at one index, and the bounds of the log at the same moment.
struct TermLookup {
  LogPosition base;  // the position before the first entry
  LogPosition last;
  std::optional<Term> term;  // known even if the entry is lost; nullopt outside the log
};

struct ReadEntries {
  std::vector<Entry> entries;     // consecutive, beginning with the requested one
  std::optional<LostEntry> lost;  // the next entry, if it is corrupt
};

// The entries of one group that keep old segments from being reused.
struct OldEntries {
  GroupId group;
  Index last;                      // the newest entry in an old segment
  std::uint64_t bytes = 0;         // of all entries of the group that no snapshot covers
  bool is_worth_snapshot = false;  // otherwise, these entries are so few that copying costs less
};

class Wal;
struct OpenedWal {
  std::unique_ptr<Wal> wal;
  std::vector<GroupId> groups;              // in order
  std::vector<LostEntry> lost;              // corrupt entries that are still needed
  std::vector<UnknownLoss> unknown;         // any group may have lost entries (rule 12)
  std::vector<DamagedCopy> damaged_copies;  // damage without a loss, already repaired
  std::optional<TornWrite> torn;            // a torn write, already cut off
};

class Wal {
 public:
  // Opens and repairs a log. Its whole content is durable on return. The directory stays locked
  // until the Wal is destroyed. If Recovery::read() fails, open() returns its error, and the disk
  // is unchanged. Requires: `files` outlives the Wal.
  static Result<OpenedWal> open(env::Files& files, DataDirectory directory,
                                const WalOptions& options);
  Wal(const Wal&) = delete;
  Wal& operator=(const Wal&) = delete;

  // ---- Only for the log writer

  // Writes one batch. It is not durable yet. Requires: the entries continue the group's log without
  // a gap. If this begins a new segment, write() waits for the disk.
  Result<void> write(std::span<const GroupWrite> writes) { return write(writes, Reserve::kKeep); }
  // Makes everything that was written durable. Does nothing if it already is.
  Result<void> sync();
  // Syncs and appends an end marker, so that damage to the last batch is recognized as corruption.
  // An idle log writer calls it. Does nothing if there is already an end marker.
  Result<void> append_end_marker();
  [[nodiscard]] bool needs_end_marker() const { return needs_end_marker_; }
  [[nodiscard]] bool synced() const { return synced_ + 1 == tip_.sequence; }
  // Returns the number of bytes that were written to the log since it was opened.
  [[nodiscard]] std::uint64_t written() const { return written_; }
  // Returns a corrupt entry that sync() has found while copying the oldest segment. Each one is
  // returned once. All segments are kept until the entry is repaired or compacted.
  std::optional<LostEntry> take_corrupt_entry() {
    return std::exchange(has_new_corrupt_entry_, false) ? corrupt_entry_ : std::nullopt;
  }
  // Returns the groups with entries in old segments. Returns them once for each new segment, and
  // otherwise none.
  std::vector<OldEntries> take_old_entries();
  // Returns the groups with entries before the newest segment, because the disk is full.
  [[nodiscard]] std::vector<OldEntries> entries_in_full_segments() const;
  // Returns whether the reserve has room for `records`, and for the entries in the oldest segment
  // that are still needed after them. Requires: `records` have no entries.
  [[nodiscard]] bool can_free_segment(std::span<const GroupWrite> records) const;
  // Works like write(), but may use the reserve.
  Result<void> write_to_reserve(std::span<const GroupWrite> records) {
    return write(records, Reserve::kUse);
  }
  // Copies the needed entries of the oldest segment to the reserve, and syncs. Returns whether a
  // segment can be reused now.
  Result<bool> free_oldest_segment();
  // Returns whether a write or a sync has failed permanently.
  [[nodiscard]] bool failed() const { return failed_.has_value(); }

  // Replaces a corrupt entry with a peer's copy. Returns kInvalid if the copy differs from the lost
  // entry, or from an intact entry with this index. Durable after the next sync().
  Result<void> repair(GroupId group, const Entry& entry);
  // Deletes the entries from `first` on, including lost ones. Durable after the next sync().
  Result<void> cut(GroupId group, Index first);
  // Records that the unknown losses that open() reported have been repaired. Durable after the next
  // sync().
  Result<void> mark_losses_repaired();
  // Returns whether the unknown losses may include entries of this group.
  [[nodiscard]] bool may_have_lost_entries(GroupId group) const;

  // ---- Thread-safe

  // Reads entries from `first` to `last`, up to `max_bytes` (by Entry::cost), but at least one.
  // Returns kNotFound if the log does not contain `first`.
  Result<ReadEntries> read(GroupId group, Index first, Index last, std::uint64_t max_bytes);
  // Returns the state of a group, with its newest entries up to `tail_bytes`. Returns kNotFound if
  // the log does not contain the group. Fails if a configuration is lost, which must be repaired
  // first, or if a file cannot be read.
  Result<RecoveredGroup> recover(GroupId group, std::uint64_t tail_bytes);

  // Returns the state of a group without its entries. Returns kNotFound if the log does not contain
  // the group.
  Result<GroupOutline> outline(GroupId group);
  // Returns the term at `index` with the bounds of the log, or nullopt if the group is unknown.
  [[nodiscard]] std::optional<TermLookup> look_up(GroupId group, Index index) const;
  // Returns the term of the entry at `index`, even if the entry is lost. `index` may also be the
  // one before the first entry. Returns nullopt for other indexes.
  [[nodiscard]] std::optional<Term> term_at(GroupId group, Index index) const;
  // Returns the approximate size of the entries after `after` up to `last`.
  [[nodiscard]] std::uint64_t bytes_between(GroupId group, Index after, Index last) const;

  // maintain() prepares new segments and recycles old ones, so that the log writer need not do it.
  // needs_maintenance() returns whether there is such work, and no other thread is doing it.
  [[nodiscard]] bool needs_maintenance() const;
  Result<void> maintain();
  // Returns whether maintain() would free disk space.
  [[nodiscard]] bool has_retired_segments() const;
  // Deletes the unused segments, because another program needs their disk space.
  Result<void> delete_spares();

  [[nodiscard]] const DataDirectory& directory() const { return directory_; }
  // Returns the number of segments in the log.
  [[nodiscard]] std::size_t segments() const;
  [[nodiscard]] std::uint32_t segment_bytes() const { return options_.segment_bytes; }

 private:
  using SegmentPointer = std::shared_ptr<Segment>;
  // A part of an extent to read. Pinned prevents its segment from being recycled.
  struct Piece {
    GroupId group;
    Extent extent;
    SegmentPointer segment;
  };
  // Prevents segments from being recycled while they are read.
  class Pinned;

  Wal(env::Files& files, DataDirectory directory, const WalOptions& options)
      : files_(files), directory_(std::move(directory)), options_(options) {}

  // The newest record of a group in the batch that is being built.
  struct Pending {
    std::uint64_t attempt = 0;
    std::size_t record = 0;
  };
  struct Spare {
    std::string path;
    std::uint32_t size = 0;
  };

  // Defined in wal.cc.
  Result<void> find_spares();
  void add(const GroupWrite& write);
  void note_pending(GroupId id, std::size_t from);
  [[nodiscard]] std::optional<Term> term_before(GroupId id, Index first) const;
  enum class Reserve : std::uint8_t { kKeep, kUse };
  Result<void> write(std::span<const GroupWrite> writes, Reserve reserve);
  Result<void> commit(Reserve reserve = Reserve::kKeep);
  [[nodiscard]] BatchHead next_head() const;
  void advance(const BatchBuilder& batch);
  Result<void> fail(Error error);
  Result<void> sync_segment();

  // Defined in wal_segments.cc: functions that begin, reuse and delete segments.
  [[nodiscard]] bool needs_new_segment(std::uint64_t bytes, Reserve reserve) const;
  Result<void> begin_segment(std::uint64_t room);
  void add_checkpoint(BatchBuilder& batch) const;
  Result<Spare> take_spare(std::uint32_t size);
  Result<Spare> make_spare(std::uint32_t size, std::uint64_t needed, Zeros zeros);
  bool begin_maintenance();
  void end_maintenance();
  void retire();
  Result<void> recycle_segments();
  [[nodiscard]] std::uint32_t last_old_segment() const;
  [[nodiscard]] std::vector<OldEntries> entries_through(std::uint32_t last_segment) const;
  [[nodiscard]] std::uint64_t bytes_in_oldest_segment(const GroupLog& group, Index deleted) const;
  [[nodiscard]] bool is_worth_copying() const;
  void rewrite_oldest();
  void copy_from_oldest(std::uint64_t budget, Reserve reserve);
  [[nodiscard]] bool needs(const LostEntry& lost) const;
  Result<bool> rewrite_some(const SegmentPointer& oldest, GroupId id, std::uint64_t& budget,
                            Reserve reserve);

  // Defined in wal_read.cc.
  Result<void> read_piece(const Piece& piece, std::uint64_t& budget, ReadEntries& into);
  Result<void> read_with_control_section(const Piece& piece, std::uint64_t& budget,
                                         ReadEntries& into);
  Result<Configuration> configuration_at(GroupId id, Index index);
  Result<void> add_tail(GroupId id, const std::vector<Extent>& extents, std::uint64_t bytes,
                        std::vector<Entry>& tail);
  Result<std::vector<Entry>> read_after_loss(GroupId id, Index first, Index last, bool& gap);

  env::Files& files_;
  DataDirectory directory_;
  WalOptions options_;

  // ---- Only for the log writer
  std::optional<Error> failed_;
  BatchBuilder batch_;
  std::uint64_t attempt_ = 0;  // counts the batches that were built
  std::map<GroupId, Pending> pending_;
  LogEnd tip_;
  std::uint32_t boot_ = 1;
  std::uint64_t synced_ = 0;
  std::uint64_t written_ = 0;
  bool needs_end_marker_ = false;
  // The torn tail must stay, so the next write begins a new segment (Recovery::tail_is_proof).
  bool begin_segment_first_ = false;
  std::vector<GroupId> to_rewrite_;         // groups that may have entries in the oldest segment
  std::optional<LostEntry> corrupt_entry_;  // prevents copying the oldest segment
  bool has_new_corrupt_entry_ = false;      // not returned by take_corrupt_entry() yet
  UnknownLoss unrepaired_;  // the unknown losses that open() reported, until mark_losses_repaired()
  // Set when a checkpoint contains `unrepaired_`. Until then, no segment is deleted.
  bool is_in_checkpoint_ = false;
  // The number of a segment that sync() could not copy, or 0. Reset when a new segment begins.
  std::uint32_t skipped_segment_ = 0;
  std::uint32_t reported_segment_ = 0;  // the newest segment at the last take_old_entries()

  // ---- Guarded by the mutex, which is never locked during file operations
  mutable Mutex mutex_;
  // Only the log writer modifies these two fields, so it may read them without the mutex. An
  // annotation cannot express this.
  LogIndex groups_;
  std::map<std::uint32_t, SegmentPointer> segments_;
  // The segments that are not needed any more, the oldest first.
  std::vector<SegmentPointer> retired_ QUORATE_GUARDED_BY(mutex_);
  // The paths of unused segments of `segment_bytes`, and the number in the name of the next one.
  std::vector<std::string> spares_ QUORATE_GUARDED_BY(mutex_);
  std::uint32_t next_spare_ QUORATE_GUARDED_BY(mutex_) = 1;
  bool maintaining_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::wal
