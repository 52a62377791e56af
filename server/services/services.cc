#include "server/services/services.h"

#include <utility>

#include "base/assert.h"
#include "server/monitoring/health_pages.h"
#include "server/monitoring/metrics_page.h"
#include "server/monitoring/peer_pages.h"

namespace quorate::server {
namespace {

// After this number of election timeouts without a leader, streams that require a leader end.
constexpr int kTimeoutsWithoutLeader = 3;

// Returns a function that returns the seconds since 1970.
std::function<std::int64_t()> date_source(env::Env& env) {
  return [&env] { return env.wall_clock().time_since_epoch() / std::chrono::seconds{1}; };
}

}  // namespace

Services::Services(env::Env& env, env::Executor& loop, Backend& backend,
                   const ServiceSettings& settings, const MemberParts& parts)
    : loop_(loop),
      tokens_([&env] { return env.now(); }, std::chrono::seconds{settings.auth_token_ttl_seconds},
              {parts.signed_tokens, date_source(env)}),
      audit_log_(tokens_, {settings.audit_keys, parts.write_audit}),
      context_{.backend = backend,
               .tokens = tokens_,
               .settings = settings,
               .now = [&env] { return env.now(); },
               .random = [&env] { return env.random(); },
               .date = date_source(env),
               .peers_use_tls = parts.peers_use_tls,
               .on_anonymous_refusal = parts.on_anonymous_refusal,
               .dropped_log_lines = parts.dropped_log_lines},
      message_memory_(
          std::make_shared<rpc::MessageMemory>(settings.messages, parts.on_slow_client)),
      lessor_(loop, backend, settings.leases),
      queues_(loop, backend),
      histories_(env),
      hub_(env, context_, histories_),
      long_reads_(env, context_),
      worker_(env),
      hashes_(env),
      passwords_(env),
      defragmenter_(env, backend, settings.cleanup),
      space_(loop, backend, defragmenter_,
             {settings.quota_bytes, parts.on_low_space, settings.index_share, parts.on_low_memory,
              message_memory_}),
      guard_(loop, backend, parts.guard),
      compaction_cleaner_(loop, backend, settings.cleanup),
      snapshots_(env, context_),
      calls_(loop, context_, kTimeoutsWithoutLeader * settings.election_timeout),
      console_(loop, context_, worker_, parts.console),
      apply_times_(env, backend.stats()),
      on_store_change_(parts.on_store_change) {
  if (settings.auto_compaction != Retention{}) {
    compactor_ = std::make_unique<AutoCompactor>(loop, backend, settings.auto_compaction);
  }
  if (settings.corrupt_check_time > Duration{0}) {
    corruption_checker_ = std::make_unique<CorruptionChecker>(
        loop, backend, hashes_, settings.corrupt_check_time,
        [this](const KeyComparison& scan) { guard_.announce_scan(scan.revision, scan.hashes); });
  }
}

void Services::add_to(rpc::Router& router) {
  QUORATE_ASSERT(router.methods().empty());
  router.set_message_memory(message_memory_);
  add_kv_service(router, context_, long_reads_);
  add_range_stream(router, context_, worker_);
  add_maintenance_service(router, context_, hashes_, defragmenter_, catch_up_);
  add_downgrade_service(router, context_);
  add_snapshot_service(router, context_, snapshots_);
  add_cluster_service(router, context_);
  add_lease_service(router, context_, renewals_);
  add_watch_service(router, context_, hub_);
  add_lock_service(router, context_, queues_);
  add_election_service(router, context_, queues_);
  add_auth_service(router, context_, passwords_);
  add_health_service(router, context_);
  add_metrics_page(router, context_, hub_, calls_, call_times_, defragmenter_, worker_);
  add_health_pages(router, context_);
  console_.add_to(router, hashes_);
  // The audit log can name the user of a call only if this member knows the call's token. `calls_`
  // delays each call until then, so it must see the call before the audit log does. The wrapper
  // that is added last sees a call first, so the order of the next lines matters.
  calls_.require_logins(router);  // the audit log also records these refusals
  audit_log_.observe(router);
  calls_.guard(router);
  call_times_.measure(router, context_.settings.extensive_metrics);
  console_.measure(router);
}

void Services::compare_with_members(std::function<void(const KeyComparison&)> done) {
  const auto announce = [this, done = std::move(done)](const KeyComparison& scan) {
    if (scan.has_difference) {
      loop_.post([this, scan] { guard_.announce_scan(scan.revision, scan.hashes); });
    }
    done(scan);
  };
  server::compare_with_members(context_.backend, hashes_, announce);
}

env::StreamLayer Services::add_peer_pages(env::StreamLayer layer) {
  return with_peer_pages(std::move(layer), loop_, context_);
}

// Starts the services with the auth rules and the leases in the store. If the log has to be
// repaired first, this can be long after the start of the process.
void Services::opened(kv::Store& store) {
  store_ = &store;
  on_store_change_(store);
  message_memory_->set_index_bytes(store.index_memory());
  hub_.begin(store);
  renewals_.begin(store);
  loop_.post([this, leases = Lessor::all_of(store.leases()), enabled = store.auth().enabled(),
              revision = store.auth().revision()] {
    tokens_.begin(enabled, revision);
    lessor_.begin(leases);
  });
}

void Services::resume() {
  PeerRequests& peers = context_.backend.peers();
  handle_hash_requests(peers, context_.backend, hashes_);
  handle_member_changes(peers, context_);
  handle_lease_requests(peers, lessor_);
  console_.start();
  space_.start();
  guard_.start();
  loop_.post([this] { lessor_.resume(); });
}

void Services::stop() {
  loop_.assert_on_loop();
  calls_.end_all(status_of(fault::kStopped));
  hub_.end_all(status_of(fault::kStopped));
}

void Services::end() {
  hub_.end_actor();
  histories_.end_actor();
  long_reads_.end_actor();
  worker_.end_actor();
  hashes_.end_actor();
  passwords_.end_actor();
  defragmenter_.end_actor();
  snapshots_.end_actor();
}

// Passes the changes of a batch to the services. The applier calls the watch hub directly, because
// the hub adds previous values from the store, and also the cache for renewals. All other
// services receive the changes on the event loop. If a snapshot has replaced the store, `applied`
// does not list the leases, so opened() reads them.
void Services::applied(kv::AppliedBatch& applied) {
  QUORATE_ASSERT(store_ != nullptr || !applied.replaced);
  apply_times_.applied();
  if (store_ != nullptr) {
    on_store_change_(*store_);
    renewals_.applied(applied, store_->auth());
  }
  const bool replaced = applied.replaced;
  const bool is_awaited = queues_.wants_events();
  if (is_awaited || applied.auth_changed || !applied.leases.empty() || !applied.tokens.empty()) {
    kv::AppliedBatch notice;
    notice.revision = applied.revision;
    notice.auth_revision = applied.auth_revision;
    notice.auth_enabled = applied.auth_enabled;
    notice.auth_changed = applied.auth_changed;
    notice.replaced = replaced;
    notice.leases = std::move(applied.leases);
    notice.tokens = std::move(applied.tokens);
    if (is_awaited) {
      notice.events = applied.events;
      notice.omitted_deletions = applied.omitted_deletions;
    }
    loop_.post([this, notice = std::move(notice)] {
      tokens_.applied(notice);
      lessor_.applied(notice);
      queues_.applied(notice);
    });
  }
  hub_.applied(applied);
  if (replaced) {
    opened(*store_);
  }
}

}  // namespace quorate::server
