#include "server/monitoring/metrics_page.h"

#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "base/prometheus_writer.h"
#include "base/text.h"
#include "server/cluster/cluster_version.h"

namespace quorate::server {
namespace {

// Adds a gauge whose labels contain the information. Its value is always 1.
void add_info(PrometheusWriter& text, const char* name, const char* help,
              const std::string& labels) {
  text.begin(name, MetricKind::kGauge, help);
  text.add(1, labels);
}

void add_member(PrometheusWriter& text, const ServiceContext& context, const Status& raft_status) {
  text.gauge("etcd_server_has_leader", "1 if this member knows a leader.",
             !raft_status.at.stopped && raft_status.at.leader != kNoNode);
  text.gauge("etcd_server_is_leader", "1 if this member is the leader.",
             !raft_status.at.stopped && raft_status.at.role == Role::kLeader);
  text.gauge("etcd_server_is_learner", "1 if this member is a learner.",
             context.backend.is_learner());
  text.counter("etcd_server_leader_changes_seen_total", "Leader changes that this member has seen.",
               context.backend.leader_changes());
  text.counter("etcd_server_proposals_committed_total", "The commit index.",
               raft_status.at.committed.value());
  text.counter("etcd_server_proposals_applied_total", "The applied index.",
               raft_status.at.applied.value());
  text.gauge("etcd_server_proposals_pending", "Commands without a result yet.",
             context.backend.pending());
  add_info(text, "etcd_server_id", "The id of this member.",
           label("server_id", hex_of_number(context.backend.self().value())));
  add_info(text, "etcd_server_version", "The etcd version that clients see.",
           label("server_version", context.settings.emulated_etcd_version));
  text.gauge("quorate_memory_budget_bytes", "The memory budget of this member.",
             context.settings.memory_budget);
  text.gauge("quorate_index_memory_limit_bytes",
             "The key index's share of the memory budget, at which puts are rejected.",
             context.settings.index_share);
}

void add_peers(PrometheusWriter& text, NodeId self, const ServerStats::Values& values) {
  const auto both = [&](NodeId peer) {
    return fmt::format("{},{}", label("Local", hex_of_number(self.value())),
                       label("Remote", hex_of_number(peer.value())));
  };
  text.begin("etcd_network_active_peers", MetricKind::kGauge, "1 if the peer is connected.");
  for (const auto& [id, peer] : values.peers) {
    text.add(peer.reached, both(id));
  }
  text.begin("etcd_network_disconnected_peers_total", MetricKind::kCounter,
             "Lost connections to the peer.");
  for (const auto& [id, peer] : values.peers) {
    text.add(static_cast<double>(peer.losses), both(id));
  }
  text.begin("etcd_network_peer_round_trip_time_seconds", MetricKind::kHistogram,
             "Round-trip time of pings to the peer.");
  for (const auto& [id, peer] : values.peers) {
    text.add(peer.round_trips, label("To", hex_of_number(id.value())));
  }
  text.begin("etcd_network_peer_sent_bytes_total", MetricKind::kCounter, "Bytes sent to the peer.");
  for (const auto& [id, peer] : values.peers) {
    text.add(static_cast<double>(peer.traffic.sent), label("To", hex_of_number(id.value())));
  }
  text.begin("etcd_network_peer_received_bytes_total", MetricKind::kCounter,
             "Bytes received from the peer.");
  for (const auto& [id, peer] : values.peers) {
    text.add(static_cast<double>(peer.traffic.received), label("From", hex_of_number(id.value())));
  }
}

// Each member has all series from the start, because increase() misses the first value of a series.
void add_slow_leaders(PrometheusWriter& text, NodeId self, const ServerStats::Values& values) {
  using enum raft::Symptom;
  auto counts = values.slow_leaders;
  for (const raft::Symptom symptom : {kSlowDisk, kSlowReplication, kLateTimers, kSlowForwarding}) {
    counts.try_emplace({self, symptom});
    for (const auto& [id, peer] : values.peers) {
      counts.try_emplace({id, symptom});
    }
  }
  text.begin(
      "quorate_slow_leader_handovers_total", MetricKind::kCounter,
      "Handovers of leaders whose disk, network or CPU was too slow, by member and symptom.");
  for (const auto& [key, count] : counts) {
    text.add(static_cast<double>(count),
             fmt::format("{},{}", label("member", hex_of_number(key.first.value())),
                         label("symptom", describe(key.second))));
  }
}

void add_log_metrics(PrometheusWriter& text, const DroppedLines& dropped) {
  text.counter("quorate_log_dropped_lines_total",
               "Log lines that a blocked or failing output has lost.", dropped.events);
  text.counter("quorate_audit_dropped_records_total",
               "Audit records that a blocked or failing output has lost.", dropped.audit_records);
}

void add_client_port(PrometheusWriter& text, const rpc::Router& router) {
  const rpc::PortUsage& usage = router.port_usage();
  const auto add_groups = [&](const auto field) {
    text.add(static_cast<double>(usage.authenticated.*field), label("state", "authenticated"));
    text.add(static_cast<double>(usage.unauthenticated.*field), label("state", "unauthenticated"));
  };
  text.begin("quorate_client_connections", MetricKind::kGauge,
             "Open client connections, excluding the metrics port.");
  add_groups(&rpc::PortUsage::Group::connections);
  text.gauge("quorate_client_connections_limit", "The maximum number of client connections.",
             usage.max_connections.load());
  text.begin("quorate_client_buffer_bytes", MetricKind::kGauge,
             "Memory in the buffers and pending reads of client connections.");
  add_groups(&rpc::PortUsage::Group::memory);

  const rpc::MessageMemory& memory = *router.message_memory();
  text.gauge("quorate_requests_granted_bytes", "Memory granted to large requests.",
             memory.requests().granted());
  text.gauge("quorate_requests_waiting", "Requests that wait for memory.",
             memory.requests().waiting());
  text.gauge("quorate_responses_granted_bytes", "Memory granted to large responses.",
             memory.granted_to_responses());
  text.gauge("quorate_responses_waiting", "Responses that wait for memory.",
             memory.waiting_responses());
}

void add_cut_offs(PrometheusWriter& text, const rpc::Router& router) {
  text.begin("quorate_clients_cut_off_total", MetricKind::kCounter,
             "Connections and slow calls that the member has closed, by reason.");
  for (std::size_t i = 0; i < rpc::kCutOffs.size(); ++i) {
    text.add(static_cast<double>(router.cut_offs(static_cast<rpc::CutOff>(i))),
             label("reason", rpc::kCutOffs.at(i).name));
  }
}

void add_resources(PrometheusWriter& text, const ServerStats::Resources& resources) {
  text.begin("quorate_disk_free_bytes", MetricKind::kGauge,
             "Free space on the disk of the store or of the log.");
  for (const auto& [disk, bytes] : resources.free_bytes) {
    text.add(static_cast<double>(bytes), label("disk", disk));
  }
  tls::add_metrics(text, resources.certificates);
}

void add_repairs(PrometheusWriter& text, const ServerStats::Values& values) {
  text.begin("quorate_repairs_total", MetricKind::kCounter,
             "Automatic store repairs on this member, including those before its last restart.");
  for (const std::string_view kind : kRepairKindNames) {
    const auto count = std::ranges::count(values.repairs, kind,
                                          [](const Repair& each) { return name_of(each.kind); });
    text.add(static_cast<double>(count), label("kind", std::string{kind}));
  }
  const std::vector<std::string>& outvoted = values.quarantined_stores;
  text.begin(
      "quorate_quarantined_stores", MetricKind::kGauge,
      "Quarantined stores that wait for an operator to delete them. The label names the oldest.");
  text.add(static_cast<double>(outvoted.size()),
           label("directory", outvoted.empty() ? "none" : outvoted.front()));
}

void add_member_condition(PrometheusWriter& text, const MemberCondition& condition) {
  text.gauge("quorate_store_disk_full", "1 while the disk of the store is full.",
             condition.store_is_full.load());
  text.gauge("quorate_wal_disk_full", "1 while the disk of the Raft log is full.",
             condition.log_is_full.load());
}

void add_store_condition(PrometheusWriter& text, const StoreCondition& condition) {
  text.gauge("quorate_store_damaged",
             "1 while a file of the store is damaged, or has been unreadable for a minute.",
             condition.is_damaged());
  text.gauge("quorate_store_diverged",
             "1 while the store differs from another voter's, and no majority has decided.",
             condition.is_disputed());
  text.gauge("quorate_store_under_repair", "1 while this member replaces its store by a copy.",
             condition.is_rebuilding);
}

void add_measures(PrometheusWriter& text, NodeId self, const ServerStats::Values& values) {
  text.begin("etcd_disk_wal_fsync_duration_seconds", MetricKind::kHistogram,
             "Duration of fdatasync calls for the WAL.");
  text.add(values.syncs);
  text.counter("etcd_disk_wal_write_bytes_total", "Bytes written to the WAL.", values.logged_bytes);
  text.begin("etcd_disk_backend_commit_duration_seconds", MetricKind::kHistogram,
             "Duration of writing a batch of commands to the store, without sync.");
  text.add(values.writes);
  for (std::size_t i = 0; i < kMachineWork.size(); ++i) {
    text.begin(kMachineWork[i].name, MetricKind::kHistogram, kMachineWork[i].help);
    text.add(values.machine_work[i]);
  }
  text.counter("etcd_server_heartbeat_send_failures_total",
               "Heartbeats that this member has sent too late as the leader.",
               values.late_heartbeats);
  text.counter("etcd_server_slow_apply_total", "Commands and reads that took too long.",
               values.slow_requests);
  text.counter("etcd_server_proposals_failed_total",
               "Commands that failed or have an unknown outcome.", values.failed_proposals);
  text.counter("etcd_server_slow_read_indexes_total",
               "Linearizable reads that were not confirmed in time.", values.late_reads);
  text.counter("etcd_server_read_indexes_failed_total",
               "Linearizable reads that could not be confirmed.", values.failed_reads);
  text.untyped("etcd_server_health_success", "Successful health checks.", values.healthy);
  text.untyped("etcd_server_health_failures", "Failed health checks.", values.unhealthy);
  text.counter("etcd_debugging_lease_granted_total", "Leases that were granted.",
               values.leases_granted);
  text.counter("etcd_debugging_lease_revoked_total", "Leases that were revoked or have expired.",
               values.leases_revoked);
  text.counter("etcd_debugging_lease_renewed_total",
               "Leases that this member has renewed as the leader.", values.leases_renewed);
  text.counter("etcd_debugging_server_lease_expired_total",
               "Expired leases that this member has revoked as the leader.", values.leases_ended);
  add_peers(text, self, values);
  add_slow_leaders(text, self, values);
  add_resources(text, values.resources);
  add_repairs(text, values);
}

void add_watches(PrometheusWriter& text, const WatchHub::Sizes& sizes) {
  text.untyped("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", sizes.streams);
  text.untyped("etcd_debugging_mvcc_watcher_total", "Open watches.", sizes.watches);
  text.untyped("etcd_debugging_mvcc_slow_watcher_total",
               "Watches that have fallen behind and read history.", sizes.behind);
  text.counter("etcd_debugging_mvcc_events_total", "Events sent to watches.", sizes.events);
  text.untyped("etcd_debugging_mvcc_pending_events_total",
               "Events that were not sent to watches yet.", sizes.pending);
}

// Adds the number of learners that were promoted by a client's request. New voters also start as
// learners, but their automatic promotion does not count.
void add_promotions(PrometheusWriter& text, const rpc::Router& router) {
  const rpc::Method* promote = router.find("/etcdserverpb.Cluster/MemberPromote");
  text.untyped("etcd_server_learner_promote_successes",
               "Learners that were promoted by requests to this member.",
               promote == nullptr ? 0 : promote->counts->handled[0].load());
}

// The values that the applier reads from the store. The page is written on another actor.
struct StoreValues {
  kv::ClusterSettings::MinorVersion version;
  std::uint64_t quota = 0;
  std::uint64_t bytes = 0;
  std::size_t keys = 0;
  std::int64_t revision = 0;
  std::int64_t compacted = 0;
  kv::Tally tally;
  bool has_no_space_alarm = false;
  bool has_corrupt_alarm = false;
  std::uint64_t index_memory = 0;
};

StoreValues store_values_of(const kv::Store& store) {
  const kv::Keyspace& keys = store.keys();
  const kv::ClusterSettings& settings = store.settings();
  return {settings.cluster_version(),
          settings.quota(),
          store.bytes(),
          keys.live_keys(),
          keys.revision(),
          keys.compacted(),
          keys.tally(),
          settings.is_active(kv::AlarmKind::kNoSpace),
          settings.is_active(kv::AlarmKind::kCorrupt),
          store.index_memory()};
}

// Adds each counter under both names that etcd uses for it.
void add_tally(PrometheusWriter& text, const kv::Tally& tally) {
  for (const std::string prefix : {"etcd_mvcc_", "etcd_debugging_mvcc_"}) {
    text.counter(prefix + "range_total", "Ranges that were read.", tally.ranges);
    text.counter(prefix + "put_total", "Keys that were put.", tally.puts);
    text.counter(prefix + "delete_total", "Ranges that were deleted.", tally.deletes);
    text.counter(prefix + "txn_total", "Transactions.", tally.txns);
  }
}

void add_store(PrometheusWriter& text, const StoreValues& stored) {
  add_tally(text, stored.tally);
  text.begin("quorate_alarm_active", MetricKind::kGauge,
             "1 while the NOSPACE or CORRUPT alarm is active.");
  text.add(stored.has_no_space_alarm, label("alarm", "NOSPACE"));
  text.add(stored.has_corrupt_alarm, label("alarm", "CORRUPT"));
  const std::string version = describe_version(stored.version);
  add_info(text, "etcd_cluster_version", "The cluster version.",
           label("cluster_version", version.substr(0, version.rfind('.'))));
  text.counter("etcd_debugging_mvcc_db_compaction_keys_total",
               "Old changes that were removed after compactions.", stored.tally.cleaned);
  text.gauge("etcd_server_quota_backend_bytes", "The quota of logical bytes in the store.",
             stored.quota);
  text.gauge("etcd_mvcc_db_total_size_in_bytes", "Logical bytes in the store.", stored.bytes);
  text.gauge("etcd_debugging_mvcc_db_total_size_in_bytes", "Logical bytes in the store.",
             stored.bytes);
  text.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Logical bytes in the store.",
             stored.bytes);
  text.gauge("quorate_index_memory_bytes",
             "Estimated memory of the index of keys, revisions and leases.", stored.index_memory);
  text.untyped("etcd_debugging_mvcc_keys_total", "Keys in the store.", stored.keys);
  text.gauge("etcd_debugging_mvcc_current_revision", "The revision of the newest change.",
             stored.revision);
  text.gauge("etcd_debugging_mvcc_compact_revision",
             "The compacted revision. Earlier ones cannot be read.", stored.compacted);
}

// ---- Calls, with the metric names of gRPC's own libraries

using rpc::MethodCounts;

std::string type_of(const rpc::Method& method) {
  if (method.client_streams) {
    return method.server_streams ? "bidi_stream" : "client_stream";
  }
  return method.server_streams ? "server_stream" : "unary";
}

// Returns the labels of a method such as `/etcdserverpb.KV/Put`.
std::string labels_of(const rpc::Method& method) {
  const std::size_t slash = method.path.rfind('/');
  return fmt::format("{},{},{}", label("grpc_method", method.path.substr(slash + 1)),
                     label("grpc_service", method.path.substr(1, slash - 1)),
                     label("grpc_type", type_of(method)));
}

double read(const MethodCounts::AtomicCount& number) {
  return static_cast<double>(number.load(std::memory_order_relaxed));
}

void add_each(PrometheusWriter& text, const rpc::Router& router, const char* name, const char* help,
              MethodCounts::AtomicCount MethodCounts::* number) {
  text.begin(name, MetricKind::kCounter, help);
  for (const auto& [path, method] : router.methods()) {
    text.add(read((*method.counts).*number), labels_of(method));
  }
}

double sum(const rpc::Router& router, MethodCounts::AtomicCount MethodCounts::* number) {
  double all = 0;
  for (const auto& [path, method] : router.methods()) {
    all += read((*method.counts).*number);
  }
  return all;
}

// Adds a counter for every status code, also for those that have not occurred. Prometheus sees the
// first failure as a change only if the counter existed before.
void add_handled(PrometheusWriter& text, const rpc::Router& router) {
  text.begin("grpc_server_handled_total", MetricKind::kCounter,
             "Calls that have ended, by status code.");
  for (const auto& [path, method] : router.methods()) {
    const std::string labels = labels_of(method);
    for (std::size_t code = 0; code < rpc::kCodes; ++code) {
      text.add(
          read(method.counts->handled.at(code)),
          fmt::format("{},{}", label("grpc_code", name_of(static_cast<rpc::Code>(code))), labels));
    }
  }
}

void add_calls(PrometheusWriter& text, const rpc::Router& router,
               const CallChecks::CallCounts& versions) {
  add_each(text, router, "grpc_server_started_total", "Calls that have started.",
           &MethodCounts::started);
  add_handled(text, router);
  add_each(text, router, "grpc_server_msg_received_total", "Messages received from clients.",
           &MethodCounts::messages_received);
  add_each(text, router, "grpc_server_msg_sent_total", "Messages sent to clients.",
           &MethodCounts::messages_sent);
  text.counter("etcd_network_client_grpc_received_bytes_total", "Bytes of messages from clients.",
               sum(router, &MethodCounts::bytes_received));
  text.counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of messages to clients.",
               sum(router, &MethodCounts::bytes_sent));
  text.begin("etcd_server_client_requests_total", MetricKind::kCounter,
             "Calls by the client's API version.");
  for (const auto& [type_and_version, count] : versions) {
    text.add(static_cast<double>(count),
             fmt::format("{},{}", label("client_api_version", type_and_version.second),
                         label("type", type_and_version.first)));
  }
}

