#include "lab/sim/server/cluster.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>

#include "base/fingerprint.h"
#include "lab/explorer/step.h"
#include "lab/sim/runtime/disk_faults.h"
#include "lab/sim/runtime/liveness.h"
#include "lab/sim/server/clients.h"
#include "lab/sim/server/draw_limits.h"
#include "lab/sim/server/life_cycle.h"
#include "lab/sim/server/lost_volumes.h"
#include "lab/sim/server/member_replacements.h"
#include "lab/sim/server/operator_client.h"
#include "lab/sim/server/operator_script.h"
#include "lab/sim/server/simulated_server.h"
#include "lab/sim/server/store_faults.h"
#include "server/proto/maintenance.pb.h"
#include "server/store/store_hash.h"

namespace quorate::storesim {
namespace {

using simenv::Machine;

constexpr Duration kReplaced = std::chrono::minutes{2};
constexpr Duration kConvergence = std::chrono::seconds{20};
// After this time, every lease that is not renewed has ended. This includes an election, after
// which the TTL begins again.
constexpr Duration kLeasesEnd = std::chrono::seconds{12};
// The maximum error of the members' clocks.
constexpr std::int64_t kDriftPpm = 200;
// With disk faults, segments are small, so that there are old ones to damage.
constexpr std::uint32_t kSmallSegment = 16U << 10U;

class StoreRun {
 public:
  explicit StoreRun(const StoreSetup& setup)
      : setup_(setup),
        random_(setup.seed * 2 + 1),
        world_(setup.seed),
        environment_(world_, setup.seed * 3 + 1,
                     std::chrono::seconds{3} + 5 * setup.delays.round_trip()),
        clients_(environment_, key_setup(setup), setup.users),
        replacements_(environment_, places_,
                      {[this](const MemberMachine& place) { add_machine(place, /*joins=*/true); },
                       [this](const MemberMachine& place) { will_remove(machine_of(place)); },
                       [this](const MemberMachine& place) { return end(place); }, setup.uses_tls}),
        disks_(world_, damaged()),
        faults_(world_, fault_setup(), cluster()) {
    shared_.trace = setup.trace;
    shared_.trace_format = setup.trace_format;
    faults_.add("leadership transfer", 2,
                [this](simenv::Faults::Fault& fault) { transfer_leadership(fault); });
    life_cycle_.add_faults_to(faults_);
    if (setup.disk_faults) {
      disks_.add_failures_to(faults_);
      disks_.add_log_corruption_to(faults_, segment_bytes());
      faults_.add("restarts during a repair", 2,
                  [this](simenv::Faults::Fault& fault) { interrupt_repair(fault); });
      shared_.disks_can_fail = true;
      stores_.add_faults_to(faults_, /*may_differ=*/false);
    }
    if (setup.self_heals) {
      // A majority survives only one member that loses data.
      volumes_.add_faults_to(faults_, setup.disk_faults ? std::optional{damaged()} : std::nullopt);
      shared_.on_identity = [this](const std::string& machine, NodeId id) {
        std::ranges::find(places_, machine, &MemberMachine::machine)->member = id;
      };
    }
    for (std::uint64_t id = 1; id <= setup.members; ++id) {
      places_.push_back({NodeId{id}, "n" + std::to_string(id)});
    }
    for (const MemberMachine& place : places_) {
      add_machine(place, /*joins=*/false);
    }
  }

