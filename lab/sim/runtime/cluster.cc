#include "lab/sim/runtime/cluster.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <numeric>
#include <optional>
#include <set>
#include <utility>

#include "lab/explorer/step.h"
#include "lab/sim/linearizable.h"
#include "lab/sim/runtime/checked_machines.h"
#include "lab/sim/runtime/cluster_observer.h"
#include "lab/sim/runtime/disk_faults.h"
#include "lab/sim/runtime/group_faults.h"
#include "lab/sim/runtime/history_check.h"
#include "lab/sim/runtime/liveness.h"
#include "lab/sim/runtime/membership_faults.h"
#include "lab/sim/runtime/node_options.h"
#include "lab/sim/runtime/pipelining_clients.h"
#include "lab/sim/runtime/propose.h"
#include "lab/sim/runtime/registers.h"
#include "lab/sim/runtime/replica_statuses.h"
#include "lab/sim/runtime/session_client.h"
#include "lab/sim/runtime/side_groups.h"

namespace quorate::simenv {
namespace {

constexpr GroupId kGroup = kSimulatedGroup;
constexpr Duration kConvergence = std::chrono::seconds{20};
// The time in which a new leader with a backlog must hand over (docs/library/guarantees.md).
constexpr Duration kBacklogHandover = std::chrono::seconds{8};

class Run {
 public:
  explicit Run(const ClusterSetup& setup)
      : setup_(setup),
        random_(setup.seed * 2 + 1),
        observer_(setup_, &world_, report_.counts),
        world_(setup.seed),
        disks_(world_, damaged()),
        faults_(
            world_, fault_setup(),
            {.machines = [this] { return machines_; },
             .leader = [this] { return leader(); },
             .may_crash = [this](const Machine& machine) { return disks_.may_crash(machine); }}),
        clients_(setup.clients) {
    for (std::size_t i = 1; i <= setup.nodes; ++i) {
      const NodeId id{i};
      members_.set({.id = id,
                    .address = {name_of_node(id), kNodePort},
                    .priority = setup.priorities ? static_cast<std::int32_t>(i) : 0,
                    .is_witness = is_witness(i - 1)});
    }
    for (const Location& member : members_.all()) {
      add_machine(member.id);
    }
    add_faults();
    for (std::size_t i = 0; i < setup.clients && setup.sessions; ++i) {
      // One client in four has short sessions, which expire if it sends nothing for a while.
      session_clients_.emplace_back(
          world_, setup.seed * 100 + i, i % 4 == 0 ? 20 : 10'000,
          [this](const std::string& bytes, SessionClient::Answered answered) {
            propose_somewhere(bytes, std::move(answered));
          });
    }
  }

  RunReport evaluate() {
    if (setup_.faults) {
      faults_.start();
    }
    if (!setup_.faults || !is_timeout_too_short(setup_.core, setup_.delays)) {
      liveness_.start(setup_.length);
    }
    if (setup_.side_groups) {
      use_side_groups(
          world_, [this](std::size_t i) { return node(i); }, world_.now() + setup_.length);
    }
    run_clients(setup_.length);
    heal();
    world_.run_for(time_to_drain(setup_.sickness));
    if (!world_.run_until([this] { return are_all_answered(); }, std::chrono::minutes{1})) {
      report_.note("some requests are never answered" + describe_nodes());
    }
    check_violations();
    if (report_.wrong.empty()) {
      converge();
      count("halted node", may_stay_down(damaged()) ? 1 : 0);
    }
    if (report_.wrong.empty() && setup_.typed) {
      expect_expired_timers();
    }
    if (report_.wrong.empty() && setup_.priorities) {
      expect_preferred_leader();
    }
    if (report_.wrong.empty() && setup_.sick_phase) {
      make_members_sick();
    }
    if (report_.wrong.empty() && setup_.faults) {
      lose_leader();
    }
    if (report_.wrong.empty() && setup_.corrupt_all_logs_at_end) {
      world_.run_for(std::chrono::seconds{1});  // until all data is on the disks
      for (Machine* machine : machines_) {
        machine->crash(Survival::kAny);
        DiskFaults::flip_bits(machine->disk(), random_, setup_.segment_bytes, true);
      }
      observer_.trace_fault("corrupt logs of all nodes");
      heal();
      converge();
    }
    if (report_.wrong.empty() && setup_.damage_all_disks_at_end) {
      run_with_damaged_disks();
    }
    check_violations();
    pipelining_.check();
    check_history(history_, is_checked_, report_);
    fill_report();
    setup_.trace = {};  // keeps the shutdown of the machines out of the trace
    return report_;
  }