void add_request_times(PrometheusWriter& text, const CallTimes& times) {
  text.begin("etcd_server_request_duration_seconds", MetricKind::kHistogram,
             "Duration of requests to the store.");
  for (const auto& [key, histogram] : times.request_times()) {
    const auto& [type, succeeded] = key;
    if (histogram.count() > 0) {
      text.add(histogram, fmt::format("{},{}", label("success", succeeded ? "true" : "false"),
                                      label("type", type)));
    }
  }
}

// Adds the durations of calls, if they are measured.
void add_call_times(PrometheusWriter& text, const rpc::Router& router, const CallTimes& times) {
  const auto& measured = times.times();
  if (measured.empty()) {
    return;
  }
  text.begin("grpc_server_handling_seconds", MetricKind::kHistogram, "Duration of calls.");
  for (const auto& [path, time] : measured) {
    text.add(time, labels_of(*router.find(path)));
  }
}

// ---- The process, with the metric names of Prometheus' own libraries

struct ProcessValues {
  double virtual_bytes = 0;
  double resident_bytes = 0;
  double started = 0;  // seconds since 1970
};

// Reads the fields 22 to 24 of /proc/self/stat (proc(5)). They are counted from the end of the
// process name, because the name may contain blanks.
ProcessValues read_process_values() {
  ProcessValues now;
  std::ifstream stat{"/proc/self/stat"};
  std::string line;
  std::getline(stat, line);
  std::istringstream fields{line.substr(std::min(line.rfind(')') + 1, line.size()))};
  std::string skipped;
  for (int field = 3; field < 22; ++field) {
    fields >> skipped;
  }
  double ticks = 0;
  double pages = 0;
  fields >> ticks >> now.virtual_bytes >> pages;
  now.resident_bytes = pages * static_cast<double>(::sysconf(_SC_PAGESIZE));
  std::ifstream machine{"/proc/stat"};
  double booted = 0;
  while (machine >> skipped && skipped != "btime") {
  }
  machine >> booted;
  now.started = booted + ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
  return now;
}

