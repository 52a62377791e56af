#include "server/member/member.h"

#include <fmt/format.h>

#include <functional>

#include "server/member/call_trace.h"
#include "server/member/force_flag.h"
#include "server/member/publishing.h"
#include "server/member/repair_history.h"
#include "server/member/root_password.h"

namespace quorate::web {
std::string_view console_page();  // quorate_embed() in CMakeLists.txt defines it
}  // namespace quorate::web

namespace quorate::server {
namespace {

// The backend waits this much longer than the runtime, whose error tells the client the reason.
constexpr Duration kExtraDeadline = std::chrono::seconds{1};
constexpr Duration kCheckInterval = std::chrono::seconds{1};
constexpr Duration kSurveyInterval = std::chrono::milliseconds{250};
constexpr Duration kGracePeriod = std::chrono::minutes{1};
// When the member stops, running calls have this much time to complete.
constexpr Duration kDrainTimeout = std::chrono::seconds{1};
// A stop waits at most this long for the flush of the store.
constexpr Duration kFlushTimeout = std::chrono::seconds{3};
// InitialCorruptCheck delays the start by at most this time, and then continues in the background.
constexpr Duration kKeyCheckTimeout = std::chrono::seconds{30};
// The member ends if its store does not continue within this time after a full disk has this room.
constexpr Duration kResumeTimeout = std::chrono::seconds{30};
constexpr std::uint64_t kRoomToResume = std::uint64_t{64} << 20U;

}  // namespace

// ---- The actor

template <class... Arguments>
auto Member::on_actor(void (Member::*step)(Arguments...)) {
  return [this, step](Arguments... arguments) {
    actor_.run([this, step, arguments...] { (this->*step)(arguments...); });
  };
}

template <class... Arguments>
auto Member::while_running(Result<void> (Member::*step)(Arguments...)) {
  return [this, step](Arguments... arguments) {
    actor_.run([this, step, arguments...] {
      if (is_stopping()) {
        return;
      }
      if (const Result<void> result = (this->*step)(arguments...); !result) {
        fail(result.error());
      }
    });
  };
}

void Member::enter(State next) {
  QUORATE_ASSERT(next > state_);
  state_ = next;
}

void Member::set_timer(env::Timer& timer, Duration delay) {
  loop_.post([this, &timer, delay] { loop_.set(timer, loop_.now() + delay); });
}

Member::Member(env::Env& env, Logger& log, MemberHost& host, ServeOptions options,
               ServerConfig config)
    : env_(env),
      log_(log),
      host_(host),
      options_(std::move(options)),
      config_(std::move(config)),
      survey_timer_([ask = while_running(&Member::ask_again)](Instant) { ask(); }),
      check_timer_([check = while_running(&Member::on_check_timer)](Instant) { check(); }),
      key_check_timer_(
          [proceed = while_running(&Member::on_key_check_timeout)](Instant) { proceed(); }),
      drain_timer_([proceed = on_actor(&Member::hand_over)](Instant) { proceed(); }),
      flush_timer_([proceed = on_actor(&Member::on_flush_timeout)](Instant) { proceed(); }),
      survey_(env_, actor_, log_, options_, config_, tls_.peer_layer(),
              while_running(&Member::on_decision)) {
  std::invoke(while_running(&Member::discover));
}

// Ends all actors first, because they use the fields.
Member::~Member() {
  ending_.request_stop();
  actor_.end_actor();
  port_.reset();
  if (services_) {
    services_->end();
  }
  loop_.end([this] {
    survey_timer_.cancel();
    check_timer_.cancel();
    key_check_timer_.cancel();
    drain_timer_.cancel();
    flush_timer_.cancel();
    if (backend_) {
      backend_->answer_all();
    }
  });
}

Backend& Member::backend() {
  QUORATE_ASSERT(backend_ != nullptr);
  return *backend_;
}

// ---- Starting

Result<void> Member::discover() {
  env::Files& files = env_.files();
  const auto markers = read_markers(files, config_.node_directory);
  QUORATE_RETURN_IF_ERROR(markers);
  LocalState local;
  local.markers = *markers;
  QUORATE_RETURN_IF_ERROR(prepare_force(files, log_, options_, config_, local));
  QUORATE_RETURN_IF_ERROR(repair_.inspect(local, runtime_options_of(options_, config_, files).log));
  return survey_.begin(std::move(local));
}

// An applicant whose volume has been mounted in the meantime must not ask for a new id.
Result<void> Member::ask_again() {
  QUORATE_RETURN_IF_ERROR(check_pinned_folders(options_.data_dir, options_.wal_dir, env_.files()));
  survey_.ask();
  return {};
}

Result<void> Member::on_decision(const Decision& decision) {
  switch (decision.action) {
    case Decision::Action::kWait:
      set_timer(survey_timer_, kSurveyInterval);
      return {};
    case Decision::Action::kFound:
    case Decision::Action::kJoin:
      return begin_as(decision.config.value());
    case Decision::Action::kResume:
      if (!decision.reason.empty()) {
        events_.damaged_store_is_kept(decision.reason);
      }
      return state_ == State::kDiscovering ? open() : check_keys_and_serve();
    case Decision::Action::kRepair:
      QUORATE_RETURN_IF_ERROR(repair_.set_store_aside());
      return open();
    case Decision::Action::kForce:
      QUORATE_RETURN_IF_ERROR(
          remove_other_members(env_.files(), log_, config_, decision.new_addresses));
      return open();
    case Decision::Action::kLeave:
      return on_removed();
    case Decision::Action::kStop:
      break;
  }
  if (decision.is_second_cluster) {
    record(marker::kSecondCluster, decision.reason);
  }
  return invalid(decision.reason);
}

// Gives a member with an empty data directory its identity.
Result<void> Member::begin_as(const ServerConfig& config) {
  QUORATE_ASSERT(state_ == State::kDiscovering && config.is_first_start);
  config_ = config;
  if (options_.self_heal && config_.joins) {
    log_.info("joined the cluster under a new ID; waiting for its data",
              {{"local-member-id", config_.self}});
    const auto kind = survey_.has_predecessor() ? RepairKind::kReplaced : RepairKind::kJoined;
    const std::int64_t date = env_.wall_clock().time_since_epoch() / std::chrono::seconds{1};
    QUORATE_RETURN_IF_ERROR(create_data_directory(options_, config_, env_));
    QUORATE_RETURN_IF_ERROR(add_to_repair_history(env_.files(), config_, {kind, date, ""}));
  } else if (options_.self_heal) {
    log_.info("no member has existing data; bootstrapping a new cluster");
  }
  return open();
}

// Writes a marker just before the member stops, so a failure can only be logged.
void Member::record(const std::string& name, const std::string& text) {
  if (const auto done = write_marker(env_.files(), config_.node_directory, name, text); !done) {
    log_.error("the next start will not know why this member has stopped",
               {{"error", done.error().message}});
  }
}

Result<void> Member::open() {
  enter(State::kOpening);
  const auto trace = host_.open_trace(config_.self);
  QUORATE_RETURN_IF_ERROR(trace);
  events_.starting(options_, config_);
  QUORATE_RETURN_IF_ERROR(check_ports(config_, env_));
  if (config_.is_first_start) {
    grace_ends_at_ = env_.now() + kGracePeriod;
    QUORATE_RETURN_IF_ERROR(create_data_directory(options_, config_, env_));
  } else if (!env_.files().exists(member_folder(options_.data_dir))) {  // only --wal-dir is left
    QUORATE_RETURN_IF_ERROR(make_directories(env_.files(), member_folder(options_.data_dir)));
  }
  RuntimeOptions runtime = runtime_options_of(options_, config_, env_.files());
  host_.adjust(runtime);
  // The log can exceed its budget while a snapshot is written or sent, and the store buffers about
  // the size of one segment.
  disk_reserve_ = std::uint64_t{5} * runtime.log.segment_bytes + runtime.core.log_window_bytes;
  make_backend(runtime.deadline, *trace);
  const auto repairs = read_repair_history(env_.files(), config_);
  QUORATE_RETURN_IF_ERROR(repairs);
  backend_->stats().set_repairs(*repairs);
  backend_->stats().set_quarantined_stores(repair_.quarantined_stores());
  make_services(*trace);
  if (const auto opened = open_runtime(runtime); !opened) {
    return on_open_failed(opened.error());
  }
  QUORATE_RETURN_IF_ERROR(
      record_origin(config_.store_directory, config_.node_directory, env_.files()));
  QUORATE_RETURN_IF_ERROR(
      store_peer_scheme(options_.data_dir, config_.peer_tls != nullptr, env_.files()));
  return store_member_name(options_.data_dir, options_.name, env_.files());
}

void Member::make_backend(Duration request_timeout, const MemberHost::TraceWriter& trace) {
  ClusterBackend::BackendSettings settings;
  settings.cluster = config_.cluster;
  settings.self = config_.self;
  settings.deadline = request_timeout + kExtraDeadline;
  settings.max_command_bytes = options_.max_request_bytes;
  settings.on_event = while_running(&Member::on_runtime_event);
  settings.on_leader_change = [this](NodeId leader, Term term) {
    services_->leads(leader == config_.self, term);
    events_.leader_change(leader, term);
  };
  settings.on_removed = while_running(&Member::on_removed);
  settings.store_condition = [this] { return repair_.condition(); };
  settings.trace = trace;
  runtime_log_ = std::make_unique<RuntimeLog>(log_, config_.self, config_.is_first_start, [this] {
    return backend_->condition().disk_is_full();
  });
  settings.observers = {runtime_log_.get()};
  if (RuntimeObserver* const observer = host_.observer()) {
    settings.observers.push_back(observer);
  }
  settings.audit = [this](const std::string& method, const std::string& request) {
    loop_.post([=, this] { host_.audit({method, "", "this server", request, "OK"}); });
  };
  settings.keeps_snapshots = keeps_snapshots(options_);
  settings.slow_limits = options_.slow;
  settings.slow_limits.heartbeat = options_.heartbeat_interval;
  settings.slow_limits.report = [this](const SlowOperation& slow) { events_.slow_operation(slow); };
  backend_ = std::make_unique<ClusterBackend>(env_, loop_, std::move(settings));
}

void Member::make_services(const MemberHost::TraceWriter& trace) {
  ServiceSettings settings = static_cast<const ServiceSettings&>(options_);
  host_.adjust_settings(settings);
  Services::MemberParts parts;
  parts.peers_use_tls = config_.peer_tls != nullptr;
  parts.signed_tokens = config_.signed_tokens;
  parts.console = {options_.console ? web::console_page() : "", QUORATE_VERSION};
  parts.write_audit = [this](const auto& record) { host_.audit(record); };
  parts.on_anonymous_refusal = [this] { events_.anonymous_call_refused(); };
  parts.guard.on_outvoted = while_running(&Member::on_outvoted);
  parts.guard.on_turn_to_repair = while_running(&Member::on_turn_to_repair);
  parts.guard.on_difference = [this](Verdict verdict, NodeId other) {
    events_.stores_differ(other, verdict == Verdict::kNoMajority);
  };
  parts.on_low_space = [this](bool is_low, const DiskSpace& disk) {
    events_.low_space(options_, is_low, disk.free);
  };
  parts.on_slow_client = std::bind_front(&EventLog::slow_client, &events_);
  parts.on_low_memory = std::bind_front(&EventLog::low_memory, &events_, std::cref(options_));
  parts.dropped_log_lines = [this] { return log_.dropped(); };
  parts.on_store_change = [this](const kv::Store& store) {
    is_store_opening_.store(false, std::memory_order_relaxed);
    store_log_.update(store);
    if (repair_.on_store_change(store)) {
      actor_.run([this] { record_dispute(); });
    }
  };
  parts.guard.on_store_change = parts.on_store_change;
  services_ = std::make_unique<Services>(env_, loop_, *backend_, settings, parts);
  services_->add_to(router_);
  events_.observe(router_);
  if (trace) {
    trace_calls(router_, env_, config_.self, trace);
  }
}

Result<void> Member::open_runtime(RuntimeOptions options) {
  options.peer_layer = services_->add_peer_pages(tls_.peer_layer());
  admissions_ =
      std::make_unique<Admissions>(env_, actor_, log_, options_, *backend_, tls_.peer_layer());
  peer_urls_.emplace(env_, actor_, log_, config_, tls_.peer_layer());
  options.answer_discovery_data = [this](const std::string& data) {
    const std::optional<std::string> answer = peer_urls_->answer(data);
    return answer ? *answer : admissions_->on_application(data);
  };
  options.is_state_intact = [this] { return repair_.condition().may_be_source(); };
  options.listening = while_running(&Member::on_listening);
  options.on_refusal = while_running(&Member::on_refusal);
  options.on_unregistered_address = while_running(&Member::on_unregistered_address);
  // The store can call this function while the member's actor still waits in Runtime::open().
  const auto on_disk_full = [this,
                             react = while_running(&Member::on_store_disk_full)](bool is_full) {
    backend_->condition().store_is_full = is_full;
    if (is_full) {
      log_.warn("store disk is full; waiting for free space", {{"data-dir", options_.data_dir}});
      react();
    } else {
      log_.info("store disk has free space again");
    }
  };
  const MemberHost::StoreSettings store{config_.store_directory,
                                        services_.get(),
                                        on_disk_full,
                                        while_running(&Member::on_store_fault),
                                        ending_.get_token(),
                                        services_->settings().store};
  const auto make_store = [this, store](GroupId) {
    is_store_opening_ = true;
    auto made = host_.make_store(store);
    backend_->set_store(made.get());
    return made;
  };
  options.keeps_command_order = false;  // the clients need no order among each other
  auto runtime = Runtime::open(env_, options, make_store, backend_.get());
  QUORATE_RETURN_IF_ERROR(runtime);
  runtime_ = std::move(*runtime);
  backend_->attach(*runtime_);
  if (backend_->condition().store_is_full) {  // the next step of the start needs room on the disk
    runtime_->delete_spare_segments();
  }
  services_->resume();
  return {};
}

Result<void> Member::on_open_failed(const Error& error) {
  if (!is_store_opening_) {
    return error;
  }
  repair_.on_error(error);
  return on_store_failed(error);
}

Result<void> Member::on_listening(const Result<env::Address>& address) {
  if (!address) {
    return invalid("--listen-peer-urls: " + address.error().message);
  }
  if (!runtime_->groups().empty()) {
    survey_.continue_with(*backend_);
  } else if (config_.joins) {  // this member was added, so the leader will contact it
    runtime_->join(kStoreGroup, while_running(&Member::on_group_created));
  } else {
    runtime_->create(kStoreGroup, config_.members, while_running(&Member::on_group_created));
  }
  return {};
}

Result<void> Member::on_group_created(const Outcome& outcome) {
  if (!outcome.done()) {
    return invalid("cannot create or join the cluster: " + describe(outcome));
  }
  survey_.continue_with(*backend_);
  return {};
}

Result<void> Member::check_keys_and_serve() {
  QUORATE_ASSERT(state_ == State::kOpening);
  if (!options_.initial_corrupt_check) {
    return begin_serving();
  }
  enter(State::kCheckingKeys);
  log_.info("InitialCorruptCheck: checking this member's keys against the others before serving");
  set_timer(key_check_timer_, kKeyCheckTimeout);
  services_->compare_with_members(while_running(&Member::on_keys_compared));
  return {};
}

// Unless it is outvoted, this member serves. The StoreGuard handles any other difference.
Result<void> Member::on_keys_compared(const KeyComparison& comparison) {
  if (comparison.verdict == Verdict::kOutvoted) {
    return on_outvoted(describe_outvoted("revision " + std::to_string(comparison.revision)));
  }
  if (comparison.has_difference) {
    log_.error(
        "InitialCorruptCheck: found data inconsistency with peers, but no majority of the "
        "voters contradicts this member");
  } else if (comparison.hashes.size() < 2) {
    log_.info("InitialCorruptCheck: this member could not compare its keys with any other member");
  }
  if (state_ == State::kCheckingKeys) {
    return begin_serving();
  }
  return {};
}

Result<void> Member::on_key_check_timeout() {
  if (state_ != State::kCheckingKeys) {
    return {};
  }
  log_.warn(
      "InitialCorruptCheck: the check is taking a long time; serving clients while it continues");
  return begin_serving();
}

Result<void> Member::begin_serving() {
  measure_resources();
  QUORATE_RETURN_IF_ERROR(peer_urls_->begin(survey_.configuration()));
  enter(State::kPublishing);
  if (config_.root_password.empty()) {  // otherwise, clients must first need a login
    QUORATE_RETURN_IF_ERROR(open_port());
  }
  publish();
  set_timer(check_timer_, kCheckInterval);
  return {};
}

Result<void> Member::open_port() {
  auto port = host_.open_port(config_, router_, tls_.client_port());
  QUORATE_RETURN_IF_ERROR(port);
  port_ = std::move(*port);
  is_drained_ = false;
  return {};
}

// Publishes this member until that succeeds. Later, only the cluster version can need an update.
// One attempt runs at a time, so each change is written to the log once.
void Member::publish() {
  if (std::exchange(is_publishing_, true)) {
    return;
  }
  if (state_ != State::kPublishing) {
    publish_cluster_version(*backend_, while_running(&Member::on_published));
  } else if (port_) {
    publish_member(*backend_, options_, disk_, while_running(&Member::on_published));
  } else {
    publish_root_password(*backend_, actor_, config_.root_password, options_.bcrypt_cost,
                          while_running(&Member::on_root_password_published));
  }
}

Result<void> Member::on_root_password_published(const rpc::Status& status) {
  if (!status.ok()) {
    return on_published(status);
  }
  QUORATE_RETURN_IF_ERROR(open_port());
  is_publishing_ = false;
  publish();
  return {};
}

Result<void> Member::on_published(const rpc::Status& status) {
  is_publishing_ = false;
  if (state_ != State::kPublishing) {
    return {};
  }
  if (status.ok()) {
    enter(State::kServing);
    repair_.on_caught_up();
    events_.ready(options_, config_);
    host_.on_ready();
  } else if (!backend_->condition().is_fenced) {  // otherwise the log already contains the cause
    events_.publishing_failed(status, /*is_expected=*/env_.now() < grace_ends_at_);
  }
  return {};
}

// ---- Running

Result<void> Member::on_check_timer() {
  backend_->raft_status(while_running(&Member::run_checks));
  return {};
}

// While the replica is under repair, `status` is an error.
Result<void> Member::run_checks(const Result<Status>& status) {
  // A stopped replica never continues, so the process must end. The exception is a fenced replica,
  // which has lost entries (rule 12): after a restart, it would vote until a leader notices again
  // that the entries are missing.
  if (status ? status->at.stopped && !backend_->condition().is_fenced : has_storage_failed_) {
    return on_store_failed({ErrorCode::kIo,
                            "this member's replica has stopped; see the earlier log lines for the "
                            "reason and any fix, then restart the member"});
  }
  if (env_.now() >= grace_ends_at_) {
    runtime_log_->end_grace_period();
  }
  repair_.retry_read();
  backend_->stats().set_quarantined_stores(repair_.quarantined_stores());
  publish();
  measure_resources();
  QUORATE_RETURN_IF_ERROR(check_store_resumes());
  if (status && disk_) {
    loop_.post([this, disk = *disk_, status] { services_->check_space(disk, *status); });
  }
  if (status) {
    check_log_progress(status->at);
    loop_.post([this, members = status->configuration] { services_->check_store(members); });
    survey_.check_leader(*status, backend_->leader() != kNoNode);
    peer_urls_->check(status->configuration, *runtime_);
  }
  flush_store_if_due();
  set_timer(check_timer_, kCheckInterval);
  return {};
}

// A full disk has its own warning.
void Member::check_log_progress(const BasicStatus& at) {
  MemberCondition& condition = backend_->condition();
  const LogDelay delay = commit_watch_.check(at, env_.now());
  if (condition.log_delay.exchange(delay) == delay || condition.disk_is_full()) {
    return;
  }
  if (delay == LogDelay::kDisk) {
    log_.warn("WAL write stalled; check the disk", {{"path", config_.node_directory}});
  } else if (delay == LogDelay::kQuorum) {
    log_.warn("commits stalled; check the network and the other members' disks",
              {{"leader", at.leader},
               {"commit-index", at.committed.value()},
               {"last-index", at.last.index.value()}});
  }
}

void Member::measure_resources() {
  std::map<std::string, std::uint64_t> free_bytes;
  if (const auto free = env_.files().free_bytes(member_folder(options_.data_dir))) {
    disk_ = DiskSpace{*free, disk_reserve_};
    free_bytes["store"] = *free;
  }
  if (const auto free = env_.files().free_bytes(config_.node_directory)) {
    free_bytes["log"] = *free;
  }
  loop_.post(
      [this, free_bytes] { backend_->stats().set_resources({free_bytes, tls_.expiries()}); });
}

Result<void> Member::on_runtime_event(const NodeEvent& event) {
  if (event.kind == NodeEvent::Kind::kFenced) {
    loop_.post([this] { services_->stop(); });  // clients move their watches to other members
  }
  if (event.kind == NodeEvent::Kind::kDiskFailed ||
      (event.kind == NodeEvent::Kind::kStateMachineFailed && event.group != GroupId{})) {
    has_storage_failed_ = true;
  }
  return {};
}

Result<void> Member::on_refusal(const env::Address& address) {
  survey_.on_refusal(address);
  return {};
}

Result<void> Member::on_unregistered_address(NodeId member, const env::Address& address) {
  const RefusedMember refused{member, describe(env::Url{address, config_.peer_tls != nullptr}),
                              env_.now()};
  if (backend_->stats().add_refused(refused)) {
    log_.warn("rejected a member because its peer URL is not registered",
              {{"member", member}, {"peer-url", refused.url}, {"advice", refused.advice()}});
  }
  return {};
}

void Member::flush_store_if_due() {
  if (!flushes_.take_due(backend_->applied_index(), has_room_to_flush(), env_.now())) {
    return;
  }
  backend_->read_store(Freshness::kImmediate, [](const rpc::Status& status, kv::Store* store) {
    if (status.ok()) {
      (void)store->begin_flush();  // after an error, the next write fails
    }
  });
}

bool Member::has_room_to_flush() const {
  return !backend_->condition().disk_is_full() &&
         (!disk_ || disk_->free >= kRoomToResume + options_.write_buffer_bytes);
}

// Frees the space that the log has reserved, and transfers leadership.
Result<void> Member::on_store_disk_full() {
  runtime_->delete_spare_segments();
  transfer_leadership();
  return {};
}

// Ends the member if its store hangs after a full disk. A restart loses nothing.
Result<void> Member::check_store_resumes() {
  if (!backend_->condition().store_is_full || !disk_ || disk_->free < kRoomToResume) {
    store_blocked_since_ = kNever;
    return {};
  }
  store_blocked_since_ = std::min(store_blocked_since_, env_.now());
  if (env_.now() - store_blocked_since_ < kResumeTimeout) {
    return {};
  }
  return Error{
      ErrorCode::kIo,
      "the store still refuses writes, although its disk has had free space for 30 s. Restart this "
      "member. If this recurs, free up more space and check the disk's inodes and quotas"};
}

// A member that cannot apply entries must not lead: leases would neither expire nor be renewed.
void Member::transfer_leadership() {
  if (backend_->leader() == config_.self) {
    backend_->transfer(kNoNode, [](const Outcome& /*outcome*/) {});
  }
}

Result<void> Member::on_removed() {
  log_.error(
      "the member has been permanently removed from the cluster; keep its data directory until you "
      "are sure that the cluster has all of its data");
  record(marker::kRemoved, fmt::format("member {:x} was removed from cluster {:x}\n",
                                       config_.self.value(), config_.cluster.value()));
  drain();
  return {};
}

// ---- Repairing the store

// After a failure, StoreRepair::record_fault() tries again before the marker is needed.
void Member::record_dispute() {
  if (const auto recorded = repair_.record_dispute(); !recorded) {
    log_.warn("a dispute about the store cannot be recorded",
              {{"error", recorded.error().message}});
  }
}

Result<void> Member::on_store_fault(const Error& error) {
  repair_.on_error(error);
  return {};
}

// Handles a store that cannot be opened, or cannot apply a command. New damage leads to one
// restart, which decides about a repair. In all other cases, the process ends with `error`.
Result<void> Member::on_store_failed(const Error& error) {
  if (repair_.has_new_damage()) {
    return restart_for_repair();
  }
  static_cast<void>(repair_.record_fault());  // otherwise, the next start finds the fault again
  if (!repair_.condition().is_damaged()) {
    return error;
  }
  return Error{
      error.code,
      error.message +
          ". The store is damaged, and all its files are kept; see \"The store of a member "
          "is damaged\" in docs/server/troubleshooting.md"};
}

// A member that cannot replace its store keeps serving what it can read.
Result<void> Member::on_turn_to_repair() {
  if (!repair_.condition().is_damaged()) {  // the disk has just recovered
    return {};
  }
  const Result<void> possible = repair_.check_can_set_aside();
  if (possible) {
    return restart_for_repair();
  }
  if (!std::exchange(has_logged_kept_store_, true)) {
    events_.damaged_store_is_kept(possible.error().message);
  }
  return {};
}

// The store may be the right one after all. So it is flushed, and is then complete without the log.
Result<void> Member::on_outvoted(const std::string& why) {
  log_.error("this member has diverged from the majority", {{"reason", why}});
  backend_->read_store(Freshness::kImmediate,
                       [why, done = while_running(&Member::on_outvoted_store_flushed)](
                           const rpc::Status& status, kv::Store* store) {
                         done(why, status.ok() ? store->flush() : invalid(status.message));
                       });
  return {};
}

Result<void> Member::on_outvoted_store_flushed(const std::string& why,
                                               const Result<void>& flushed) {
  QUORATE_RETURN_IF_ERROR(flushed);
  repair_.on_outvoted(why);
  return restart_for_repair();
}

// If the fault cannot be recorded, the process ends, and finds it again after its next start.
Result<void> Member::restart_for_repair() {
  QUORATE_RETURN_IF_ERROR(repair_.record_fault());
  log_.warn("restarting to repair the store");
  host_.will_restart();
  drain();
  return {};
}

// ---- Stopping

void Member::stop(Flush flush) {
  actor_.run([this, flush] {
    if (!is_stopping()) {
      awaits_flush_ = flush == Flush::kYes && state_ >= State::kPublishing;
    }
    drain();
  });
}

void Member::fail(const Error& error) {
  events_.failure(error, /*has_started=*/port_ != nullptr);
  result_ = error;
  drain();
}

// Disconnects the clients first, while this member can still complete their requests. The clients
// continue with another member.
void Member::drain() {
  if (is_stopping()) {
    return;
  }
  enter(State::kDraining);
  host_.on_stopping();
  if (!port_) {
    hand_over();
    return;
  }
  port_->drain(on_actor(&Member::on_drained));
  loop_.post([this] { services_->stop(); });  // watches and waits for locks would never complete
  set_timer(drain_timer_, kDrainTimeout);
}

void Member::on_drained() {
  is_drained_ = true;
  if (state_ == State::kDraining) {
    hand_over();
  } else {
    finish_if_closed();
  }
}

void Member::hand_over() {
  if (state_ != State::kDraining) {  // the port was drained before the timeout
    return;
  }
  enter(State::kHandingOver);
  if (!runtime_) {
    enter(State::kClosing);
    finish_if_closed();
    return;
  }
  backend_->will_stop();
  runtime_->stop(on_actor(&Member::close));
}

void Member::close() {
  enter(State::kClosing);
  loop_.post([this] {
    backend_->answer_all();
    services_->stop();  // ends calls that arrived while the port closed
  });
  if (!awaits_flush_ || has_storage_failed_ || !has_room_to_flush()) {
    on_flushed({});
    return;
  }
  set_timer(flush_timer_, kFlushTimeout);
  runtime_->read_after_stop(
      kStoreGroup, [done = on_actor(&Member::on_flushed)](const Outcome&, StateMachine* store) {
        if (store == nullptr) {
          done({});
          return;
        }
        done(store->flush());
      });
}

// A failed flush loses nothing, because the log has all writes.
void Member::on_flushed(const Result<void>& flushed) {
  if (!flushed && awaits_flush_) {
    log_.warn("the store was not flushed, so the next start replays the log",
              {{"error", flushed.error().message}});
  }
  awaits_flush_ = false;
  ending_.request_stop();
  finish_if_closed();
}

void Member::on_flush_timeout() {
  if (awaits_flush_) {
    on_flushed(Error{ErrorCode::kIo, "the disk did not finish it in time"});
  }
}

void Member::finish_if_closed() {
  if (state_ == State::kClosing && is_drained_ && !awaits_flush_) {
    enter(State::kStopped);
    host_.on_stopped(result_);
  }
}

}  // namespace quorate::server