 private:
  struct Client {
    std::uint64_t turn = 0;
    std::optional<std::size_t> waits_for;  // the index of an operation in history_
  };

  void add_machine(NodeId id) {
    Machine& machine = world_.add(name_of_node(id));
    machines_.push_back(&machine);
    setup_.delays.apply_to(world_, machine);
    machine.disk().behavior().ignores_syncs = setup_.ignores_syncs;
    machine.run([this, id](env::Env& env) -> std::unique_ptr<Program> {
      if (membership_.is_retired(id)) {
        return nullptr;
      }
      RuntimeOptions options = options_of_node(setup_, id);
      options.is_witness = is_witness(id.value() - 1);
      for (const Location& member : members_.all()) {
        options.contacts[member.id] = member.address;
      }
      return start_node(env, options);
    });
    const auto drift = static_cast<std::uint64_t>(setup_.drift_ppm);
    machine.drift_clock(static_cast<std::int64_t>(random_.between(0, 2 * drift)) -
                        setup_.drift_ppm);
    machine.start();
  }

  std::unique_ptr<Program> start_node(env::Env& env, const RuntimeOptions& options) {
    const std::size_t i = options.id.value() - 1;
    if (machine(i).life() > 1) {
      observer_.trace_note(options.id, "restarted");
    }
    const auto make = [this, &env, i](GroupId group) {
      return state_machines_.make(machine(i), env.files(), group);
    };
    auto node = Runtime::open(env, options, make, &observer_);
    refusals_[i] = node ? "" : node.error().message;
    if (!node) {
      observer_.trace_note(options.id, "crashed: refuses to start: " + refusals_[i]);
      if (refusals_[i].contains("temporary read error")) {
        world_.start_after(std::chrono::seconds{1}, machine(i));  // as the error message advises
      }
      return nullptr;
    }
    const std::vector<GroupId>& groups = node.value()->groups();
    if (std::ranges::any_of(groups, [this](GroupId each) { return groups_.has_ended(each); })) {
      report_.note("a removed group exists again after a restart");
    }
    if (!std::ranges::contains(groups, kGroup) && node.value()->was_removed(kGroup)) {
      node.value()->join(kGroup, [](const Outcome&) {});
    } else if (!std::ranges::contains(groups, kGroup)) {
      node.value()->create(kGroup, members_, [](const Outcome&) {});
    }
    if (setup_.side_groups) {
      create_side_groups(*node.value(), options.id, members_);
    }
    return std::make_unique<NodeProgram>(options.id, std::move(node.value()), observer_);
  }

  // Implements PipeliningClients::Propose. A few commands are for this member alone.
  bool propose_pipelined(std::size_t i, const Bytes& command, RequestConditions conditions,
                         const Done& done) {
    if (node(i) != nullptr) {
      const RequestRoute route = random_.one_in(10) ? RequestRoute::kThisMember : route_;
      propose_to(setup_, *node(i), command, route, done, std::move(conditions));
    }
    return node(i) != nullptr;
  }

  [[nodiscard]] bool is_witness(std::size_t i) const { return setup_.witness && i == damaged(); }
  [[nodiscard]] bool damages_data() const { return setup_.corrupt_one_log || setup_.disk_faults; }
  // Returns the index of the node with the damaged disk.
  [[nodiscard]] std::size_t damaged() const { return setup_.seed % setup_.nodes; }
  Machine& machine(std::size_t i) { return *world_.machines()[i]; }
  Machine* leader() {
    const NodeId leader = observer_.leader();
    return leader == kNoNode ? nullptr : &machine(leader.value() - 1);
  }
  Runtime* node(std::size_t i) {
    auto* program = dynamic_cast<NodeProgram*>(machine(i).program());
    return program != nullptr ? &program->node() : nullptr;
  }
  void count(const std::string& name, std::size_t more) { report_.counts[name] += more; }

