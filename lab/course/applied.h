// AppliedLogs: records the commands that each peer has applied since the beginning of a test, also
// before restarts. Checks that all peers apply the same command at each index, in order and without
// gaps.
//
// A function that returns a Problem returns nullopt if the call was correct.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lab/course/command.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"

namespace quorate::lab {

// A peer of a lab cluster: 0, 1, ...
using Peer = std::size_t;

// How many peers have applied an index, and the command there (none for an empty entry).
struct Agreement {
  std::size_t peers = 0;
  std::optional<Command> command;
};

class AppliedLogs {
 public:
  using Problem = std::optional<std::string>;

  explicit AppliedLogs(std::size_t peers) : peers_(peers) {}

  // Records a restart. The peer will apply its log again, from index 1 or from its snapshot.
  void restarted(Peer peer);
  // Records that a peer has applied an entry. `command` is nullopt for an empty entry.
  Problem apply(Peer peer, Index index, std::optional<Command> command);
  // Like apply(), but also checks that `index` follows the last one. For clusters with snapshots.
  Problem apply_next(Peer peer, Index index, std::optional<Command> command);

  // Returns a snapshot of the peer's state up to `index`.
  [[nodiscard]] Bytes snapshot(Peer peer, Index index) const;
  // Replaces a peer's state by a snapshot, which must end at `label` if this is set.
  Problem install(Peer peer, const Bytes& snapshot, std::optional<Index> label);

  [[nodiscard]] Agreement at(Index index) const;
  [[nodiscard]] Index last_applied(Peer peer) const { return peers_[peer].last; }
  [[nodiscard]] Index highest() const { return highest_; }
  [[nodiscard]] std::uint64_t empty_entries(Index upto) const;

 private:
  struct Slot {
    bool filled = false;
    std::optional<Command> command;
    friend bool operator==(const Slot&, const Slot&) = default;
  };
  struct PeerLog {
    std::vector<Slot> slots;  // by index; 0 is never filled
    Index last;
  };
  [[nodiscard]] static const Slot* slot_at(const PeerLog& log, Index index);
  static Slot& slot_for(PeerLog& log, Index index);
  [[nodiscard]] Problem differs(Peer peer, Index index, const Slot& slot) const;

  std::vector<PeerLog> peers_;
  Index highest_;
};

}  // namespace quorate::lab
