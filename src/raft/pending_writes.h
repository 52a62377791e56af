// PendingWrites: the writes that are not durable yet, and the write that each message waits for.
//
// Rule 1 (terms): each message except a PreVote waits until the current term and vote are durable.
// A leader's appends do not wait until their entries are durable on its own disk, so that all disks
// write at the same time (dissertation, 10.2.1). Rule 3 (write numbers): writes complete in order.
// A completed write makes its entries stable, except for those that were truncated in the meantime.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/fingerprint.h"
#include "base/ring.h"
#include "base/time.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/output.h"
#include "quorate/types.h"
#include "raft/log.h"

namespace quorate::raft {

class PendingWrites {
 public:
  PendingWrites(HardState durable, Index last) : durable_state_(durable), written_(last) {}

  // ---- What has changed in memory since the last write was issued

  void hard_state_changed() { hard_state_changed_ = true; }
  // Writes the unchanged hard state again, to test the disk. Returns the number of this write. It
  // waits for the outstanding writes, so that several requests share it on a slow disk.
  WriteNumber request_sync() {
    wants_sync_ = true;
    return last_issued_.next();
  }
  void truncated_from(Index first);
  void snapshot_taken(SnapshotMeta meta, Index compact_to);
  // Records a received snapshot, which will replace the log. Until then, no entries are written.
  void install(SnapshotMeta meta) {
    install_ = std::move(meta);
    replacing_ = true;
    snapshot_.reset();  // a snapshot that this member has taken is older, and no longer needed
  }
  // Records that the received snapshot has replaced the log, which now ends at `last`.
  void log_replaced(Index last);

  // ---- Issuing and completing

  // Fills `persist` with one write for all changes. Leaves it unchanged if there are none.
  void issue(Instant now, const HardState& hard_state, const Log& log, Persist& persist);

  // Returns whether there are changes other than new entries.
  [[nodiscard]] bool has_pending_records() const {
    return hard_state_changed_ || install_ || snapshot_ || (wants_sync_ && outstanding_.empty());
  }
  // Returns the last entry that is in an issued write.
  [[nodiscard]] Index written() const { return written_; }

  struct Completed {
    Index stable;            // entries up to this index are durable now
    bool installed = false;  // the record of a received snapshot is durable now
  };
  // Completes the write with this number, and all earlier ones. Requires: issued(number).
  Completed complete(WriteNumber number, Instant now);
  [[nodiscard]] WriteNumber last_issued() const { return last_issued_; }
  [[nodiscard]] bool issued(WriteNumber number) const { return number <= last_issued_; }

  // ---- The write that a message must wait for

  // Returns the write after which the current hard state is durable. If it is durable already, the
  // result is at most durable().
  [[nodiscard]] WriteNumber write_of_hard_state() const {
    return hard_state_changed_ ? last_issued_.next() : hard_state_write_;
  }
  // Returns the write after which the current entry at `index` is durable.
  [[nodiscard]] WriteNumber write_of_entry(Index index) const;
  [[nodiscard]] WriteNumber durable() const { return durable_; }
  [[nodiscard]] bool hard_state_durable() const { return write_of_hard_state() <= durable_; }
  [[nodiscard]] const HardState& durable_state() const { return durable_state_; }

  [[nodiscard]] std::size_t outstanding() const { return outstanding_.size(); }
  // Returns when the disk began the oldest outstanding write, or kNever if there is none.
  [[nodiscard]] Instant oldest() const {
    return outstanding_.empty() ? kNever : outstanding_.front().issued;
  }
  // Returns when the disk will count as hanging, or kNever if no write is outstanding. A write may
  // take `timeout`. On a slow disk, it may take up to eight seconds, but not more than four times
  // as long as the slowest recent write.
  [[nodiscard]] Instant hangs_at(Duration timeout) const {
    return outstanding_.empty()
               ? kNever
               : outstanding_.front().issued + std::max(timeout, Duration{hang_timeout_});
  }

  // Returns the duration of the slowest recent write, or 0 if all recent writes were fast.
  [[nodiscard]] Duration slowest_write() const { return Duration{hang_timeout_} / 4; }

  void fingerprint(Fingerprint& into, Instant now) const;
  void release_memory();

 private:
  struct Write {
    WriteNumber number;
    Index stable;  // the write makes entries up to here stable; later truncations lower it
    Instant issued;
    HardState hard_state;
    bool installs = false;
  };

  // Updates `hang_timeout_` with the duration of a write. Called if the write was slow, or if
  // `hang_timeout_` is not 0.
  [[gnu::cold]] void adapt_hang_timeout(Duration of_write);
  void issue_records(const HardState& hard_state, Persist& persist);
  [[nodiscard]] bool has_pending_entries(const Log& log) const {
    return !replacing_ && log.last().index > written_;
  }

  Ring<Write> outstanding_;
  WriteNumber last_issued_;
  WriteNumber durable_;
  WriteNumber hard_state_write_;
  HardState durable_state_;
  Index written_;
  // Four times the duration of the slowest recent write, in microseconds. 32 bits save memory on a
  // node with a million groups.
  std::uint32_t hang_timeout_ = 0;
  bool hard_state_changed_ = false;
  bool wants_sync_ = false;
  bool replacing_ = false;
  std::optional<SnapshotMeta> install_;
  std::optional<SnapshotMeta> snapshot_;
  Index compact_to_;
};

}  // namespace quorate::raft