  // ---- Clients

  // Each request has its own time and random generator. So a run can be repeated without some
  // requests, while the others stay the same.
  void run_clients(Duration length) {
    requests_end_ = world_.now() + length;
    for (std::size_t client = 0; client < clients_.size(); ++client) {
      schedule_request(client);
    }
    if (setup_.pipelining) {
      pipelining_.start(requests_end_);
    }
    world_.run_until(requests_end_);
  }

  void schedule_request(std::size_t client) {
    const std::uint64_t number = ++clients_[client].turn * setup_.clients + client;
    Random random{setup_.seed * 0x9e3779b97f4a7c15U + number};
    const Duration pause = random.between(Duration{1}, 2 * setup_.pause);
    world_.after(pause, [this, client, number, random] {
      if (world_.now() >= requests_end_) {
        return;
      }
      const bool left_out =
          setup_.only_requests && !std::ranges::contains(*setup_.only_requests, number);
      if (!clients_[client].waits_for && !left_out) {
        ask(client, number, random);
      }
      schedule_request(client);
    });
  }

  void ask(std::size_t client, std::uint64_t number, Random random) {
    const NodeId asked{random.below(setup_.nodes) + 1};
    Runtime* node = this->node(asked.value() - 1);
    if (node == nullptr) {
      return;
    }
    ++report_.begun;
    ++waiting_;
    report_.requests.push_back(number);
    const std::size_t place = history_.size();
    clients_[client].waits_for = place;
    sim::Operation operation;
    operation.client = client;
    operation.act = static_cast<sim::Act>(random.below(4));
    operation.key = "k" + std::to_string(random.below(setup_.keys));
    operation.argument = std::to_string(number) + ";";
    if (operation.act == sim::Act::kPut) {
      operation.argument.append(setup_.padding, '.');
    }
    if (!setup_.sessions && random.one_in(20)) {
      operation.argument.insert(0, Registers::kRejected);
    }
    operation.call = world_.now();
    history_.push_back(operation);
    is_checked_.push_back(true);
    observer_.trace_call(asked, operation);
    if (setup_.sessions && operation.act != sim::Act::kGet) {
      send_in_session(client, place, operation);
      return;
    }
    world_.after(timeout_,
                 [this, client, place] { answered(client, place, OutcomeStatus::kUnknown, {}); });
    open_requests_[place] = {asked.value() - 1, machine(asked.value() - 1).life()};
    send(*node, client, place, operation);
  }

  void send(Runtime& node, std::size_t client, std::size_t place, const sim::Operation& operation) {
    if (operation.act == sim::Act::kGet) {
      const ReadKind kind = setup_.reads_are_local    ? ReadKind::kLocal
                            : setup_.core.lease_reads ? ReadKind::kLease
                                                      : ReadKind::kLinearizable;
      node.read(kGroup, kind, route_,
                [this, client, place, key = operation.key](const Outcome& outcome,
                                                           StateMachine* machine) {
                  const auto* registers = dynamic_cast<Readable*>(machine);
                  open_requests_.erase(place);
                  answered(client, place, outcome.status,
                           registers != nullptr ? registers->get(key) : std::string{});
                });
      return;
    }
    propose_to(setup_, node, Registers::command(operation.act, operation.key, operation.argument),
               route_, [this, client, place](const Outcome& outcome) {
                 // A rejected command has a position in the log, but no effect.
                 const bool rejected =
                     outcome.status == OutcomeStatus::kRefused && outcome.position != LogPosition{};
                 count("rejected command", rejected ? 1 : 0);
                 open_requests_.erase(place);
                 answered(client, place, outcome.status, outcome.result);
               });
  }