  simenv::RunReport evaluate() {
    clients_.begin();
    operator_.begin();
    if (setup_.replaces_members) {
      replacements_.begin();
    }
    if (setup_.faults) {
      faults_.start();
    }
    if (!setup_.faults || !simenv::is_timeout_too_short({}, setup_.delays)) {
      liveness_.start(setup_.length);
    }
    world_.run_for(setup_.length);
    heal();
    replacements_.wind_down();
    if (!world_.run_until([this] { return replacements_.idle(); }, kReplaced)) {
      report_.note(replacements_.leaving().empty()
                       ? "a membership change does not finish after the faults have ended"
                       : replacements_.leaving() + " was removed, but does not stop");
    }
    if (setup_.self_heals && !world_.run_until([this] { return volumes_.idle(); }, kReplaced)) {
      report_.note("a member with an empty disk is not admitted after the faults have ended");
    }
    setup_.delays.set_slow_disks(world_, false);  // also those of the new members
    clients_.wind_down();
    operator_.wind_down();
    check_world();
    if (report_.wrong.empty()) {
      converge("the end of the faults");
    }
    if (report_.wrong.empty() && setup_.faults) {
      lose_leader();
    }
    world_.run_for(kLeasesEnd + 10 * setup_.delays.round_trip());
    clients_.watches().finish();
    // until no client waits for an answer
    world_.run_for(std::chrono::seconds{4} + 5 * setup_.delays.round_trip());
    check();
    administer();
    fill_report();
    shared_.trace = {};  // keeps the shutdown of the machines out of the trace
    return report_;
  }

 private:
  KeyClients::Setup key_setup(const StoreSetup& setup) {
    KeyClients::Setup keys;
    keys.pause = setup.pause;
    keys.padding = setup.seed % 5 == 0 ? 300 : 0;
    keys.large_padding = kLargeValueBytes;
    keys.compacted = [this] { return shared_.ledger.compacted(); };
    if (setup.trace && setup.trace_format == TraceFormat::kJson) {
      keys.trace = std::bind_front(&StoreRun::trace_client, this);
    }
    return keys;
  }

  // Adds the member at the other end of the connection to the record, and traces the record.
  void trace_client(TraceRecord record, const MemberConnection* connection) const {
    for (const MemberMachine& place : places_) {
      SimulatedServer* member = SimulatedEnvironment::member(machine_of(place));
      if (member != nullptr && &member->connection() == connection) {
        record.with("node", place.member.value());
      }
    }
    if (shared_.trace) {
      shared_.trace(record.text());
    }
  }

  [[nodiscard]] std::uint32_t segment_bytes() const {
    // A slow disk needs seconds to begin a new segment.
    if (!setup_.disk_faults || setup_.delays.sync > Duration{0}) {
      return MemberSetup{}.segment_bytes;
    }
    // The log must hold the writes of a round trip, or even a healthy follower refuses commands.
    return setup_.delays.round_trip() > Duration{0} ? 4 * kSmallSegment : kSmallSegment;
  }

  [[nodiscard]] Members members() const {
    Members all;
    for (const MemberMachine& place : places_) {
      all.set({place.member, {place.machine, kPeerPort}, false});
    }
    return all;
  }

  void add_machine(const MemberMachine& place, bool joins) {
    Machine& machine = world_.add(place.machine);
    if (shared_.traces_json()) {
      TraceRecord record{world_.now(), "member", place.machine};
      shared_.trace(record.with("node", place.member.value()).text());
    }
    setup_.delays.apply_to(world_, machine);
    MemberSetup member{place.member, place.machine, joins, members(), setup_.snapshot_after_bytes};
    member.uses_tls = setup_.uses_tls;
    member.self_heals = setup_.self_heals;
    member.checks_keys_at_start = setup_.seed % 4 == 0;
    member.draws_settings = true;
    if (!setup_.disk_faults) {  // otherwise the alarm of two full disks would outlast the faults
      member.quota_bytes = std::nullopt;
    }
    member.segment_bytes = segment_bytes();
    member.request_timeout += 4 * setup_.delays.round_trip();
    machine.run([this, member](env::Env& env) mutable {
      // The operator corrects --initial-cluster if the members change before this one has joined.
      if (member.joins && members().find(member.id) != nullptr) {
        member.members = members();
      }
      return SimulatedServer::start(env, world_, member, shared_);
    });
    // If the dates differed by more than the lifetime of a token, members would refuse new tokens.
    machine.set_wall_clock(world_.machines().front()->wall_clock() +
                           std::chrono::seconds{random_.below(30)});
    machine.drift_clock(static_cast<std::int64_t>(random_.below(2 * kDriftPpm + 1)) - kDriftPpm);
    machine.start();
    environment_.add(machine);
  }
  // Every second member is killed shortly before its removal, so that it must learn of it later.
  void will_remove(Machine& machine) {
    if (shared_.may_be_removed.insert(machine.name()).second && setup_.faults &&
        random_.one_in(2)) {
      machine.kill();
      world_.start_after(random_.between(Duration{0}, Duration{std::chrono::seconds{10}}), machine);
    }
  }
  // A member asks only the members of its own configuration whether it was removed. If all of them
  // have left the cluster too, it cannot find out, and its operator has to stop it.
  bool knows_only_former_members(const MemberMachine& place) {
    const Configuration& known = shared_.configurations[place.machine];
    return known.contains(place.member) &&
           std::ranges::none_of(places_, [&](const MemberMachine& current) {
             return known.contains(current.member);
           });
  }
  bool end(const MemberMachine& place) {
    if (!shared_.have_left.contains(place.machine) && !knows_only_former_members(place)) {
      return false;
    }
    Machine& machine = machine_of(place);
    environment_.remove(machine);
    machine.run([](env::Env&) { return nullptr; });
    machine.kill();
    return true;
  }

