#include "server/maintenance/compaction.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include <fmt/format.h>

#include "server/api/client_errors.h"
#include "server/auth/credentials.h"
#include "server/calls/service_context.h"

namespace quorate::server {
namespace {

constexpr Duration kMaxInterval = std::chrono::hours{1};
constexpr Duration kRevisionCheckInterval = std::chrono::minutes{5};
constexpr int kChecksPerInterval = 10;

// The store does other work during this pause between two steps of the CompactionCleaner.
constexpr Duration kPause = std::chrono::milliseconds{5};

}  // namespace

// ---- When to compact

Duration AutoCompactionSchedule::interval() const {
  return std::min(retention_.period, kMaxInterval);
}

Instant AutoCompactionSchedule::next(Instant now) const {
  if (retention_.period > Duration{0}) {
    return now + std::max(interval() / kChecksPerInterval, Duration{1});
  }
  return retention_.revisions > 0 ? now + kRevisionCheckInterval : kNever;
}

// Returns the newest revision that can be compacted, or 0.
std::int64_t AutoCompactionSchedule::newest_to_compact(Instant now, std::int64_t revision) {
  if (retention_.revisions > 0) {
    return std::max<std::int64_t>(revision - retention_.revisions, 0);
  }
  revisions_.push_back({now, revision});
  while (revisions_.size() > 1 && revisions_[1].at + retention_.period <= now) {
    revisions_.pop_front();
  }
  const bool is_early = compacted_at_ && now < *compacted_at_ + interval();
  return is_early || revisions_.front().at + retention_.period > now ? 0
                                                                     : revisions_.front().revision;
}

std::optional<std::int64_t> AutoCompactionSchedule::add_revision(Instant now,
                                                                 std::int64_t revision) {
  const std::int64_t upto = newest_to_compact(now, revision);
  return upto > compacted_ ? std::optional{upto} : std::nullopt;
}

void AutoCompactionSchedule::done(Instant now, std::int64_t revision) {
  compacted_ = std::max(compacted_, revision);
  compacted_at_ = now;
}

// ---- Automatic compaction

AutoCompactor::AutoCompactor(env::Executor& loop, Backend& backend, const Retention& kept)
    : loop_(loop), backend_(backend), schedule_(kept), next_([this](Instant now) { check(now); }) {
  loop_.post([this] { loop_.set(next_, schedule_.next(loop_.now())); });
}

void AutoCompactor::check(Instant now) {
  loop_.set(next_, schedule_.next(now));
  backend_.read_and_continue(
      Freshness::kLocal, [this](const rpc::Status& status, kv::Store* store) {
        const std::int64_t revision = status.ok() ? store->keys().revision() : 0;
        return [this, revision] {
          if (revision > 0) {
            add_revision(revision);
          }
        };
      });
}

// Proposes a compaction if one is due and this member is the leader. Followers only record the
// revision. If the core refuses the command, it is proposed again at the next check.
void AutoCompactor::add_revision(std::int64_t revision) {
  const auto upto = schedule_.add_revision(loop_.now(), revision);
  if (!upto || backend_.leader() != backend_.self()) {
    return;
  }
  backend_.propose_as_leader(
      {server_caller(), kv::CompactRequest{*upto}},
      [this, upto = *upto](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
        if (status.ok()) {
          backend_.audit("KV/Compact", fmt::format("revision: {}", upto));
        }
        if (status.ok() || status == status_of(kv::StoreRefusal::kCompacted)) {
          schedule_.done(loop_.now(), upto);
        }
      });
}

CompactionCleaner::CompactionCleaner(env::Executor& loop, Backend& backend,
                                     const CleanupLimits& limits)
    : loop_(loop),
      backend_(backend),
      limits_(limits),
      next_([this](Instant now) { clean_step(now); }) {
  loop_.post([this] { loop_.set(next_, loop_.now() + limits_.sweep_interval); });
}

// Removes some of the compacted data. This is also correct while commands are applied again after a
// restart, because their outcomes do not depend on this data.
void CompactionCleaner::clean_step(Instant now) {
  loop_.set(next_, now + limits_.sweep_interval);
  backend_.read_and_continue(
      Freshness::kImmediate, [this](const rpc::Status& status, kv::Store* store) {
        const auto more = status.ok() ? store->clean(limits_.sweep_step) : Result<bool>{false};
        if (!more) {
          backend_.report_store_failure(more.error());
        }
        const bool is_left = more && *more;
        return [this, is_left] {
          if (is_left) {
            loop_.set(next_, loop_.now() + kPause);
          }
        };
      });
}

void Defragmenter::run(StatusCallback done) {
  running_.fetch_add(1);
  clean([this, done = std::move(done)](const rpc::Status& status) {
    running_.fetch_sub(1);
    done(status);
  });
}

void Defragmenter::clean(StatusCallback done) {
  backend_.read_store(Freshness::kLocal, [this, done = std::move(done)](const rpc::Status& status,
                                                                        kv::Store* store) {
    if (!status.ok()) {
      done(status);
      return;
    }
    const auto more = store->clean(limits_.defragment_step);
    if (!more) {
      done(backend_.report_store_failure(more.error()));
      return;
    }
    if (more.value()) {
      clean(done);
      return;
    }
    worker_.run([this, done, shrink = store->shrink()] {
      const auto shrunk = shrink(cancelled_);
      if (!shrunk && cancelled_.load()) {
        done(status_of(fault::kStopped));
        return;
      }
      rpc::Status status;
      if (!shrunk) {
        status = backend_.report_store_failure(shrunk.error());
      }
      // The old files still use space, because the last snapshot contains hard links to them. A new
      // snapshot frees this space. If it fails, the next one does.
      backend_.snapshot([done, status](const Outcome& /*outcome*/) { done(status); });
    });
  });
}

}  // namespace quorate::server