  void send_in_session(std::size_t client, std::size_t place, const sim::Operation& operation) {
    const Bytes command = Registers::command(operation.act, operation.key, operation.argument);
    session_clients_[client].run(
        std::string{command.text()}, [this, client, place](std::optional<std::string> result) {
          const auto status = result ? OutcomeStatus::kDone : OutcomeStatus::kUnknown;
          answered(client, place, status, std::move(result).value_or(std::string{}));
        });
  }

  void propose_somewhere(const std::string& bytes, SessionClient::Answered answered) {
    if (Runtime* node = this->node(random_.below(setup_.nodes))) {
      node->propose(kGroup, bytes, route_,
                    [answered = std::move(answered)](const Outcome& outcome) {
                      if (outcome.status == OutcomeStatus::kDone) {
                        answered(outcome.result);
                      }
                    });
    }
  }

  // Records an answer. Ignores it if the client has already given up.
  void answered(std::size_t client, std::size_t place, OutcomeStatus status, std::string result) {
    if (clients_[client].waits_for != place) {
      return;
    }
    clients_[client].waits_for.reset();
    --waiting_;
    sim::Operation& operation = history_[place];
    switch (status) {
      case OutcomeStatus::kDone:
        if (operation.act != sim::Act::kGet &&
            operation.argument.starts_with(Registers::kRejected)) {
          report_.note("a rejected command was reported as done");
        }
        ++report_.done;
        operation.back = world_.now();
        operation.result = std::move(result);
        break;
      case OutcomeStatus::kRefused:
        count("refused request", 1);
        --report_.begun;
        is_checked_[place] = false;  // the operation had no effect
        break;
      case OutcomeStatus::kUnknown:
        count("unknown outcome", 1);
        is_checked_[place] = operation.act != sim::Act::kGet;
        break;
    }
    observer_.trace_return(operation, status);
  }

  // ---- Faults

  Faults::Setup fault_setup() {
    return {.seed = setup_.seed,
            .max_gap = Faults::Setup{}.max_gap + 3 * setup_.delays.round_trip(),
            .extension =
                setup_.long_faults ? fault_extension(recovery_time_, setup_.length) : Duration{0},
            .clock_jumps = !setup_.core.lease_reads,  // lease reads are not safe if clocks jump
            .sickness = setup_.sickness,
            .only = setup_.only_faults,
            .trace = setup_.trace,
            .traces_json = setup_.trace_format == TraceFormat::kJson};
  }

  void add_faults() {
    const bool may_lack_data = damages_data() || setup_.witness;
    membership_.add_to(faults_, setup_, may_lack_data ? NodeId{damaged() + 1} : kNoNode);
    faults_.add("leadership transfer", 1, [this](Faults::Fault& fault) {
      transfer_to(NodeId{fault.random.below(setup_.nodes) + 1});
      pipelining_.send_at_all_nodes();
    });
    state_machines_.add_to(faults_, world_);
    if (setup_.corrupt_one_log) {
      if (!setup_.two_voters) {  // only a leader can repair some of this damage
        disks_.add_log_corruption_to(faults_, setup_.segment_bytes);
      }
      disks_.add_recent_corruption_to(faults_, [this] { transfer_to(NodeId{damaged() + 1}); });
    }
    if (setup_.disk_faults) {
      disks_.add_failures_to(faults_);
      disks_.add_lost_data_to(faults_);
    }
    if (setup_.group_faults) {
      groups_.add_to(faults_, /*with_rejoins=*/!setup_.durable_machine);
    }
  }

  void transfer_to(NodeId target) {
    for_each_node(
        [target](Runtime& node) { node.transfer(kGroup, target, [](const Outcome&) {}); });
  }

  // Passes a request to all running nodes. Only the leader accepts it.
  void for_each_node(const std::function<void(Runtime&)>& ask) {
    for (std::size_t i = 0; i < setup_.nodes; ++i) {
      if (Runtime* one = node(i)) {
        ask(*one);
      }
    }
  }

  void heal() {
    faults_.stop();
    state_machines_.heal(world_);
    disks_.heal();
    groups_.stop();
    membership_.stop();
    world_.heal();
    setup_.delays.set_slow_disks(world_, false);  // so that every backlog ends in a fixed time
  }

