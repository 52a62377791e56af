#include "raft/progress.h"

#include <algorithm>
#include <limits>

#include "base/assert.h"

namespace quorate::raft {
namespace {

// Limits a measured answer time. The measurement is too long if an append was lost, or if the
// leader's process was paused. Without the limit, the leader would wait equally long before it
// repeats the next lost message.
Duration limit_answer_time(Duration measured, Duration timeout) {
  constexpr int kMaxTimeouts = 8;
  return std::min(measured, kMaxTimeouts * timeout);
}

}  // namespace

void Progress::snapshot_sent(Index snapshot, Instant now, Duration timeout) {
  drop_inflight();
  pace_ = ProgressState::kSnapshot;
  probing_ = false;
  probed_ = kNever;
  snapshot_ = snapshot;
  unanswered_since_ = kNever;
  sent_ = now;
  deadline_ = now + timeout;
}

bool Progress::accepted(Index match, Instant now, Duration timeout) {
  const bool news = match > match_;
  match_ = std::max(match_, match);
  if (match_.next() > next_) {
    next_ = match_.next();
    reading_ = false;  // the peer does not need the entries that are being read
  }
  if (pace_ == ProgressState::kReplicate) {
    if (inflight_.empty() || inflight_.front().last > match_) {
      return news;
    }
    do {
      unacknowledged_[inflight_.front().kind] -= inflight_.front().bytes;
      inflight_.pop_front();
    } while (!inflight_.empty() && inflight_.front().last <= match_);
    if (inflight_.empty()) {
      answer_time_ = limit_answer_time(now - sent_, timeout);
      deadline_ = kNever;
    } else {
      deadline_ = now + adapted_timeout(timeout);
    }
  } else if (pace_ == ProgressState::kSnapshot) {
    if (match_ >= snapshot_) {
      end_snapshot();
    }
  } else if (match_ >= next_.previous()) {
    if (unanswered_since_ != kNever) {
      answer_time_ = limit_answer_time(now - unanswered_since_, timeout);
    }
    replicate_from_match();  // the logs agree up to `match`
    deadline_ = kNever;
  }
  return news;
}

void Progress::end_snapshot() {
  lacked_ = std::numeric_limits<std::uint64_t>::max();
  replicate_from_match();
  deadline_ = kNever;
}

bool Progress::rejected(Index prev, Index common) {
  // Ignores late answers: to an append before the current probe, or about entries that the peer has
  // acknowledged in the meantime.
  if (pace_ == ProgressState::kSnapshot || prev <= match_) {
    return false;
  }
  if (pace_ == ProgressState::kProbe && prev != next_.previous()) {
    return false;
  }
  if (pace_ == ProgressState::kReplicate) {
    // If one append is lost, the peer rejects all later appends that are in flight. The leader
    // ignores all these rejections except the first, because a probe for each would multiply the
    // messages. If it ignores a new loss in this way, it notices the loss at the deadline.
    if (prev <= rejections_ignored_to_) {
      return false;
    }
    rejections_ignored_to_ = next_.previous();
  }
  probe_from(std::max(common, match_).next());
  suspect_ = false;
  return true;
}

void Progress::replicate_from_match() {
  drop_inflight();
  pace_ = ProgressState::kReplicate;
  probing_ = false;
  suspect_ = false;
  probed_ = unanswered_since_ = kNever;
  snapshot_ = Index{};
  next_ = match_.next();
}

void Progress::unanswered() {
  unanswered_since_ = std::min(unanswered_since_, sent_);
  suspect_ = true;
  const SendAmounts late = unacknowledged_;
  probe_from(next_);
  unacknowledged_ = late;
}

void Progress::lost() {
  suspect_ = true;
  probe_from(pace_ == ProgressState::kProbe ? next_ : match_.next());
}

void Progress::delay_probe(Instant now, Duration timeout) {
  probe_from(pace_ == ProgressState::kProbe ? next_ : match_.next());
  probing_ = true;
  deadline_ = now + timeout;
}

void Progress::restart_timeouts(Instant now) {
  heard_ = now;
  if (deadline_ != kNever) {
    unanswered();
  }
}

void Progress::probe_from(Index next) {
  drop_inflight();
  pace_ = ProgressState::kProbe;
  probing_ = false;
  probed_ = kNever;
  snapshot_ = Index{};
  next_ = next;
  deadline_ = kNever;
}

void Progress::drop_inflight() {
  inflight_.clear();
  unacknowledged_ = {};
  reading_ = false;
}

void Progress::fingerprint(Fingerprint& into, Instant now, Duration reach) const {
  into.add(id_);
  into.add(static_cast<std::uint64_t>(pace_));
  into.add(probing_);
  into.add(probed_ == kNever);  // the time of the probe follows from the deadline
  into.add(suspect_);
  into.add(reading_);
  into.add(match_);
  into.add(next_);
  into.add(snapshot_);
  into.add(std::max(rejections_ignored_to_, match_));  // lower values have no effect
  into.add(sent_commit_);
  into.add(lacked_);
  into.add(first_round_);
  into.add(round_);
  into.add_age(heard_, now, reach);
  into.add_age(sent_, now, reach);
  into.add_age(std::max(heartbeat_, now - reach), now, reach);
  into.add_deadline(deadline_, now);
  for (std::size_t i = 0; i < inflight_.size(); ++i) {
    into.add(inflight_[i].last);
  }
  into.add(static_cast<std::uint64_t>(inflight_.size()));
}

void Progress::release_memory() {
  if (inflight_.empty()) {
    inflight_.release();
  }
}

}  // namespace quorate::raft
