// GroupShare: the part of a node's memory, disk and network that one core uses. A node with many
// groups reads this use after each collect(), and sets limits before the next step(). A core
// without a node has only the limits of its Options.
//
// These limits only delay work, refuse proposals, or move entries from memory to the disk. Safety
// does not depend on them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "quorate/raft/raft.h"

namespace quorate::raft {

// The kinds of data that a leader sends. Each has its own limit, so that none displaces another.
enum SendKind : std::uint8_t {
  kNewEntries,     // entries that are not committed yet, in bytes
  kMissedEntries,  // entries that are committed without this peer, or come from disk, in bytes
  kSnapshots,      // the number of snapshots
};
inline constexpr std::array kSendKinds{kNewEntries, kMissedEntries, kSnapshots};
using SendAmounts = std::array<std::uint64_t, kSendKinds.size()>;

class GroupShare {
 public:
  explicit GroupShare(Raft& raft) : core_(*raft.core_) {}

  // ---- Memory

  struct MemoryUse {
    std::uint64_t cached_bytes = 0;       // of all entries in memory
    std::uint64_t uncommitted_bytes = 0;  // only at the leader
    bool is_applying = false;             // some committed entries are not applied yet
    Index last;                           // the last index of the log
  };
  [[nodiscard]] MemoryUse memory_use() const;
  // Applies Options::max_uncommitted_bytes to the node, on which `groups` leaders have `bytes` of
  // uncommitted entries. Beyond this limit, a leader accepts commands only up to an equal part.
  // These bytes also explain the delays of a leader (slow_leader.h).
  void limit_uncommitted(std::uint64_t bytes, std::uint64_t groups);
  // Lowers Options::max_apply_bytes.
  void limit_batches(std::uint64_t bytes);
  // Removes the entries from memory that neither the state machine nor an answering peer needs.
  void evict_unneeded_entries();
  // Removes all entries from memory that are committed and durable.
  void evict_entries();
  [[nodiscard]] bool can_evict_entries() const;

  // ---- Disk

  // Compacts the log up to `last` as soon as a snapshot covers these entries, regardless of
  // Options::compaction_tail. The entries after a snapshot that a peer receives still stay. Call
  // Raft::collect() afterwards.
  void compact_through(Index last);
  // Lets the log grow no further until the state machine has applied the entry at `index`. A leader
  // then refuses commands, and a follower accepts only the entries that a new leader needs.
  void pause_until_applied(Index index);
  [[nodiscard]] bool is_paused() const;
  // Returns the highest commit index that a leader has sent with entries. It sends only to members.
  [[nodiscard]] Index member_at() const;

  // ---- Network. Only a running leader has peers.

  struct PeerUse {
    NodeId peer;
    SendAmounts unacknowledged{};
    std::optional<SendKind> waits_for;  // the limit that has stopped the leader
    bool is_silent = false;             // the peer has not answered for an election timeout
    Instant heard = {};                 // when it last answered
  };
  [[nodiscard]] std::size_t peers() const;
  [[nodiscard]] PeerUse peer_use(std::size_t place) const;
  // Lets the leader send to this peer only while the unacknowledged amount is below the limit.
  void limit_peer(std::size_t place, const SendAmounts& limits);

 private:
  Core& core_;
};

}  // namespace quorate::raft
