// The leader's side of replication (5.3, 5.4.2): appends without waiting for answers, the commit
// index, heartbeats, and CheckQuorum. pacing.h decides which messages may wait.
#include <algorithm>
#include <optional>
#include <span>

#include "base/assert.h"
#include "raft/core.h"
#include "raft/election_timing.h"
#include "raft/pacing.h"

namespace quorate::raft {
namespace {

Progress::Window window(const Core& core) {
  return {core.options.max_inflight_messages, core.options.max_inflight_bytes};
}

std::uint64_t cost_of(const std::vector<Entry>& entries) {
  std::uint64_t cost = 0;
  for (const Entry& entry : entries) {
    cost += entry.cost();
  }
  return cost;
}

SendKind next_entries_for(const Core& core, const Progress& peer) {
  const bool has_missed =
      peer.next() <= core.log.committed() || peer.next() < core.log.window_first();
  return has_missed ? kMissedEntries : kNewEntries;
}

// Sends an append. `fill` adds the entries to the message, and returns the sum of their cost().
template <class Fill>
void send_append(Core& core, const Leader& leader, Progress& peer, LogPosition prev, Output& output,
                 Fill fill) {
  Append& append = send(core, output, peer.id(),
                        Append{prev, core.log.committed(), leader.round, output.take_spare()});
  const std::uint64_t cost = fill(append.entries);
  const Index last = prev.index + append.entries.size();
  peer.append_sent(last, cost, core.now, core.options.resend_timeout, next_entries_for(core, peer));
  peer.set_sent_commit(std::min(last, append.commit));
}

// Sends an append without entries, to learn whether the peer's log matches at `prev`. Returns
// false, so that append_once() can return it.
[[gnu::cold, gnu::noinline]] bool send_append_without_entries(Core& core, const Leader& leader,
                                                              Progress& peer, LogPosition prev,
                                                              Output& output) {
  send_append(core, leader, peer, prev, output,
              [](std::vector<Entry>& /*entries*/) { return std::uint64_t{0}; });
  return false;
}

void load_entries_for(const Core& core, Progress& peer, Output& output) {
  peer.reading(true);
  output.entries_to_load.push_back(
      {peer.id(), peer.next(), core.log.window_first().previous(), core.options.max_append_bytes});
}

// Returns whether the peer needs an append with entries up to `last`. A probe is sent even if there
// are no new entries.
bool wants_append(const Core& core, const Progress& peer, Index last) {
  return (peer.next() <= last || peer.pace() == ProgressState::kProbe) &&
         peer.may_append(window(core));
}

// Sends the next entries or a snapshot to the peer, and returns true. Returns false if neither is
// available yet, if the node's limit for this peer is reached, or if it has sent an append without
// entries. Such an append does not replace a heartbeat, because the peer may answer it only after a
// write to its disk.
bool append_once(Core& core, Leader& leader, Progress& peer, Index last, Output& output) {
  const Index before = peer.next().previous();
  const std::optional<Term> term = core.log.term_at(before);
  const bool prefers_snapshot =
      core.options.snapshot_for_empty_peers && before == Index{} && core.log.snapshot() > Index{};
  if (!term || prefers_snapshot) {
    // A snapshot can be expensive to take, so a peer that is down must first answer a heartbeat,
    // and a peer whose state machine fails or hangs must first report that it applies again.
    const bool is_up = core.now < peer.heard() + core.options.election_timeout;
    return is_up && peer.applied() && peer.request_room(kSnapshots) &&
           send_snapshot(core, leader, peer, output);
  }
  if (peer.next() > last || peer.suspect()) {
    return send_append_without_entries(core, leader, peer, {before, *term}, output);
  }
  if (!peer.request_room(next_entries_for(core, peer))) {
    return false;
  }
  if (peer.next() < core.log.window_first()) {
    load_entries_for(core, peer, output);
    return false;
  }
  send_append(core, leader, peer, {before, *term}, output, [&](std::vector<Entry>& entries) {
    return core.log.copy(peer.next(), last, core.options.max_append_bytes, entries);
  });
  return true;
}

// Returns true if the leader is not a majority by itself, and no peer has acknowledged an
// uncommitted entry. In this case, the leader's own copy cannot commit anything.
bool no_peer_is_ahead(const Core& core, const Leader& leader) {
  return core.configuration().voters.size() > 1 &&
         std::ranges::none_of(leader.peers, [&](const Progress& peer) {
           return peer.match() > core.log.committed();
         });
}

void check_quorum(Core& core, Leader& leader, Output& output) {
  if (!core.options.check_quorum || leader.quiescent || leader.quorum_deadline > core.now) {
    return;
  }
  const Instant heard =
      reached(core, leader, core.now, [](const Progress& peer) { return peer.heard(); });
  // Dissertation 6.2: a leader that has not heard a majority for an election timeout steps down.
  leader.quorum_deadline = heard + quorum_timeout(core, leader);
  if (leader.quorum_deadline <= core.now) {
    step_down(core, output, StateChange::kSteppedDownNoQuorum);
  }
}

// Commits the entries that a majority has on disk, if the last of them is of the current term.
// Entries of earlier terms are committed together with it (5.3, 5.4.2). The leader counts itself
// only if it is a voter, and only entries that are durable on its own disk.
void advance_commit(Core& core, Leader& leader, Output& output) {
  for (bool counts_anew = true; counts_anew;) {
    const Index before = core.log.committed();
    const Index held =
        reached(core, leader, core.log.stable(), [](const Progress& peer) { return peer.match(); });
    if (held <= before || core.log.term_at(held) != core.term()) {
      return;
    }
    commit(core, output, held);
    // If the log has a new configuration now, its majority decides about the next entries.
    counts_anew = continue_membership_change(core, leader, output);
  }
}

}  // namespace

Progress* find_peer(Leader& leader, NodeId id) {
  for (Progress& peer : leader.peers) {
    if (peer.id() == id) {
      return &peer;
    }
  }
  return nullptr;
}

void record_waiting_client(Leader& leader, NodeId peer, Index index) {
  if (Progress* const found = find_peer(leader, peer)) {
    found->add_waiting_client(index);
  }
}

void send_heartbeat(Core& core, const Leader& leader, Progress& peer, Output& output) {
  peer.heartbeat_sent(core.now);
  if (peer.pace() == ProgressState::kSnapshot) {
    // The peer's answer to the snapshot may be lost, so the leader asks for it again with an
    // append. The peer may answer this append only after a write to its disk, so the heartbeat is
    // sent, too.
    const Index at = peer.pending_snapshot();
    send(core, output, peer.id(), Append{{at, *core.log.term_at(at)}, at, leader.round, {}});
  }
  const Index commit = std::min(peer.match(), core.log.committed());
  peer.set_sent_commit(std::max(peer.sent_commit(), commit));
  send(core, output, peer.id(), Heartbeat{commit, leader.round});
}

// Sends all appends and heartbeats that are due. Appends also contain the round and the commit
// index. So if an append was sent, these need no additional heartbeat. The attribute `flatten`
// saves 2 % of the instructions per proposal.
[[gnu::flatten]] void replicate(Core& core, Leader& leader, Output& output) {
  if (leader.quiescent) {
    return;
  }
  if (core.options.lease_reads) {
    begin_lease_round(core, leader);
  }
  const bool reads_wait = !leader.reads.empty() && begin_read_round(core, leader);
  for (Progress& peer : leader.peers) {
    if (peer.deadline() <= core.now) {
      peer.unanswered();
    }
    bool sent = false;
    if (!may_wait(core, leader, peer)) {
      const Index last =
          core.witnesses.empty() ? core.log.last().index : last_for(core, leader, peer);
      while (wants_append(core, peer, last) && append_once(core, leader, peer, last, output)) {
        sent = true;
      }
    }
    // A heartbeat that is due is sent even after an append, because the answer to the append has to
    // wait for a disk.
    const bool due = peer.heartbeat_due(core.options.heartbeat_interval) <= core.now;
    if (due || (!sent && (reads_wait || should_send_commit(core, peer)))) {
      send_heartbeat(core, leader, peer, output);
    }
  }
}

namespace {

// Records that the sender of an answer is alive, and returns its progress. Returns null if the
// sender is no member, or if it answers a message from before its removal. It may have deleted its
// log since then (rule 8).
Progress* note_answer(const MessageContext& context, Leader& leader, Round round) {
  Progress* peer = find_peer(leader, context.message.from);
  if (peer == nullptr || round < peer->first_round()) {
    return nullptr;
  }
  peer->heard_at(context.core.now, round);
  return peer;
}

}  // namespace

void on_accepted(const MessageContext& context, Leader& leader, Index match, Round round) {
  Progress* peer = note_answer(context, leader, round);
  if (peer == nullptr) {
    return;
  }
  QUORATE_ASSERT(match <= context.core.log.last().index);
  if (!peer->accepted(match, context.core.now, context.core.options.resend_timeout)) {
    return;
  }
  // The peer has acknowledged less than the pending snapshot. If the log has all later entries, the
  // leader sends them instead of waiting.
  if (peer->pace() == ProgressState::kSnapshot && match >= context.core.log.base().index) {
    peer->end_snapshot();
  }
  if (match > context.core.log.committed()) {
    advance_commit(context.core, leader, context.output);
  }
}

void on_rejected(const MessageContext& context, Leader& leader, const AppendRejected& answer) {
  Progress* peer = note_answer(context, leader, answer.round);
  if (peer == nullptr) {
    return;
  }
  const Index common = context.core.log.terms().last_common(answer.last, answer.runs);
  either_is_legal(peer->rejected(answer.prev, common));
}

void on_heartbeat_answer(const MessageContext& context, Leader& leader, Round round) {
  if (Progress* peer = note_answer(context, leader, round)) {
    peer->heartbeat_answered(context.core.now, context.core.options.heartbeat_interval);
  }
}

void on_try_later(const MessageContext& context, Leader& leader, const TryLater& answer) {
  if (Progress* peer = note_answer(context, leader, answer.round)) {
    if (peer->pace() == ProgressState::kSnapshot) {
      return;  // the peer installs the snapshot
    }
    if (!peer->applied()) {
      peer->lost();  // the peer may refuse entries for hours, so the next probes contain none
    }
    peer->delay_probe(context.core.now, context.core.options.heartbeat_interval);
  }
}

void count_own_copy(Core& core, Leader& leader, Output& output) {
  if (core.log.stable() > core.log.committed() && !no_peer_is_ahead(core, leader)) {
    advance_commit(core, leader, output);
  }
}

void leader_tick(Core& core, Leader& leader, Output& output) {
  expire_reads(core, leader, output);
  check_quorum(core, leader, output);
}

void entries_loaded(Core& core, Leader& leader, const EntriesLoaded& event, Output& output) {
  Progress* peer = find_peer(leader, event.reader);
  if (peer == nullptr || !peer->is_reading() || peer->next() != event.first) {
    return;  // the peer has made progress in the meantime
  }
  if (event.entries && core.log.first_new(std::span{event.entries.value()}.last(1)) != nullptr) {
    return;  // the entries were truncated in the meantime; the current ones will follow
  }
  peer->reading(false);
  const Index before = event.first.previous();
  const std::optional<Term> term = core.log.term_at(before);
  const bool is_corrupt = !event.entries && event.entries.error().code == ErrorCode::kCorrupt;
  if (is_corrupt && event.first <= core.log.snapshot()) {
    send_snapshot(core, leader, *peer, output);  // the snapshot covers the corrupt entries
    return;
  }
  if (!event.entries || !term) {
    peer->delay_probe(core.now, core.options.resend_timeout);
    return;
  }
  send_append(core, leader, *peer, {before, *term}, output, [&](std::vector<Entry>& entries) {
    entries = event.entries.value();
    return cost_of(entries);
  });
}

}  // namespace quorate::raft
