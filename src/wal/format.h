// The format of the log on disk. docs/reference/formats/wal.md describes it in detail, with an
// example.
//
//     segment = header (page 0) header (page 1) batch...
//     batch   = control | entries | zeros | control again
//     control = head (64 bytes) | record...
//     record  = 40 bytes | data of its kind, with zeros to a multiple of 8
//
// Numbers have a fixed width, with the low byte first. Entries are encoded as in messages, and end
// with their own checksum. Batches begin at multiples of 64 bytes.
//
// A batch has two copies of the control section, which contains everything except the entries. The
// copies are never in the same sector. If the batch has state (is_state) or no records, they are
// never in the same page.
//
// A control section begins with the key of its segment, the second copy with the key's complement.
// The key depends on the node's incarnation, a random number, and on the segment's number. So
// recovery cannot mistake a client's payload, or old data in a reused segment, for a batch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/identity.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate::wal {

inline constexpr std::uint32_t kFormatVersion = 1;
inline constexpr std::size_t kAlignment = 64;
inline constexpr std::size_t kSector = 512;
inline constexpr std::size_t kPage = 4096;
inline constexpr std::uint32_t kMinSegment = 4 * kPage;
inline constexpr std::size_t kFirstBatch = 2 * kPage;
inline constexpr std::size_t kHeadBytes = 64;
inline constexpr std::size_t kRecordBytes = 40;
// The size of a table line. Each record of entries has a table with one line for each entry.
inline constexpr std::size_t kTableBytes = 8;

// The node that owns a log.
struct Identity {
  ClusterId cluster;
  NodeId node;
  Incarnation incarnation;

  friend bool operator==(const Identity&, const Identity&) = default;
};
std::string describe(const Identity& identity);

// ---- Segments

struct SegmentHeader {
  Identity identity;
  std::uint64_t segment = 0;  // the segment's number; the first is 1
  // The last batch of the previous segment. It was durable before this header was written. Recovery
  // ignores later data in that segment.
  std::uint64_t last_sequence = 0;
  std::uint64_t last_checksum = 0;
  std::uint64_t last_state = 0;  // the newest batch up to `last_sequence` that has state
  std::uint32_t size = 0;        // size of the segment in bytes

  friend bool operator==(const SegmentHeader&, const SegmentHeader&) = default;
};

// Returns both copies of the header. Each copy is one page.
std::string encode(const SegmentHeader& header);
struct FoundHeader {
  SegmentHeader header;
  std::uint32_t version = kFormatVersion;  // if it is not kFormatVersion, no other field is valid
  bool first_broken = false;
  bool second_broken = false;
};
// Decodes the first two pages of a segment. Returns nullopt if both copies are damaged.
std::optional<FoundHeader> decode_header(std::string_view pages);

// The log writer writes a seal into both header pages of a segment when it begins the next one. So
// recovery notices if the newest segment is missing: the one before it is sealed.
inline constexpr std::size_t kSealAt[] = {2048, kPage + 2048};
std::string encode_seal(std::uint64_t key);
[[nodiscard]] bool sealed(std::string_view pages, std::uint64_t key);

[[nodiscard]] std::uint64_t key_of(const Identity& identity, std::uint64_t segment);

// ---- Batches

struct BatchHead {
  std::uint64_t sequence = 0;  // consecutive numbers; the first is 1
  std::uint64_t chain = 0;     // checksum of the previous batch
  std::uint64_t synced = 0;    // all batches up to this number were durable before this write
  std::uint64_t state = 0;     // the newest batch before this one that has state
  std::uint32_t boot = 0;      // how many times the log had been opened
  std::uint32_t size = 0;      // size of the batch, including both control sections
  std::uint32_t control = 0;   // size of one control section
  std::uint32_t offset = 0;    // offset of the batch in its segment

  friend bool operator==(const BatchHead&, const BatchHead&) = default;
};

