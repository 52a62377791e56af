#include "runtime/driver/peer_windows.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate {
namespace {

BudgetUse::OfPeer& use_of_peer(Replica& replica, NodeId peer) {
  auto& peers = replica.budget_use.peers;
  const auto found = std::ranges::find(peers, peer, &BudgetUse::OfPeer::peer);
  return found != peers.end() ? *found : peers.emplace_back(BudgetUse::OfPeer{peer});
}

std::size_t peers_of(Replica& replica) { return replica.poisoned() ? 0 : replica.share().peers(); }

}  // namespace

PeerWindows::PeerWindows(const Budgets& budgets)
    : sizes_{budgets.window_bytes / 2, budgets.window_bytes / 2, budgets.window_snapshots} {
  QUORATE_ASSERT(std::ranges::min(sizes_) > 0);
}

// A peer that does not answer in a group may not run this group. An offer of a snapshot then fails
// only after seconds. So such a group sends one only if no other group does, and does not queue.
void PeerWindows::limit(Replica& replica) {
  const Part* const admitting = std::exchange(admitting_, nullptr);
  for (std::size_t place = 0; place < peers_of(replica); ++place) {
    const auto use = replica.share().peer_use(place);
    const Window& window = windows_[use.peer];
    const raft::SendAmounts& own = use_of_peer(replica, use.peer).unacknowledged;
    raft::SendAmounts limits{};
    for (const raft::SendKind kind : raft::kSendKinds) {
      const Part& part = window[kind];
      const std::uint64_t size = kind == raft::kSnapshots && use.is_silent ? 1 : sizes_[kind];
      if (part.queue.empty() || &part == admitting) {
        limits[kind] = size - std::min(size, part.used - own[kind]);
      }
    }
    replica.share().limit_peer(place, limits);
  }
}

void PeerWindows::record(Replica& replica) {
  for (BudgetUse::OfPeer& old : replica.budget_use.peers) {
    Window& window = windows_[old.peer];
    for (const raft::SendKind kind : raft::kSendKinds) {
      window[kind].used -= std::exchange(old.unacknowledged[kind], 0);
    }
  }
  for (std::size_t place = 0; place < peers_of(replica); ++place) {
    const auto use = replica.share().peer_use(place);
    Window& window = windows_[use.peer];
    BudgetUse::OfPeer& recorded = use_of_peer(replica, use.peer);
    recorded.unacknowledged = use.unacknowledged;
    for (const raft::SendKind kind : raft::kSendKinds) {
      window[kind].used += use.unacknowledged[kind];
    }
    const bool must_queue = use.waits_for && !(use.waits_for == raft::kSnapshots && use.is_silent);
    if (must_queue && !std::exchange(recorded.is_queued[*use.waits_for], true)) {
      window[*use.waits_for].queue.push_back(&replica);
    }
  }
}

void PeerWindows::forget(Replica& replica) {
  for (const BudgetUse::OfPeer& old : std::exchange(replica.budget_use.peers, {})) {
    for (const raft::SendKind kind : raft::kSendKinds) {
      Part& part = windows_[old.peer][kind];
      part.used -= old.unacknowledged[kind];
      std::erase(part.queue, &replica);
    }
  }
}

Replica* PeerWindows::admit_next() {
  for (auto& [peer, window] : windows_) {
    for (const raft::SendKind kind : raft::kSendKinds) {
      Part& part = window[kind];
      if (!part.queue.empty() && part.used < sizes_[kind]) {
        Replica* replica = part.queue.front();
        part.queue.pop_front();
        use_of_peer(*replica, peer).is_queued[kind] = false;
        admitting_ = &part;
        return replica;
      }
    }
  }
  return nullptr;
}

void PeerWindows::check_invariants(std::span<Replica* const> replicas) const {
  std::map<NodeId, raft::SendAmounts> sums;
  for (Replica* replica : replicas) {
    for (std::size_t place = 0; place < peers_of(*replica); ++place) {
      const auto use = replica->share().peer_use(place);
      for (const raft::SendKind kind : raft::kSendKinds) {
        sums[use.peer][kind] += use.unacknowledged[kind];
      }
      if (use.waits_for && !use.is_silent) {
        const Part& part = windows_.at(use.peer)[*use.waits_for];
        QUORATE_ASSERT(std::ranges::count(part.queue, replica) == 1, "a waiting leader is lost");
        QUORATE_ASSERT(part.used >= sizes_[*use.waits_for], "a leader waits in spite of room");
      }
    }
  }
  for (const auto& [peer, window] : windows_) {
    for (const raft::SendKind kind : raft::kSendKinds) {
      QUORATE_ASSERT(window[kind].used == sums[peer][kind]);
    }
  }
}

}  // namespace quorate