  // Damages more data than the nodes can repair. Later results must not contradict earlier ones.
  void run_with_damaged_disks() {
    world_.run_for(std::chrono::seconds{1});  // until all data is on the disks
    for (Machine* machine : machines_) {
      machine->crash(Survival::kAny);
    }
    disks_.damage_all(random_);
    observer_.trace_fault("damaged disks of all nodes");
    heal();
    run_clients(std::chrono::seconds{5});
    world_.run_for(2 * timeout_);
    for (std::size_t i = 0; i < setup_.nodes; ++i) {
      count("halted node", statuses_.of(i) || membership_.is_retired(NodeId{i + 1}) ? 0 : 1);
    }
  }

  // ---- Checks

  // A node must answer each request, even if the client has given up, unless the node crashes.
  bool are_all_answered() {
    std::erase_if(open_requests_, [this](const auto& request) {
      const auto [i, life] = request.second;
      return !machine(i).up() || machine(i).life() != life;
    });
    return waiting_ == 0 && open_requests_.empty() && pipelining_.are_all_answered();
  }

  // Returns a command with a new value, for a key that the clients do not use.
  [[nodiscard]] Bytes last_write(std::size_t padding = 0) const {
    return Registers::command(sim::Act::kPut, "last",
                              std::to_string(micros(world_.now())) + std::string(padding, '.'));
  }
  struct LastWrite {
    bool done = false;            // a command has been applied
    std::set<Runtime*> proposed;  // nodes that have not answered yet
    std::size_t elections = 0;    // the number of elections before these proposals
  };
  // Proposes a command at all nodes. Only the leader accepts it. Leaves out the nodes that have not
  // answered the previous command, because a long queue would delay all later commands.
  void propose_last_write(const std::shared_ptr<LastWrite>& write) {
    // Without Options::empty_entry, a new leader needs a new command to commit the previous one.
    if (std::exchange(write->elections, report_.counts["election"]) != report_.counts["election"]) {
      write->proposed.clear();
    }
    for_each_node([&](Runtime& node) {
      if (!write->proposed.insert(&node).second) {
        return;
      }
      propose_to(setup_, node, last_write(), RequestRoute::kThisMember,
                 [write, &node](const Outcome& outcome) {
                   write->proposed.erase(&node);
                   write->done |= outcome.status == OutcomeStatus::kDone;
                 });
    });
  }

  LivenessCheck::Cluster liveness_callbacks() {
    const auto write = [this](Machine& machine, const std::function<void()>& succeeded) {
      if (state_machines_.does_any_hang()) {  // it may be elected, and then needs seconds to notice
        succeeded();
        return;
      }
      propose_to(setup_, *node(machine.index()), last_write(), RequestRoute::kThisMember,
                 [succeeded](const Outcome& outcome) {
                   if (outcome.done()) {
                     succeeded();
                   }
                 });
    };
    const auto request_status = [this](Machine& machine, const LivenessCheck::OnStatus& answered) {
      node(machine.index())->status(kGroup, answered);
    };
    return {[this] { return machines_; },
            write,
            request_status,
            damages_data() ? std::optional{damaged()} : std::nullopt,
            setup_.witness ? std::optional{damaged()} : std::nullopt,
            [this](Term term) { return observer_.leader_of(term); },
            setup_.delays.sync > Duration{0}};
  }

  // Checks that a majority elects a leader and applies a write in time.
  void expect_write(const std::string& event, Duration extra = {}) {
    const Duration bound = time_to_elect(setup_.core, setup_.delays) + extra;
    const auto write = std::make_shared<LastWrite>();
    const auto attempt = [&] {
      propose_last_write(write);
      world_.run_for(std::chrono::milliseconds{50});
    };
    if (!repeat_until(world_, bound, attempt, [&] { return write->done; })) {
      report_.note("no write succeeds within " + sim::to_text(bound) + " after " + event + ":" +
                   describe_nodes());
    }
  }