  [[nodiscard]] Machine& machine_of(const MemberMachine& place) const {
    return world_.machine(place.machine);
  }

  // ---- Faults

  simenv::Faults::Setup fault_setup() const {
    simenv::Faults::Setup setup;
    setup.seed = setup_.seed;
    if (setup_.replaces_members) {
      // There are fewer faults, because members are replaced only if all have been connected for
      // some seconds.
      setup.max_gap = std::chrono::seconds{12};
    }
    setup.max_gap += 3 * setup_.delays.round_trip();
    setup.longest = std::chrono::seconds{3};
    setup.extension =
        setup_.long_faults ? simenv::fault_extension(recovery_time_, setup_.length) : Duration{0};
    setup.clock_jumps = false;  // a lease can tolerate clocks that drift, but not clocks that jump
    setup.sickness = setup_.sickness;
    setup.only = setup_.only_faults;
    setup.trace = setup_.trace;
    setup.traces_json = setup_.trace_format == TraceFormat::kJson;
    return setup;
  }

  simenv::Faults::Cluster cluster() const {
    return {.machines = [this] { return machines(); }, .leader = [this] { return leader(); }};
  }

  std::vector<Machine*> machines() const {
    std::vector<Machine*> all;
    for (const MemberMachine& place : places_) {
      all.push_back(&machine_of(place));
    }
    return all;
  }

  Machine* leader() const {
    const auto newest = shared_.leaders.rbegin();
    const auto place = std::ranges::find_if(places_, [&](const MemberMachine& each) {
      return newest != shared_.leaders.rend() && each.member == newest->second;
    });
    return place == places_.end() ? nullptr : &machine_of(*place);
  }

  void transfer_leadership(simenv::Faults::Fault& fault) {
    SimulatedServer* member = SimulatedEnvironment::member(*fault.victim);
    fault.happened = member != nullptr;
    if (fault.happened) {
      etcdserverpb::MoveLeaderRequest request;
      request.set_targetid(places_[fault.random.below(places_.size())].member.value());
      environment_.ask(member->connection(), "/etcdserverpb.Maintenance/MoveLeader", request,
                       [this](Fate fate, const rpc::Status&, const std::string&) {
                         report_.counts["leadership transferred"] += fate == Fate::kDone ? 1 : 0;
                       });
    }
  }

  // Returns the index of the only machine whose log and store become corrupt.
  [[nodiscard]] std::size_t damaged() const { return setup_.seed % setup_.members; }

  // Corrupts one of the last entries of a member. While the member repairs it, some of its links
  // fail, so that the others answer at different times, and it crashes again.
  void interrupt_repair(simenv::Faults::Fault& fault) {
    Machine& victim = *world_.machines()[damaged()];
    victim.crash(simenv::Survival::kAny);
    disks_.corrupt_recent_entry(fault.random);
    faults_.cut_some_links(victim, fault.length, fault.random);
    faults_.crash_again(victim, fault.random.between(1, 4), fault.random);
  }

  void heal() {
    faults_.stop();
    disks_.heal();
    shared_.disks_can_fail = false;
    world_.heal();
    life_cycle_.heal();
    setup_.delays.set_slow_disks(world_, false);  // so that every backlog ends in a fixed time
    stores_.heal();
  }

