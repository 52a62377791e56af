// The functions of Raft that show its state: status, entries and fingerprint.
#include <algorithm>
#include <variant>

#include "quorate/raft/raft.h"
#include "raft/core.h"
#include "raft/election_timing.h"

namespace quorate::raft {
namespace {

Role role_of(const Core& core) {
  if (core.leader() != nullptr) {
    return Role::kLeader;
  }
  const auto* candidate = std::get_if<Candidate>(&core.role);
  if (candidate == nullptr) {
    return Role::kFollower;
  }
  return candidate->pre ? Role::kPreCandidate : Role::kCandidate;
}

struct AddRole {
  const Core& core;
  Fingerprint& into;

  void operator()(const Follower& f) const {
    into.add(f.leader);
    into.add(static_cast<std::uint64_t>(f.election.timeout.count()));
    into.add_deadline(f.election.deadline, core.now);
    into.add_age(std::max(f.heard, core.now - core.options.election_timeout), core.now,
                 core.options.election_timeout);
    into.add(f.quiescent);
    into.add(f.has_waited);
    for (const ForwardedRead& each : f.reads) {
      into.add(each.id);
      into.add(each.removed_node);
      into.add(core.read_batches - each.batch);
      into.add_deadline(each.deadline, core.now);
    }
    into.add(static_cast<std::uint64_t>(f.reads.size()));
  }
  void operator()(const Candidate& c) const {
    into.add(c.pre);
    into.add(c.handover);
    into.add(static_cast<std::uint64_t>(c.election.timeout.count()));
    into.add(c.has_rival);
    into.add(static_cast<std::uint64_t>(c.yields));
    into.add_deadline(c.election.deadline, core.now);
    // A PreVote attempt without earlier votes cannot make this member the leader, so it does not
    // matter when the attempt began.
    if (!c.pre || !c.earlier_votes.empty()) {
      into.add_age(c.began, core.now, kMaxElectionDuration * core.options.election_timeout);
    }
    into.add(static_cast<std::uint64_t>(c.repeats));
    for (const auto* ids : {&c.granted, &c.refused, &c.earlier_votes}) {
      std::uint64_t sum = 0;  // the order of the answers does not matter
      for (const NodeId id : *ids) {
        sum += std::uint64_t{1} << (id.value() % 64);
      }
      into.add(sum);
    }
  }
  void operator()(const Leader& l) const {
    into.add(l.term_start);
    into.add(l.round);
    into.add_deadline(l.quorum_deadline, core.now);
    into.add(static_cast<std::uint64_t>(quorum_timeout(core, l).count()));
    into.add(l.lease_ended);
    into.add(l.quiescent);
    into.add_deadline(
        l.lease_from == Instant::min() ? kNever : l.lease_from + core.options.election_timeout,
        core.now);
    if (core.options.quiesce_after > Duration::zero()) {
      into.add_age(l.idle_since, core.now, core.options.quiesce_after);
    }
    for (const Progress& peer : l.peers) {
      peer.fingerprint(into, core.now, core.options.election_timeout);
    }
    for (std::size_t i = 0; i < l.reads.size(); ++i) {
      into.add(l.reads[i].round);
      into.add(l.reads[i].index);
      into.add(l.reads[i].id);
      into.add(l.reads[i].waiting_peer);
      into.add(l.reads[i].removed_node);
      into.add(l.reads[i].tag.batch);
      into.add_deadline(l.reads[i].deadline, core.now);
    }
    into.add(static_cast<std::uint64_t>(l.reads.size()));
  }
};

}  // namespace

BasicStatus Raft::basic_status() const {
  const Core& core = *core_;
  BasicStatus at;
  at.id = core.self();
  at.role = role_of(core);
  at.term = core.term();
  at.vote = core.hard_state.vote;
  at.leader = core.known_leader();
  at.base = core.log.base().index;
  at.snapshot = core.log.snapshot();
  at.applied = core.log.applied();
  at.committed = core.log.committed();
  at.stable = core.log.stable();
  at.last = core.log.last();
  at.configuration_index = core.membership.latest_index();
  at.joint = core.configuration().joint();
  at.quiescent = core.quiescent();
  at.removed = core.removed();
  at.restoring = core.applying.restoring;
  at.stopped = core.stopped;
  at.durable = core.persistence.durable_state();
  return at;
}

Status Raft::status() const {
  const Core& core = *core_;
  Status status;
  status.at = basic_status();
  status.configuration = core.configuration();
  status.pending_writes = core.persistence.outstanding();
  status.transferring = core.is_transferring();
  if (core.slow_leader != nullptr) {
    status.slow_leader = *core.slow_leader;
  }
  if (const Leader* leader = core.leader()) {
    for (const Progress& peer : leader->peers) {
      status.peers.push_back({peer.id(), peer.pace(), peer.match(), peer.next(), peer.inflight(),
                              core.configuration().is_voter(peer.id()), peer.applied()});
    }
    for (std::size_t i = 0; i < leader->reads.size(); ++i) {
      status.pending_reads += leader->reads[i].removed_node == kNoNode ? 1 : 0;
    }
    status.uncommitted_bytes = leader->uncommitted_bytes;
  } else if (const auto* follower = std::get_if<Follower>(&core.role)) {
    status.pending_reads = static_cast<std::size_t>(
        std::ranges::count(follower->reads, kNoNode, &ForwardedRead::removed_node));
  }
  return status;
}

std::vector<Entry> Raft::entries_from(Index first) const {
  std::vector<Entry> entries;
  if (first <= core_->log.last().index) {
    either_is_legal(core_->log.copy(first, core_->log.last().index, ~std::uint64_t{0}, entries) ==
                    0);
  }
  return entries;
}

std::optional<Entry> Raft::entry_at(Index index) const {
  std::vector<Entry> entries;
  if (index >= core_->log.window_first() && index <= core_->log.last().index) {
    either_is_legal(core_->log.copy(index, index, ~std::uint64_t{0}, entries) == 0);
  }
  return entries.empty() ? std::nullopt : std::optional{std::move(entries.front())};
}

std::optional<Term> Raft::term_at(Index index) const { return core_->log.term_at(index); }
const Configuration& Raft::configuration() const { return core_->configuration(); }
Index Raft::configuration_index() const { return core_->membership.latest_index(); }

void Raft::fingerprint(Fingerprint& into, Instant /*now*/) const {
  const Core& core = *core_;
  into.add(core.hard_state.term);
  into.add(core.hard_state.vote);
  core.log.fingerprint(into);
  core.membership.fingerprint(into);
  core.persistence.fingerprint(into, core.now);
  into.add(core.snapshot.last.index);
  into.add(core.applying.delivered);
  into.add(core.applying.earlier_batch);
  into.add(core.applying.restoring);
  into.add(core.applying.reading);
  into.add_deadline(core.applying.retry_at, core.now);
  if (core.installing) {
    into.add(core.installing->request.snapshot.last.index);
    into.add(core.installing->from);
    into.add(core.installing->term);
  }
  if (core.transfer) {
    into.add(core.transfer->target);
    into.add(core.transfer->sent);
    into.add_deadline(core.transfer->deadline, core.now);
  }
  into.add(core.attempts);
  into.add(core.member_at);
  into.add(core.removed_at);
  into.add_deadline(core.no_votes_before, core.now);
  into.add(core.stopped);
  into.add(static_cast<std::uint64_t>(core.role.index()));
  std::visit(AddRole{core, into}, core.role);
}

std::string Raft::describe() const { return raft::describe(status()); }

}  // namespace quorate::raft