  // Checks that all nodes reach the same state.
  void converge() {
    expect_write("the end of the faults");
    if (!wait_for_same_state() && !(restart_stopped_replicas() && wait_for_same_state())) {
      report_.note("the nodes do not reach the same state:" + describe_nodes());
    }
  }

  // A replica stops if it needs a destroyed part of its log, or cannot restore a snapshot that it
  // has received from the damaged node. Its error message tells the operator to restart the node.
  // Returns whether a node was restarted.
  bool restart_stopped_replicas() {
    world_.run_for(std::chrono::seconds{15});  // a replica retries a failed read for this long
    bool restarted = false;
    for (std::size_t i = 0; i < setup_.nodes; ++i) {
      const std::optional<Status> status = statuses_.of(i);
      const bool lost_entries = i == damaged() && damages_data();
      if (status && status->at.stopped &&
          (lost_entries || (setup_.disk_faults && status->at.restoring))) {
        machine(i).kill();
        restarted = true;
      }
    }
    heal();
    return restarted;
  }

  bool wait_for_same_state() {
    const auto write = std::make_shared<LastWrite>();
    const auto hashes = std::make_shared<std::vector<std::uint64_t>>(setup_.nodes);
    std::iota(hashes->begin(), hashes->end(), 1);  // they differ until the nodes have answered
    const auto must_agree = [this](std::size_t i) {
      return !may_stay_down(i) && !is_witness(i) && !membership_.is_retired(NodeId{i + 1});
    };
    const auto agreed = [&] {
      std::set<std::uint64_t> different;
      for (std::size_t i = 0; i < setup_.nodes; ++i) {
        if (must_agree(i)) {
          different.insert((*hashes)[i]);
        }
      }
      return different.size() == 1;
    };
    const auto attempt = [&] {
      membership_.add_removed_nodes();
      // A new leader commits entries of earlier terms only together with one of its own. So this
      // function proposes until one write succeeds after each election. With continuous writes,
      // slow nodes would always lag.
      write->done &= write->elections == report_.counts["election"];
      if (!write->done) {
        propose_last_write(write);
      }
      for (std::size_t i = 0; i < setup_.nodes; ++i) {
        (*hashes)[i] = i + 1;
        if (Runtime* one = node(i)) {
          one->read(kGroup, ReadKind::kLocal, RequestRoute::kThisMember,
                    [hashes, i](const Outcome&, StateMachine* machine) {
                      (*hashes)[i] = machine != nullptr ? machine->hash() : i + 1;
                    });
        }
      }
      world_.run_for(std::chrono::milliseconds{200});
    };
    return repeat_until(world_, kConvergence + 10 * setup_.delays.round_trip(), attempt, agreed);
  }

  // Waits until the leader has finished the last membership change, and returns the leader's
  // status. Before that, the other nodes may need the leader for a majority.
  std::optional<Status> wait_for_membership() {
    const auto write = std::make_shared<LastWrite>();
    const Instant end = world_.now() + kConvergence + 10 * setup_.delays.round_trip();
    while (world_.now() < end) {
      propose_last_write(write);  // as in converge()
      auto found = leader() != nullptr ? statuses_.of(leader()->index()) : std::nullopt;
      if (!found) {
        world_.run_for(std::chrono::milliseconds{10});
      } else if (found->at.role == Role::kLeader && !found->at.joint &&
                 found->at.configuration_index <= found->at.committed) {
        return found;
      }
    }
    return std::nullopt;
  }

  // Checks that the leader lets all timers expire, although no client writes any more.
  void expect_expired_timers() {
    const auto expired = std::make_shared<bool>(false);
    const Instant end = world_.now() + kConvergence + 10 * setup_.delays.round_trip();
    while (!*expired && world_.now() < end) {
      for_each_node([&](Runtime& node) {
        node.read(
            kGroup, ReadKind::kLocal, route_, [expired](const Outcome&, StateMachine* machine) {
              const auto* registers = dynamic_cast<Readable*>(machine);
              *expired |=
                  registers != nullptr && registers->get(MemoryRegisters::kRunningTimers) == "0";
            });
      });
      world_.run_for(std::chrono::milliseconds{200});
    }
    if (!*expired) {
      report_.note("some timers never expire:" + describe_nodes());
    }
  }

