#include "lab/sim/server/simulated_server.h"

#include <algorithm>
#include <utility>

#include "env/sim/tls.h"
#include "lab/sim/server/draw_limits.h"
#include "server/store/store_hash.h"

namespace quorate::storesim {
namespace {

constexpr Duration kPollInterval = std::chrono::milliseconds{10};
// A refusal can take this long to reach its client.
constexpr Duration kLongestAnswer = std::chrono::seconds{2};
// After the end of a fault, its backlog can stall any replica with a tiny budget for this long.
constexpr Duration kLongestBacklog = std::chrono::seconds{5};
constexpr Duration kRestartDelay = std::chrono::seconds{1};
constexpr std::uint64_t kMaxImage = std::uint64_t{1} << 30U;

// The name of the fact that only a differing store has.
constexpr std::string_view kOutsideFact = "outside";

// Returns an error while the disk cannot read the store.
using CheckDisk = std::function<Result<void>()>;

// A view whose reads sometimes take time. So the applier writes, compacts and installs snapshots in
// the middle of a long read, as it does beside real threads.
class SlowView final : public kv::EngineReader {
 public:
  SlowView(std::shared_ptr<const kv::EngineReader> view, simenv::Machine& machine,
           CheckDisk check_disk)
      : view_(std::move(view)), machine_(machine), check_disk_(std::move(check_disk)) {}

  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override {
    pass_time();
    QUORATE_RETURN_IF_ERROR(check_disk_());
    return view_->get(key);
  }
  [[nodiscard]] Result<void> scan(std::string_view from, std::string_view to,
                                  Visit visit) const override {
    pass_time();
    QUORATE_RETURN_IF_ERROR(check_disk_());
    return view_->scan(from, to, visit);
  }

 private:
  void pass_time() const {
    if (machine_.event_queue().running != applier_ && machine_.random().one_in(100)) {
      machine_.busy(
          machine_.random().between(Duration{1}, Duration{std::chrono::milliseconds{50}}));
    }
  }

  const std::shared_ptr<const kv::EngineReader> view_;
  simenv::Machine& machine_;
  const CheckDisk check_disk_;
  const simenv::SimulatedThread* const applier_ = machine_.event_queue().running;
};

class SimulatedEngine final : public kv::MemoryEngine {
 public:
  SimulatedEngine(env::Files& files, server::MemberHost::StoreSettings settings,
                  simenv::Machine& machine, Shared& shared)
      : MemoryEngine(image_files(files), env::join(settings.directory, kImageFile)),
        files_(files),
        settings_(std::move(settings)),
        machine_(machine),
        shared_(shared) {}

  Result<void> open() override {
    QUORATE_RETURN_IF_ERROR(files_.make_directory(settings_.directory));
    QUORATE_RETURN_IF_ERROR(files_.sync_directory(env::parent_of(settings_.directory)));
    QUORATE_RETURN_IF_ERROR(MemoryEngine::open());
    shared_.unfinished_deletions += MemoryEngine::get(kv::kSlicesKey)->has_value() ? 1 : 0;
    return {};
  }
  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override {
    QUORATE_RETURN_IF_ERROR(check_disk_());
    return MemoryEngine::get(key);
  }
  [[nodiscard]] Result<void> scan(std::string_view from, std::string_view to,
                                  Visit visit) const override {
    QUORATE_RETURN_IF_ERROR(check_disk_());
    return MemoryEngine::scan(from, to, visit);
  }
  [[nodiscard]] std::optional<Bytes> get_cached(std::string_view key) const override {
    if (machine_.random().one_in(reads_per_miss_) ||
        shared_.unreadable_stores.contains(&machine_)) {
      return std::nullopt;
    }
    return MemoryEngine::get_cached(key);
  }
  Result<void> write(const kv::EngineBatch& batch) override {
    if (shared_.failing_store != &machine_) {
      QUORATE_RETURN_IF_ERROR(MemoryEngine::write(batch));
      flush_some_slices(batch);
      return {};
    }
    shared_.failing_store = nullptr;
    const Error damage = corrupt("a simulated table is damaged");
    settings_.on_fault(damage);
    return damage;
  }
  Result<std::shared_ptr<const kv::EngineReader>> view() override {
    return std::shared_ptr<const kv::EngineReader>{
        std::make_shared<SlowView>(MemoryEngine::view().value(), machine_, check_disk_)};
  }

