// SegmentScanner: finds the batches of one segment in order, and the damage between them. It does
// not distinguish torn writes from corruption, because this depends on later batches (recovery.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "wal/format.h"

namespace quorate::wal {

// FileWindow: reads a file from front to back through a buffer. The buffer is small at first,
// because some callers only read a header, and grows during further reads.
//
// If a page cannot be read after several attempts, FileWindow returns zeros instead. The caller
// then finds no valid data there, and treats the page as corrupt.
class FileWindow {
 public:
  // at() returns an error if more than `max_unreadable` pages cannot be read, because the whole
  // disk has then probably failed, perhaps temporarily.
  explicit FileWindow(env::File& file, std::size_t max_unreadable = 16)
      : file_(file), max_unreadable_(max_unreadable) {}

  // Returns `count` bytes from `offset` on, or fewer at the end of the file. They are valid until
  // the next call.
  Result<std::string_view> at(std::uint64_t offset, std::size_t count);
  // Returns the offsets of all pages that could not be read.
  [[nodiscard]] const std::set<std::uint64_t>& unreadable() const { return unreadable_; }
  // Returns whether a page that could not be read overlaps with [from, to).
  [[nodiscard]] bool unreadable(std::uint64_t from, std::uint64_t to) const;

 private:
  Result<std::size_t> read_by_page();
  Result<std::size_t> read_page(std::uint64_t offset, std::span<std::byte> into);

  static constexpr std::size_t kFirstAhead = std::size_t{4} << 10U;
  static constexpr std::size_t kMaxAhead = std::size_t{256} << 10U;

  env::File& file_;
  const std::size_t max_unreadable_;
  std::size_t ahead_ = kFirstAhead;
  std::string window_;
  std::uint64_t start_ = 0;
  std::set<std::uint64_t> unreadable_;
};

// A corrupt entry.
struct BrokenEntry {
  std::size_t record = 0;      // position of the record in the batch
  std::uint32_t position = 0;  // position of the entry in the record
  std::uint32_t offset = 0;    // offset of the entry in the segment
  EntryLine line;
};

struct FoundBatch {
  ControlSection control;
  std::string_view bytes;  // the control section; valid until the next step
  std::string_view all;    // the whole batch; valid until the next step
  bool first_broken = false;
  bool second_broken = false;
  std::vector<BrokenEntry> broken;

  [[nodiscard]] bool whole() const { return !first_broken && !second_broken && broken.empty(); }
};

// A range of the segment without a readable batch. The batches in [sequence, next_sequence) are
// lost. The batch `next_sequence` begins at the offset `to`.
struct Hole {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
  std::uint64_t sequence = 0;
  std::uint64_t next_sequence = 0;
  // The newest batch with state before `next_sequence`. The batch `next_sequence` names it.
  std::uint64_t state = 0;
};

// The rest of the segment contains no readable batch.
struct End {
  std::uint32_t at = 0;
};

class SegmentScanner {
 public:
  // `sequence` is the number of the first batch, and `chain` the checksum of the batch before it.
  SegmentScanner(env::File& file, std::uint64_t key, std::uint32_t size, std::uint64_t sequence,
                 std::uint64_t chain)
      : view_(file), key_(key), size_(size), sequence_(sequence), chain_(chain) {}
  // Creates a scanner for read_batch_at(). It accepts up to 256 unreadable pages.
  SegmentScanner(env::File& file, std::uint64_t key, std::uint32_t size)
      : view_(file, 256), key_(key), size_(size) {}

  // Finds the next batch, hole or end. If it returns InBatch, batch() returns the batch. Fails only
  // if the file cannot be read.
  struct InBatch {};
  using ScanStep = std::variant<InBatch, Hole, End>;
  Result<ScanStep> next();
  // Reads the batch at `offset` into batch(), whatever its number is. Returns false if both copies
  // of its control section are damaged. Requires: next() is never called on this scanner.
  Result<bool> read_batch_at(std::uint32_t offset);
  [[nodiscard]] const FoundBatch& batch() const { return batch_; }
  // Returns whether there may be a durable batch at `offset` that contains unreadable pages.
  Result<bool> may_be_unreadable_at(std::uint32_t offset);
  [[nodiscard]] const FileWindow& view() const { return view_; }

  // The next batch's number, the previous batch's checksum, and the next batch's offset.
  [[nodiscard]] std::uint64_t sequence() const { return sequence_; }
  [[nodiscard]] std::uint64_t chain() const { return chain_; }
  [[nodiscard]] std::uint32_t offset() const { return at_; }

 private:
  // Decodes a copy of a control section at `offset`. Returns false if there is no valid one.
  Result<bool> control_at(std::uint32_t offset, Copy copy, ControlSection& control);
  // Searches from `from` on for a readable control section of a batch with at least the expected
  // sequence number. Returns the offset of this batch.
  Result<std::optional<std::uint32_t>> find(std::uint32_t from);
  Result<void> check(std::uint32_t offset);
  void check_entries(std::string_view bytes, std::uint32_t offset);
  [[nodiscard]] bool plausible(const ControlSection& control, std::uint32_t offset) const;
  void accept();

  FileWindow view_;
  std::uint64_t key_;
  std::uint32_t size_;
  std::uint64_t sequence_ = 0;
  std::uint64_t chain_ = 0;
  std::uint32_t at_ = kFirstBatch;
  FoundBatch batch_;
  ControlSection candidate_;
};

}  // namespace quorate::wal
