#include "server/lease/lessor.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "server/api/client_errors.h"
#include "server/auth/credentials.h"

namespace quorate::server {
namespace {

// The shortest interval between two checks for expired leases, unless some remain after a check.
constexpr Duration kCheckInterval = std::chrono::milliseconds{200};
// Expired leases and their keys are removed at this pace, so that the store has time for clients.
constexpr Duration kTimePerRemoval{100};
// One step removes as much as the pace permits in the time of a confirmation, within these limits.
constexpr Duration kMinRemovalStep = std::chrono::milliseconds{10};
constexpr Duration kMaxRemovalStep = std::chrono::milliseconds{200};
// Time after which a failed revocation is repeated.
constexpr Duration kRevocationRetry = std::chrono::seconds{3};
// The pause after a step of a scan. Checkpoints prolong it.
constexpr Duration kScanPause = std::chrono::milliseconds{1};
constexpr Duration kTimePerCheckpoint{100};

// Shortens `ids` to the leases that fill a step of this length. Returns the time that they fill.
Duration fit_into_step(std::vector<std::int64_t>& ids, const kv::Leases& leases, Duration step) {
  Duration filled{0};
  std::size_t count = 0;
  for (; count < ids.size() && filled < step; ++count) {
    filled += static_cast<std::int64_t>(1 + leases.size_of(ids[count]).keys) * kTimePerRemoval;
  }
  ids.resize(count);
  return filled;
}

std::int64_t seconds_of(Duration time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time).count();
}

}  // namespace

Lessor::Lessor(env::Executor& loop, Backend& backend, const LeaseLimits& limits)
    : loop_(loop),
      backend_(backend),
      limits_(limits),
      retry_start_([this](Instant) { resume(); }),
      next_end_([this](Instant now) { end_due(now); }),
      next_scan_([this](Instant now) { scan_some(now); }) {}

// ---- Changes of the store

void Lessor::applied(const kv::AppliedBatch& applied) {
  loop_.assert_on_loop();
  for (const kv::LeaseNotice& notice : applied.leases) {
    if (notice.kind == kv::LeaseNotice::NoticeKind::kRevoked) {
      backend_.stats().count(&ServerStats::Values::leases_revoked);
      if (const auto at = leases_.find(notice.id); at != leases_.end()) {
        schedule_revocation(notice.id, at->second, kNever);
        leases_.erase(at);
      }
      repeat_requests(notice.id);
      continue;
    }
    MeasuredLease& lease = leases_[notice.id];
    if (notice.kind == kv::LeaseNotice::NoticeKind::kCheckpointed) {
      lease.remaining = notice.ttl;
    } else {
      lease.granted = notice.ttl;
      backend_.stats().count(&ServerStats::Values::leases_granted);
      if (measuring_) {
        extend(notice.id, lease, loop_.now());
      }
    }
  }
}

Lessor::LeaseList Lessor::all_of(const kv::Leases& leases) {
  LeaseList all;
  for (const std::int64_t id : leases.all()) {
    all.emplace_back(id, *leases.find(id));
  }
  return all;
}

void Lessor::begin(const LeaseList& leases) {
  loop_.assert_on_loop();
  leases_.clear();
  expiries_.clear();
  for (const auto& [id, terms] : leases) {
    MeasuredLease& lease = leases_.try_emplace(leases_.end(), id)->second;
    lease.granted = terms.granted_ttl;
    lease.remaining = terms.remaining_ttl;
  }
  if (measuring_) {
    begin_epoch();
  }
  resume();
}

// ---- Leadership

void Lessor::resume() {
  loop_.assert_on_loop();
  if (leading_ && !measuring_) {
    start_measuring(term_);
  }
}

void Lessor::leads(bool leads, Term term) {
  loop_.assert_on_loop();
  leading_ = leads;
  measuring_ = measuring_ && leads && term == term_;
  term_ = term;
  while (!measuring_ && !delayed_requests_.empty()) {
    repeat_requests(delayed_requests_.begin()->first);
  }
  if (leads) {
    start_measuring(term);
  }
}

// Extends all leases after an election, and starts to measure them. confirm() succeeds only when
// this member has applied the first entry of its term.
void Lessor::start_measuring(Term term) {
  QUORATE_ASSERT(leading_ && term == term_);
  backend_.confirm([this, term](const rpc::Status& status) {
    if (!leading_ || term_ != term || measuring_) {
      return;
    }
    const Instant now = loop_.now();
    if (!status.ok()) {
      loop_.set(retry_start_, status == status_of(fault::kStopped) ? kNever : now + kCheckInterval);
      return;
    }
    measuring_ = true;
    begin_epoch();
  });
}

// Makes the times of all leases outdated. A scan extends them, and no lease ends before it is done.
void Lessor::begin_epoch() {
  QUORATE_ASSERT(measuring_);
  ++epoch_;
  has_extended_all_ = false;
  is_confirming_ = false;
  next_to_scan_ = INT64_MIN;
  scan_some(loop_.now());
}

