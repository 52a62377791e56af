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
// Skips between commands end at most this far from a timer. Closer timers expire without help.
constexpr Duration kTimerDistance = std::chrono::seconds{1};
// A timer with a longer delay stands for "never", and only the end of a run skips to it.
constexpr Duration kMaxSkip = std::chrono::years{1};
// A skip follows only a pause of this length, so that earlier commands usually have their time.
constexpr Duration kPauseBeforeSkip = std::chrono::milliseconds{50};
// The end of a run skips to the next timer at most this often, because timers can be periodic.
constexpr int kTimerRounds = 20;
constexpr std::uint64_t kMaxRepeatedRange = 16;
constexpr int kMaxShrinkRuns = 1000;
// A state machine that is not deterministic can need several runs to fail again.
constexpr int kTimelineAttempts = 30;

// The commands of a seed, by their numbers. Generators see the state, so a run with fewer commands
// must not call them again.
using GeneratedCommands = std::map<std::uint64_t, detail::TestedCommand>;

// A Selection numbers the commands and the skips before them together.
constexpr std::uint64_t command_step(std::uint64_t number) { return 2 * number; }
constexpr std::uint64_t skip_step(std::uint64_t number) { return 2 * number - 1; }
constexpr bool is_command_step(std::uint64_t step) { return step % 2 == 0; }

std::string in_milliseconds(Duration time) {
  return detail::print_duration(std::chrono::round<std::chrono::milliseconds>(time));
}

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
        faults_(simulation_.add_faults(fault_setup(), fault_targets())) {
    for (const detail::Invariant& invariant : plan.setup.invariants) {
      simulation_.checker().add_invariant(invariant);
    }
    for (const detail::ResultCheck& check : plan.setup.checks) {
      simulation_.checker().add_check(check);
    }
    faults_.add("change of voters", 2, [this](auto& fault) { replace_member(fault); });
    faults_.start();
    send_commands();
    if (!has_failed()) {
      finish();
    }
    for (const simenv::Faults::Event& fault : faults_.events()) {
      selection_.faults.push_back(fault.number);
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

  // The time and the receiver of a command do not depend on which other steps are taken.
  void send_commands() {
    quorate::Random schedule{~plan_.options.seed};
    // Skips cut short what happens while a timer is pending, so half of the seeds have none.
    quorate::Random skips{plan_.options.seed};
    const std::uint64_t skip_percent = skips.one_in(2) ? 0 : 10 * skips.between(1, 2);
    for (std::uint64_t number = 1; number <= plan_.length; ++number) {
      const Duration drawn = schedule.between(Duration{0}, kMaxPause);
      const Duration pause = schedule.one_in(4) ? Duration{0} : drawn;
      simulation_.run_for(pause);
      check_starts();
      if (has_failed()) {
        return;
      }
      upgrade_if_due(number);
      quorate::Random skip{skips.next()};
      if (skip.below(100) < skip_percent && pause >= kPauseBeforeSkip &&
          is_selected(skip_step(number))) {
        skip_to_timer(number, skip);
      }
      quorate::Random random{schedule.next()};
      if (is_selected(command_step(number))) {
        send(number, random);
      }
    }
  }

  [[nodiscard]] bool is_selected(std::uint64_t step) const {
    return only_ == nullptr || std::ranges::binary_search(only_->requests, step);
  }

  // Skips to just before or just after a timer. This is usually the next one. Sometimes it is any
  // timer, because a periodic timer would otherwise hide all later ones.
  void skip_to_timer(std::uint64_t number, quorate::Random& random) {
    std::vector<detail::PendingTimer> timers = simulation_.checker().newest_timers();
    if (timers.empty()) {
      return;
    }
    const Timestamp now = timers.front().due - simulation_.time_to_next_timer().value();
    std::erase_if(timers, [now](const detail::PendingTimer& timer) {
      return timer.due - now <= kTimerDistance || timer.due - now > kMaxSkip;
    });
    if (timers.empty()) {
      return;
    }
    const bool is_before = random.one_in(2);
    const Duration distance = random.between(std::chrono::milliseconds{1}, kTimerDistance);
    const detail::PendingTimer& timer = timers[random.one_in(4) ? random.below(timers.size()) : 0];
    selection_.requests.push_back(skip_step(number));
    skip(timer.due - now + (is_before ? -distance : distance),
         ", to " + in_milliseconds(distance) + (is_before ? " before" : " after") + " the timer " +
             name_command(simulation_.tested(), timer.command));
  }

  void skip(Duration time, const std::string& target) {
    simulation_.add_step(
        simulation_.world().now(),
        "the clocks skip " +
            detail::print_duration(std::chrono::round<std::chrono::seconds>(time)) + target);
    simulation_.skip(time);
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
    selection_.requests.push_back(command_step(number));
    simulation_.send(receiver, plan_.commands.at(number));
  }

  detail::TestedCommand generate(quorate::Random& bits) {
    Random random{[&](std::uint64_t count) { return draw(bits, count); }};
    std::int64_t weights = 0;
    for (const auto& generator : plan_.setup.generators) {
      weights += generator.weight;
    }
    auto chosen = plan_.setup.generators.begin();
    auto drawn = static_cast<std::int64_t>(1 + bits.next() % static_cast<std::uint64_t>(weights));
    for (; drawn > chosen->weight; ++chosen) {
      drawn -= chosen->weight;
    }
    return chosen->generate(random, simulation_.checker().newest_state());
  }

  // Returns a number below `count` for a generator. Many mistakes need several commands for the
  // same item, so even seeds usually repeat their draws from small ranges.
  std::uint64_t draw(quorate::Random& bits, std::uint64_t count) {
    const std::uint64_t fresh = count == 0 ? bits.next() : bits.next() % count;
    if (count == 0 || count > kMaxRepeatedRange || plan_.options.seed % 2 != 0) {
      return fresh;
    }
    std::uint64_t& last = last_draws_.emplace(count, fresh).first->second;
    last = bits.one_in(10) ? fresh : last;
    return last;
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
      skip(std::max<Duration>(*next, std::chrono::seconds{1 << round}), "");
      simulation_.run_until([&] { return checker.last_index() > last; });
    }
  }

  SeedPlan& plan_;
  const sim::Selection* only_;
  sim::Selection selection_;
  std::size_t upgraded_ = 0;
  std::map<std::uint64_t, std::uint64_t> last_draws_;  // by the size of the range
  Simulation simulation_;
  simenv::Faults& faults_;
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
  const auto commands =
      static_cast<std::size_t>(std::ranges::count_if(all.requests, is_command_step));
  std::fprintf(stderr, "Seed %s fails (commands: %zu, faults: %zu). Searching for a shorter run.\n",
               std::to_string(report.seed).c_str(), commands, all.faults.size());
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

// Throws if a check has never run, because the test would then pass without testing anything.
void require_that_checks_ran(const detail::RandomSetup& setup, Report& report) {
  for (const detail::ResultCheck& check : setup.checks) {
    if (report.counts["check: " + check.name] == 0) {
      throw std::invalid_argument{
          "the check \"" + check.name +
          "\" has never run; generate() its command. For the command of a timer, use invariant()"};
    }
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
  if (report) {
    testing::require_that_checks_ran(setup, report);
  }
  return report;
}
