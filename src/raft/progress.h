// Progress: what a leader knows about one peer, and how it sends entries to it.
//
//   probe      The leader does not know where the logs agree. It sends one append at a time.
//   replicate  The leader knows where the logs agree. It sends appends without waiting for the
//              answers, up to a limit (dissertation, 10.2.2).
//   snapshot   The log no longer has the entries that the peer needs. The peer receives a snapshot.
//
// `match` never decreases, and `next` is always above it. Messages in flight are not sent again
// before their deadline. After the deadline, the leader first probes (rule 9).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/fingerprint.h"
#include "base/ring.h"
#include "base/time.h"
#include "quorate/raft/status.h"
#include "quorate/types.h"
#include "raft/group_share.h"

namespace quorate::raft {

class Progress {
 public:
  struct Window {
    std::uint32_t messages;
    std::uint64_t bytes;
  };

  Progress(NodeId id, Index next, Instant now, Round first_round = {})
      : id_(id), next_(next), first_round_(first_round), heard_(now), sent_(now) {}

  [[nodiscard]] NodeId id() const { return id_; }
  // votes() returns whether the peer is a voter of the latest configuration, and votes_in_old()
  // whether it is an old voter of a joint configuration.
  [[nodiscard]] bool votes() const { return votes_; }
  [[nodiscard]] bool votes_in_old() const { return votes_in_old_; }
  void set_votes(bool votes, bool votes_in_old) {
    votes_ = votes;
    votes_in_old_ = votes_in_old;
  }
  [[nodiscard]] ProgressState pace() const { return pace_; }
  [[nodiscard]] Index match() const { return match_; }
  [[nodiscard]] Index next() const { return next_; }
  // See Raft::set_applied_by().
  [[nodiscard]] std::optional<Index> applied() const { return applied_; }
  void set_applied(std::optional<Index> applied) { applied_ = applied; }
  [[nodiscard]] std::size_t inflight() const { return inflight_.size(); }
  // Returns when the oldest append in flight was sent, or kNever.
  [[nodiscard]] Instant oldest_inflight() const {
    return inflight_.empty() ? kNever : inflight_.front().sent;
  }
  [[nodiscard]] bool idle() const {
    return pace_ == ProgressState::kReplicate && inflight_.empty() && !reading_;
  }
  [[nodiscard]] Round acknowledged_round() const { return round_; }
  // Returns the leader's round at the time when this peer was added. The leader ignores answers to
  // earlier rounds.
  [[nodiscard]] Round first_round() const { return first_round_; }
  [[nodiscard]] Instant heard() const { return heard_; }
  [[nodiscard]] Index pending_snapshot() const { return snapshot_; }
  // Returns whether a peer that has received a snapshot is catching up. The leader calls this at
  // each compaction. The peer is catching up if it lacks fewer entries than at the previous call.
  bool is_catching_up(Index last) {
    const std::uint64_t lacks = last.value() - match_.value();
    return std::exchange(lacked_, lacks < lacked_ ? lacks : 0) > lacks;
  }
  // Returns false if the next call of is_catching_up() would certainly return false.
  [[nodiscard]] bool may_be_catching_up() const { return lacked_ > 0; }

  // ---- Sending

  // Returns whether the leader may send an append now. While probing, it sends one at a time.
  [[nodiscard]] bool may_append(Window window) const {
    const bool open = inflight_.size() < window.messages && inflight_bytes() < window.bytes;
    return !reading_ && ((pace_ == ProgressState::kReplicate && open) ||
                         (pace_ == ProgressState::kProbe && !probing_));
  }
  // Returns whether the node's limit (group_share.h) lets the leader send this kind now. If not,
  // waits_for() returns this kind until the next set_limits().
  bool request_room(SendKind kind) {
    if (unacknowledged_[kind] >= limits_[kind]) {
      waits_for_ = kind;
      return false;
    }
    return true;
  }
  void set_limits(const SendAmounts& limits) {
    limits_ = limits;
    waits_for_.reset();
  }
  [[nodiscard]] std::optional<SendKind> waits_for() const { return waits_for_; }
  // Returns the bytes of the entries in flight, including those that have missed their deadline.
  [[nodiscard]] const SendAmounts& unacknowledged() const { return unacknowledged_; }
  // Returns whether messages in flight were lost or late, and no probe was answered since then.
  // Until one is answered, the leader sends no entries, because they could be lost or arrive twice.
  [[nodiscard]] bool suspect() const { return suspect_; }
  // Records that an append was sent. It counts as lost after `timeout`, or after twice the last
  // answer time of the peer if this is longer.
  void append_sent(Index last, std::uint64_t bytes, Instant now, Duration timeout,
                   SendKind kind = kNewEntries) {
    sent_ = now;
    unacknowledged_[kind] += bytes;
    if (pace_ == ProgressState::kProbe) {
      unanswered_since_ = std::min(unanswered_since_, now);
      probing_ = true;
      probed_ = now;
      deadline_ = now + adapted_timeout(timeout);
      return;
    }
    QUORATE_ASSERT(pace_ == ProgressState::kReplicate);
    QUORATE_ASSERT(last >= next_);
    if (inflight_.empty()) {
      deadline_ = now + adapted_timeout(timeout);
    }
    inflight_.push_back({last, bytes, now, kind});
    next_ = last.next();
  }
  [[nodiscard]] Duration answer_time() const { return answer_time_; }
  void snapshot_sent(Index snapshot, Instant now, Duration timeout);
  // Sets whether entries are being read from disk for this peer. The leader sends no other entries
  // to it meanwhile.
  void reading(bool is) { reading_ = is; }
  [[nodiscard]] bool is_reading() const { return reading_; }
  // Returns when the last append or snapshot was sent. Options::batch_delay begins at this time.
  // Heartbeats do not count, because frequent reads cause many of them, which would delay entries.
  [[nodiscard]] Instant sent() const { return sent_; }
  void heartbeat_sent(Instant now) { heartbeat_ = now; }
  // Returns when the next heartbeat is due. It is only necessary if nothing was sent, or nothing
  // was heard, for an interval. So a peer that answers appends needs none.
  [[nodiscard]] Instant heartbeat_due(Duration interval) const {
    return std::max(heartbeat_, std::min(sent_, heard_)) + interval;
  }
  // Returns the last commit index that was sent to the peer.
  [[nodiscard]] Index sent_commit() const { return sent_commit_; }
  void set_sent_commit(Index commit) { sent_commit_ = commit; }
  // Records that a client waits until the peer knows that this entry is committed. The leader then
  // sends the entry and the commit index without delay.
  void add_waiting_client(Index index) { client_waits_for_ = std::max(client_waits_for_, index); }
  [[nodiscard]] bool has_waiting_client() const { return sent_commit_ < client_waits_for_; }

