#include "runtime/runtime.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <set>
#include <unordered_set>
#include <utility>

#include "runtime/discovery.h"
#include "runtime/disk_reader.h"
#include "runtime/known_peer_incarnations.h"
#include "runtime/log_writer.h"
#include "runtime/replica.h"
#include "runtime/replica_recovery.h"
#include "runtime/snapshotter.h"
#include "runtime/tcp_peer_transport.h"
#include "runtime/user_callback.h"
#include "runtime/witness.h"
#include "wal/snapshot_store.h"

namespace quorate {
namespace {

// How many events of all groups are kept for a bug report.
constexpr std::size_t kRememberedEvents = 512;
// How many bytes of the newest entries of each group are loaded at the start. Peers need these
// entries most often.
constexpr std::uint64_t kTailBytes = 1U << 20U;
constexpr std::uint64_t kReadLogBytes = 1U << 20U;

Configuration configuration_of(const Members& members) {
  Configuration configuration;
  for (const Location& member : members.all()) {
    configuration.voters.push_back(member.id);
  }
  configuration.context = members.encode();
  return configuration;
}

Result<wal::DataDirectory> take_directory(env::Env& env, const RuntimeOptions& options) {
  auto directory =
      wal::DataDirectory::open(env.files(), options.directory, options.cluster, options.id);
  if (directory || directory.error().code != ErrorCode::kNotFound || !options.create) {
    return directory;
  }
  const wal::Identity identity{options.cluster, options.id, Incarnation{env.random() | 1U}};
  return wal::DataDirectory::create(env.files(), options.directory, identity,
                                    options.log.segment_bytes);
}

// Returns the error for lost data that no other member can send. The node must not start, because
// it may have acknowledged this data. An older copy of the directory does not help, because it
// would lack acknowledged data, too.
Error rotten(const std::string& what) {
  return corrupt(what +
                 "; no other member can repair it. If the group has other members, remove this "
                 "node and add it as a new one with an empty directory. Otherwise restore a backup "
                 "of the state in a new cluster");
}

bool names_others(const FenceReplica& fence, NodeId self) {
  return std::ranges::any_of(fence.replica.configurations, [self](const auto& each) {
    const std::vector<NodeId> members = each.second.members();
    return std::ranges::any_of(members, [self](NodeId member) { return member != self; });
  });
}

// Returns whether the lost data may have contained the ids of other members.
bool may_have_named_others(const FenceReplica& fence) {
  const bool names_nobody = std::ranges::all_of(
      fence.replica.configurations, [](const auto& each) { return each.second.members().empty(); });
  if (const auto* wanted = std::get_if<Repairs::RequiredSnapshot>(&fence.what)) {
    return names_nobody || wanted->replaces_log;
  }
  return names_nobody || std::ranges::any_of(std::get<std::vector<wal::LostEntry>>(fence.what),
                                             [](const wal::LostEntry& each) {
                                               return each.kind == EntryKind::kConfiguration;
                                             });
}

// Checks that this node can listen on its addresses, before it writes anything to its disk.
Result<void> can_listen(env::Env& env, const RuntimeOptions& options) {
  Result<void> can = options.transport ? Result<void>{} : env.can_listen(options.listen);
  for (std::size_t i = 0; can && !options.transport && i < options.also_listen.size(); ++i) {
    can = env.can_listen(options.also_listen[i]);
  }
  return can;
}

const Outcome kBusyOutcome = refused(Refusal::kBusy, "too many requests wait for this node");

}  // namespace

struct Runtime::Parts {
  Parts(env::Env& an_env, RuntimeOptions some_options, MachineFactory some_machines,
        RuntimeObserver* an_observer)
      : env(an_env),
        options(std::move(some_options)),
        machines(std::move(some_machines)),
        observer(an_observer) {}
  ~Parts();

  env::Env& env;
  RuntimeOptions options;
  MachineFactory machines;
  RuntimeObserver* observer;

