// Snapshots (Raft paper, section 7).
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "raft/core.h"

namespace quorate::raft {
namespace {

// Returns the index up to which the log can be compacted after a snapshot. Three kinds of entries
// remain:
//   - The tail for peers that lag, unless the node needs its disk space. A limited tail has
//     Options::compaction_tail entries, and only those that are still in memory.
//   - The entries after a snapshot that a peer is receiving. Otherwise the peer would need another
//     snapshot when it has installed this one, and so on (scenario 15).
//   - The entries that a peer lacks after it has installed a snapshot, as long as it catches up.
Index compaction_point(Core& core, Index snapshot) {
  const std::uint64_t tail = core.options.compaction_tail;
  Index point = snapshot.value() > tail ? snapshot - tail : Index{};
  if (tail != kUnlimitedTail) {
    point = std::min(snapshot, std::max(point, core.log.window_first().previous()));
  }
  point = std::max(point, std::min(snapshot, core.unwanted_through));
  if (Leader* leader = core.leader()) {
    for (Progress& peer : leader->peers) {
      if (peer.pace() == ProgressState::kSnapshot) {
        point = std::min(point, peer.pending_snapshot());
      } else if (peer.is_catching_up(core.log.last().index)) {
        point = std::min(point, peer.match());
      }
    }
  }
  return std::max(point, core.log.base().index);
}

void compact_to(Core& core, Index point) {
  core.log.compact(point);
  core.membership.compacted_to(point);
  core.persistence.snapshot_taken(core.snapshot, point);
}

}  // namespace

// Records that a snapshot at `index` is durable, and compacts the log.
void snapshot_taken(Core& core, Index index) {
  const bool overtaken = core.installing || core.applying.restoring || index <= core.log.snapshot();
  if (overtaken) {
    return;  // a received snapshot is newer
  }
  const ConfigurationAt& configuration = core.membership.at(index);
  core.snapshot = {
      {index, *core.log.term_at(index)}, configuration.configuration, configuration.index};
  core.log.snapshot_at(index);
  compact_to(core, compaction_point(core, index));
}

// Compacts the log without a new snapshot, because the node needs the disk space. Only
// compaction_point() judges whether a peer catches up, so that frequent calls do not shorten the
// time that the peer has for this.
void compact_unwanted_entries(Core& core) {
  if (core.installing || core.applying.restoring) {
    return;
  }
  Index point = std::min(core.unwanted_through, core.log.snapshot());
  if (const Leader* leader = core.leader()) {
    for (const Progress& peer : leader->peers) {
      if (peer.pace() == ProgressState::kSnapshot) {
        point = std::min(peer.pending_snapshot(), point);
      } else if (peer.may_be_catching_up() && peer.match() >= core.log.base().index &&
                 core.now < peer.heard() + core.options.election_timeout) {
        point = std::min(peer.match(), point);
      }
    }
  }
  if (point > core.log.base().index) {
    compact_to(core, point);
  }
}

// Sends a snapshot to the peer. Returns false if there is no snapshot yet.
bool send_snapshot(Core& core, Leader& leader, Progress& peer, Output& output) {
  if (core.snapshot.last.index < core.log.base().index || core.snapshot.last.index == Index{}) {
    peer.delay_probe(core.now, core.options.heartbeat_interval);  // the snapshot is being restored
    return false;
  }
  peer.snapshot_sent(core.snapshot.last.index, core.now, core.options.snapshot_timeout);
  send(core, output, peer.id(), InstallSnapshot{core.snapshot, leader.round});
  return true;
}

void on_install_snapshot(const MessageContext& context, const InstallSnapshot& request) {
  Core& core = context.core;
  heard_from_leader(context);
  if (core.installing) {
    reply(context, TryLater{request.round});
    return;
  }
  const LogPosition last = request.snapshot.last;
  if (last.index <= core.log.committed()) {
    // The message is outdated: all entries of its snapshot are committed here, and must stay.
    const Index match = match_of_committed(core, last.index);
    reply(context, SnapshotAccepted{match, request.round}, match);
    return;
  }
  if (core.log.matches(last)) {
    // The log already has all entries that the snapshot covers. So the message only shows that they
    // are committed.
    commit(core, context.output, last.index);
    reply(context, SnapshotAccepted{last.index, request.round}, last.index);
    return;
  }
  // The log in memory is replaced when the record of the snapshot is durable.
  core.installing =
      std::make_shared<Installing>(Installing{request, context.message.from, context.message.term});
  core.persistence.install(request.snapshot);
}

void install_persisted(Core& core, Output& output) {
  QUORATE_ASSERT(core.installing != nullptr);
  const Installing installed = *std::exchange(core.installing, nullptr);
  const InstallSnapshot& request = installed.request;
  core.snapshot = request.snapshot;
  core.log.reset(request.snapshot.last);
  core.persistence.log_replaced(request.snapshot.last.index);
  configuration_installed(core,
                          {request.snapshot.configuration_index, request.snapshot.configuration});
  core.applying = Applying{.delivered = request.snapshot.last.index,
                           .earlier_batch = {},
                           .restoring = true,
                           .reading = false,
                           .retry_at = kNever};
  output.restore_snapshot = request.snapshot;
  output.committed.clear();
  output.state_changes.push_back(StateChange::kSnapshotInstalled);
  if (installed.term == core.term()) {
    send(core, output, installed.from,
         SnapshotAccepted{request.snapshot.last.index, request.round});
  } else {
    send(core, output, installed.from, StaleTerm{});
  }
}

}  // namespace quorate::raft