void Lessor::extend_if_outdated(std::int64_t id, MeasuredLease& lease, Instant now) {
  if (lease.epoch != epoch_) {
    lease.revoking = lease.outcome_unknown = false;
    extend(id, lease, now);
  }
}

void Lessor::extend(std::int64_t id, MeasuredLease& lease, Instant now) {
  QUORATE_ASSERT(measuring_);
  const std::int64_t seconds = lease.remaining > 0 ? lease.remaining : lease.granted;
  lease.ends = now + std::chrono::seconds{seconds};
  lease.known = now;
  lease.epoch = epoch_;
  schedule_revocation(id, lease, lease.ends);
}

void Lessor::schedule_revocation(std::int64_t id, MeasuredLease& lease, Instant at) {
  QUORATE_ASSERT(at >= lease.ends, "a lease must not end early");
  expiries_.erase({std::exchange(lease.revoke_at, at), id});
  if (at == kNever) {
    return;
  }
  expiries_.emplace(at, id);
  if (expiries_.begin()->second == id) {
    loop_.set(next_end_, at);
  }
}

// ---- Renewals and queries

void Lessor::repeat_requests(std::int64_t id) {
  if (const auto delayed = delayed_requests_.extract(id)) {
    for (const DelayedRequest& question : delayed.mapped()) {
      question();
    }
  }
}

// Waits for the store only if it must show whether the lease exists.
void Lessor::renew(std::int64_t id, const TtlCallback& callback) {
  backend_.confirm_lease(id, [this, id, callback](bool is_confirmed) {
    if (is_confirmed && measuring_ && leases_.contains(id)) {
      answer(id, true, callback);
    } else {
      confirmed(id, true, callback);
    }
  });
}

// Answers when the store has applied all commands that were committed before the request.
void Lessor::confirmed(std::int64_t id, bool renews, const TtlCallback& callback) {
  backend_.confirm([this, id, renews, callback](const rpc::Status& status) {
    if (status.ok() && measuring_) {
      answer(id, renews, callback);
    } else {
      callback(std::nullopt);
    }
  });
}

// Requires: a majority has confirmed this leader since the request arrived.
void Lessor::answer(std::int64_t id, bool renews, const TtlCallback& callback) {
  loop_.assert_on_loop();
  const auto at = leases_.find(id);
  if (at == leases_.end()) {
    callback(LeaseTtl{});
    return;
  }
  extend_if_outdated(id, at->second, loop_.now());
  if (at->second.revoking) {
    delayed_requests_[id].emplace_back(
        [this, id, renews, callback] { confirmed(id, renews, callback); });
    return;
  }
  if (renews && (at->second.remaining > 0 || at->second.checkpoint_proposed != kNever)) {
    remove_checkpoint_and_renew(id, at->second, callback);
    return;
  }
  callback(time_of(id, at->second, renews));
}

LeaseTtl Lessor::time_of(std::int64_t id, MeasuredLease& lease, bool renews) {
  QUORATE_ASSERT(lease.epoch == epoch_ && !lease.revoking);
  const Instant now = loop_.now();
  if (renews) {
    extend(id, lease, now);
    backend_.stats().count(&ServerStats::Values::leases_renewed);
    return {lease.granted, lease.granted};
  }
  return {lease.granted, std::max<std::int64_t>(seconds_of(lease.ends - now), 0)};
}

// Renews a lease that has a checkpoint. Removes the checkpoint before the client gets the response,
// because the next leader would otherwise continue with the shorter TTL.
void Lessor::remove_checkpoint_and_renew(std::int64_t id, MeasuredLease& lease,
                                         const TtlCallback& callback) {
  QUORATE_ASSERT(measuring_);
  lease.known = loop_.now();  // delays the next checkpoint, which would need another removal
  backend_.propose_as_leader(
      {server_caller(), kv::LeaseCheckpointRequest{{{id, 0}}}},
      [this, id, callback, removed = lease.checkpoint_proposed](const rpc::Status& status,
                                                                const kv::StoreOutcome&) {
        if (!status.ok()) {
          callback(std::nullopt);
          return;
        }
        const auto at = leases_.find(id);
        if (at != leases_.end() && at->second.checkpoint_proposed == removed) {
          at->second.checkpoint_proposed = kNever;
        }
        confirmed(id, true, callback);
      });
}

