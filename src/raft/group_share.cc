#include "raft/group_share.h"

#include <algorithm>

#include "raft/core.h"

namespace quorate::raft {
namespace {

bool is_silent(const Core& core, const Progress& peer) {
  return peer.heard() + core.options.election_timeout <= core.now;
}

Index last_evictable(const Log& log) { return std::min(log.committed(), log.stable()); }

}  // namespace

GroupShare::MemoryUse GroupShare::memory_use() const {
  const Log& log = core_.log;
  const Leader* leader = core_.stopped ? nullptr : core_.leader();
  return {log.memory_bytes(), leader != nullptr ? leader->uncommitted_bytes : 0,
          log.applied() < log.committed(), log.last().index};
}

void GroupShare::limit_uncommitted(std::uint64_t bytes, std::uint64_t groups) {
  const std::uint64_t limit = core_.options.max_uncommitted_bytes;
  core_.node_uncommitted_bytes = bytes;
  core_.max_uncommitted_bytes = bytes > limit ? limit / groups : limit;
}

void GroupShare::limit_batches(std::uint64_t bytes) {
  core_.max_apply_bytes = std::clamp<std::uint64_t>(bytes, 1, core_.options.max_apply_bytes);
}

void GroupShare::evict_unneeded_entries() {
  Index last = std::min(core_.log.applied(), last_evictable(core_.log));
  for (std::size_t place = 0; place < peers(); ++place) {
    if (const Progress& peer = core_.leader()->peers[place]; !is_silent(core_, peer)) {
      last = std::min(last, peer.match());
    }
  }
  core_.log.evict_through(last);
}

void GroupShare::evict_entries() { core_.log.evict_through(last_evictable(core_.log)); }

bool GroupShare::can_evict_entries() const {
  return core_.log.window_first() <= last_evictable(core_.log);
}

void GroupShare::compact_through(Index last) {
  core_.unwanted_through = std::max(core_.unwanted_through, last);
  if (!core_.stopped) {
    compact_unwanted_entries(core_);
  }
}

void GroupShare::pause_until_applied(Index index) { core_.paused_until = index; }

bool GroupShare::is_paused() const { return core_.is_paused(); }

Index GroupShare::member_at() const { return core_.member_at; }

std::size_t GroupShare::peers() const {
  const Leader* leader = core_.leader();
  return leader != nullptr && !core_.stopped ? leader->peers.size() : 0;
}

// Appends that have missed their deadline still count if the peer answers heartbeats, because they
// then wait for a slow link or disk. Otherwise they are lost, or the peer does not run this group.
GroupShare::PeerUse GroupShare::peer_use(std::size_t place) const {
  const Progress& peer = core_.leader()->peers[place];
  PeerUse use{peer.id(), {}, peer.waits_for(), is_silent(core_, peer), peer.heard()};
  if (!use.is_silent || !peer.suspect()) {
    use.unacknowledged = peer.unacknowledged();
  }
  use.unacknowledged[kMissedEntries] += peer.is_reading() ? core_.options.max_append_bytes : 0;
  use.unacknowledged[kSnapshots] = peer.pace() == ProgressState::kSnapshot ? 1 : 0;
  return use;
}

void GroupShare::limit_peer(std::size_t place, const SendAmounts& limits) {
  core_.leader()->peers[place].set_limits(limits);
}

}  // namespace quorate::raft