  void expect_preferred_leader() {
    const std::optional<Status> status = wait_for_membership();
    const auto leads = [&] { return observer_.leader() == status->configuration.voters.back(); };
    // The pause between transfers doubles while the faults undo them.
    if (status && !world_.run_until(leads, std::chrono::minutes{2} + setup_.length)) {
      report_.note("the voter with the highest priority does not become the leader:" +
                   describe_nodes());
    } else if (status && status->configuration.voters.size() > 1) {
      expect_one_handover(status->configuration.voters.back());
    }
  }

  // Lets the state machine of the preferred leader hang. It must hand over, and never lead again.
  void expect_one_handover(NodeId preferred) {
    state_machines_.set_hanging(preferred.value() - 1, true);
    const auto write = std::make_shared<LastWrite>();
    propose_last_write(write);
    const auto has_left = [&] { return observer_.leader() != preferred; };
    if (!world_.run_until(has_left, std::chrono::minutes{1})) {
      report_.note("a leader whose state machine hangs does not hand over:" + describe_nodes());
    } else if (world_.run_until(std::not_fn(has_left), kConvergence) &&
               !is_timeout_too_short(setup_.core, setup_.delays)) {
      report_.note("a member whose state machine hangs leads again:" + describe_nodes());
    }
    state_machines_.set_hanging(preferred.value() - 1, false);
    world_.run_for(std::chrono::seconds{1});
  }

  void make_members_sick() {
    const std::optional<Status> status = wait_for_membership();
    const auto write = [this](Machine& machine, std::size_t bytes, const Done& done) {
      propose_to(setup_, *node(machine.index()), last_write(bytes), RequestRoute::kThroughLeader,
                 done);
    };
    const auto has_only_copy = [this] {
      return setup_.witness && setup_.nodes == 3 && statuses_.is_ahead_of_another(damaged());
    };
    if (status && status->configuration.voters.size() == setup_.nodes) {
      Machine* witness = setup_.witness ? &machine(damaged()) : nullptr;
      SickMembers{
          world_, {machines_, witness, [this] { return leader(); }, write, has_only_copy}, report_}
          .check(*setup_.sick_phase);
      converge();
    }
  }

  // Gives a follower a backlog of a minute. It stays slow until heal().
  void build_backlog(NodeId follower) {
    count("lagging follower", 1);
    observer_.trace_fault("lagging follower");
    state_machines_.set_command_delay(follower.value() - 1, std::chrono::milliseconds{250});
    for (int i = 0; i < 240; ++i) {
      propose_last_write(std::make_shared<LastWrite>());
      world_.run_for(std::chrono::milliseconds{10});
    }
  }

  // Kills the leader or cuts its links, unless the group needs it for a majority. The other nodes
  // must elect a new one. If the majority can spare another voter, usually takes it out, too.
  void lose_leader() {
    setup_.delays.set_slow_disks(world_, true);
    if (setup_.lagging_follower && leader() != nullptr) {
      build_backlog(NodeId{(leader()->index() + 1) % setup_.nodes + 1});
    }
    const std::optional<Status> status = wait_for_membership();
    if (!status) {
      report_.note("a membership change does not finish after the faults have ended:" +
                   describe_nodes());
      return;
    }
    const NodeId leader = status->at.id;
    const std::vector<NodeId>& voters = status->configuration.voters;
    const auto others = std::ranges::count_if(
        voters, [&](NodeId id) { return id != leader && statuses_.of(id.value() - 1); });
    if (2 * static_cast<std::size_t>(others) <= voters.size() ||
        (setup_.witness && statuses_.voter_may_lag(leader, NodeId{damaged() + 1}))) {
      heal();
      return;
    }
    faults_.take_out(machine(leader.value() - 1), random_.below(4));
    const NodeId second = voters[random_.below(voters.size())];
    if (second != leader && !setup_.witness &&
        2 * static_cast<std::size_t>(others - 1) > voters.size()) {
      faults_.take_out(machine(second.value() - 1), random_.below(4));
    }
    expect_write("the loss of the leader",
                 setup_.lagging_follower ? kBacklogHandover : Duration{0});
    heal();
    if (report_.wrong.empty()) {
      converge();
    }
  }