// Returns the number of open files, without the directory that this function opens.
double open_files() {
  std::error_code error;
  const std::filesystem::directory_iterator files{"/proc/self/fd", error};
  return error ? 0 : static_cast<double>(std::distance(begin(files), end(files)) - 1);
}

double max_open_files() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? static_cast<double>(limit.rlim_cur) : 0;
}

double max_virtual_memory() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_AS, &limit) == 0 ? static_cast<double>(limit.rlim_cur) : 0;
}

double cpu_seconds() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

void add_process(PrometheusWriter& text) {
  const ProcessValues now = read_process_values();
  const double open = open_files();
  const double file_limit = max_open_files();
  text.counter("process_cpu_seconds_total", "User and system CPU time in seconds.", cpu_seconds());
  text.gauge("process_resident_memory_bytes", "Resident memory in bytes.", now.resident_bytes);
  text.gauge("process_virtual_memory_bytes", "Virtual memory in bytes.", now.virtual_bytes);
  text.gauge("process_virtual_memory_max_bytes", "Limit of virtual memory in bytes.",
             max_virtual_memory());
  text.gauge("process_start_time_seconds", "Start time in seconds since 1970.", now.started);
  text.gauge("process_open_fds", "Open file descriptors.", open);
  text.gauge("process_max_fds", "Limit of open file descriptors.", file_limit);
  text.gauge("os_fd_used", "Open file descriptors.", open);
  text.gauge("os_fd_limit", "Limit of open file descriptors.", file_limit);
}