 private:
  // RocksDB flushes its full write buffers in the middle of a huge deletion, and repeats a flush
  // that has failed.
  void flush_some_slices(const kv::EngineBatch& batch) {
    const auto& operations = batch.operations();
    if (!batch.empty() && operations.back().key == kv::kSlicesKey && !operations.back().removes &&
        machine_.random().one_in(4)) {
      static_cast<void>(flush());
    }
  }
  // Returns a function that a view may keep longer than the engine exists. The function does not
  // read the image, because the store holds locks under which no simulated time may pass.
  [[nodiscard]] CheckDisk make_disk_check() const {
    return [&files = files_, &shared = shared_, &machine = machine_, report = settings_.on_fault,
            image = env::join(settings_.directory, kImageFile)]() -> Result<void> {
      if (!shared.unreadable_stores.contains(&machine) || !files.exists(image)) {
        return {};
      }
      const Error error{ErrorCode::kIo, image + ": Input/output error"};
      report(error);
      return error;
    };
  }

  env::Files& files_;
  const server::MemberHost::StoreSettings settings_;
  simenv::Machine& machine_;
  Shared& shared_;
  const CheckDisk check_disk_ = make_disk_check();
  // One of this many values is not cached. Some processes find none of them.
  const std::uint64_t reads_per_miss_ = machine_.random().between(1, 8);
};

// Ends the process with the number `life`, and starts the next one `downtime` later, if that is
// set.
void end_process(simenv::World& world, simenv::Machine& machine, std::uint64_t life,
                 std::optional<Duration> downtime) {
  if (machine.life() == life && machine.up() && !machine.paused()) {
    machine.stop();
  }
  if (machine.life() == life) {
    world.after(kPollInterval,
                [=, &world, &machine] { end_process(world, machine, life, downtime); });
  } else if (downtime) {
    world.after(*downtime, [life, &machine] {
      if (machine.down() && machine.life() == life + 1) {
        machine.start();
      }
    });
  }
}

// Returns whether a member may answer with `too many requests`. The simulated clients are too few
// to overload a member, except for its queue of scans. But a fault can stall a replica. It then
// refuses commands, and as a leader also those of the other members.
bool may_refuse(const Shared& shared, const std::string& machine, std::string_view path,
                Instant now) {
  const Instant sent = now - kLongestAnswer;
  const auto own = shared.stalled_at.find(machine);
  const bool is_stalled =
      shared.leader_stalled_at > sent || (own != shared.stalled_at.end() && own->second > sent);
  return path.ends_with("/Usage") || (is_stalled && shared.fault_at > sent - kLongestBacklog);
}

server::ServeOptions flags_of(const MemberSetup& setup) {
  server::ServeOptions flags;
  flags.name = setup.machine;
  flags.data_dir = "/data";
  flags.quota_bytes = setup.quota_bytes;
  flags.index_share = setup.index_share;
  // The library's shorter timing causes more elections, and the time limits of the checks use it.
  flags.heartbeat_interval = std::chrono::milliseconds{50};
  flags.election_timeout = std::chrono::milliseconds{250};
  flags.listen_peer_urls = {peer_url(setup.machine, setup.uses_tls)};
  flags.initial_advertise_peer_urls = flags.listen_peer_urls;
  flags.given["initial-advertise-peer-urls"] = flags.listen_peer_urls.front();
  for (const Location& member : setup.members.all()) {
    const std::string& name = member.address.host;
    flags.initial_cluster +=
        (flags.initial_cluster.empty() ? "" : ",") + name + "=" + peer_url(name, setup.uses_tls);
  }
  flags.initial_cluster_state = setup.joins ? "existing" : "new";
  flags.self_heal = setup.self_heals;
  flags.initial_corrupt_check = setup.checks_keys_at_start;
  flags.force_new_cluster = setup.forces_new_cluster;
  flags.accept_peer_urls = setup.accept_peer_urls;
  flags.corrupt_check_time = std::chrono::seconds{50};
  flags.bcrypt_cost = 4;  // the lowest one, because hashing passwords takes long
  return flags;
}

}  // namespace

Pair pair_in(const kv::KeyValue& kv) {
  return {std::string{kv.key.text()},
          std::string{kv.value.text()},
          kv.create_revision,
          kv.mod_revision,
          kv.version,
          kv.lease};
}

kv::ImageFiles image_files(env::Files& files) {
  return {[&files](const std::string& path, std::string_view bytes) {
            return env::replace(files, path, bytes);
          },
          [&files](const std::string& path) -> Result<std::string> {
            return env::read_all(files, path, kMaxImage);
          }};
}

// ---- Recorder

void Recorder::applied(kv::AppliedBatch& applied) {
  simenv::Machine& machine = world_.machine(name_);
  while (shared_.stalled_store == &machine && !machine.down()) {
    machine.busy(kPollInterval);
  }
  if (!store_->settings().fact(kOutsideFact).empty()) {  // a snapshot can spread the difference
    shared_.has_differing_store = true;
    shared_.may_reject_store.insert(name_);
  }
  note_events(applied);
  note_hash(applied);
  shared_.ledger.note_compaction(applied.compacted);
  next_.applied(applied);
}

// Reads the events from the engine if the batch omits some of them.
std::vector<kv::ChangeEvent> Recorder::all_events(const kv::AppliedBatch& applied) const {
  if (!applied.omitted_deletions) {
    return applied.events;
  }
  std::vector<kv::ChangeEvent> events;
  const auto add = [&events](std::string_view key, std::string_view record) {
    const Bytes copy = Bytes::copy_of(record);
    const auto [revision, change] = kv::decode_stored_change(key, copy.text()).value();
    kv::ChangeEvent& event = events.emplace_back();
    event.kind = change.tombstone ? kv::EventKind::kDelete : kv::EventKind::kPut;
    event.revision = revision;
    event.kv = kv::key_value_of(copy, change, revision);
    return true;
  };
  const auto& engine = static_cast<const kv::MemoryEngine&>(store_->engine());
  const std::string from = kv::change_key({std::max(recorded_, opened_at_) + 1, 0});
  QUORATE_ASSERT(engine.MemoryEngine::scan(from, kv::page_key({}), add).has_value());
  return events;
}

void Recorder::note_events(const kv::AppliedBatch& applied) {
  std::map<std::int64_t, Changes> by_revision;
  for (const kv::ChangeEvent& event : all_events(applied)) {
    by_revision[event.revision.main].push_back(
        {event.kind == kv::EventKind::kDelete, pair_in(event.kv)});
  }
  const auto revisions = static_cast<std::int64_t>(by_revision.size());
  if (recorded_ != 0 && !applied.replaced && applied.revision - recorded_ != revisions) {
    shared_.note(name_ + " went from revision " + std::to_string(recorded_) + " to " +
                 std::to_string(applied.revision) + " and reported " + std::to_string(revisions));
  }
  recorded_ = applied.revision;
  for (const auto& [revision, changes] : by_revision) {
    const std::string wrong = shared_.ledger.note(revision, changes, world_.now(), name_);
    if (!wrong.empty()) {
      shared_.note(wrong);
    }
  }
}

// Records the hash at every tenth revision, because it takes long to compute.
void Recorder::note_hash(const kv::AppliedBatch& applied) {
  constexpr std::int64_t kInterval = 10;
  const std::int64_t revision = applied.revision / kInterval * kInterval;
  if (revision <= std::max(hashed_, applied.compacted) ||
      shared_.unreadable_stores.contains(&world_.machine(name_))) {
    return;
  }
  hashed_ = revision;
  const auto snapshot = store_->view();
  const auto hash = snapshot ? kv::hash_at(snapshot.value(), revision) : snapshot.error();
  if (!hash) {
    shared_.note(name_ + " has no hash: " + hash.error().message);
    return;
  }
  const std::string wrong =
      shared_.ledger.note_hash(revision, applied.compacted, hash.value(), name_);
  if (!wrong.empty()) {
    shared_.note(wrong);
  }
}

// ---- The process

SimulatedServer::SimulatedServer(env::Env& env, simenv::World& world, MemberSetup setup,
                                 Shared& shared)
    : env_(env), world_(world), setup_(std::move(setup)), shared_(shared) {
  if (machine_.life() > 1) {
    trace_note("restarted");
    shared_.fault_at = world_.now();
  }
  poll_condition();
}

SimulatedServer::~SimulatedServer() {
  shared_.servers.erase(&machine_);
  member_.reset();
  trace_note("crashed");
}

std::unique_ptr<simenv::Program> SimulatedServer::start(env::Env& env, simenv::World& world,
                                                        const MemberSetup& setup, Shared& shared) {
  auto server = std::make_unique<SimulatedServer>(env, world, setup, shared);
  if (const auto started = server->start_member(); !started) {
    server->on_stopped(started);
  }
  server->started_->wait();
  return server;
}

Result<void> SimulatedServer::start_member() {
  server::ServeOptions flags = flags_of(setup_);
  if (setup_.draws_settings) {
    draw_flags(machine_.random(), flags);
  }
  auto config = server::make_server_config(flags, env_);
  QUORATE_RETURN_IF_ERROR(config);
  // Traces are easier to read with small ids than with the hashes of URLs.
  if (!setup_.joins && !setup_.self_heals) {
    config->self = setup_.id;
    config->members = setup_.members;
  }
  if (setup_.stale_members && !config->is_first_start) {
    config->members = *setup_.stale_members;
    config->advertised = {{"former-" + setup_.machine, kPeerPort}};
  }
  if (setup_.uses_tls) {
    config->peer_tls = simenv::tls_credentials();
  }
  needs_identity_ = config->joins && config->is_first_start;
  server::Logger& log = *this;
  server::MemberHost& host = *this;
  member_ = std::make_unique<server::Member>(env_, log, host, flags, *config);
  shared_.servers[&machine_] = this;
  return {};
}

void SimulatedServer::restart(Duration downtime) {
  downtime_ = downtime;
  member_->stop();
}

void SimulatedServer::apply_outside_of_log() {
  const std::string command =
      kv::encode({server::server_caller(), kv::FactRequest{kOutsideFact, setup_.machine}});
  backend().read_store(server::Freshness::kImmediate, [command](const rpc::Status& status,
                                                                kv::Store* store) {
    const std::string_view commands[] = {command};
    std::vector<kv::StoreOutcome> outcomes;
    if (status.ok()) {
      static_cast<void>(store->execute_batch(commands, std::string{store->position()}, outcomes));
    }
  });
}

void SimulatedServer::will_restart() {
  downtime_ = downtime_.value_or(kPollInterval);
  ++shared_.stores_rejected;
  if (!shared_.may_reject_store.contains(setup_.machine)) {
    shared_.note(setup_.machine + " rejects an intact store");
  }
}

// A member that stops without an error and without a signal believes that it was removed.
void SimulatedServer::on_stopped(const Result<void>& result) {
  const bool may_be_removed = shared_.may_be_removed.contains(setup_.machine);
  if (result ? !downtime_ : result.error().message.contains("permanently removed")) {
    shared_.have_left.insert(setup_.machine);
    if (!may_be_removed) {
      shared_.note(setup_.machine + " stops as a removed member, although it was not removed");
    }
  } else if (!result) {
    downtime_ = kRestartDelay;
    shared_.last_errors[setup_.machine] = result.error().message;
    if (result.error().message.contains("two clusters")) {
      shared_.note(setup_.machine + ": " + result.error().message);  // no fault excuses this
    } else if (needs_identity_ && may_be_removed) {
      shared_.have_left.insert(setup_.machine);
    } else if (!needs_identity_ && !disk_can_fail_ && !machine_.down()) {
      shared_.note(setup_.machine + " fails: " + result.error().message);
    }
  }
  started_->notify();
  world_.after(Duration{0},
               [&world = world_, &machine = machine_, life = machine_.life(),
                downtime = downtime_] { end_process(world, machine, life, downtime); });
}

// ---- The parts of the member

std::unique_ptr<kv::Store> SimulatedServer::make_store(const StoreSettings& settings) {
  on_store_fault_ = settings.on_fault;
  if (!recorder_) {
    recorder_ = std::make_unique<Recorder>(world_, setup_.machine, shared_, *settings.listener);
  }
  auto store = std::make_unique<kv::Store>(
      std::make_unique<SimulatedEngine>(env_.files(), settings, machine_, shared_), recorder_.get(),
      kv::kCommandVersion, settings.limits);
  recorder_->look_at(*store);
  return store;
}

Result<std::unique_ptr<server::ClientPort>> SimulatedServer::open_port(
    const server::ServerConfig& /*config*/, const rpc::Router& router, tls::TlsPort* /*tls*/) {
  const auto on_overload = [&shared = shared_, &world = world_,
                            name = setup_.machine](std::string_view path) {
    if (!may_refuse(shared, name, path, world.now())) {
      shared.note(name + " answers " + std::string{path} + " with `too many requests`");
    }
  };
  auto connection =
      std::make_unique<SimulatedConnection>(world_, router, on_overload, shared_.unanswered_calls);
  connection_ = connection.get();
  started_->notify();
  return {std::move(connection)};
}

void SimulatedServer::adjust(RuntimeOptions& options) {
  needs_identity_ = false;
  QUORATE_ASSERT(options.id == setup_.id || setup_.self_heals);
  setup_.id = options.id;
  if (options.create && shared_.have_had_a_term.contains(options.id)) {
    on_reused_id();
  }
  if (setup_.self_heals && shared_.on_identity) {
    shared_.on_identity(setup_.machine, options.id);
  }
  options.log.segment_bytes = setup_.segment_bytes;
  options.snapshots.after_bytes = setup_.snapshot_after_bytes;
  options.core.compaction_tail = 20;
  options.deadline = setup_.request_timeout;
}

// With --self-heal, a member founds a cluster only if all other members are empty, too.
void SimulatedServer::on_reused_id() {
  if (setup_.self_heals && shared_.had_no_volume.size() < setup_.members.all().size()) {
    shared_.note(setup_.machine + " has lost its disk, but starts under an id that may have voted");
  } else if (shared_.had_no_volume.contains(setup_.machine)) {
    shared_.has_second_founding = true;
  }
}

void SimulatedServer::adjust_settings(server::ServiceSettings& limits) {
  limits.watches.checks_invariants = true;
  if (setup_.draws_settings) {
    draw_limits(machine_.random(), limits);
  }
}

// ---- The log is a part of the trace.

bool SimulatedServer::is_enabled(server::Severity severity) const {
  return severity > server::Severity::kDebug && shared_.trace && !shared_.traces_json();
}

void SimulatedServer::write(server::Severity severity, std::string_view message,
                            std::span<const server::LogField> fields) {
  if (!is_enabled(severity)) {
    return;
  }
  std::string line = "log of " + setup_.machine + ": " + std::string{message};
  for (const server::LogField& field : fields) {
    if (const auto* text = std::get_if<std::string_view>(&field.value)) {
      line += " " + std::string{field.name} + "=" + std::string{*text};
    }
  }
  shared_.trace(line);
}

// ---- Events of the runtime

void SimulatedServer::on_state_change(GroupId /*group*/, const BasicStatus& at, StateChange what) {
  if (at.term != Term{}) {
    shared_.have_had_a_term.insert(at.id);
  }
  // A member can win an election and learn of a later term in the same turn.
  if (what == StateChange::kBecameLeader && at.role == Role::kLeader) {
    ++shared_.elections;
    if (shared_.leaders.emplace(at.term, at.id).first->second != at.id) {
      shared_.note("two leaders in one term, one of them " + describe(at));
    }
  }
  leads_ = at.role == Role::kLeader;
  note_condition();
  shared_.snapshots_installed += what == StateChange::kSnapshotInstalled ? 1 : 0;
}

void SimulatedServer::on_configuration(GroupId /*group*/, const Configuration& configuration) {
  shared_.configurations[setup_.machine] = configuration;
}

void SimulatedServer::on_runtime_event(const RuntimeEvent& event) {
  if (event.kind == NodeEvent::Kind::kStalled) {
    is_stalled_ = true;
  } else if (event.kind == NodeEvent::Kind::kCaughtUp) {
    is_stalled_ = false;
  }
  note_condition();
  if (event.text().contains("a bug")) {
    shared_.note(setup_.machine + ": " + event.text());
  }
}

void SimulatedServer::note_condition() {
  if (!machine_.is_healthy() || shared_.stalled_store == &machine_) {
    shared_.fault_at = world_.now();
  }
  if (is_stalled_) {
    shared_.stalled_at[setup_.machine] = world_.now();
  }
  if (is_stalled_ && leads_) {
    shared_.leader_stalled_at = world_.now();
  }
}

void SimulatedServer::poll_condition() {
  note_condition();
  world_.after(5 * kPollInterval, [this, &machine = machine_, life = machine_.life()] {
    if (machine.life() == life) {
      poll_condition();
    }
  });
}

void SimulatedServer::trace_note(const char* what) const {
  if (shared_.trace) {
    shared_.trace(raft::trace_note(shared_.trace_format, world_.now(), setup_.id, {}, what));
  }
}

// Traces the step with the simulator's time, because the clocks of the members differ.
void SimulatedServer::on_step(GroupId /*group*/, Instant /*now*/, const BasicStatus& before,
                              const BasicStatus& after, const Event* event, const Output& output) {
  for (const std::string& line :
       trace(shared_.trace_format, world_.now(), before, after, event, output)) {
    shared_.trace(line);
  }
}

}  // namespace quorate::storesim