  // ---- Checks

  simenv::LivenessCheck::Cluster liveness_callbacks() {
    const auto write = [this](Machine& machine, const std::function<void()>& succeeded) {
      if (SimulatedServer* member = SimulatedEnvironment::member(machine)) {
        clients_.keys().write_once(member->connection(), [succeeded](bool done) {
          if (done) {
            succeeded();
          }
        });
      }
    };
    const auto request_status = [this](Machine& machine,
                                       const simenv::LivenessCheck::OnStatus& answered) {
      SimulatedServer* member = SimulatedEnvironment::member(machine);
      if (member != nullptr && shared_.stalled_store != &machine) {
        member->backend().raft_status(answered);
      } else {
        answered(invalid("the member is not healthy"));
      }
    };
    return {.machines = [this] { return machines(); },
            .write = write,
            .request_status = request_status,
            .unreliable = setup_.disk_faults ? std::optional{damaged()} : std::nullopt,
            .has_slow_disks = setup_.delays.sync > Duration{0}};
  }

  // Checks that a majority elects a leader and applies a write in time. The limit includes one
  // request deadline, because a client repeats its write only after the answer to the previous one.
  void expect_write(const std::string& event) {
    const Duration bound = simenv::time_to_elect({}, setup_.delays) +
                           MemberSetup{}.request_timeout + 4 * setup_.delays.round_trip();
    if (!world_.run_until([this] { return clients_.keys().has_written_last_value(); }, bound)) {
      report_.note("no write succeeds within " + sim::to_text(bound) + " after " + event);
    }
  }

  // Returns whether all members are voters, and the leader has finished the last membership change.
  // Before that, the members may need the leader for a majority.
  bool membership_is_settled() {
    Machine* const machine = leader();
    SimulatedServer* leads = machine != nullptr ? SimulatedEnvironment::member(*machine) : nullptr;
    const auto settled = std::make_shared<bool>(false);
    if (leads != nullptr) {
      leads->backend().raft_status([settled](const Result<Status>& status) {
        *settled = status && status.value().at.role == Role::kLeader && !status.value().at.joint &&
                   status.value().at.configuration_index <= status.value().at.committed &&
                   status.value().configuration.learners.empty();
      });
      world_.run_for(std::chrono::milliseconds{10});
    }
    return *settled;
  }

  // Kills the leader or cuts its links. The other members must elect a new one. Then checks that a
  // leader hands over when it should.
  void lose_leader() {
    if (places_.size() < 3) {
      return;
    }
    const Instant end = world_.now() + kReplaced;
    while (!membership_is_settled()) {
      if (world_.now() >= end) {
        report_.note("a membership change does not finish after the faults have ended");
        return;
      }
      world_.run_for(std::chrono::milliseconds{100});
    }
    setup_.delays.set_slow_disks(world_, true);
    Machine& lost = *leader();
    faults_.take_out(lost, world_.random().below(4));
    environment_.remove(lost);  // the clients use only the majority
    clients_.keys().write_last_value();
    expect_write("the loss of the leader");
    environment_.add(lost);
    heal();
    converge("the return of the leader");
    if (!report_.wrong.empty() || !shared_.wrong.empty()) {
      return;
    }
    if (world_.random().one_in(2)) {
      life_cycle_.check_rolling_restart();
    } else {
      life_cycle_.check_stalled_leader();
    }
    clients_.keys().write_last_value();
    converge("a handover");
  }

  // Waits until a write has succeeded and all members have the same state.
  void converge(const std::string& event) {
    expect_write(event);
    const auto hashes = std::make_shared<std::vector<std::optional<std::uint64_t>>>();
    const auto agreed = [&] {
      return !hashes->empty() && hashes->front() &&
             std::ranges::all_of(*hashes,
                                 [&](const auto& each) { return each == hashes->front(); });
    };
    const auto attempt = [&] {
      hashes->assign(places_.size(), std::nullopt);
      for (std::size_t i = 0; i < places_.size(); ++i) {
        ask_for_hash(i, hashes);
      }
      world_.run_for(std::chrono::milliseconds{300});
    };
    if (!simenv::repeat_until(world_, kConvergence + 10 * setup_.delays.round_trip(), attempt,
                              agreed)) {
      report_.note("the members do not reach the same state");
    }
  }

