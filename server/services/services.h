// Services: everything that a member offers to its clients. Contains the handlers, and the objects
// that they share.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/time.h"
#include "env/executor.h"
#include "env/worker.h"
#include "server/auth/audit_log.h"
#include "server/calls/call_checks.h"
#include "server/calls/catch_up_wait.h"
#include "server/calls/service_context.h"
#include "server/grpc/router.h"
#include "server/lease/lessor.h"
#include "server/lease/renewal_cache.h"
#include "server/lock/lock_queue.h"
#include "server/maintenance/compaction.h"
#include "server/maintenance/corruption_checker.h"
#include "server/maintenance/space_monitor.h"
#include "server/maintenance/store_guard.h"
#include "server/monitoring/console.h"
#include "server/services/long_reads.h"
#include "server/services/snapshot_service.h"
#include "server/stats/server_stats.h"
#include "server/store/apply_listener.h"
#include "server/watch/watch_hub.h"

namespace quorate::server {

// ---- The services. Each function adds the methods of a service to the router. The router must not
// outlive the other arguments.

// KV: Range, Put, DeleteRange, Txn, Compact.
void add_kv_service(rpc::Router& router, ServiceContext& context, LongReads& long_reads);
// KV.RangeStream: sends a range in parts, as fast as the client reads them.
void add_range_stream(rpc::Router& router, ServiceContext& context, env::Worker& worker);
// Maintenance: requests of operators to one member.
void add_maintenance_service(rpc::Router& router, ServiceContext& context, env::Worker& worker,
                             Defragmenter& defragmenter, CatchUpWait& catch_up);
// Maintenance.Downgrade: validates, enables and cancels a downgrade by one minor version. Enabling
// only records the target version, because Quorate's data format does not depend on it.
void add_downgrade_service(rpc::Router& router, ServiceContext& context);
// Cluster: lists and changes the members. A member forwards a change to the leader, which carries
// it out by the rules in membership_rules.h. The member that forwarded the change answers the
// client after it has applied the change itself.
void add_cluster_service(rpc::Router& router, ServiceContext& context);
// Lease: grants, renews and revokes leases. Only the leader knows their remaining TTL (lessor.h),
// so other members forward renewals and queries to it. If the leader changes before it has
// answered, the member forwards the request again.
void add_lease_service(rpc::Router& router, ServiceContext& context, RenewalCache& cache);
// Watch: passes the requests of streams to the hub (watch_hub.h), which answers them.
void add_watch_service(rpc::Router& router, ServiceContext& context, WatchHub& hub);
// v3lockpb.Lock: locks that are held as long as a lease exists.
void add_lock_service(rpc::Router& router, ServiceContext& context, LockQueues& queues);
// v3electionpb.Election: elections among clients.
void add_election_service(rpc::Router& router, ServiceContext& context, LockQueues& queues);
// Auth: logins, users, roles and permissions. The worker hashes and compares passwords, which are
// never logged.
void add_auth_service(rpc::Router& router, ServiceContext& context, env::Worker& worker);
// grpc.health.v1: the standard health check of gRPC.
void add_health_service(rpc::Router& router, ServiceContext& context);

// ---- Requests between members

// Carries out membership changes that other members have forwarded, if this member is the leader.
void handle_member_changes(PeerRequests& peers, ServiceContext& context);
// Handles forwarded renewals and queries of leases, if this member is the leader.
void handle_lease_requests(PeerRequests& peers, Lessor& lessor);

// Returns the shortest TTL that is granted, in seconds: 1.5 election timeouts, but at least 2 s, as
// in etcd with its default timeouts.
std::int64_t shortest_lease(Duration election_timeout);

// ---- All services of a member

class Services final : public kv::ApplyListener {
 public:
  // The objects and callbacks that the member provides. All functions must be set.
  struct MemberParts {
    bool peers_use_tls = false;
    std::shared_ptr<const JsonWebTokens> signed_tokens;  // null: tokens are random texts
    Console::ConsoleSettings console;
    StoreGuard::Callbacks guard;
    std::function<void(const AuditRecord&)> write_audit;
    std::function<void()> on_anonymous_refusal;
    std::function<void(bool is_low, const DiskSpace&)> on_low_space;
    std::function<void(bool is_low, std::uint64_t index_bytes)> on_low_memory;
    rpc::MessageMemory::OnSlowClient on_slow_client;
    std::function<DroppedLines()> dropped_log_lines;
    // Called by the applier when it has opened the store, and after each batch.
    std::function<void(const kv::Store&)> on_store_change;
  };

  // `env`, `loop` and `backend` must outlive this object.
  Services(env::Env& env, env::Executor& loop, Backend& backend, const ServiceSettings& settings,
           const MemberParts& parts);

  [[nodiscard]] const ServiceSettings& settings() const { return context_.settings; }
  // Adds all services. The router must not outlive this object.
  void add_to(rpc::Router& router);
  // Adds /version and /members to the layer of the peer port (peer_pages.h).
  env::StreamLayer add_peer_pages(env::StreamLayer layer);
  // Starts to handle requests of other members. Called when the backend is ready. Thread-safe.
  void resume();
  // Compares the keys of this member with those of the others (corruption_checker.h), and lets all
  // of them act on a difference.
  void compare_with_members(std::function<void(const KeyComparison&)> done);
  // Notifies the services that this member has become the leader of `term`, or is no longer the
  // leader. Called on the event loop.
  void leads(bool leads, Term term) {
    lessor_.leads(leads, term);
    console_.on_leader_change();
  }
  // Passes a measurement of the disk to the SpaceMonitor. Called on the event loop.
  void check_space(const DiskSpace& disk, const Status& status) { space_.check(disk, status); }
  // Compares this member's store with the others (store_guard.h). Called on the event loop.
  void check_store(const Configuration& configuration) { guard_.check(configuration); }
  // Ends all long-running calls. Requires: called on the event loop.
  void stop();
  // Ends the workers. Called before the runtime ends, because the workers use the backend.
  void end();

 private:
  void begins(std::string_view command) override { apply_times_.begins(command); }
  void opened(kv::Store& store) override;
  void applied(kv::AppliedBatch& applied) override;

  env::Executor& loop_;
  Tokens tokens_;
  AuditLog audit_log_;
  ServiceContext context_;
  const std::shared_ptr<rpc::MessageMemory> message_memory_;
  Lessor lessor_;
  RenewalCache renewals_;
  LockQueues queues_;
  env::Worker histories_;  // reads old events for watches that catch up
  WatchHub hub_;
  LongReads long_reads_;
  env::Worker worker_;
  env::Worker hashes_;     // hashing reads the whole store, and must not delay other work
  env::Worker passwords_;  // many logins must not delay long ranges
  Defragmenter defragmenter_;
  SpaceMonitor space_;
  StoreGuard guard_;
  CompactionCleaner compaction_cleaner_;
  SnapshotStreams snapshots_;
  CallChecks calls_;
  CatchUpWait catch_up_{loop_, context_.backend};
  Console console_;
  ApplyTimes apply_times_;
  // ---- Only used by the applier
  kv::Store* store_ = nullptr;
  const std::function<void(const kv::Store&)> on_store_change_;
  CallTimes call_times_;
  std::unique_ptr<AutoCompactor> compactor_;               // null without automatic compaction
  std::unique_ptr<CorruptionChecker> corruption_checker_;  // null without regular comparisons
};

}  // namespace quorate::server