// ---- The page

struct Sources {
  const rpc::Router& router;
  ServiceContext& context;
  const WatchHub& watches;
  const CallChecks& calls;
  const CallTimes& times;
  const Defragmenter& defragmenter;
  env::Worker& worker;
  // Each running request has a copy, so use_count() is about the number of these requests.
  std::shared_ptr<bool> running = std::make_shared<bool>();
};

std::string write_page(const Sources& from, const Status& raft_status,
                       const std::optional<StoreValues>& stored) {
  PrometheusWriter text;
  add_member(text, from.context, raft_status);
  if (stored) {
    add_store(text, *stored);
  }
  add_measures(text, from.context.backend.self(), from.context.backend.stats().values());
  add_member_condition(text, from.context.backend.condition());
  add_store_condition(text, from.context.backend.store_condition());
  add_log_metrics(text, from.context.dropped_log_lines());
  add_watches(text, from.watches.sizes());
  text.untyped("etcd_server_snapshot_apply_in_progress_total",
               "Always 0, because this page waits while a snapshot is being applied.", 0);
  text.gauge("etcd_disk_defrag_inflight", "Running defragmentations.", from.defragmenter.running());
  add_client_port(text, from.router);
  add_cut_offs(text, from.router);
  add_promotions(text, from.router);
  add_calls(text, from.router, from.calls.versions());
  add_request_times(text, from.times);
  add_call_times(text, from.router, from.times);
  return text.take();
}

