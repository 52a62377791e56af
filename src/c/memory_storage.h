// MemoryStorage: the persistent state of a core that is used through the C ABI.
//
// It carries out the core's writes in memory. The caller receives the result as two byte strings,
// the state and the snapshot, and persists them.
//
//     state = a member's state (wire/whole_state.h), then the checksum of the snapshot
//
// The checksum combines the XXH3 hash of the snapshot's bytes with the member's id. It has 8 bytes,
// the lowest first. Without a snapshot, it uses the hash of an empty string. So a state is valid
// only with its own snapshot, and only for its own member.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/output.h"
#include "wire/whole_state.h"

namespace quorate::abi {

class MemoryStorage {
 public:
  // Creates the state of a new member.
  MemoryStorage(NodeId self, Configuration bootstrap);
  // Restores a persisted state and snapshot. Returns an error if they are invalid or do not match.
  static Result<MemoryStorage> from(NodeId self, const Bytes& state, Bytes snapshot);

  [[nodiscard]] const wire::PersistentState& state() const { return state_; }
  // Returns the content of the snapshot to which the state refers.
  [[nodiscard]] const Bytes& snapshot() const { return snapshot_; }

  // Keeps the content of a snapshot that the caller has taken, until the core writes the snapshot.
  void stage(Index index, Bytes content) { staged_.insert_or_assign(index, std::move(content)); }
  // Keeps the content of a received snapshot, in case the core installs it. If several contents
  // arrive for an index, the first one counts.
  void stage_received(Index index, Bytes content) { staged_.emplace(index, std::move(content)); }
  // Discards the contents from stage() and stage_received(). Requires: the core has written every
  // snapshot that it needs.
  void forget_staged() { staged_.clear(); }
  // Returns the content of `meta`, which must be the current snapshot or one from stage() or
  // stage_received().
  [[nodiscard]] const Bytes& content_of(const SnapshotMeta& meta) const;

  void write(const Persist& persist);

  // The parts that have changed since the last call of take_changes(). The state of a new member
  // counts as changed.
  struct Changes {
    bool state = false;
    bool snapshot = false;
  };
  Changes take_changes() { return std::exchange(changes_, Changes{}); }
  [[nodiscard]] std::string encode_state() const;

 private:
  MemoryStorage(NodeId self, wire::PersistentState state, Bytes snapshot)
      : self_(self), state_(std::move(state)), snapshot_(std::move(snapshot)) {}

  NodeId self_;
  wire::PersistentState state_;
  Bytes snapshot_;
  std::map<Index, Bytes> staged_;
  Changes changes_;
};

// A decoded state, and the checksum of the snapshot that belongs to it.
struct KeptState {
  wire::PersistentState state;
  std::uint64_t snapshot_checksum = 0;
};
Result<KeptState> decode_kept_state(const Bytes& bytes);

}  // namespace quorate::abi