  void ask_for_hash(std::size_t i,
                    const std::shared_ptr<std::vector<std::optional<std::uint64_t>>>& hashes) {
    if (SimulatedServer* member = SimulatedEnvironment::member(machine_of(places_[i]))) {
      member->backend().read_store(
          server::Freshness::kImmediate, [hashes, i](const rpc::Status& status, kv::Store* store) {
            const auto snapshot = status.ok() ? store->view() : kv::StoreView{};
            const auto hash = status.ok() && snapshot ? kv::hash_all(snapshot.value())
                                                      : Result<std::uint64_t>{invalid("down")};
            (*hashes)[i] = hash ? std::optional{hash.value()} : std::nullopt;
          });
    }
  }

  void check_world() {
    for (const simenv::Violation& violation : world_.violations()) {
      report_.note(violation.machine + " " + violation.actor + ": " + violation.what);
    }
    report_.note(shared_.wrong);
  }

  void check() {
    check_world();
    if (clients_.locks().wait()) {
      report_.note("a client waits for a lock that is free");
    }
    Verdict verdict = clients_.evaluate(shared_.ledger, {2 * kDriftPpm});
    report_.note(verdict.wrong);
    report_.counts.insert(verdict.counts.begin(), verdict.counts.end());
  }

  // Runs the operator's script, which manages the users itself and expects timely answers.
  void administer() {
    if (!report_.wrong.empty() || !setup_.faults || setup_.users > 0 ||
        setup_.delays.round_trip() > Duration{0}) {
      return;
    }
    const ScriptTarget target{world_, shared_, machines(), !setup_.disk_faults, setup_.uses_tls};
    report_.counts["scripts of the operator"] = run_operator_script(target) ? 1 : 0;
    converge("the script of the operator");
    check_world();
  }

  void fill_report() {
    const KeyClients::Counts& requests = clients_.keys().counts();
    report_.begun = requests.done + requests.unknown;
    report_.done = requests.done;
    report_.simulated = world_.now() - Instant{};
    report_.faults = faults_.events();
    report_.counts.insert(faults_.counts().begin(), faults_.counts().end());
    report_.counts.insert(volumes_.counts().begin(), volumes_.counts().end());
    report_.counts.insert(operator_.counts().begin(), operator_.counts().end());
    report_.counts.insert({{"elections", shared_.elections},
                           {"snapshots installed", shared_.snapshots_installed},
                           {"unfinished deletions removed", shared_.unfinished_deletions},
                           {"members added", replacements_.counts().added},
                           {"learners promoted", replacements_.counts().promoted},
                           {"members removed", replacements_.counts().removed},
                           {"membership changes refused", replacements_.counts().refused}});
    if (setup_.disk_faults) {
      report_.counts["stores rejected"] = shared_.stores_rejected;
    }
    Fingerprint hash;
    hash.add(world_.hash());
    for (const auto& [revision, what] : shared_.ledger.revisions()) {
      hash.add(describe(what.changes));
    }
    report_.hash = hash.value();
  }

  StoreSetup setup_;
  const Duration recovery_time_ = simenv::time_to_recover({}, setup_.delays);
  Random random_;
  Shared shared_;
  simenv::RunReport report_;
  simenv::World world_;
  SimulatedEnvironment environment_;
  Clients clients_;
  OperatorClient operator_{environment_, shared_, 5 * setup_.pause};
  std::vector<MemberMachine> places_;  // the present members and their machines
  MemberReplacements replacements_;
  simenv::DiskFaults disks_;
  LostVolumes volumes_{world_, shared_};
  simenv::Faults faults_;
  LifeCycle life_cycle_{world_, shared_, cluster(), setup_.delays};
  StoreFaults stores_{world_, shared_, damaged(), setup_.delays};
  simenv::LivenessCheck liveness_{world_, recovery_time_, liveness_callbacks(), report_};
};

}  // namespace

simenv::RunReport run_store(const StoreSetup& setup) { return StoreRun{setup}.evaluate(); }

}  // namespace quorate::storesim