  std::unique_ptr<wal::Wal> wal;
  KnownPeers known_peers;
  Tombstones tombstones{env.files(), options.directory};
  std::unique_ptr<wal::SnapshotStore> snapshots;
  std::unique_ptr<RaftDriver> driver;
  // Records the last events of all groups for bug reports.
  std::shared_ptr<FlightRecorder> history = std::make_shared<FlightRecorder>(kRememberedEvents);
  std::unique_ptr<LogWriter> log;
  std::unique_ptr<Applier> machine;
  std::unique_ptr<DiskReader> reader;
  std::unique_ptr<Snapshotter> snapshot;
  std::unique_ptr<env::Actor> actor;
  std::unique_ptr<PeerTransport> transport;
  std::vector<GroupId> groups;
  std::map<GroupId, std::vector<wal::LostEntry>> lost;  // of the groups under repair
  // Describes a loss of unknown data, which may have belonged to any group.
  std::string unknown_loss;
  std::vector<NodeId> known;  // other nodes, as of the start
  bool has_opened_transport = false;
  std::mutex reserved_groups_mutex;
  // The groups that are running or starting. None of them may get a second state machine.
  std::unordered_set<GroupId> reserved_groups;

  Result<void> open();
  Result<void> begin_groups();
  Result<std::set<GroupId>> groups_with_losses();
  Result<void> record_losses(const std::vector<wal::GroupWrite>& writes);
  using FenceResult = Result<std::optional<LogPosition>>;
  using DescribeLoss = std::function<decltype(FenceReplica::what)(const wal::GroupOutline&)>;
  using DriverTasks = std::vector<DriverTask>;  // tasks for the Raft driver
  FenceResult fence_for_losses(GroupId group, DriverTasks& tasks);
  FenceResult fence_for_snapshot(GroupId group, const std::string& why, DriverTasks& tasks);
  FenceResult fence_for_log(GroupId group, const std::string& why, DriverTasks& tasks);
  FenceResult fence(GroupId group, const std::string& why, const DescribeLoss& missing,
                    DriverTasks& tasks);
  Result<void> begin_group(GroupId group, wal::RecoveredGroup recovered, DriverTasks& tasks);
  bool restart_replica(GroupId group);
  void connect();
  void work();
  Result<Applier::OpenMachine> reopen_machine(GroupId group);
  void open_transport();
  void add_contact(NodeId node, std::vector<env::Address>& addresses) const;
  Result<std::unique_ptr<PeerTransport>> open_tcp_transport();
  Result<std::string> answer_discovery(const Bytes& question);
  std::shared_ptr<Replica> make_group(GroupId id, RecoveredReplica replica);
  void begin(GroupId group, Configuration members, Done done);
  template <class Ask>
  void submit(Ask ask);
  [[nodiscard]] Instant deadline(std::optional<Duration> own = {}) {
    return env.now() + own.value_or(options.deadline);
  }
  bool reserve_group(GroupId group);
  void release_group(GroupId group);
};

// Ends all actors before any of them is destroyed, because they send tasks to each other.
Runtime::Parts::~Parts() {
  if (actor == nullptr) {
    return;  // open() has failed before it created the actors
  }
  actor->end([this] { transport.reset(); });
  snapshots->end();  // interrupts snapshots that are being read or written
  machine->end();
  snapshot->end();
  reader->end();
  log->end();
}

Result<void> Runtime::Parts::open() {
  auto directory = take_directory(env, options);
  if (!directory) {
    return directory.error();
  }
  // Reads the other files first, so that an invalid one stops the start before the log changes.
  auto acquainted =
      KnownPeers::load(env.files(), env::join(directory.value().path(), kKnownPeersFile));
  if (!acquainted) {
    return acquainted.error();
  }
  known_peers = std::move(acquainted.value());
  known = known_peers.nodes();
  for (const auto& [node, address] : options.contacts) {
    known.push_back(node);
  }
  std::erase(known, options.id);
  snapshots = std::make_unique<wal::SnapshotStore>(env.files(), directory.value().snapshots());
  QUORATE_RETURN_IF_ERROR(snapshots->check_versions());
  auto opened = wal::Wal::open(env.files(), std::move(directory.value()), options.log);
  if (!opened) {
    return opened.error();
  }
  if (!opened.value().unknown.empty()) {
    unknown_loss = wal::describe(opened.value().unknown.front());
    log_note(observer, "the log is corrupt: " + unknown_loss);
  }
  for (const wal::LostEntry& what : opened.value().lost) {
    lost[what.group].push_back(what);
  }
  if (opened.value().torn) {
    log_note(observer, "the last write of the log was torn by a crash, and is removed: " +
                           wal::describe(*opened.value().torn));
  }
  wal = std::move(opened.value().wal);
  groups = std::move(opened.value().groups);
  reserved_groups.insert(groups.begin(), groups.end());
  const auto role = check_role(env.files(), options.directory, options.is_witness, groups.empty());
  if (auto loaded = role ? tombstones.load() : role; !loaded) {
    return loaded;
  }
  connect();
  return begin_groups();
}

// Creates the actors and connects them.
void Runtime::Parts::connect() {
  driver = std::make_unique<RaftDriver>(env, options.id, options.limits,
                                        options.core.election_timeout, observer);
  reader = std::make_unique<DiskReader>(env, *wal, *snapshots, *driver, observer);
  snapshot = std::make_unique<Snapshotter>(env, *snapshots, options.snapshots.bytes_per_second,
                                           *driver, observer);
  machine = std::make_unique<Applier>(env, *snapshots, options.snapshots, options.hashes, *driver,
                                      observer);
  log = std::make_unique<LogWriter>(
      env, *wal, *driver, [this] { reader->put({GroupId{}, MaintainLog{}}); },
      options.core.election_timeout, observer);
  reader->set_restart([this](GroupId group) { return restart_replica(group); });
  machine->set_snapshotter([this](SnapshotterTask task) { snapshot->put(std::move(task)); });
  machine->set_recovery(*wal, [this](GroupId group) { return reopen_machine(group); });
  snapshot->set_applier([this](ApplierTask task) { machine->put(std::move(task)); });
  driver->connect({log.get(), machine.get(), reader.get(), snapshot.get()},
                  [this](NodeId to, Channel channel, Bytes body) {
                    return transport && transport->send(to, channel, std::move(body));
                  },
                  {[this](const Members& members) {
                     for (const Location& member : members.all()) {
                       if (transport && member.id == options.id && !options.advertised) {
                         transport->advertise(member.address);
                       }
                       if (transport && member.id != options.id) {
                         std::vector<env::Address> addresses{member.address};
                         addresses.insert(addresses.end(), member.others.begin(),
                                          member.others.end());
                         add_contact(member.id, addresses);
                         transport->set_addresses(member.id, addresses);
                       }
                     }
                   },
                   [this](NodeId departed) {
                     if (transport && departed != options.id) {
                       transport->retire_peer(departed);
                     }
                   }});
  actor = env.start_actor("loop", [this] { work(); });
  driver->run_on(actor.get());
  if (options.is_witness) {
    driver->become_witness();
    snapshot->become_witness();
    machines = [](GroupId) { return std::make_unique<WitnessMachine>(); };
  }
}

Result<void> Runtime::Parts::begin_groups() {
  std::map<GroupId, wal::RecoveredGroup> held;
  std::map<GroupId, LogPosition> recorded;
  DriverTasks tasks;
  const auto damaged = groups_with_losses();
  if (!damaged) {
    return damaged.error();
  }
  for (const GroupId group : groups) {
    if (damaged.value().contains(group)) {
      auto snapshot = fence_for_losses(group, tasks);
      if (!snapshot) {
        return snapshot.error();
      }
      if (snapshot.value()) {
        recorded[group] = *snapshot.value();
      }
      continue;
    }
    auto recovered = wal->recover(group, kTailBytes);
    if (!recovered) {
      return recovered.error();
    }
    if (recovered.value().snapshot) {
      recorded[group] = recovered.value().snapshot->last;
    }
    held.emplace(group, std::move(recovered.value()));
  }
  QUORATE_RETURN_IF_ERROR(snapshots->sweep(recorded));
  for (auto& [group, recovered] : held) {
    QUORATE_RETURN_IF_ERROR(begin_group(group, std::move(recovered), tasks));
  }
  // Sends all tasks only now, so that no group starts if another one cannot start. If a repair
  // began earlier, it could record that no losses are left before all groups are fenced, and
  // sweep() could delete a snapshot that the repair has just received.
  driver->post_all(tasks);
  reader->put({GroupId{}, VerifySnapshots{}});
  return {};
}

// Returns the groups that have lost entries, or may have lost some, and need copies from other
// members. For the other groups, records in the log that they need no repair.
Result<std::set<GroupId>> Runtime::Parts::groups_with_losses() {
  std::set<GroupId> damaged;
  std::vector<wal::GroupWrite> writes;
  for (const GroupId group : groups) {
    const bool has_unknown_losses = wal->may_have_lost_entries(group);
    const auto named = lost.find(group);
    if (!has_unknown_losses && named == lost.end()) {
      continue;
    }
    const auto outline = wal->outline(group);
    if (!outline) {
      return outline.error();
    }
    const SnapshotMeta snapshot = outline.value().snapshot.value_or(SnapshotMeta{});
    wal::GroupWrite write;
    write.group = group;
    if (has_unknown_losses && outline.value().hard_state.term == Term{}) {
      write.received_snapshot = snapshot;  // a replica without a term has acknowledged nothing
    } else if (!has_unknown_losses) {
      // Entries that the snapshot covers are not needed. The snapshot itself is verified later.
      std::erase_if(named->second, [&](const wal::LostEntry& each) {
        const bool covered = each.position.index <= snapshot.last.index;
        write.compact = covered ? std::max(write.compact, {each.position.index}) : write.compact;
        return covered;
      });
    }
    if (has_unknown_losses ? !write.received_snapshot : !named->second.empty()) {
      damaged.insert(group);
    }
    if (write.received_snapshot || write.compact) {
      writes.push_back(std::move(write));
    }
  }
  const auto settled = record_losses(writes);
  return settled ? Result<std::set<GroupId>>{std::move(damaged)} : settled.error();
}

// Makes the results of groups_with_losses() durable. If the disk is full, writes without
// `received_snapshot` can wait until the next start. A group with `received_snapshot` cannot start
// before its write, because the log still records that it may have lost entries.
Result<void> Runtime::Parts::record_losses(const std::vector<wal::GroupWrite>& writes) {
  auto done = writes.empty() ? Result<void>{} : wal->write(writes);
  if (!done && std::ranges::any_of(
                   writes, [](const wal::GroupWrite& each) { return !!each.received_snapshot; })) {
    return done;
  }
  const bool settled = !unknown_loss.empty() && std::ranges::none_of(groups, [this](GroupId group) {
    return wal->may_have_lost_entries(group);
  });
  done = done && settled ? wal->mark_losses_repaired() : done;
  return !done && done.error().code == ErrorCode::kExhausted ? Result<void>{} : done;
}

// Starts the replica of a group, or fences it if its snapshot is corrupt.
Result<void> Runtime::Parts::begin_group(GroupId group, wal::RecoveredGroup recovered,
                                         DriverTasks& tasks) {
  auto machine_of_it = make_machine(machines, group);
  if (!machine_of_it) {
    return machine_of_it.error();
  }
  auto replica = recover(group, std::move(machine_of_it.value()), std::move(recovered), *snapshots);
  if (!replica) {
    return replica.error();
  }
  if (!replica.value().snapshot_error.empty()) {
    const auto fenced = fence_for_snapshot(group, replica.value().snapshot_error, tasks);
    return fenced ? Result<void>{} : fenced.error();
  }
  // Counts the commands from before the restart. Otherwise, the log of a node that restarts often
  // would never be compacted.
  Applier::OpenMachine& open_machine = replica.value().open_machine;
  open_machine.bytes_since_snapshot = wal->bytes_between(
      group, replica.value().core.snapshot.last.index, open_machine.at.last.index);
  tasks.emplace_back(AddReplica{make_group(group, std::move(replica.value()))});
  return {};
}

// Opens a new instance of the state machine as after a restart: with the state on its disk, or with
// the newest snapshot.
Result<Applier::OpenMachine> Runtime::Parts::reopen_machine(GroupId group) {
  auto recovered = wal->recover(group, 0);
  auto machine_of_it = recovered ? make_machine(machines, group) : recovered.error();
  if (!machine_of_it) {
    return machine_of_it.error();
  }
  auto replica =
      recover(group, std::move(machine_of_it.value()), std::move(recovered.value()), *snapshots);
  if (!replica || !replica.value().snapshot_error.empty()) {
    return replica ? corrupt(replica.value().snapshot_error) : replica.error();
  }
  return std::move(replica.value().open_machine);
}

// Fences a group that has lost entries. Returns where the group's snapshot ends, if it has one.
Runtime::Parts::FenceResult Runtime::Parts::fence_for_losses(GroupId group, DriverTasks& tasks) {
  if (wal->may_have_lost_entries(group)) {
    return fence_for_log(group, unknown_loss, tasks);
  }
  std::vector<wal::LostEntry>& here = lost[group];
  std::ranges::sort(here, {}, [](const wal::LostEntry& each) { return each.position.index; });
  const std::string why = wal::describe(here.front());
  return fence(group, why, [&](const wal::GroupOutline&) { return std::move(here); }, tasks);
}

Runtime::Parts::FenceResult Runtime::Parts::fence_for_snapshot(GroupId group,
                                                               const std::string& why,
                                                               DriverTasks& tasks) {
  const auto missing = [](const wal::GroupOutline& outline) {
    const LogPosition last = outline.snapshot->last;
    return Repairs::RequiredSnapshot{last.index, {}, false, last.term};
  };
  return fence(group, why, missing, tasks);
}

// Fences a group that may have lost entries with unknown positions.
Runtime::Parts::FenceResult Runtime::Parts::fence_for_log(GroupId group, const std::string& why,
                                                          DriverTasks& tasks) {
  const auto missing = [](const wal::GroupOutline& outline) {
    return Repairs::RequiredSnapshot{std::nullopt, outline.hard_state.term, true};
  };
  return fence(group, why, missing, tasks);
}

Runtime::Parts::FenceResult Runtime::Parts::fence(GroupId group, const std::string& why,
                                                  const DescribeLoss& missing, DriverTasks& tasks) {
  auto outline = wal->outline(group);
  if (!outline) {
    return outline.error();
  }
  const auto& snapshot = outline.value().snapshot;
  const auto ends = snapshot ? std::optional{snapshot->last} : std::nullopt;
  const Term term = outline.value().hard_state.term;
  FenceReplica fence{
      group, missing(outline.value()), {term, std::move(outline.value().configurations), {}}};
  if (!names_others(fence, options.id)) {
    if (known.empty() || !may_have_named_others(fence)) {
      return rotten(describe(group) + ": " + why);
    }
    log_note(observer, group,
             "the log names no other member, so all known nodes are asked. If none of them is a "
             "member, restore a backup of the state in a new cluster");
    fence.what = Repairs::RequiredSnapshot{std::nullopt, term, true};
  }
  const auto* wanted = std::get_if<Repairs::RequiredSnapshot>(&fence.what);
  if (wanted != nullptr && wanted->replaces_log) {
    // The repair needs all known nodes: the lost data may contain newer members, and the members in
    // the remaining configurations may have left the group.
    fence.replica.others = known;
  }
  tasks.emplace_back(std::move(fence));
  return ends;
}

// Starts the replica of a group after its repair. Returns false if the disk reader must try again.
bool Runtime::Parts::restart_replica(GroupId group) {
  DriverTasks tasks;
  auto recovered = wal->recover(group, kTailBytes);
  const bool rotten = !recovered && recovered.error().code == ErrorCode::kCorrupt;
  auto begun = recovered ? begin_group(group, std::move(recovered.value()), tasks)
                         : Result<void>{recovered.error()};
  if (!begun && !(rotten && fence_for_log(group, recovered.error().message, tasks))) {
    const std::string why = "cannot start: " + begun.error().message;
    if (begun.error().code != ErrorCode::kCorrupt) {
      log_note(observer, group, why);
      return false;
    }
    report_event(observer, NodeEvent::Kind::kMachineFailed, group, why);
    return true;
  }
  driver->post_all(tasks);
  return true;
}

Result<std::unique_ptr<PeerTransport>> Runtime::Parts::open_tcp_transport() {
  TcpPeerTransport::TcpTransportSettings settings;
  settings.identity = wal->directory().identity();
  settings.listen = options.listen;
  settings.also_listen = options.also_listen;
  settings.layer = options.peer_layer;
  settings.advertised = options.advertised.value_or(options.listen);
  settings.enquired = [this](const Bytes& question) { return answer_discovery(question); };
  settings.note = [this](const std::string& text) { log_note(observer, text); };
  settings.remember = [this](std::string text) {
    reader->put({GroupId{}, SaveKnownPeers{std::move(text)}});
  };
  return TcpPeerTransport::open(env, *actor, std::move(settings), known_peers, *driver);
}

Result<std::string> Runtime::Parts::answer_discovery(const Bytes& question) {
  const auto group = decode_discovery_request(question);
  if (!group) {
    return group.error();
  }
  DiscoveryReport report;
  report.cluster = options.cluster;
  report.sender = options.id;
  report.known_nodes = known_peers.nodes();
  if (group.value() == GroupId{}) {
    return encode(report);
  }
  const Replica* asked = driver->find(group.value());
  if (asked == nullptr || asked->poisoned()) {
    return invalid("n" + std::to_string(options.id.value()) + " does not run " +
                   describe(group.value()) + " now; ask another member");
  }
  const Status standing = asked->raft().status();
  report.configuration_index = standing.at.configuration_index;
  report.committed = standing.at.configuration_index <= standing.at.committed;
  report.configuration = standing.configuration;
  return encode(report);
}

std::shared_ptr<Replica> Runtime::Parts::make_group(GroupId id, RecoveredReplica replica) {
  const auto found = options.group_options.find(id);
  const GroupOptions own = found != options.group_options.end() ? found->second : GroupOptions{};
  Options core = with_group_options(options.core, own);
  core.id = options.id;
  core.may_lead = !options.is_witness;
  core.deleted_log_end = tombstones.find(id).value_or(Tombstone{}).last;
  core.run_id = env.random() | 1U;
  core.seed = env.random();
  auto raft = Raft::create(core, std::move(replica.core), env.now());
  QUORATE_ASSERT(raft.ok(), raft.error().message);
  machine->add_group(id, std::move(replica.open_machine));
  if (own.snapshot_after_bytes) {
    machine->put({id, SetSnapshotInterval{*own.snapshot_after_bytes}});
  }
  return std::make_shared<Replica>(id, std::move(raft.value()), history, observer,
                                   options.is_witness);
}

// Runs one turn. This actor must open the transport itself, so the first turn does that.
void Runtime::Parts::work() {
  if (!std::exchange(has_opened_transport, true)) {
    open_transport();
  }
  if (transport) {
    transport->begin_turn();
  }
  const Instant driver_wants = driver->work();
  const Instant transport_wants = transport ? transport->turn() : kNever;
  actor->alarm(std::min(driver_wants, transport_wants));
}

// Opens the transport. If this fails, the node continues without peers and reports the error.
void Runtime::Parts::open_transport() {
  auto made = options.transport ? options.transport(*actor, *driver) : open_tcp_transport();
  if (options.listening) {
    options.listening(made ? Result<env::Address>{made.value()->address()} : made.error());
  }
  if (!made) {
    return log_note(observer, "cannot connect to other nodes: " + made.error().message);
  }
  transport = std::move(made.value());
  for (const auto& [node, address] : options.contacts) {
    if (node != options.id) {
      transport->set_address(node, address);
    }
  }
}

void Runtime::Parts::add_contact(NodeId node, std::vector<env::Address>& addresses) const {
  const auto contact = options.contacts.find(node);
  if (contact != options.contacts.end() &&
      std::ranges::find(addresses, contact->second) == addresses.end()) {
    addresses.push_back(contact->second);
  }
}

// Passes a request to the driver. If it comes from a callback of the application, both the request
// and its refusal wait for the next turn. Otherwise the stack would grow with each request, and a
// callback that repeats refused requests would never return.
template <class Ask>
void Runtime::Parts::submit(Ask ask) {
  const bool is_from_callback = UserCallbackScope::is_active();
  if (!driver->accept(ask, env.is_on_loop() && !is_from_callback)) {
    CallFunction refusal{[callback = std::move(ask.callback)] { callback(kBusyOutcome, nullptr); }};
    is_from_callback ? driver->post(std::move(refusal)) : refusal.function();
  }
}

bool Runtime::Parts::reserve_group(GroupId group) {
  const std::scoped_lock lock{reserved_groups_mutex};
  return reserved_groups.insert(group).second;
}

void Runtime::Parts::release_group(GroupId group) {
  const std::scoped_lock lock{reserved_groups_mutex};
  reserved_groups.erase(group);
}

void Runtime::Parts::begin(GroupId group, Configuration members, Done done) {
  if (group == GroupId{}) {
    return done(refused(Refusal::kInvalid, "group 0 is invalid; the first group is 1"));
  }
  const std::optional<Tombstone> removed = tombstones.find(group);
  if (removed && !members.voters.empty()) {
    return done(refused(Refusal::kInvalid, describe(group) + " has existed before; use join()"));
  }
  if (!reserve_group(group)) {
    return done(refused(Refusal::kInvalid, describe(group) + " is on this node already"));
  }
  done = [this, group, done = std::move(done)](Outcome outcome) {
    if (outcome.fate == Fate::kRefused) {
      release_group(group);
    }
    done(std::move(outcome));
  };
  auto machine_of_it = make_machine(machines, group);
  auto replica = machine_of_it
                     ? quorate::begin_new_replica(std::move(machine_of_it.value()), members)
                     : Result<RecoveredReplica>{machine_of_it.error()};
  if (!replica) {
    return done(refused(Refusal::kInvalid, replica.error().message));
  }
  const auto held = std::make_shared<RecoveredReplica>(std::move(replica.value()));
  held->core.hard_state = removed.value_or(Tombstone{}).hard_state;
  driver->post(CreateReplica{group, std::move(members),
                             [this, group, held] { return make_group(group, std::move(*held)); },
                             std::move(done),
                             removed ? std::optional{removed->hard_state} : std::nullopt});
}

Result<std::unique_ptr<Runtime>> Runtime::open(env::Env& env, const RuntimeOptions& options,
                                               MachineFactory machines, RuntimeObserver* observer) {
  auto parts = std::make_unique<Parts>(env, options, std::move(machines), observer);
  parts->options.core.id = options.id;
  QUORATE_RETURN_IF_ERROR(parts->options.core.validate());
  for (const auto& [group, own] : options.group_options) {
    if (auto valid = with_group_options(parts->options.core, own).validate(); !valid) {
      return invalid("the options of " + describe(group) + ": " + valid.error().message);
    }
  }
  QUORATE_RETURN_IF_ERROR(can_listen(env, options));
  QUORATE_RETURN_IF_ERROR(parts->open());
  parts->actor->wake();
  parts->log->begin();
  return std::unique_ptr<Runtime>{new Runtime{std::move(parts)}};
}

Result<Runtime::DirectoryOwner> Runtime::owner_of(env::Env& env, const std::string& directory) {
  const auto identity = wal::DataDirectory::read_identity(env.files(), directory);
  return identity ? Result<DirectoryOwner>{DirectoryOwner{identity.value().cluster,
                                                          identity.value().node}}
                  : identity.error();
}

Runtime::Runtime(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Runtime::~Runtime() = default;

void Runtime::create(GroupId group, const Members& members, Done done) {
  Configuration configuration = configuration_of(members);
  if (auto valid = configuration.validate(); !valid) {
    return done(refused(Refusal::kInvalid, valid.error().message));
  }
  if (!configuration.contains(parts_->options.id)) {
    return done(refused(Refusal::kInvalid, "this node is not in the list of members"));
  }
  parts_->begin(group, std::move(configuration), std::move(done));
}

void Runtime::join(GroupId group, Done done) { parts_->begin(group, {}, std::move(done)); }

bool Runtime::was_removed(GroupId group) const {
  return parts_->tombstones.find(group).has_value();
}

void Runtime::remove(GroupId group, bool ends_everywhere, Done done) {
  done = [parts = parts_.get(), group, done = std::move(done)](Outcome outcome) {
    if (outcome.done()) {
      parts->release_group(group);
    }
    done(std::move(outcome));
  };
  parts_->driver->post(
      RemoveGroupTask{group, ends_everywhere, std::move(done), &parts_->tombstones});
}

void Runtime::set_options(GroupId group, const GroupOptions& options, Done done) {
  parts_->driver->post(CallFunction{[&parts = *parts_, group, options, done = std::move(done)] {
    const Outcome outcome =
        parts.driver->set_durations(group, with_group_options(parts.options.core, options));
    if (outcome.done()) {
      parts.machine->put({group, SetSnapshotInterval{options.snapshot_after_bytes.value_or(
                                     parts.options.snapshots.after_bytes)}});
    }
    done(outcome);
  }});
}

void Runtime::set_paused(GroupId group, bool paused, Done done) {
  parts_->driver->post(CallFunction{[&parts = *parts_, group, paused, done = std::move(done)] {
    parts.driver->set_paused(group, paused, done);
  }});
}

Result<wal::ReadEntries> Runtime::read_log(GroupId group, Index first, Index last) {
  return parts_->options.is_witness ? invalid("this node is a witness, and stores no commands")
                                    : parts_->wal->read(group, first, last, kReadLogBytes);
}

// A request with a term condition is neither forwarded nor retried, because no other leader can
// have that term.
void Runtime::propose(GroupId group, Bytes command, RequestRoute route, ResultCallback callback,
                      RequestConditions conditions) {
  const RequestRoute needed = conditions.term != Term{} ? RequestRoute::kThisMember : route;
  const Instant deadline = parts_->deadline(conditions.deadline);
  parts_->submit(ProposeTask{group, std::move(command), needed, std::move(callback), deadline,
                             std::move(conditions)});
}

void Runtime::read(GroupId group, ReadKind kind, RequestRoute route, ResultCallback callback,
                   RequestConditions conditions) {
  const bool is_here = kind == ReadKind::kLocal || conditions.term != Term{};
  const Instant deadline = parts_->deadline(conditions.deadline);
  parts_->submit(ReadTask{group, kind, is_here ? RequestRoute::kThisMember : route,
                          std::move(callback), deadline, std::move(conditions)});
}

void Runtime::change(GroupId group, ReviseConfiguration revise, Done done,
                     const RequestConditions& conditions) {
  parts_->driver->post(ChangeMembershipTask{group, std::move(revise), std::move(done),
                                            parts_->deadline(conditions.deadline),
                                            conditions.term});
}

void Runtime::ask_peer(PeerRequestTask request) {
  request.deadline =
      request.patience > Duration{0} ? parts_->env.now() + request.patience : parts_->deadline();
  parts_->driver->post(std::move(request));
}

void Runtime::handle_kind(std::uint64_t kind, RequestHandler handler) {
  parts_->driver->post(
      CallFunction{[driver = parts_->driver.get(), kind, handler = std::move(handler)] {
        driver->handle_kind(kind, handler);
      }});
}

void Runtime::snapshot(GroupId group, Done done) {
  parts_->driver->post(RequestSnapshotTask{group, std::move(done)});
}

void Runtime::delete_spare_segments() {
  if (const auto deleted = parts_->wal->delete_spares(); !deleted) {
    log_note(parts_->observer, "an unused segment stays on the disk: " + deleted.error().message);
  }
}

void Runtime::transfer(GroupId group, NodeId target, Done done, Term term) {
  parts_->driver->post(TransferLeadershipTask{group, target, std::move(done), term});
}

void Runtime::skip_failed_command(GroupId group, Index index, Done done) {
  parts_->driver->post(SkipCommandTask{group, index, std::move(done), parts_->deadline()});
}

void Runtime::status(GroupId group, std::function<void(Result<Status>)> done) {
  parts_->driver->post(StatusTask{group, std::move(done)});
}

void Runtime::statuses(std::function<void(std::vector<std::pair<GroupId, Status>>)> done) {
  parts_->driver->post(AllStatusesTask{std::move(done)});
}

void Runtime::stop(std::function<void()> done) {
  parts_->driver->post(StopDriver{std::move(done)});
}

const std::vector<GroupId>& Runtime::groups() const { return parts_->groups; }

std::uint64_t Runtime::syncs() const { return parts_->log->syncs(); }

}  // namespace quorate
