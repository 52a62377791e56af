// PeerWindows: limits what all leaders on this node have sent to one peer without an
// acknowledgement. A read from disk for a peer counts, too.
//
// The window of a peer has a part for each raft::SendKind, so that catching up does not displace
// new entries. Heartbeats, votes and acknowledgements need no window, and have their own
// connection. The window keeps the peer's event loop and disk free for them.
//
// A leader may send one more append while its part has any room. Otherwise it waits in a queue.
// While leaders wait, the others must queue behind them, so that each group gets its turn.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <span>

#include "runtime/common/actor_limits.h"
#include "runtime/replica/replica.h"

namespace quorate {

class PeerWindows {
 public:
  explicit PeerWindows(const Budgets& budgets);

  // These two functions must be called before and after each turn of a replica.
  void limit(Replica& replica);
  void record(Replica& replica);
  void forget(Replica& replica);
  // Returns a waiting replica for which there is room now, or null. It must have the next turn.
  Replica* admit_next();
  // Requires: admit_next() has returned null.
  void check_invariants(std::span<Replica* const> replicas) const;

 private:
  struct Part {
    std::uint64_t used = 0;
    std::deque<Replica*> queue;
  };
  using Window = std::array<Part, raft::kSendKinds.size()>;

  raft::SendAmounts sizes_;
  std::map<NodeId, Window> windows_;
  const Part* admitting_ = nullptr;  // the part in which the next replica need not queue
};

}  // namespace quorate
