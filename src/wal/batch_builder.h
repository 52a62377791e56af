// BatchBuilder: builds the bytes of one batch. The caller adds records and then calls finish() with
// the batch's position in the log. clear() keeps the allocated memory for the next batch.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/codec.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "wal/format.h"

namespace quorate::wal {

class BatchBuilder {
 public:
  void clear();
  // Adds a record that has only the fixed fields.
  void add(RecordKind kind, GroupId group, Index index, Term term, Term before = {});
  void add(RecordKind kind, GroupId group, const SnapshotMeta& meta);
  // Adds consecutive entries, with one record for each term. `encoded` contains the encoded entries
  // (quorate/raft/codec.h).
  void add(RecordKind kind, GroupId group, Term before, std::span<const Entry> entries,
           Bytes encoded);
  void add(RecordKind kind, GroupId group, Term before, std::span<const Entry> entries) {
    add(kind, group, before, entries, raft::encode(entries));
  }

  [[nodiscard]] bool empty() const { return records_.empty(); }
  [[nodiscard]] const std::vector<Record>& records() const { return records_; }
  // Returns the maximum size of the batch in bytes. The actual size depends on where it begins.
  [[nodiscard]] std::uint64_t max_bytes() const;

  // Completes the batch, and returns its bytes as buffers to write one after another, followed by
  // zeros up to the end of the page. The zeros spare the system a read: before it changes a part of
  // a page that is not in its cache, it reads the page from the disk. Sets `control` and `size` of
  // the head. No record can be added before the next clear().
  std::span<const std::string_view> finish(BatchHead head, std::uint64_t key);
  // Returns the control section. Its head is valid only after finish().
  [[nodiscard]] std::string_view control() const { return control_; }
  // ---- Requires: finish() was called
  [[nodiscard]] const BatchHead& head() const {
    QUORATE_ASSERT(is_finished_);
    return head_;
  }
  [[nodiscard]] std::uint64_t checksum() const {
    QUORATE_ASSERT(is_finished_);
    return checksum_;
  }

 private:
  // Returns the size of the disk blocks that separate the two copies of the control section, so
  // that one bad block can't destroy both. Peers can't supply a lost hard state, checkpoint or end
  // marker, so such batches use a page instead of a sector.
  [[nodiscard]] std::size_t unit() const { return state_ || records_.empty() ? kPage : kSector; }
  void add_fixed(const Record& record);
  void add_run(RecordKind kind, GroupId group, Term before, std::span<const Entry> entries,
               std::string_view& encoded);
  void gather(std::size_t second_copy);

  std::string control_ = std::string(kHeadBytes, '\0');
  std::vector<Bytes> entries_;  // the encoded entries
  std::uint64_t bytes_ = 0;     // size of all entries
  std::vector<Record> records_;
  bool state_ = false;

  bool is_finished_ = false;
  BatchHead head_;
  std::uint64_t checksum_ = 0;
  std::string second_;
  std::vector<std::string_view> parts_;
};

}  // namespace quorate::wal
