// Random tests: runs one seed after the other, and shrinks the first run that fails.
#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "diagnosis/shrink.h"
#include "env/sim/faults.h"
#include "quorate/testing.h"
#include "testing/divergence.h"
#include "testing/simulation.h"

namespace quorate::testing {
namespace {

// A quarter of the commands follow the previous one at once, and the others within this time.
constexpr Duration kMaxPause = std::chrono::milliseconds{250};
constexpr Duration kUpgradeDowntime = std::chrono::milliseconds{100};
// The end of a run skips to the next timer at most this often, because timers can be periodic.
constexpr int kTimerRounds = 20;
constexpr int kMaxShrinkRuns = 1000;
// A state machine that is not deterministic can need several runs to fail again.
constexpr int kTimelineAttempts = 30;

// The commands of a seed, by their numbers. Generators see the state, so a run with fewer commands
// must not call them again.
using GeneratedCommands = std::map<std::uint64_t, detail::TestedCommand>;

// Everything that determines the runs of one seed.
struct SeedPlan {
  const detail::RandomSetup& setup;
  ClusterOptions options;
  std::size_t length = 0;  // RunOptions::commands
  GeneratedCommands commands = {};
};

// One run. The constructor runs it until it fails or ends.
class RandomRun {
 public:
  // Without `only`, generates the commands, and stores them in the plan.
  RandomRun(SeedPlan& plan, const sim::Selection* only, bool records_timeline)
      : plan_(plan),
        only_(only),
        simulation_(plan.options, plan.setup.machine, records_timeline),
        faults_(simulation_.world(), fault_setup(), fault_targets()) {
    for (const detail::Invariant& invariant : plan.setup.invariants) {
      simulation_.checker().add_invariant(invariant);
    }
    faults_.add("change of voters", 2, [this](auto& fault) { replace_member(fault); });
    faults_.start();
    send_commands();
    if (!has_failed()) {
      finish();
    }
    for (const simenv::Faults::Event& fault : faults_.events()) {
      selection_.faults.push_back(fault.number);
      simulation_.add_step(fault.at, fault.what);
    }
  }

  Simulation& simulation() { return simulation_; }
  bool has_failed() { return simulation_.checker().has_failed(); }
  // Returns the faults and commands that have occurred.
  [[nodiscard]] const sim::Selection& selection() const { return selection_; }
  void add_counts(std::map<std::string, std::size_t>& counts) const {
    simulation_.add_counts(counts);
    for (const auto& [name, count] : faults_.counts()) {
      counts[name] += count;
    }
  }

 private:
  simenv::Faults::Setup fault_setup() {
    return {.seed = plan_.options.seed,
            .longest = std::chrono::milliseconds{1500},
            .only = only_ != nullptr ? std::optional{only_->faults} : std::nullopt,
            .trace = simulation_.trace(),
            .traces_json = true};
  }
  simenv::Faults::Cluster fault_targets() {
    const auto machines = [this] {
      std::vector<simenv::Machine*> all;
      for (const NodeId id : simulation_.voters()) {
        all.push_back(&simulation_.member(id).machine());
      }
      return all;
    };
    return {machines, [this] { return &simulation_.last_leader().machine(); }};
  }

  void replace_member(simenv::Faults::Fault& fault) {
    std::vector<NodeId> voters = simulation_.voters();
    fault.happened = !simulation_.is_changing_voters() &&
                     std::erase(voters, NodeId{fault.victim->index() + 1}) > 0;
    if (fault.happened) {
      voters.push_back(simulation_.start_new_node());
      simulation_.change_voters(std::move(voters));
    }
  }

  // The time and the receiver of a command do not depend on which other commands are sent.
  void send_commands() {
    quorate::Random schedule{~plan_.options.seed};
    for (std::uint64_t number = 1; number <= plan_.length; ++number) {
      const Duration pause = schedule.between(Duration{0}, kMaxPause);
      simulation_.run_for(schedule.one_in(4) ? Duration{0} : pause);
      check_starts();
      if (has_failed()) {
        return;
      }
      upgrade_if_due(number);
      quorate::Random random{schedule.next()};
      if (only_ == nullptr || std::ranges::binary_search(only_->requests, number)) {
        send(number, random);
      }
    }
  }

  void send(std::uint64_t number, quorate::Random& random) {
    std::vector<NodeId> receivers = simulation_.voters();
    std::erase_if(receivers, [this](NodeId id) { return !simulation_.member(id).machine().up(); });
    if (receivers.empty()) {
      return;
    }
    const NodeId receiver = receivers[random.below(receivers.size())];
    if (only_ == nullptr) {
      plan_.commands[number] = generate(random);
    }
    selection_.requests.push_back(number);
    simulation_.send(receiver, plan_.commands.at(number));
  }

  detail::TestedCommand generate(quorate::Random& bits) {
    Random random{[&bits] { return bits.next(); }};
    std::int64_t weights = 0;
    for (const auto& generator : plan_.setup.generators) {
      weights += generator.weight;
    }
    auto chosen = plan_.setup.generators.begin();
    for (std::int64_t drawn = random.between(1, weights); drawn > chosen->weight; ++chosen) {
      drawn -= chosen->weight;
    }
    return chosen->generate(random, simulation_.checker().newest_state());
  }

