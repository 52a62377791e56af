#include "server/member/member.h"

#include <algorithm>
#include <future>
#include <system_error>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/trace_record.h"
#include "server/backend/cluster_version.h"
#include "server/backend/member_attributes.h"
#include "server/backend/member_id.h"
#include "server/config/server_config.h"
#include "server/member/membership_checks.h"
#include "server/store/rocks/rocks_engine.h"

namespace quorate::web {
std::string_view console_page();  // quorate_embed() in CMakeLists.txt defines it
}  // namespace quorate::web

namespace quorate::server {
namespace {

// The backend waits this much longer than the runtime, so that the client gets the runtime's error,
// which contains the reason.
constexpr Duration kExtraDeadline = std::chrono::seconds{1};
// After this time without a leader, this member queries the others.
constexpr Duration kLeaderlessBeforeQuery = std::chrono::seconds{3};
constexpr Duration kDrainTimeout = std::chrono::seconds{1};

constexpr Duration kPollInterval = std::chrono::milliseconds{100};

// Returns a higher severity for events that need an operator's attention.
Severity severity_of(NodeEvent::Kind kind) {
  switch (kind) {
    case NodeEvent::Kind::kPeerDown:
    case NodeEvent::Kind::kDiskFull:
    case NodeEvent::Kind::kRemoved:
    case NodeEvent::Kind::kNote:  // for example, a refused handshake
      return Severity::kWarn;
    case NodeEvent::Kind::kFenced:
    case NodeEvent::Kind::kDiskFailed:
    case NodeEvent::Kind::kMachineFailed:
    case NodeEvent::Kind::kInternalError:
    case NodeEvent::Kind::kDiverged:
      return Severity::kError;
    default:
      return Severity::kInfo;
  }
}

// Returns a duration in Go's format, such as 123.456ms.
std::string in_milliseconds(Duration time) {
  const std::string micros = std::to_string(1000 + time.count() % 1000).substr(1);
  return std::to_string(time.count() / 1000) + "." + micros + "ms";
}

Duration request_deadline(const ServeOptions& options) {
  return std::chrono::seconds{5} + 2 * Duration{options.election_timeout};
}

// Returns whether the member takes regular snapshots. A snapshot consists of hard links to the
// store's files. With --wal-dir, snapshots are on another disk, so each would need a copy of the
// whole store.
bool keeps_snapshots(const ServeOptions& options) { return options.wal_dir.empty(); }

// Returns the rule for clients without a login. The log names the flag if it is set, and otherwise
// when the first client would have needed it.
AnonymousCalls anonymous_calls_of(const ServeOptions& options, const ServeLog& log) {
  if (options.anonymous_member_list_and_keepalive) {
    log.write(Severity::kWarn,
              "--anonymous-member-list-and-keepalive is set, so every client can list the members "
              "and renew any lease without a login");
  }
  const auto on_refusal = [&log, was_logged = std::make_shared<std::atomic<bool>>(false)] {
    if (!was_logged->exchange(true)) {
      log.write(Severity::kWarn,
                "refused MemberList or LeaseKeepAlive without a login; if a client such as Patroni "
                "needs this, set --anonymous-member-list-and-keepalive");
    }
  };
  return {options.anonymous_member_list_and_keepalive, on_refusal};
}

// Calls `ask` with a callback, and waits until the callback receives the outcome. Actors of the
// runtime must not call this function.
template <class Ask>
Outcome wait_for(Ask ask) {
  std::promise<Outcome> promise;
  auto future = promise.get_future();
  ask([&promise](Outcome outcome) { promise.set_value(std::move(outcome)); });
  return future.get();
}

}  // namespace

ServeMember::ServeMember(env::Env& env, const ServeLog& log, const ServeOptions& options,
                         const ServerConfig& config, Callbacks callbacks)
    : env_(env),
      log_(log),
      options_(options),
      config_(config),
      callbacks_(std::move(callbacks)),
      certificate_files_(config.certificate_files),
      loop_(env, "services"),
      client_handshakes_(env, "client-tls"),
      peer_handshakes_(env, "peer-tls"),
      client_tls_(make_tls_port(config.client_tls, client_handshakes_)),
      peer_tls_(make_tls_port(config.peer_tls, peer_handshakes_)) {
  make_backend();
  make_services();
}

// Ends the event loop first, because functions on it use the members of this object.
ServeMember::~ServeMember() {
  ending_.request_stop();  // a store that waits for room on its disk gives up
  services_->end();
  loop_.end();
  write_audit_lines();
}

void ServeMember::make_backend() {
  ClusterBackend::BackendSettings settings;
  settings.cluster = config_.cluster;
  settings.self = config_.self;
  settings.deadline = request_deadline(options_) + kExtraDeadline;
  settings.max_command_bytes = options_.max_request_bytes;
  settings.on_event = [this](const NodeEvent& event) { log_event(event); };
  settings.on_leader_change = [this](NodeId leader, Term term) {
    services_->leads(leader == config_.self, term);
    log_.write(Severity::kInfo, leader == kNoNode ? "no leader is known" : "a leader is known",
               {{"leader", hex_of_number(leader.value())}, {"term", std::to_string(term.value())}});
  };
  settings.on_removed = callbacks_.removed;
  settings.trace = callbacks_.trace;
  if (callbacks_.audit_log != nullptr) {
    settings.audit = [this](const std::string& method, const std::string& request) {
      loop_.post([=, this] { audit({method, "", "this server", request, "OK"}); });
    };
  }
  settings.keeps_snapshots = keeps_snapshots(options_);
  settings.patience.request = options_.slow_request;
  settings.patience.heartbeat = options_.heartbeat_interval;
  settings.patience.tell = [this](const SlowOperation& slow) { log_slow_request(slow); };
  backend_ = std::make_unique<ClusterBackend>(env_, loop_, std::move(settings));
}

void ServeMember::make_services() {
  Services::ServicesSettings served = service_settings_of(options_);
  served.peers_use_tls = config_.peer_tls != nullptr;
  served.strict_reconfig_check = options_.strict_reconfig_check;
  if (callbacks_.audit_log != nullptr) {
    served.audit = {options_.audit_keys, [this](const auto& record) { audit(record); }};
  }
  served.signed_tokens = config_.signed_tokens;
  served.anonymous_calls = anonymous_calls_of(options_, log_);
  served.console = {options_.console ? web::console_page() : "", QUORATE_VERSION};
  served.inspection.differs = [this](NodeId other) {
    log_.write(Severity::kError,
               "a member's keys differ from this leader's; the CORRUPT alarm is raised",
               {{"member", hex_of_number(other.value())}});
  };
  services_ = std::make_unique<Services>(env_, loop_, *backend_, served);
  services_->add_to(router_);
  if (callbacks_.trace) {
    router_.intercept([this](const rpc::Method& method) -> rpc::Method::Begin {
      if (method.client_streams || method.server_streams) {
        return method.begin;
      }
      return [this, method](rpc::Call& call) {
        trace_call(std::string_view{method.path}.substr(method.path.find('.') + 1), call);
        return method.begin(call);
      };
    });
  }
}

// Adds the beginning of a client's call to the trace, and later its end.
void ServeMember::trace_call(std::string_view method, rpc::Call& call) {
  const auto add = [this, id = ++traced_calls_, client = call.peer()](const char* kind,
                                                                      std::string_view name) {
    TraceRecord record{env_.now(), kind, name};
    callbacks_.trace(
        {record.with("node", config_.self.value()).with("client", client).with("call", id).text()});
  };
  add("call", method);
  call.on_end([add](rpc::Code code) {
    const bool is_refused =
        code == rpc::Code::kInvalidArgument || code == rpc::Code::kNotFound ||
        code == rpc::Code::kPermissionDenied || code == rpc::Code::kUnauthenticated ||
        code == rpc::Code::kFailedPrecondition || code == rpc::Code::kOutOfRange;
    add("return", code == rpc::Code::kOk ? "done" : is_refused ? "refused" : "unknown");
  });
}

void ServeMember::log_event(const NodeEvent& event) {
  if (event.kind == NodeEvent::Kind::kFenced) {
    loop_.post([this] { services_->stop(); });  // clients move their watches to other members
  }
  if (event.kind == NodeEvent::Kind::kDiskFailed ||
      (event.kind == NodeEvent::Kind::kMachineFailed && event.group != GroupId{})) {
    failed_ = true;
  }
  log_.write(severity_of(event.kind), with_hexadecimal_ids(event.text));
}

// Collects the records of one turn of the event loop, so that they need only one system call.
void ServeMember::audit(const AuditRecord& record) {
  if (audit_lines_.empty()) {
    loop_.post([this] { write_audit_lines(); });
  }
  audit_lines_ += callbacks_.audit_log->format(Severity::kInfo, "audit",
                                               {{"method", record.method},
                                                {"user", record.user},
                                                {"remote-addr", record.peer},
                                                {"result", record.result},
                                                {"request", record.request}});
}

void ServeMember::write_audit_lines() {
  if (audit_lines_.empty()) {
    return;
  }
  const bool had_failed = std::exchange(
      audit_fails_, !callbacks_.audit_log->write_lines(std::exchange(audit_lines_, {})));
  if (audit_fails_ && !had_failed) {
    log_.write(Severity::kError,
               "cannot write the audit log, so records are lost; make room on its disk",
               {{"audit-log", options_.audit_log}});
  }
}

void ServeMember::log_slow_request(const SlowOperation& slow) {
  if (slow_requests_.admits(env_.now())) {
    log_.write(Severity::kWarn, slow.text,
               {{"took", in_milliseconds(slow.took)},
                {"expected-duration", in_milliseconds(slow.expected)},
                {"prefix", slow.prefix},
                {"request", slow.request}});
  }
}

Result<std::unique_ptr<ServeMember>> ServeMember::start(env::Env& env, const ServeLog& log,
                                                        const ServeOptions& options,
                                                        const ServerConfig& config,
                                                        Callbacks callbacks) {
  QUORATE_RETURN_IF_ERROR(check_ports(config, env));
  std::unique_ptr<ServeMember> member{
      new ServeMember{env, log, options, config, std::move(callbacks)}};
  QUORATE_RETURN_IF_ERROR(member->open_runtime());
  auto opened = options.initial_corrupt_check ? member->check_keys() : Result<void>{};
  opened = opened && !member->callbacks_.should_stop() ? member->open_port() : opened;
  if (!opened) {
    member->stop();
    return opened.error();
  }
  member->publish();
  return member;
}

// Returns the TLS state of a port, or null without credentials.
std::shared_ptr<tls::TlsPort> ServeMember::make_tls_port(
    const std::shared_ptr<const tls::Credentials>& credentials, env::Worker& handshakes) {
  if (!credentials) {
    return nullptr;
  }
  tls::TlsPortOptions options;
  options.on_rejection = [this](const std::string& peer, const std::string& why) {
    if (tls_events_.admits(env_.now())) {
      log_.write(Severity::kWarn, "rejected connection", {{"remote-addr", peer}, {"error", why}});
    }
  };
  options.on_plain_text = [this](const std::string& peer) {
    if (tls_events_.admits(env_.now())) {
      log_.write(Severity::kInfo, "accepted a connection without TLS", {{"remote-addr", peer}});
    }
  };
  options.offload = tls::offload_to(handshakes, loop_);
  return std::make_shared<tls::TlsPort>(credentials, std::move(options));
}

// If the member's own certificate file is bad, the member keeps its previous certificate. It loads
// the other files nevertheless, because they may revoke the certificates of clients.
void ServeMember::reload_certificates() {
  const ServerConfig previous = reloaded_;
  ServeOptions fallback = options_;
  fallback.client_tls.keeps_certificates_of = previous.client_tls.get();
  fallback.peer_tls.keeps_certificates_of = previous.peer_tls.get();
  bool is_complete = true;
  // A bad file of one port must not delay a revocation at the other port.
  for (const auto& [port, load] :
       {std::pair{std::string{"the peer port"}, &load_peer_certificates},
        std::pair{std::string{"the client port"}, &load_client_certificates}}) {
    if (const auto result = load(options_, reloaded_); !result) {
      is_complete = false;
      log_.write(Severity::kError, "cannot reload all certificates: " + result.error().message);
      log_.write(
          Severity::kError,
          port + (load(fallback, reloaded_)
                      ? " keeps its previous certificate, but has reloaded its other TLS files"
                      : " keeps all its previous TLS files"));
    }
  }
  // A new certificate can become valid although its file does not change.
  retries_reload_at_ = is_complete ? kNever : env_.now() + std::chrono::minutes{1};
  const auto if_new = [](const auto& now, const auto& before) {
    return now != before ? now : nullptr;
  };
  loop_.post([this, is_complete, client = if_new(reloaded_.client_tls, previous.client_tls),
              peer = if_new(reloaded_.peer_tls, previous.peer_tls)] {
    if (client) {
      client_tls_->replace(client);
    }
    if (peer) {
      peer_tls_->replace(peer);
    }
    if (is_complete && (client || peer)) {
      log_.write(Severity::kInfo, "reloaded the certificates");
    }
  });
}

RuntimeOptions ServeMember::runtime_options() {
  RuntimeOptions runtime;
  runtime.cluster = config_.cluster;
  runtime.id = config_.self;
  runtime.directory = config_.node_directory;
  runtime.create = config_.is_first_start;
  runtime.listen = config_.listen_peers.front();
  runtime.also_listen = {config_.listen_peers.begin() + 1, config_.listen_peers.end()};
  if (peer_tls_) {
    runtime.peer_layer = peer_tls_->layer(config_.peers_permit_plain_text);
  }
  runtime.peer_layer = services_->add_peer_pages(runtime.peer_layer);
  // After the first start, the group's configuration contains this member's address. The flag is
  // then needed only to change the address.
  const bool is_given =
      config_.is_first_start || options_.given.contains("initial-advertise-peer-urls");
  if (is_given && !config_.advertised.empty()) {
    runtime.advertised = config_.advertised.front();
  }
  runtime.core.set_timeouts(options_.heartbeat_interval, options_.election_timeout);
  runtime.deadline = request_deadline(options_);
  // The store cannot be opened on a full disk. So if the disk is almost full, the log deletes its
  // unused segments first.
  const auto free = env_.files().free_bytes(config_.node_directory);
  if (free && free.value() < runtime.log.segment_bytes) {
    runtime.log.spare_segments = 0;
  }
  if (!keeps_snapshots(options_)) {
    runtime.snapshots.after_bytes = 0;
  }
  // Only the first start needs these addresses. Later, they are in the group's configuration.
  for (const Location& member : config_.members.all()) {
    if (config_.is_first_start) {
      runtime.contacts.emplace(member.id, member.address);
    }
  }
  return runtime;
}

// Starts the runtime, waits until it listens on the peer port, and creates or joins the group.
Result<void> ServeMember::open_runtime() {
  if (config_.is_first_start) {
    QUORATE_RETURN_IF_ERROR(create_data_directory(options_, config_, env_));
  }
  RuntimeOptions settings = runtime_options();
  const auto listening = std::make_shared<std::promise<Result<env::Address>>>();
  settings.listening = [listening](Result<env::Address> at) {
    listening->set_value(std::move(at));
  };
  kv::RocksOptions tuning;
  tuning.disk_is_full = [this](bool full) { on_store_disk_full(full); };
  const auto machines = [this, tuning](GroupId) -> std::unique_ptr<StateMachine> {
    return std::make_unique<kv::Store>(
        std::make_unique<kv::RocksEngine>(config_.store_directory, tuning, ending_.get_token()),
        services_.get());
  };
  auto opened = Runtime::open(env_, settings, machines, backend_.get());
  if (!opened) {
    return opened.error();
  }
  runtime_ = std::move(opened.value());
  backend_->attach(*runtime_);
  attached_.store(true);
  if (backend_->stats().store_is_full()) {  // the disk became full while the store was opened
    runtime_->delete_spare_segments();
  }
  services_->resume();
  QUORATE_RETURN_IF_ERROR(store_member_name(options_.data_dir, options_.name, env_.files()));
  if (auto at = listening->get_future().get(); !at) {
    return invalid("--listen-peer-urls: " + at.error().message);
  }
  if (runtime_->groups().empty()) {
    if (const Outcome begun = create_or_join_group(); !begun.done()) {
      return invalid("cannot create or join the cluster: " + describe(begun));
    }
  }
  return {};
}

// When the disk of the store is full, frees the space that the log has reserved, and transfers
// leadership. If the log is on another disk, this member could otherwise remain the leader without
// applying entries: leases would neither expire nor be renewed.
void ServeMember::on_store_disk_full(bool full) {
  backend_->stats().store_full(full);
  if (!full) {
    return log_.write(Severity::kInfo, "the disk of the store has room again");
  }
  log_.write(Severity::kWarn, "the disk of the store is full; this member waits for room",
             {{"data-dir", options_.data_dir}});
  if (attached_.load() && !stopping_.load()) {
    runtime_->delete_spare_segments();
  }
  transfer_leadership();
}

void ServeMember::transfer_leadership() {
  if (stopping_.load() || backend_->leader() != config_.self || !attached_.load()) {
    return;
  }
  backend_->raft_status([this](const Result<Status>& status) {
    if (!status) {
      return;
    }
    const PeerStatus* best = nullptr;
    for (const PeerStatus& peer : status.value().peers) {
      if (peer.voter && peer.pace == ProgressState::kReplicate &&
          (best == nullptr || peer.match > best->match)) {
        best = &peer;
      }
    }
    if (best != nullptr) {
      backend_->transfer(best->id, [](const Outcome& /*outcome*/) {});
    }
  });
}

// Creates the group, or joins an existing one. In the second case, an operator has already added
// this member to the group, so the leader will contact it.
Outcome ServeMember::create_or_join_group() {
  return wait_for([this](Done done) {
    config_.joins ? runtime_->join(kStoreGroup, std::move(done))
                  : runtime_->create(kStoreGroup, config_.members, std::move(done));
  });
}

// Returns an error if more members report different keys than the same keys. First waits until this
// member has caught up. If no leader is found before the deadline of a request, leaves the
// comparison to run_periodic_checks().
Result<void> ServeMember::check_keys() {
  const auto promise = std::make_shared<std::promise<KeyComparison>>();
  services_->compare_with_members([promise](const auto& result) { promise->set_value(result); });
  auto future = promise->get_future();
  while (future.wait_for(kPollInterval) != std::future_status::ready) {
    if (callbacks_.should_stop()) {
      return {};
    }
  }
  const KeyComparison comparison = future.get();
  const std::string flag = "InitialCorruptCheck: ";
  if (!comparison.different.empty()) {
    const std::string difference = flag + "the keys in " + options_.data_dir +
                                   " differ from those of the member " +
                                   hex_of_number(comparison.different.front().value()) +
                                   " (found data inconsistency with peers). Run `etcdctl endpoint "
                                   "hashkv --cluster`. Remove the member whose hash differs from "
                                   "the others, and add it again with an empty data directory";
    if (comparison.is_outvoted()) {
      return invalid(difference);
    }
    log_.write(Severity::kWarn, difference);
  } else if (comparison.same == 0 && !comparison.is_alone) {
    constexpr int kMaxKeyChecks = 5;
    repeats_key_check_ = ++failed_key_checks_ < kMaxKeyChecks;
    log_.write(Severity::kWarn,
               flag + "this member could not compare its keys with any other member; it will " +
                   (repeats_key_check_ ? "try again when it knows a leader" : "not try again"));
  }
  return {};
}

Result<void> ServeMember::run_periodic_checks() {
  // A stopped replica never continues, so the process must end. The exception is a fenced replica,
  // which has lost entries (rule 12): after a restart, it would vote until a leader notices again
  // that the entries are missing. While a replica is under repair, `standing` is an error.
  const auto standing = this->standing();
  if (standing ? standing.value().at.stopped && !backend_->stats().is_fenced() : failed_.load()) {
    return Error{ErrorCode::kIo,
                 "this member no longer takes part in its cluster, and stops; the log contains "
                 "the reason. Start it again"};
  }
  if (backend_->leader() != kNoNode && std::exchange(repeats_key_check_, false)) {
    if (auto checked = check_keys(); !checked) {
      return checked;
    }
  }
  if (unpublished_.exchange(false)) {
    publish();
  }
  raise_version([](const rpc::Status& /*status*/) {});
  if (std::string files = describe_certificate_files(options_);
      files != certificate_files_ || env_.now() >= retries_reload_at_) {
    certificate_files_ = std::move(files);
    reload_certificates();
  }
  if (stall_detector_.is_stalled(backend_->committed(), backend_->applied_index(), env_.now())) {
    if (!backend_->stats().disk_is_full()) {  // this was logged when the disk became full
      log_.write(Severity::kWarn, "the store has applied nothing for a while; does its disk hang?",
                 {{"data-dir", options_.data_dir}});
    }
    transfer_leadership();
  }
  return standing ? check_membership(standing.value()) : Result<void>{};
}

// Raises the cluster version if this member leads. Only one attempt runs at a time, so the change
// is logged once.
void ServeMember::raise_version(std::function<void(const rpc::Status&)> done) {
  if (backend_->leader() != config_.self || raises_version_.exchange(true)) {
    return done({});
  }
  raise_cluster_version(*backend_, [this, done = std::move(done)](const rpc::Status& status) {
    raises_version_.store(false);
    done(status);
  });
}

Result<Status> ServeMember::standing() {
  std::promise<Result<Status>> promise;
  backend_->raft_status(
      [&promise](Result<Status> status) { promise.set_value(std::move(status)); });
  return promise.get_future().get();
}

// Queries the other members if no leader has been known for a while, or if this member's own
// configuration has not contained it for a while. In the second case, this member may have been
// removed before it learned that it was added.
Result<void> ServeMember::check_membership(const Status& standing) {
  const Instant now = env_.now();
  if (backend_->leader() != kNoNode && standing.configuration.contains(config_.self)) {
    leaderless_since_ = kNever;
    return {};
  }
  leaderless_since_ = std::min(leaderless_since_, now);
  if (now - leaderless_since_ < kLeaderlessBeforeQuery) {
    return {};
  }
  leaderless_since_ = now;
  try {
    const auto answers = query_members(standing.configuration, config_, env_);
    if (proves_removal(answers, config_, standing)) {
      callbacks_.removed();
      return {};
    }
    return check_cluster_at_runtime(options_, config_, env_);
  } catch (const std::system_error& refusal) {  // for example, no thread could be started
    log_.write(Severity::kWarn, "cannot query the other members yet", {{"why", refusal.what()}});
    return {};
  }
}

Result<void> ServeMember::open_port() {
  using Serves = http::HttpRouter::Serves;
  std::vector<http::ListenAddress> listen_addresses;
  const auto add = [&](const std::vector<ListenUrl>& urls, Serves serves) {
    for (const auto& [at, uses_tls, permits_plain_text, is_http_only] : urls) {
      listen_addresses.push_back(
          {at, is_http_only ? Serves::kHttp : serves,
           uses_tls ? client_tls_->layer(permits_plain_text) : env::StreamLayer{},
           permits_plain_text});
    }
  };
  add(config_.listen_clients,
      options_.listen_client_http_urls.empty() ? Serves::kEverything : Serves::kGrpc);
  add(config_.listen_metrics, Serves::kPages);
  auto started =
      http::start_server(env_, http_options_of(options_), router_, std::move(listen_addresses));
  if (!started) {
    return invalid("--listen-client-urls: " + started.error().message);
  }
  port_ = std::move(started.value().server);
  return {};
}

// Writes this member's name and client URLs to the log. First waits until there is a leader, and
// the store has applied all earlier entries. If this fails, run_periodic_checks() tries again.
void ServeMember::publish() {
  backend_->read_store(Freshness::kLinearizable,
                       [this](const rpc::Status& status, kv::Store* /*store*/) {
                         status.ok() ? log_attributes() : retry_publishing(status);
                       });
}

void ServeMember::log_attributes() {
  const auto version = parse_version(options_.emulated_etcd_version);
  const MemberAttributes attributes{options_.name,
                                    options_.advertise_client_urls,
                                    {version->major, version->minor, kv::kCommandVersion}};
  const std::string name = attributes_fact(config_.self);
  const std::string value = encode(attributes);
  backend_->propose({server_itself(), kv::FactRequest{name, value}},
                    [this](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
                      if (!status.ok()) {
                        return retry_publishing(status);
                      }
                      raise_version([this](const rpc::Status& raised) {
                        raised.ok() ? log_quota() : retry_publishing(raised);
                      });
                    });
}

// Proposes the quota, which all members share. A member that was started without
// --quota-backend-bytes does not change it.
void ServeMember::log_quota() {
  if (!options_.quota_bytes) {
    return announce_ready();
  }
  backend_->propose({server_itself(), kv::QuotaRequest{*options_.quota_bytes}},
                    [this](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
                      status.ok() ? announce_ready() : retry_publishing(status);
                    });
}

void ServeMember::retry_publishing(const rpc::Status& why) {
  if (stopping_.load()) {
    return;
  }
  if (!backend_->stats().is_fenced()) {  // otherwise the log already contains the cause
    log_.write(Severity::kWarn, "cannot publish this member yet", {{"why", why.message}});
  }
  unpublished_.store(true);  // run_periodic_checks() tries again
}

void ServeMember::announce_ready() {
  log_.write(Severity::kInfo, "published local member to cluster through raft",
             {{"local-member-id", hex_of_number(config_.self.value())},
              {"cluster-id", hex_of_number(config_.cluster.value())}});
  log_.write(Severity::kInfo, "enabled capabilities for version",
             {{"cluster-version", options_.emulated_etcd_version}});
  log_.write(Severity::kInfo, "ready to serve client requests");
  callbacks_.serving();
}

void ServeMember::run_on_loop(const std::function<void()>& what) {
  std::promise<void> done;
  loop_.post([&] {
    what();
    done.set_value();
  });
  done.get_future().wait();
}

// Disconnects the clients first, while this member can still complete their requests. The clients
// continue with another member. Requests that take too long fail with an error.
void ServeMember::stop() {
  stopping_.store(true);
  std::promise<void> left;
  auto all_left = left.get_future();
  if (port_) {
    port_->drain([&left] { left.set_value(); });
    run_on_loop([this] { services_->stop(); });
    all_left.wait_for(kDrainTimeout);
  }
  backend_->will_stop();
  std::promise<void> stopped;
  runtime_->stop([&stopped] { stopped.set_value(); });
  stopped.get_future().get();
  ending_.request_stop();
  run_on_loop([this] { backend_->answer_all(); });
  if (port_) {
    run_on_loop([this] { services_->stop(); });  // ends calls that arrived while the port closed
    all_left.wait();
    port_.reset();
  }
  services_->end();
  loop_.end([this] { backend_->answer_all(); });
  runtime_.reset();
}

}  // namespace quorate::server
