#include "server/lease/lessor.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "server/api/client_errors.h"
#include "server/auth/credentials.h"

namespace quorate::server {
namespace {

// The shortest interval between two checks for expired leases.
constexpr Duration kCheckInterval = std::chrono::milliseconds{200};
// The most leases that are revoked in one check, so that many expired leases do not fill the log.
constexpr std::size_t kRevocationsAtOnce = 500;
// Time after which a failed revocation is repeated.
constexpr Duration kRevocationRetry = std::chrono::seconds{3};
// The most leases in one checkpoint command.
constexpr std::size_t kCheckpointsAtOnce = 1000;

std::int64_t seconds_of(Duration time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time).count();
}

}  // namespace

Lessor::Lessor(env::Executor& loop, Backend& backend, Duration checkpoint_interval)
    : loop_(loop),
      backend_(backend),
      checkpoint_interval_(checkpoint_interval),
      retry_start_([this](Instant) { resume(); }),
      next_end_([this](Instant now) { end_due(now); }),
      next_checkpoint_([this](Instant now) { write_checkpoints(now); }) {}

// ---- Changes of the store

void Lessor::applied(const kv::AppliedBatch& applied) {
  loop_.assert_on_loop();
  for (const kv::LeaseNotice& notice : applied.leases) {
    if (notice.kind == kv::LeaseNotice::NoticeKind::kRevoked) {
      backend_.stats().count(&ServerStats::Values::leases_revoked);
      if (const auto at = leases_.find(notice.id); at != leases_.end()) {
        stop_measuring(notice.id, at->second);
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
    MeasuredLease& lease = leases_[id];
    lease.granted = terms.granted_ttl;
    lease.remaining = terms.remaining_ttl;
    if (measuring_) {
      extend(id, lease, loop_.now());
    }
  }
  resume();
}

// ---- Leadership

void Lessor::resume() {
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
    for (auto& [id, lease] : leases_) {
      lease.revoking = lease.outcome_unknown = false;
      extend(id, lease, now);
    }
    if (checkpoint_interval_ > Duration{0}) {
      loop_.set(next_checkpoint_, now + std::max(checkpoint_interval_ / 10, kCheckInterval));
    }
  });
}

void Lessor::extend(std::int64_t id, MeasuredLease& lease, Instant now) {
  stop_measuring(id, lease);
  const std::int64_t seconds = lease.remaining > 0 ? lease.remaining : lease.granted;
  lease.ends = now + std::chrono::seconds{seconds};
  lease.known = now;
  expiries_.emplace(lease.ends, id);
  if (expiries_.begin()->second == id) {
    loop_.set(next_end_, std::max(lease.ends, now + kCheckInterval));
  }
}

void Lessor::stop_measuring(std::int64_t id, MeasuredLease& lease) {
  expiries_.erase({lease.ends, id});
  lease.ends = kNever;
}

// ---- Renewals and queries

void Lessor::repeat_requests(std::int64_t id) {
  if (const auto delayed = delayed_requests_.extract(id)) {
    for (const DelayedRequest& question : delayed.mapped()) {
      question();
    }
  }
}

void Lessor::confirmed(std::int64_t id, bool renews, const TtlCallback& callback) {
  backend_.confirm([this, id, renews, callback](const rpc::Status& status) {
    if (!status.ok() || !measuring_) {
      callback(std::nullopt);
      return;
    }
    const auto at = leases_.find(id);
    if (at == leases_.end()) {
      callback(LeaseTtl{});
      return;
    }
    if (at->second.revoking) {
      delayed_requests_[id].emplace_back(
          [this, id, renews, callback] { confirmed(id, renews, callback); });
      return;
    }
    if (renews && at->second.remaining > 0) {
      at->second.known = loop_.now();  // prevents a new checkpoint while the old one is removed
      remove_checkpoint_and_renew(id, callback);
      return;
    }
    callback(time_of(id, at->second, renews));
  });
}

LeaseTtl Lessor::time_of(std::int64_t id, MeasuredLease& lease, bool renews) {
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
void Lessor::remove_checkpoint_and_renew(std::int64_t id, const TtlCallback& callback) {
  backend_.propose_as_leader(
      {server_caller(), kv::LeaseCheckpointRequest{{{id, 0}}}},
      [this, id, callback](const rpc::Status& status, const kv::StoreOutcome&) {
        if (status.ok()) {
          confirmed(id, true, callback);
        } else {
          callback(std::nullopt);
        }
      });
}

// Writes a checkpoint for long leases. The remaining TTL is rounded up, because a lease must not
// end early. `lease.remaining` changes even if the proposal fails, because the command may still be
// applied.
void Lessor::write_checkpoints(Instant now) {
  if (!measuring_) {
    return;
  }
  kv::LeaseCheckpointRequest notes;
  for (auto& [id, lease] : leases_) {
    if (notes.leases.size() == kCheckpointsAtOnce) {
      break;
    }
    const Duration left = lease.ends - now;
    if (!lease.revoking && left > checkpoint_interval_ &&
        lease.known + checkpoint_interval_ <= now) {
      lease.remaining = seconds_of(left + std::chrono::seconds{1} - Duration{1});
      lease.known = now;
      notes.leases.push_back({id, lease.remaining});
    }
  }
  const bool all = notes.leases.size() < kCheckpointsAtOnce;
  loop_.set(next_checkpoint_,
            now + (all ? std::max(checkpoint_interval_ / 10, kCheckInterval) : kCheckInterval));
  if (!notes.leases.empty()) {
    backend_.propose_as_leader({server_caller(), notes},
                               [](const rpc::Status&, const kv::StoreOutcome&) {});
  }
}

// ---- Revoking expired leases

void Lessor::end_due(Instant now) {
  std::vector<std::int64_t> due;
  Instant next = kNever;
  for (const auto& [ends, id] : expiries_) {
    if (ends > now || due.size() == kRevocationsAtOnce) {
      next = std::min(next, std::max(ends, now + kCheckInterval));
      break;
    }
    const MeasuredLease& lease = leases_.at(id);
    if ((!lease.revoking || lease.outcome_unknown) && lease.again <= now) {
      due.push_back(id);
    }
    next = now + kCheckInterval;
  }
  loop_.set(next_end_, next);
  if (measuring_) {
    std::ranges::for_each(due, [this](std::int64_t id) { end(id); });
  }
}

// Revokes an expired lease. First confirms that this member is still the leader, because otherwise
// a new leader may have renewed the lease.
void Lessor::end(std::int64_t id) {
  backend_.confirm([this, id](const rpc::Status& status) {
    const auto at = leases_.find(id);
    if (!status.ok() || !measuring_ || at == leases_.end() ||
        (at->second.revoking && !at->second.outcome_unknown) || at->second.ends > loop_.now()) {
      return;
    }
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
  });
}

// Handles the outcome of a revocation. If the outcome is unknown, the command may still be applied.
// So renewals and queries of the lease wait until a repeated revocation has a known outcome, or a
// new term begins. An outcome from an earlier term does not change the lease.
void Lessor::ended(std::int64_t id, Term term, bool done, bool outcome_unknown) {
  if (done) {
    backend_.stats().count(&ServerStats::Values::leases_ended);
  }
  const auto at = leases_.find(id);
  if (!done && term == term_ && at != leases_.end() && at->second.revoking) {
    at->second.revoking = at->second.outcome_unknown = outcome_unknown;
    at->second.again = loop_.now() + kRevocationRetry;
  }
  if (!outcome_unknown) {
    repeat_requests(id);
  }
}

}  // namespace quorate::server
