// Recovery: reads a log from its oldest segment to its end. It finds the content of each group, all
// damage, and the end of the log. Only repair_disk() changes the disk.
//
// How recovery distinguishes a torn write from corruption (rule 11): each batch contains the number
// of the last batch that was durable when it was written. Each segment's header contains the number
// of the previous segment's last batch, which was durable too. Damage up to the highest of these
// numbers is corruption. The first damage after this number is a torn write. The log ends there.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "wal/corruption.h"
#include "wal/format.h"
#include "wal/log_index.h"
#include "wal/replay.h"
#include "wal/segment_files.h"
#include "wal/segment_scanner.h"

namespace quorate::wal {

// The end of the log, where the next batch is written.
struct LogEnd {
  std::uint32_t offset = kFirstBatch;  // in the newest segment
  std::uint64_t sequence = 1;
  std::uint64_t chain = 0;
  std::uint64_t state = 0;   // the newest batch that has state
  std::uint64_t proved = 0;  // batches up to this number are proved to be durable
};

struct BrokenHeader {
  std::uint32_t segment = 0;
  bool first = false;
  bool second = false;
};

class Recovery {
 public:
  // Called for each valid batch in order.
  using Witness = std::function<void(const Segment&, const FoundBatch&)>;

  // Reads the log. Errors: a segment is missing, belongs to another node or has a newer format
  // (kInvalid, kCorrupt); state is lost (kCorrupt); a file, or the end of the log, cannot be read
  // (kIo).
  static Result<Recovery> read(env::Files& files, const std::string& log, const Identity& identity,
                               env::OpenMode how, const Witness& witness = {});

  // Repairs the log on disk, and makes it durable. Erases the torn tail, so that no later recovery
  // mistakes it for a part of the log. Restores damaged headers and control sections from their
  // copies. Writes batches again that may not be durable: after a failed sync, the kernel's cache
  // can contain data that the disk does not have.
  Result<void> repair_disk();
  // Returns whether the torn tail is the only proof that damaged batches before it were durable. If
  // so, repair_disk() keeps the tail, and the caller must begin a new segment for the next write.
  // The header of the new segment contains the same proof.
  [[nodiscard]] bool tail_is_proof() const { return tail_is_proof_; }

  [[nodiscard]] Replay& replay() { return replay_; }
  [[nodiscard]] std::vector<Segment>& segments() { return segments_; }
  [[nodiscard]] const LogEnd& tip() const { return tip_; }
  [[nodiscard]] const std::vector<DamagedCopy>& damaged_copies() const { return damaged_copies_; }
  [[nodiscard]] const std::vector<BrokenHeader>& broken_headers() const { return broken_headers_; }
  [[nodiscard]] const std::optional<TornWrite>& torn() const { return torn_; }

 private:
  struct Unreadable {
    std::uint32_t segment = 0;
    std::uint64_t page = 0;  // offset of the page
  };
  // A batch, or a hole without readable batches, that find_end() has seen.
  struct Seen {
    LogEnd before;
    std::uint64_t last = 0;  // the number of this batch, or of the last one in the hole
    std::uint32_t offset = 0;
    std::uint32_t size = 0;
    std::uint32_t control = 0;
    bool whole = false;
  };

  Result<void> open_segments(env::Files& files, const std::string& log, const Identity& identity,
                             env::OpenMode how);
  Result<void> open_segment(env::Files& files, const std::string& log, std::uint32_t number,
                            const Identity& identity, env::OpenMode how);
  Result<void> read_headers(const Identity& identity, Segment& segment);
  Result<void> rebuild_header(const Identity& identity, const Segment& segment);
  Result<void> read_closed(std::size_t at, const Witness& witness);
  Result<void> find_end();
  void cut(std::vector<Seen>& window);
  Result<void> read_newest(const Witness& witness);
  SegmentScanner scanner_of(std::size_t at);
  void add_batch(const Segment& segment, const FoundBatch& batch, const Witness& witness);
  void add_hole(const Segment& segment, const Hole& hole);
  Result<void> repair_copy(const DamagedCopy& damaged);
  Result<void> erase_torn_tail(const Segment& newest);
  Result<void> rewrite_unproved(const Segment& newest);
  Result<void> repair_header(const BrokenHeader& broken);
  void note_unreadable(Segment& segment, const FileWindow& view);
  [[nodiscard]] Error unreadable_end() const;
  Result<void> retry_unreadable_pages() const;

  std::vector<Segment> segments_;  // in order, without gaps
  std::vector<std::optional<SegmentHeader>> headers_;
  bool newest_sealed_ = false;
  Replay replay_;
  LogEnd tip_;
  // In the newest segment, batches from this offset on are not proved to be durable.
  std::uint32_t unproved_from_ = kFirstBatch;
  std::vector<Unreadable> unreadable_;
  std::vector<DamagedCopy> damaged_copies_;
  std::vector<BrokenHeader> broken_headers_;
  std::optional<TornWrite> torn_;
  std::vector<Seen> cut_off_;
  bool tail_is_proof_ = false;
};

}  // namespace quorate::wal
