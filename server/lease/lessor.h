// Lessor: measures the remaining TTL of leases.
//
// The store contains all leases, but only the leader's lessor knows their remaining TTL. A lease
// never ends early:
//
// - The lessor renews a lease only if this member was confirmed as the leader after the request
//   arrived. This needs neither a disk nor the store, unless the lease is being granted or revoked,
//   or has a checkpoint (ADR 33).
// - It ends a lease only by a command, which it proposes after another confirmation.
// - A new leader extends all leases to their full TTL, or to the TTL of their last checkpoint. It
//   does so after it has applied the first entry of its term.
//
// The lessor runs on the event loop, so it extends, checkpoints and revokes leases in small steps.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <absl/container/btree_set.h>
#include "env/executor.h"
#include "server/api/settings.h"
#include "server/cluster/backend.h"
#include "server/store/apply_listener.h"
#include "server/store/leases.h"
#include "wire/encoder.h"

namespace quorate::server {

// The TTL of a lease, in seconds. If `granted` is 0, the lease does not exist.
struct LeaseTtl {
  std::int64_t granted = 0;
  std::int64_t left = 0;
};

inline void layout(auto& io, Is<LeaseTtl> auto& v) {
  io("granted", v.granted);
  io("left", v.left);
}

// A request to the leader (runtime/peers/peer_requests.h): renews a lease, or only returns its TTL.
// The request may be repeated, because a second renewal does no harm.
struct LeaseRequest {
  using Response = LeaseTtl;
  static constexpr std::uint64_t kKind = kLeaseRequest;
  static constexpr bool kRepeatable = true;

  std::int64_t id = 0;
  bool renews = false;
};
inline void layout(auto& io, Is<LeaseRequest> auto& v) {
  io("id", v.id);
  io("renews", v.renews);
}

class Lessor {
 public:
  // Requires: `loop` and `backend` outlive this object.
  Lessor(env::Executor& loop, Backend& backend, const LeaseLimits& limits = {});

  // Handles the changes that an applied batch has made to leases.
  void applied(const kv::AppliedBatch& applied);
  // All leases of a store, by id.
  using LeaseList = std::vector<std::pair<std::int64_t, kv::LeaseTerms>>;
  // Replaces all leases by those of the store. Called when the store is opened.
  void begin(const LeaseList& leases);
  static LeaseList all_of(const kv::Leases& leases);
  // Called when the backend begins to accept requests. If this member is already the leader, starts
  // to count down the TTLs of the leases.
  void resume();
  // Called when this member becomes the leader of `term`, or is no longer the leader.
  void leads(bool leads, Term term);

  // Receives the TTL, or nullopt if this member is not the leader, because only the leader knows
  // it.
  using TtlCallback = std::function<void(std::optional<LeaseTtl>)>;
  void renew(std::int64_t id, const TtlCallback& callback);
  void query(std::int64_t id, const TtlCallback& callback) { confirmed(id, false, callback); }

 private:
  struct MeasuredLease {
    std::int64_t granted = 0;
    std::int64_t remaining = 0;    // TTL at the last applied checkpoint; 0: the full TTL
    Instant ends = kNever;         // kNever: this member does not measure it
    bool revoking = false;         // a revocation was proposed
    bool outcome_unknown = false;  // the outcome of the revocation is unknown, so it is repeated
    Instant known;                 // time of the last renewal or checkpoint
    Instant revoke_at = kNever;    // its time in `expiries_`; after a failure, later than `ends`
    std::uint64_t epoch = 0;       // if this is not `epoch_`, the five fields above are invalid
    // When this member proposed a checkpoint that it has not removed since, or kNever. The store
    // may still apply this checkpoint, or never.
    Instant checkpoint_proposed = kNever;
  };
  using Expiry = std::pair<Instant, std::int64_t>;
  using DelayedRequest = std::function<void()>;

  void repeat_requests(std::int64_t id);
  void confirmed(std::int64_t id, bool renews, const TtlCallback& callback);
  void answer(std::int64_t id, bool renews, const TtlCallback& callback);
  LeaseTtl time_of(std::int64_t id, MeasuredLease& lease, bool renews);
  void remove_checkpoint_and_renew(std::int64_t id, MeasuredLease& lease,
                                   const TtlCallback& callback);
  void extend(std::int64_t id, MeasuredLease& lease, Instant now);
  void extend_if_outdated(std::int64_t id, MeasuredLease& lease, Instant now);
  void schedule_revocation(std::int64_t id, MeasuredLease& lease, Instant at);
  void start_measuring(Term term);
  void begin_epoch();
  void schedule_check(Instant earliest);
  void end_due(Instant now);
  void end(std::int64_t id);
  void ended(std::int64_t id, Term term, bool done, bool outcome_unknown);
  void scan_some(Instant now);

  env::Executor& loop_;
  Backend& backend_;
  const LeaseLimits limits_;
  bool leading_ = false;
  bool measuring_ = false;   // this member is the leader and has applied an entry of its term
  std::uint64_t epoch_ = 0;  // grows whenever all leases must be extended
  bool has_extended_all_ = false;
  std::int64_t next_to_scan_ = INT64_MIN;
  bool is_confirming_ = false;     // end_due() waits for its confirmation
  Duration confirmation_time_{0};  // how long the last one took
  Term term_;
  std::map<std::int64_t, MeasuredLease> leases_;
  absl::btree_set<Expiry> expiries_;
  // Renewals and queries that arrived while their lease was being revoked, by lease. The lessor
  // processes them again when the outcome of the revocation is known, or when this member is no
  // longer the leader.
  std::map<std::int64_t, std::vector<DelayedRequest>> delayed_requests_;
  env::CallbackTimer retry_start_;  // repeats start_measuring() if confirm() failed
  env::CallbackTimer next_end_;
  env::CallbackTimer next_scan_;
};

}  // namespace quorate::server