// Continues the scan of all leases, which extends outdated ones and writes checkpoints for long
// ones. The remaining TTL is rounded up, because a lease must not end early.
void Lessor::scan_some(Instant now) {
  if (!measuring_) {
    return;
  }
  kv::LeaseCheckpointRequest notes;
  const bool writes_checkpoints = limits_.checkpoint_interval > Duration{0};
  auto next = leases_.lower_bound(next_to_scan_);
  for (std::size_t i = 0; i < limits_.scan_step && next != leases_.end(); ++i, ++next) {
    auto& [id, lease] = *next;
    extend_if_outdated(id, lease, now);
    const Duration left = lease.ends - now;
    if (writes_checkpoints && !lease.revoking && left > limits_.checkpoint_interval &&
        lease.known + limits_.checkpoint_interval <= now) {
      lease.known = now;
      lease.checkpoint_proposed = now;
      notes.leases.push_back({id, seconds_of(left + std::chrono::seconds{1} - Duration{1})});
    }
  }
  if (next != leases_.end()) {
    next_to_scan_ = next->first;
    loop_.set(next_scan_, now + kScanPause + std::ssize(notes.leases) * kTimePerCheckpoint);
  } else {
    next_to_scan_ = INT64_MIN;
    has_extended_all_ = true;
    schedule_check(now);
    loop_.set(next_scan_, writes_checkpoints
                              ? now + std::max(limits_.checkpoint_interval / 10, kCheckInterval)
                              : kNever);
  }
  if (!notes.leases.empty()) {
    backend_.propose_as_leader({server_caller(), notes},
                               [](const rpc::Status&, const kv::StoreOutcome&) {});
  }
}

// ---- Revoking expired leases

void Lessor::schedule_check(Instant earliest) {
  loop_.set(next_end_, expiries_.empty() ? kNever : std::max(expiries_.begin()->first, earliest));
}

// Revokes some expired leases. First confirms that this member is still the leader, because
// otherwise a new leader may have renewed them. The confirmation is a linearizable read, so it also
// waits until the store has applied the revocations that are committed.
void Lessor::end_due(Instant now) {
  if (!measuring_ || !has_extended_all_ || is_confirming_) {
    return;
  }
  const Duration step = std::clamp(confirmation_time_, kMinRemovalStep, kMaxRemovalStep);
  std::vector<std::int64_t> due;
  for (const auto& [at, id] : expiries_) {
    if (at > now || std::ssize(due) == step / kTimePerRemoval) {
      break;
    }
    due.push_back(id);
  }
  if (due.empty()) {
    schedule_check(now + kCheckInterval);
    return;
  }
  is_confirming_ = true;
  auto read = [this, due, step, now, epoch = epoch_](const rpc::Status& status, kv::Store* store) {
    std::vector<std::int64_t> ids;
    Duration filled{0};
    if (status.ok()) {
      ids = due;
      filled = fit_into_step(ids, store->leases(), step);
    }
    return [this, ids, now, epoch, pause = filled < step ? kCheckInterval : filled] {
      if (!measuring_ || epoch != epoch_) {
        return;
      }
      is_confirming_ = false;
      confirmation_time_ = loop_.now() - now;
      std::ranges::for_each(ids, [this](std::int64_t id) { end(id); });
      schedule_check(now + std::min(pause, kCheckInterval));
    };
  };
  backend_.read_and_continue(Freshness::kLinearizable, std::move(read));
}

// Revokes a lease, unless it was renewed or revoked during the confirmation.
void Lessor::end(std::int64_t id) {
  QUORATE_ASSERT(has_extended_all_);
  const auto at = leases_.find(id);
  if (at == leases_.end() || at->second.revoke_at > loop_.now()) {
    return;
  }
  schedule_revocation(id, at->second, kNever);
  at->second.revoking = true;
  const bool doubted = std::exchange(at->second.outcome_unknown, false);
  // Only this member may append the command to the log. If a later leader appended it, the
  // command could end a lease that this leader has renewed.
  backend_.propose_as_leader(
      {server_caller(), kv::LeaseRevokeRequest{id}},
      [this, id, term = term_, doubted](const rpc::Status& status,
                                        const kv::StoreOutcome& outcome) {
        // `doubted` means that the outcome of an earlier revocation was unknown. It is still
        // unknown if this command did not reach the log.
        const bool taken = status.ok() || outcome.refusal != kv::StoreRefusal::kNone;
        const bool outcome_unknown = status == status_of(fault::kTimedOut) || (doubted && !taken);
        ended(id, term, status.ok(), outcome_unknown);
      });
}

// Handles the outcome of a revocation. If the outcome is unknown, the command may still be applied.
// So renewals and queries of the lease wait until a repeated revocation has a known outcome, or a
// new term begins. An outcome from an earlier term does not change the lease.
void Lessor::ended(std::int64_t id, Term term, bool done, bool outcome_unknown) {
  loop_.assert_on_loop();
  QUORATE_ASSERT(!(done && outcome_unknown));
  if (done) {
    backend_.stats().count(&ServerStats::Values::leases_ended);
  }
  const auto at = leases_.find(id);
  if (!done && term == term_ && at != leases_.end() && at->second.revoking) {
    at->second.revoking = at->second.outcome_unknown = outcome_unknown;
    schedule_revocation(id, at->second, loop_.now() + kRevocationRetry);
  }
  if (!outcome_unknown) {
    repeat_requests(id);
  }
}

}  // namespace quorate::server