// Adds the values of the process on the worker, because reading files in /proc may block.
void show_page(const Sources& from, const rpc::Reply& reply, const Status& raft_status,
               const std::optional<StoreValues>& stored) {
  from.worker.run([reply, text = write_page(from, raft_status, stored)] {
    PrometheusWriter process;
    add_process(process);
    reply.send_page({200, "text/plain; version=0.0.4; charset=utf-8", text + process.take()});
  });
}

void show_error(const rpc::Reply& reply, const std::string& why) {
  reply.send_page({503, "text/plain; charset=utf-8", why});
}

// Writes the page. While the disk of the store is full or the member is fenced, the store does not
// answer, and the page omits the store's values.
void show(const Sources& from, const rpc::Reply& reply) {
  constexpr int kMaxRunning = 32;  // more would delay the commands of other clients
  if (from.running.use_count() > kMaxRunning) {
    show_error(reply, "too many requests for this page are running; try again later\n");
    return;
  }
  from.context.backend.raft_status([from, reply](Result<Status> raft_status) {
    const MemberCondition& condition = from.context.backend.condition();
    if (!raft_status && !condition.is_fenced) {
      show_error(reply, raft_status.error().message);
      return;
    }
    if (!raft_status || condition.store_is_full || condition.is_fenced) {
      show_page(from, reply, raft_status.value_or(Status{}), {});  // a repair has no status
      return;
    }
    from.context.backend.read_and_continue(
        Freshness::kImmediate, [from, reply, known = std::move(*raft_status)](
                                   const rpc::Status& status, const kv::Store* store) {
          const auto stored = status.ok() ? std::optional{store_values_of(*store)} : std::nullopt;
          return [from, reply, known, status, stored] {
            if (stored) {
              show_page(from, reply, known, stored);
            } else {
              show_error(reply, status.message);
            }
          };
        });
  });
}

}  // namespace

double resident_bytes() { return read_process_values().resident_bytes; }

void add_metrics_page(rpc::Router& router, ServiceContext& context, const WatchHub& watches,
                      const CallChecks& calls, const CallTimes& times,
                      const Defragmenter& defragmenter, env::Worker& worker) {
  const Sources from{router, context, watches, calls, times, defragmenter, worker};
  router.add_page("/metrics", [from](const rpc::PageRequest& /*request*/, const rpc::Reply& reply) {
    show(from, reply);
  });
}

}  // namespace quorate::server