  // Returns whether the node may stay down. This is permitted only for the node with the damaged
  // disk. It refuses to start if it has lost entries that no other node can identify. In runs that
  // only flip bits, it may stay down only if both copies of its hard state are corrupt.
  bool may_stay_down(std::size_t i) {
    const bool lost_both_copies = setup_.corrupt_one_log && refusals_[i].contains("both copies");
    return (setup_.disk_faults || lost_both_copies) && i == damaged() && machine(i).down() &&
           !refusals_[i].empty();
  }

  std::string describe_nodes() {
    std::string text;
    for (std::size_t i = 0; i < setup_.nodes; ++i) {
      text += "\n  " + machine(i).name() + (machine(i).up() ? " up " : " down ") + refusals_[i];
      if (Runtime* one = node(i)) {
        one->status(kGroup, [&text](const Result<Status>& status) {
          text += status ? describe(status.value()) : status.error().message;
        });
        world_.run_for(std::chrono::milliseconds{10});
      }
    }
    return text;
  }

  void check_violations() {
    for (const Violation& violation : world_.violations()) {
      report_.note(violation.machine + " " + violation.actor + ": " + violation.what);
    }
    if (!observer_.first_bug().empty()) {
      report_.note(observer_.first_bug());
    }
  }

  void fill_report() {
    report_.hash = world_.hash();
    report_.simulated = world_.now() - Instant{};
    report_.counts.insert(faults_.counts().begin(), faults_.counts().end());
    report_.faults = faults_.events();
    for (const SessionClient& client : session_clients_) {
      count("command repeated in a session", client.counts().again);
      count("session that ended during a command", client.counts().ended);
    }
  }

  ClusterSetup setup_;
  const RequestRoute route_ =
      setup_.through_leader ? RequestRoute::kThroughLeader : RequestRoute::kThisMember;
  // After this time, a client gives up. The outcome of its request is then unknown.
  const Duration timeout_ = std::chrono::seconds{3} + 5 * setup_.delays.round_trip();
  const Duration recovery_time_ = time_to_recover(setup_.core, setup_.delays);
  RunReport report_;
  Random random_;
  Members members_;
  ClusterObserver observer_;
  std::map<std::size_t, std::string> refusals_;  // by node: why it has refused to start
  CheckedMachines state_machines_{setup_, observer_, report_,
                                  [this](auto batch) { pipelining_.on_apply(batch); }};
  std::vector<sim::Operation> history_;
  std::vector<bool> is_checked_;  // by operation; false: it had no effect, so it is not checked
  Instant requests_end_;
  std::size_t waiting_ = 0;
  // The unanswered requests. The key is an index in history_. The value is the index of the
  // machine, and its life() when the request was sent.
  std::map<std::size_t, std::pair<std::size_t, std::uint64_t>> open_requests_;
  std::vector<Machine*> machines_;
  // Precedes the world, whose nodes apply commands until they are destroyed.
  PipeliningClients pipelining_{&world_, setup_.seed * 3 + 1,
                                std::bind_front(&Run::propose_pipelined, this), report_};
  World world_;
  ReplicaStatuses statuses_{world_, [this](std::size_t i) { return node(i); }};
  DiskFaults disks_;
  GroupFaults groups_{world_, members_, state_machines_, report_,
                      [this](std::size_t i) { return node(i); }};
  MembershipFaults membership_{world_, members_, report_,
                               [this](const auto& ask) { for_each_node(ask); }};
  Faults faults_;
  LivenessCheck liveness_{world_, recovery_time_, liveness_callbacks(), report_};
  std::vector<Client> clients_;
  std::vector<SessionClient> session_clients_;  // one for each client; empty without sessions
};

}  // namespace

RunReport run_cluster(const ClusterSetup& setup) { return Run{setup}.evaluate(); }

}  // namespace quorate::simenv