  // ---- Answers

  void heard_at(Instant now, Round round) {
    heard_ = now;
    round_ = std::max(round_, round);
  }
  // Records that the peer has a durable copy of all entries up to `match`. Returns whether the
  // leader did not know this yet.
  bool accepted(Index match, Instant now, Duration timeout);
  // Stops waiting for the answer to a snapshot, and sends the entries after match() instead.
  void end_snapshot();
  // Records that the peer has no entry that matches `prev`, and that the logs agree up to `common`.
  // Returns false if the answer is ignored as an old one.
  bool rejected(Index prev, Index common);

  // ---- Lost messages

  [[nodiscard]] Instant deadline() const { return deadline_; }
  // Handles a missed deadline: messages in flight are lost, or the disk of the peer is slow. The
  // leader repeats no entries, but probes after the last one that it has sent. The peer accepts the
  // probe as soon as it has all entries. Otherwise, its answer shows where the logs agree.
  void unanswered();
  // Handles a broken connection: messages in flight are lost. The leader probes again immediately.
  void lost();
  // Handles an answer to a heartbeat. It shows that the peer is alive. If the peer has not answered
  // a probe within one interval plus its usual answer time, the probe or its answer is probably
  // lost, and the leader probes again. Appends in flight wait for their deadline.
  void heartbeat_answered(Instant now, Duration interval) {
    if (pace_ == ProgressState::kProbe && probed_ != kNever &&
        probed_ + interval + answer_time_ <= now) {
      unanswered();
    }
  }
  // Delays the next probe by `timeout`, because a snapshot did not arrive or the peer is busy.
  void delay_probe(Instant now, Duration timeout);
  // Restarts the timeouts of the peer when a quiescent leader wakes up.
  void restart_timeouts(Instant now);

  void fingerprint(Fingerprint& into, Instant now, Duration reach) const;
  void release_memory();

 private:
  struct Flight {
    Index last;
    std::uint64_t bytes = 0;
    Instant sent;
    SendKind kind = kNewEntries;
  };

  [[nodiscard]] std::uint64_t inflight_bytes() const {
    return unacknowledged_[kNewEntries] + unacknowledged_[kMissedEntries];
  }
  [[nodiscard]] Duration adapted_timeout(Duration timeout) const {
    return std::max(timeout, 2 * answer_time_);
  }
  void replicate_from_match();
  void probe_from(Index next);
  void drop_inflight();

  NodeId id_;
  ProgressState pace_ = ProgressState::kProbe;
  bool probing_ = false;  // the append of a probe is in flight, or is delayed
  bool suspect_ = false;
  bool votes_ = false;
  bool votes_in_old_ = false;
  bool reading_ = false;
  std::optional<SendKind> waits_for_;
  Index match_;
  Index next_;
  Index snapshot_;
  Index rejections_ignored_to_;  // a rejection up to here may have the same cause as an earlier one
  Index sent_commit_;
  Index client_waits_for_;
  Round first_round_;
  Round round_;  // the newest round that the peer has answered
  Instant heard_;
  Instant sent_;
  Instant heartbeat_ = Instant::min();
  Instant deadline_ = kNever;
  Instant probed_ = kNever;  // when the probe in flight was sent
  // How long the peer took to answer the last measured append: the round trip and the write to its
  // disk.
  Duration answer_time_{0};
  Instant unanswered_since_ = kNever;  // while probing: when the first unanswered append was sent
  Ring<Flight> inflight_;
  SendAmounts unacknowledged_{};
  SendAmounts limits_{UINT64_MAX, UINT64_MAX, UINT64_MAX};
  // For a peer that has received a snapshot and is catching up: the number of entries that it
  // lacked at the last compaction. Otherwise 0.
  std::uint64_t lacked_ = 0;
  std::optional<Index> applied_ = Index{};
};

}  // namespace quorate::raft
