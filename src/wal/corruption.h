// The kinds of damage that Recovery reports.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "quorate/raft/entry.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate::wal {

// A corrupt entry that was durable. Wal::repair() replaces it with a copy from a peer, which must
// have the same checksum.
struct LostEntry {
  GroupId group;
  LogPosition position;
  EntryKind kind = EntryKind::kEmpty;
  std::uint32_t checksum = 0;
  std::uint32_t size = 0;     // size of the encoded entry
  std::uint32_t segment = 0;  // where the entry was
  std::uint32_t offset = 0;

  friend bool operator==(const LostEntry&, const LostEntry&) = default;
};

// Corrupt batches that were durable. They contained no state (is_state), but may have contained
// entries of any group. The log of such a group now ends before its first missing entry.
struct UnknownLoss {
  std::uint32_t segment = 0;  // 0 if the segment was deleted
  std::uint32_t from = 0;     // `from` and `to` are offsets in the segment
  std::uint32_t to = 0;
  std::uint64_t first_sequence = 0;  // the numbers of the first and the last corrupt batch
  std::uint64_t last_sequence = 0;

  friend bool operator==(const UnknownLoss&, const UnknownLoss&) = default;
};

// A damaged copy of a batch's control section. Nothing is lost, because the other copy is intact.
// Wal::open() repairs it.
struct DamagedCopy {
  std::uint32_t segment = 0;
  std::uint32_t offset = 0;  // of the damaged copy
  std::uint32_t batch = 0;   // offset of the batch
  std::uint64_t sequence = 0;

  friend bool operator==(const DamagedCopy&, const DamagedCopy&) = default;
};

// A write that a crash interrupted. The log ends before it.
struct TornWrite {
  std::uint32_t segment = 0;
  std::uint32_t offset = 0;
  std::uint64_t sequence = 0;  // the first batch that was cut off

  friend bool operator==(const TornWrite&, const TornWrite&) = default;
};

std::string describe(const LostEntry& lost);
std::string describe(const UnknownLoss& unknown);
std::string describe(const DamagedCopy& damaged);
std::string describe(const TornWrite& tail);

}  // namespace quorate::wal