enum class RecordKind : std::uint8_t {
  kEntries = 1,  // consecutive entries of one term; they replace everything from the first index on
  kCopiedEntries = 2,  // existing entries, written again; nothing else changes
  kHardState = 3,      // the term, and the vote in `index`
  kSnapshot = 4,       // a snapshot was taken; contains its SnapshotMeta
  kInstall = 5,        // a snapshot was received and replaces the log; contains its SnapshotMeta
  kCompact = 6,        // the log begins after this position
  kRemoveGroup = 7,    // the group was removed
  // The first record of every segment. Its batch contains the state of all existing groups, so
  // older segments are only needed for their entries. Groups that it does not name were removed.
  kCheckpoint = 8,
  // In a checkpoint: the last position of a group's log. `before` is its GroupLog::known_since.
  kLogEnd = 9,
  kLossesRepaired = 10,  // unknown losses up to the batch `index` were repaired
  kTruncate = 11,        // the entries from `index` on were deleted by a repair
  // In a checkpoint: the batches `term` to `index` are corrupt, and the entries that they contained
  // are not repaired yet (UnknownLoss). Their segment may already be deleted.
  kUnrepairedLosses = 12
};
const char* describe(RecordKind kind);

// Returns the format version that introduced a kind of record, or 0 for an unknown number. An older
// binary takes an unknown record for damage and drops the end of the log. So a new kind needs a new
// kFormatVersion, which makes that binary refuse the segment (docs/internals/releasing.md).
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
[[nodiscard]] constexpr std::uint32_t format_version_of(RecordKind kind) {
  switch (kind) {
    case RecordKind::kEntries:
    case RecordKind::kCopiedEntries:
    case RecordKind::kHardState:
    case RecordKind::kSnapshot:
    case RecordKind::kInstall:
    case RecordKind::kCompact:
    case RecordKind::kRemoveGroup:
    case RecordKind::kCheckpoint:
    case RecordKind::kLogEnd:
    case RecordKind::kLossesRepaired:
    case RecordKind::kTruncate:
    case RecordKind::kUnrepairedLosses:
      return 1;  // released, so don't add a case here
  }
  return 0;
}
#pragma GCC diagnostic pop

[[nodiscard]] constexpr bool has_entries(RecordKind kind) {
  return kind == RecordKind::kEntries || kind == RecordKind::kCopiedEntries;
}
// Returns whether a record contains state that a node must not forget. If such a record is lost,
// and no checkpoint follows, the disk counts as lost.
[[nodiscard]] bool is_state(RecordKind kind);

struct Record {
  RecordKind kind = RecordKind::kEntries;
  GroupId group;
  Index index;              // of the first entry, if there are entries
  Term term;                // of all entries, if there are any
  Term before;              // the term of the entry before the first one
  std::uint32_t count = 0;  // the number of entries, or the size of the SnapshotMeta
  std::uint32_t body = 0;   // offset of the table or the SnapshotMeta in the control section
  std::uint32_t data = 0;   // offset of the first entry in the batch
  std::uint32_t bytes = 0;  // size of all entries
};

// A line of a record's table. It describes one entry, so that recovery knows which entry is lost if
// the entry itself is corrupt.
struct EntryLine {
  std::uint32_t size = 0;  // size of the encoded entry
  EntryKind kind = EntryKind::kEmpty;
  std::uint32_t checksum = 0;  // checksum at the end of the encoded entry
};
inline constexpr std::uint32_t kMaxEntryBytes = (1U << 30U) - 1;
void put_line(std::string& out, const EntryLine& line);
[[nodiscard]] EntryLine line_at(std::string_view control, std::size_t at);

struct ControlSection {
  BatchHead head;
  std::uint64_t checksum = 0;
  std::vector<Record> records;
};

enum class Copy : std::uint8_t { kFirst, kSecond };

// Returns the size of the control section at the beginning of `bytes`, or 0 if there is none with
// this key. The size is not verified yet. Requires: `bytes` has at least kHeadBytes.
[[nodiscard]] std::uint32_t control_size(std::string_view bytes, std::uint64_t key, Copy copy);
// Decodes the control section `bytes`. Returns false if it is damaged. Reuses the memory of `into`.
[[nodiscard]] bool decode_control(std::string_view bytes, std::uint64_t key, Copy copy,
                                  ControlSection& into);
// Returns the position of the second control section in a batch that begins at `offset`. No block
// of `unit` bytes on the disk contains parts of both control sections.
[[nodiscard]] std::size_t second_copy_at(std::size_t offset, std::size_t control,
                                         std::size_t entries, std::size_t unit);
[[nodiscard]] std::size_t batch_size(std::size_t second_copy, std::size_t control);
// Returns whether `entry` is the intact entry that `line` describes.
[[nodiscard]] bool whole(std::string_view entry, const EntryLine& line);

// Appends a SnapshotMeta, encoded as in messages. meta_of() decodes it.
void put_meta(std::string& out, const SnapshotMeta& meta);
std::optional<SnapshotMeta> meta_of(std::string_view bytes);

}  // namespace quorate::wal
