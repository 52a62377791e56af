// Encodes the whole persistent state of a member, for programs that store it in one piece, such as
// the persister of the MIT course. The server uses the write-ahead log (src/wal) instead.
//
//     state = version  term vote  snapshot  base  count entry...  checksum
//     snapshot = last configuration configuration_index, as in codec.h
//     base     = index term, the position of the entry before the first one
//     entry    = as in a message
//
// The version is one byte with the value 1. Numbers are varints. The checksum is XXH3 over all
// preceding bytes; it has 8 bytes, low byte first. docs/reference/formats/state.md has an example.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "raft/using_raft.h"

namespace quorate::wire {

struct PersistentState {
  HardState hard_state;
  SnapshotMeta snapshot;
  LogPosition base;            // the position before the first entry
  std::vector<Entry> entries;  // without gaps

  friend bool operator==(const PersistentState&, const PersistentState&) = default;
};

inline constexpr std::uint8_t kStateVersion = 1;

// Appends the encoded state to `out`.
void encode(const PersistentState& state, std::string& out);
// Decodes `in`, which must contain exactly one state, or returns an error that names the invalid
// field. Does not check the order of the entries: InitialState::from_entries() does. Payloads share
// the memory of `in`.
Result<PersistentState> decode_state(const Bytes& in);

}  // namespace quorate::wire