  // Upgrades the first members at even distances during the first 60 % of the commands. Members
  // that join have the new version.
  void upgrade_if_due(std::uint64_t number) {
    const std::size_t members = plan_.options.members;
    const std::size_t due = std::min(members, number * members * 10 / (plan_.length * 6));
    simenv::World& world = simulation_.world();
    while (simulation_.old() != nullptr && upgraded_ < due) {
      SimulatedMember& member = simulation_.member(NodeId{++upgraded_});
      simulation_.add_step(world.now(), "upgrade of " + node_label(member.id()));
      member.machine().kill();
      member.install(simulation_.tested());
      world.start_after(kUpgradeDowntime, member.machine());
    }
  }

  void check_starts() {
    for (const NodeId id : simulation_.voters()) {
      if (const std::string& error = simulation_.member(id).start_error(); !error.empty()) {
        simulation_.checker().fail("start", error);
      }
    }
  }

  // Ends the faults. Then the cluster must recover, and all members must apply all commands.
  void finish() {
    faults_.stop();
    simulation_.world().heal();
    const bool is_complete = simulation_.run_until([this] {
      return !simulation_.is_changing_voters() &&
             std::ranges::all_of(simulation_.voters(), [this](NodeId id) {
               return simulation_.member(id).machine().up();
             });
    });
    check_starts();
    if (!is_complete || simulation_.find_leader() == kNoNode) {
      simulation_.checker().fail("progress", "The cluster does not recover after the last fault.");
    }
    expire_timers();
    simulation_.catch_up();
    simulation_.check_outcomes();
  }

  // Skips ever longer times, so that the timers expire even if their delays are days.
  void expire_timers() {
    const MachineChecker& checker = simulation_.checker();
    for (int round = 0; round < kTimerRounds && !has_failed(); ++round) {
      const std::optional<Duration> next = simulation_.time_to_next_timer();
      if (!next) {
        return;
      }
      const Index last = checker.last_index();
      simulation_.skip(std::max<Duration>(*next, std::chrono::seconds{1 << round}));
      simulation_.run_until([&] { return checker.last_index() > last; });
    }
  }

  SeedPlan& plan_;
  const sim::Selection* only_;
  sim::Selection selection_;
  std::size_t upgraded_ = 0;
  Simulation simulation_;
  simenv::Faults faults_;
};

// Returns a small part of `all` with which the run still has this kind of failure.
sim::Selection shrink_run(SeedPlan& plan, const sim::Selection& all, const std::string& kind) {
  sim::Selection failing{all.faults, all.requests};
  int runs = 0;
  const auto run = [&](const sim::Selection& selection) -> std::string {
    if (selection != failing) {
      ++runs;
      if (RandomRun{plan, &selection, false}.simulation().checker().failure_kind() != kind) {
        return {};
      }
      failing = selection;
    }
    return "fails";
  };
  run({.faults = {}, .requests = failing.requests});  // most mistakes need no fault
  // With fewer faults, further commands can become unnecessary.
  for (sim::Selection before; before != failing;) {
    before = failing;
    sim::shrink(before, run, {.out_of_time = [&runs] { return runs >= kMaxShrinkRuns; }});
  }
  return failing;
}

// Replaces the failure in the report by that of a shorter run, and prints it.
void shrink_and_print(SeedPlan& plan, const sim::Selection& all, const std::string& kind,
                      Report& report) {
  std::fprintf(stderr, "Seed %s fails (commands: %zu, faults: %zu). Searching for a shorter run.\n",
               std::to_string(report.seed).c_str(), all.requests.size(), all.faults.size());
  const sim::Selection few = shrink_run(plan, all, kind);
  quorate::Random random{report.seed};
  for (int attempt = 1; attempt <= kTimelineAttempts; ++attempt) {
    shuffle_heap(random);
    const bool is_last = attempt == kTimelineAttempts;
    RandomRun run{plan, is_last ? &all : &few, true};
    Simulation& simulation = run.simulation();
    if (run.has_failed()) {
      report.failure = simulation.checker().explain_failure();
      report.steps = simulation.steps();
    } else if (!is_last) {
      continue;
    }
    std::fputs(simulation.publish_failure(report.failure, report.steps).c_str(), stderr);
    return;
  }
}

void check_setup(const detail::RandomSetup& setup, const RunOptions& size) {
  if (setup.generators.empty()) {
    throw std::invalid_argument{"the test has no commands; call generate() before run()"};
  }
  if (std::ranges::any_of(setup.generators, [](const auto& each) { return each.weight < 1; })) {
    throw std::invalid_argument{"generate(): the weight must be at least 1"};
  }
  if (size.seeds == 0 || size.commands == 0) {
    throw std::invalid_argument{"run(): `seeds` and `commands` must be at least 1"};
  }
}

}  // namespace
}  // namespace quorate::testing

quorate::testing::Report quorate::detail::run_random_test(const RandomSetup& setup,
                                                          const testing::RunOptions& size) {
  testing::check_setup(setup, size);
  testing::Report report;
  for (std::uint64_t i = 0; i < size.seeds && report; ++i) {
    testing::SeedPlan plan{setup, setup.options, size.commands};
    plan.options.seed += i;
    auto run = std::make_unique<testing::RandomRun>(plan, nullptr, false);
    run->add_counts(report.counts);
    if (run->has_failed()) {
      report.seed = plan.options.seed;
      report.failure = run->simulation().checker().explain_failure();
      report.steps = run->simulation().steps();
      const std::string kind = run->simulation().checker().failure_kind();
      const sim::Selection all = run->selection();
      run.reset();  // its suspended threads would influence the next run (UserCallbackScope)
      testing::shrink_and_print(plan, all, kind, report);
    }
  }
  return report;
}
