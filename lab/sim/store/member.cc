#include "lab/sim/store/member.h"

#include <algorithm>
#include <utility>

#include "lab/sim/env/tls.h"
#include "server/backend/cluster_version.h"
#include "server/backend/member_attributes.h"
#include "server/backend/service_context.h"
#include "server/store/memory_engine.h"
#include "server/store/store_hash.h"

namespace quorate::storesim {
namespace {

constexpr const char* kImageFile = "/store.image";
constexpr std::uint64_t kMaxImage = std::uint64_t{1} << 30U;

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

}  // namespace

// ---- Recorder

void Recorder::applied(kv::AppliedBatch& applied) {
  note_events(applied);
  note_hash(applied);
  shared_.ledger.note_compaction(applied.compacted);
  next_.applied(applied);
}

void Recorder::note_events(const kv::AppliedBatch& applied) {
  std::map<std::int64_t, Changes> by_revision;
  for (const kv::ChangeEvent& event : applied.events) {
    by_revision[event.revision.main].push_back(
        {event.kind == kv::EventKind::kDelete, pair_in(event.kv)});
  }
  const auto revisions = static_cast<std::int64_t>(by_revision.size());
  if (told_ != 0 && !applied.replaced && applied.revision - told_ != revisions) {
    shared_.note(name_ + " went from revision " + std::to_string(told_) + " to " +
                 std::to_string(applied.revision) + " and told of " + std::to_string(revisions));
  }
  told_ = applied.revision;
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
  if (revision <= std::max(hashed_, applied.compacted)) {
    return;
  }
  hashed_ = revision;
  const auto snapshot = store_->view();
  const auto hash = snapshot ? kv::hash_at(snapshot.value(), revision) : snapshot.error();
  if (!hash) {
    return shared_.note(name_ + " has no hash: " + hash.error().message);
  }
  const std::string wrong =
      shared_.ledger.note_hash(revision, applied.compacted, hash.value(), name_);
  if (!wrong.empty()) {
    shared_.note(wrong);
  }
}

// ---- Member

Member::Member(env::Env& env, simenv::World& world, const MemberSetup& setup, Shared& shared)
    : env_(env), world_(world), setup_(setup), shared_(shared), loop_(env, "services") {
  server::ClusterBackend::BackendSettings settings;
  settings.cluster = ClusterId{1};
  settings.self = setup.id;
  settings.deadline = setup.request_deadline + std::chrono::seconds{1};
  settings.on_event = [this](const NodeEvent& event) { note(event.text); };
  settings.on_leader_change = [this](NodeId leader, Term term) {
    services_->leads(leader == setup_.id, term);
  };
  backend_ = std::make_unique<server::ClusterBackend>(env_, loop_, std::move(settings));
  server::Services::ServicesSettings services;
  services.limits.bcrypt_cost = 4;  // the lowest one, because hashing passwords takes long
  services_ = std::make_unique<server::Services>(env_, loop_, *backend_, services);
  services_->add_to(router_);
  recorder_ = std::make_unique<Recorder>(world, setup.machine, shared, *services_);
  connection_ =
      std::make_unique<SimulatedConnection>(world, router_, [&shared](std::string_view path) {
        // The simulated clients are too few to overload a member.
        shared.note("a member answers " + std::string{path} + " with `too many requests`");
      });
  if (world.machine(setup.machine).life() > 1) {
    trace_note("restarted");
  }
}

Member::~Member() {
  *ready_ = false;
  connection_.reset();
  services_->end();
  loop_.end([this] { backend_->answer_all(); });
  runtime_.reset();
  trace_note("crashed");
}

std::unique_ptr<simenv::Program> Member::start(env::Env& env, simenv::World& world,
                                               const MemberSetup& setup, Shared& shared) {
  auto member = std::make_unique<Member>(env, world, setup, shared);
  if (auto opened = member->open(); !opened) {
    // Opening may fail if the machine has just crashed, or if its disk can fail. That is not a bug.
    if (!world.machine(setup.machine).down() && !shared.disks_can_fail) {
      shared.note(setup.machine + " does not start: " + opened.error().message);
    }
    return nullptr;
  }
  return member;
}

std::unique_ptr<StateMachine> Member::machine() {
  auto machine = std::make_unique<kv::Store>(
      std::make_unique<kv::MemoryEngine>(image_files(env_.files()), kImageFile), recorder_.get());
  recorder_->look_at(*machine);
  return machine;
}

Result<void> Member::open() {
  RuntimeOptions options;
  options.cluster = ClusterId{1};
  options.id = setup_.id;
  options.directory = "/data";
  options.create = true;
  options.listen = {setup_.machine, kPeerPort};
  options.peer_layer = setup_.uses_tls ? simenv::tls_layer() : env::StreamLayer{};
  options.log.segment_bytes = setup_.segment_bytes;
  options.snapshots.after_bytes = setup_.snapshot_after_bytes;
  options.core.set_timeouts(options.core.heartbeat_interval, options.core.election_timeout);
  options.core.compaction_tail = 20;
  options.deadline = setup_.request_deadline;
  for (const Location& each : setup_.members.all()) {
    options.contacts[each.id] = each.address;
  }
  auto opened = Runtime::open(env_, options, [this](GroupId) { return machine(); }, this);
  if (!opened) {
    return opened.error();
  }
  runtime_ = std::move(opened.value());
  backend_->attach(*runtime_);
  services_->resume();
  begin_group();
  return {};
}

void Member::begin_group() {
  const auto begin = [this, ready = ready_] {
    *ready = true;
    publish();
  };
  if (!runtime_->groups().empty()) {
    return begin();
  }
  const auto begun = [begin](const Outcome& outcome) { outcome.done() ? begin() : void(); };
  setup_.joins ? runtime_->join(server::kStoreGroup, begun)
               : runtime_->create(server::kStoreGroup, setup_.members, begun);
}

// Publishes the name and the version of this member through the log, and repeats this until it
// succeeds. Most members must have done this before others can be added or removed.
void Member::publish() {
  const server::MemberAttributes attributes{setup_.machine, {}, {3, 5, kv::kCommandVersion}};
  const std::string name = server::attributes_fact(setup_.id);
  const std::string value = server::encode(attributes);
  backend_->propose({server::server_caller(), kv::FactRequest{name, value}},
                    [this, ready = ready_](const rpc::Status& status, const kv::StoreOutcome&) {
                      if (!status.ok() && *ready) {
                        publish();
                      }
                    });
}

void Member::do_periodic_work() {
  if (backend_->leader() == setup_.id) {
    server::raise_cluster_version(*backend_, [](const rpc::Status&) {});
  }
}

// ---- Events of the runtime. They are counted, and passed to the backend.

void Member::on_state_change(GroupId group, const BasicStatus& at, StateChange what) {
  // A member can win an election and learn of a later term in the same turn.
  if (what == StateChange::kBecameLeader && at.role == Role::kLeader) {
    ++shared_.elections;
    if (shared_.leaders.emplace(at.term, at.id).first->second != at.id) {
      shared_.note("two leaders in one term, one of them " + describe(at));
    }
  }
  shared_.snapshots_installed += what == StateChange::kSnapshotInstalled ? 1 : 0;
  static_cast<RuntimeObserver&>(*backend_).on_state_change(group, at, what);
}

void Member::note(const std::string& text) {
  if (text.find("a bug") != std::string::npos) {
    shared_.note(setup_.machine + ": " + text);
  }
}

void Member::trace_note(const char* what) const {
  if (shared_.trace) {
    shared_.trace(raft::trace_note(shared_.trace_format, world_.now(), setup_.id, {}, what));
  }
}

// Traces the step with the simulator's time, because the clocks of the members differ.
void Member::on_step(GroupId /*group*/, Instant /*now*/, const BasicStatus& before,
                     const BasicStatus& after, const Event* event, const Output& output) {
  for (const std::string& line :
       trace(shared_.trace_format, world_.now(), before, after, event, output)) {
    shared_.trace(line);
  }
}

void Member::on_event(const NodeEvent& event) {
  static_cast<RuntimeObserver&>(*backend_).on_event(event);
}

void Member::on_configuration(GroupId group, const Configuration& configuration) {
  static_cast<RuntimeObserver&>(*backend_).on_configuration(group, configuration);
}

void Member::on_leader_change(GroupId group, NodeId leader, Term term) {
  static_cast<RuntimeObserver&>(*backend_).on_leader_change(group, leader, term);
}

void Member::on_progress(GroupId group, Index committed, Index applied) {
  static_cast<RuntimeObserver&>(*backend_).on_progress(group, committed, applied);
}

}  // namespace quorate::storesim
