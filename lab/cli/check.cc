// `quorate-lab check`: checks every state that a few cores can reach within a bound, or random
// runs.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cinttypes>
#include <condition_variable>
#include <cstddef>
#include <cstdio>
#include <fstream>
#include <iterator>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/trace_record.h"
#include "command_line/command_helpers.h"
#include "lab/cli/commands.h"
#include "lab/cli/progress.h"
#include "lab/cli/save_timeline.h"
#include "lab/cli/sweep.h"
#include "lab/explorer/bounded_cluster.h"
#include "lab/explorer/bounds.h"
#include "lab/explorer/random_walk.h"

namespace quorate::cli {
namespace {

// `quorate-lab check --random` and `quorate-lab check --replay`.
struct RandomCheck {
  std::string seeds;  // `7` or `1..500`
  std::size_t steps = 3000;
  unsigned jobs = 1;
  bool trace = false;
  std::string output;  // where the transcript of a violation is written
  std::string html;    // where the page of the run is written
};

constexpr std::chrono::seconds kTimeToShrink{60};
// With fewer seeds, it is not an error if a rare event never happens.
constexpr std::uint64_t kEnoughRandomSeeds = 300;

sim::WalkOptions options_for(const RandomCheck& check, std::uint64_t seed) {
  sim::WalkOptions options;
  options.seed = seed;
  options.steps = check.steps;
  return options;
}

std::string command_for(const RandomCheck& check, std::uint64_t seed) {
  return "quorate-lab check --random " + std::to_string(seed) + " --steps " +
         std::to_string(check.steps);
}

SeedResult run_seed(const RandomCheck& check, std::uint64_t seed) {
  const sim::Walk walk = sim::walk_randomly(options_for(check, seed));
  return {walk.violation.value_or(""), walk.fingerprint, {walk.counts.begin(), walk.counts.end()}};
}

// Replays the script, and saves the run as a page, unless `path` is empty. If the replay breaks no
// invariant, the page shows `violation` as the failure. Returns false if the page cannot be
// written.
bool save_script(const sim::Script& script, const std::string& command, const std::string& path,
                 const std::string& violation = {}) {
  if (path.empty()) {
    return true;
  }
  TimelinePage page{command, TimelinePage::Clock::kSteps};
  page.add(TraceRecord{{}, "members", describe(script.setup.bootstrap)}.text());
  page.set_failure(
      sim::replay(script, page.sink(), TraceFormat::kJson).violation.value_or(violation));
  return save_timeline(page, path);
}

// Removes steps that the violation does not need, for at most a minute. Then prints the remaining
// steps, and writes them to a file.
void print_transcript(const RandomCheck& check, std::uint64_t seed) {
  sim::Walk walk = sim::walk_randomly(options_for(check, seed));
  Progress progress;
  sim::ShrinkLimits limits;
  limits.out_of_time = [&progress] { return progress.seconds() > kTimeToShrink.count(); };
  limits.progress = [&progress](std::size_t steps, std::uint64_t replays) {
    progress.say("shrinking: " + std::to_string(steps) + " steps left after " +
                 std::to_string(replays) + " replays");
  };
  const sim::Shrunk shrunk = sim::shrink(std::move(walk.script), limits);
  progress.clear();
  const std::string text = sim::to_text(
      shrunk.script, "found by: " + command_for(check, seed) + "\nviolation: " + shrunk.violation);
  std::printf("\nthe run was shortened from %zu to %zu steps (%s):\n\n%s\n", shrunk.from,
              shrunk.script.steps.size(),
              shrunk.minimal ? "all of them are necessary" : "stopped after one minute",
              text.c_str());
  const std::string path =
      check.output.empty() ? "random-" + std::to_string(seed) + ".transcript" : check.output;
  const bool written = static_cast<bool>(std::ofstream{path} << text);
  std::printf(written ? "reproduce the run with: quorate-lab check --replay %s\n"
                      : "%s cannot be written; save the text above, and pass it to --replay\n",
              path.c_str());
  save_script(shrunk.script, command_for(check, seed), check.html);
}

// Repeats a random run that has passed, and saves it as a page. Returns false if this fails.
bool save_walk(const RandomCheck& check, std::uint64_t seed) {
  TimelinePage page{command_for(check, seed), TimelinePage::Clock::kSteps};
  sim::WalkOptions options = options_for(check, seed);
  options.trace = page.sink();
  options.trace_format = TraceFormat::kJson;
  sim::walk_randomly(options);
  return save_timeline(page, check.html);
}

int check_one(const RandomCheck& check, std::uint64_t seed) {
  sim::WalkOptions options = options_for(check, seed);
  if (check.trace) {
    options.trace = [](const std::string& line) { std::puts(line.c_str()); };
  }
  const sim::Walk walk = sim::walk_randomly(options);
  print_counts({walk.counts.begin(), walk.counts.end()});
  std::printf("seed %" PRIu64 ": %s\n", seed,
              walk.violation.value_or("no rule was broken, and the nodes agree").c_str());
  if (walk.violation) {
    print_transcript(check, seed);
    return 1;
  }
  return check.html.empty() || save_walk(check, seed) ? 0 : 1;
}

// Walks randomly from each seed (lab/explorer/random_walk.h). Returns the exit code of the
// process.
int check_randomly(const RandomCheck& check) {
  const bool one = !check.seeds.contains("..");
  const auto range = parse_range(one ? check.seeds + ".." + check.seeds : check.seeds);
  if (!range) {
    std::fprintf(stderr,
                 "quorate-lab check: --random '%s' is invalid; write a seed, or a range such as "
                 "1..500\n",
                 check.seeds.c_str());
    return 2;
  }
  if (one) {
    return check_one(check, range->first);
  }
  return run_sweep({.first = range->first,
                    .last = range->second,
                    .jobs = check.jobs,
                    .enough_seeds = kEnoughRandomSeeds,
                    .run = [&check](std::uint64_t seed) { return run_seed(check, seed); },
                    .command = [&check](std::uint64_t seed) { return command_for(check, seed); },
                    .explain = [&check](std::uint64_t seed) { print_transcript(check, seed); }});
}

// Repeats the steps in the transcript of a violation. Returns the exit code of the process.
int replay_transcript(const std::string& path, bool trace, const std::string& html) {
  std::ifstream file = open_text(path);
  if (!file) {
    std::fprintf(
        stderr,
        "quorate-lab check: %s cannot be read; --replay needs the transcript of a violation\n",
        path.c_str());
    return 2;
  }
  const std::string text{std::istreambuf_iterator<char>{file}, {}};
  const Result<sim::Script> script = sim::parse_script(text);
  if (!script) {
    std::fprintf(stderr, "quorate-lab check: %s: %s\n", path.c_str(),
                 script.error().message.c_str());
    return 2;
  }
  sim::CoreCluster::Sink sink;
  if (trace) {
    sink = [](const std::string& line) { std::puts(line.c_str()); };
  }
  const sim::Replayed replayed = sim::replay(script.value(), sink);
  const bool saved = save_script(script.value(), "quorate-lab check --replay " + path, html);
  if (replayed.violation) {
    std::printf("violation after %zu steps: %s\n%s", replayed.taken, replayed.violation->c_str(),
                replayed.node_states.c_str());
    return 1;
  }
  std::printf("%zu steps without a violation (%zu of them had no effect)\n", replayed.taken,
              replayed.without_effect);
  return saved ? 0 : 1;
}

using Clock = std::chrono::steady_clock;

struct CheckOptions {
  std::vector<std::string> names;
  std::string size = "small";
  bool list = false;
  unsigned jobs = 1;
  std::uint64_t states = sim::SearchLimits{}.states;
  RandomCheck random;
  std::string replay;
};

struct Job {
  const sim::Bound* bound = nullptr;
  sim::SearchHeartbeat heartbeat;
  std::atomic<bool> running{false};
  std::optional<Result<sim::Verdict>> verdict;
  double seconds = 0;
};

// Checks several bounds at the same time, and prints the results in the order of the bounds.
class Checks {
 public:
  Checks(const std::vector<const sim::Bound*>& bounds, CheckOptions options)
      : options_(std::move(options)) {
    for (const sim::Bound* bound : bounds) {
      jobs_.push_back(std::make_unique<Job>());
      jobs_.back()->bound = bound;
      width_ = std::max(width_, static_cast<int>(bound->name.size()));
    }
  }

  int run() {
    std::printf("%-*s %11s %12s %6s %8s %9s\n", width_, "model", "states", "transitions", "depth",
                "seconds", "states/s");
    std::vector<std::thread> workers;
    for (unsigned i = 0; i < std::max(1U, options_.jobs); ++i) {
      workers.emplace_back([this] { work(); });
    }
    show();
    for (std::thread& worker : workers) {
      worker.join();
    }
    return close();
  }

 private:
  void work() {
    for (std::size_t i = next_++; i < jobs_.size(); i = next_++) {
      Job& job = *jobs_[i];
      job.running = true;
      const auto start = Clock::now();
      auto verdict = checked(job);
      const std::scoped_lock lock{mutex_};
      job.seconds = std::chrono::duration<double>(Clock::now() - start).count();
      job.verdict = std::move(verdict);
      job.running = false;
      finished_.notify_one();
    }
  }

  Result<sim::Verdict> checked(Job& job) const {
    const auto size = options_.size == "large" ? sim::Size::kLarge : sim::Size::kSmall;
    sim::SearchLimits limits;
    limits.states = options_.states;
    try {
      return sim::check_bound(*job.bound, size, limits, &job.heartbeat);
    } catch (const AssertionFailed& failed) {
      return invalid(failed.what());
    }
  }

  // Prints the results in order, and the progress while it waits for the next one.
  void show() {
    std::unique_lock lock{mutex_};
    for (auto& job : jobs_) {
      while (!finished_.wait_for(lock, std::chrono::milliseconds{200},
                                 [&] { return job->verdict.has_value(); })) {
        show_progress();
      }
      progress_.clear();
      print_line(*job);
      std::fflush(stdout);
    }
  }

  // Returns a text such as "joint (9 of 15): 453127 states, depth 41, 120 to expand".
  [[nodiscard]] std::string node_states(std::size_t place) const {
    const Job& job = *jobs_[place];
    const std::string of = std::to_string(place + 1) + " of " + std::to_string(jobs_.size());
    return std::string{job.bound->name} + " (" + of +
           "): " + std::to_string(job.heartbeat.states.load()) + " states, depth " +
           std::to_string(job.heartbeat.depth.load()) + ", " +
           std::to_string(job.heartbeat.frontier.load()) + " to expand";
  }

  void show_progress() {
    std::string line;
    std::uint64_t states = 0;
    for (std::size_t i = 0; i < jobs_.size(); ++i) {
      states += jobs_[i]->heartbeat.states.load();
      if (jobs_[i]->running) {
        line += (line.empty() ? "" : " | ") + node_states(i);
      }
    }
    // The total is known for the small size, and if --states limits each search.
    const bool cut = options_.states != sim::SearchLimits{}.states;
    std::uint64_t all = 0;
    for (const auto& job : jobs_) {
      const std::uint64_t most = options_.size == "small" ? job->bound->states : options_.states;
      all += std::min(most, options_.states);
    }
    if ((options_.size == "small" || cut) && states < all) {
      progress_.show(states, all, line);
      return;
    }
    const double rate = static_cast<double>(states) / progress_.seconds();
    progress_.say(line + " | " + std::to_string(static_cast<std::uint64_t>(rate)) + " states/s");
  }

  void print_line(const Job& job) {
    const std::string name{job.bound->name};
    if (!job.verdict->has_value()) {
      std::printf("%-*s could not be checked: %s\n", width_, name.c_str(),
                  job.verdict->error().message.c_str());
      ++failed_;
      return;
    }
    const sim::Verdict& verdict = job.verdict->value();
    const char* outcome = verdict.violation ? "VIOLATED" : verdict.exhausted ? "exhausted" : "cut";
    std::printf("%-*s %11" PRIu64 " %12" PRIu64 " %6u %8.1f %9.0f  %s\n", width_, name.c_str(),
                verdict.states, verdict.transitions, verdict.depth, job.seconds,
                static_cast<double>(verdict.states) / std::max(job.seconds, 1e-9), outcome);
    states_ += verdict.states;
    transitions_ += verdict.transitions;
    (verdict.violation ? failed_ : passed_) += 1;
    if (verdict.violation) {
      std::printf("\n%s\n", verdict.transcript.c_str());
    }
  }

  // Saves the first violation as the page of --html, without the steps that it does not need.
  void save_violation() const {
    for (const auto& job : jobs_) {
      if (job->verdict->has_value() && job->verdict->value().violation) {
        const sim::Verdict& verdict = job->verdict->value();
        sim::Script script{job->bound->setup, verdict.steps};
        script = sim::replay(script).violation ? sim::shrink(script).script : script;
        save_script(script, "quorate-lab check " + std::string{job->bound->name},
                    options_.random.html, *verdict.violation);
        return;
      }
    }
    std::puts(
        "no HTML report was written, because no step of the search violates a rule; --random SEED "
        "--html saves a run that passes");
  }

  [[nodiscard]] int close() const {
    if (!options_.random.html.empty()) {
      save_violation();
    }
    const double seconds = progress_.seconds();
    std::printf("%-*s %11" PRIu64 " %12" PRIu64 " %6s %8.1f\n", width_, "total", states_,
                transitions_, "", seconds);
    std::printf("%d passed, %d failed\n", passed_, failed_);
    return failed_ == 0 ? 0 : 1;
  }

  CheckOptions options_;
  std::vector<std::unique_ptr<Job>> jobs_;
  int width_ = 6;
  std::atomic<std::size_t> next_{0};
  std::mutex mutex_;
  std::condition_variable finished_;
  Progress progress_{"states"};
  std::uint64_t states_ = 0;
  std::uint64_t transitions_ = 0;
  int passed_ = 0;
  int failed_ = 0;
};

void print_bounds(std::FILE* out, sim::Size size) {
  for (const sim::Bound& bound : sim::bounds()) {
    const sim::Budget& budget = size == sim::Size::kLarge ? bound.large : bound.small;
    std::fprintf(out, "  %-12s %s\n  %-12s   %s\n", std::string{bound.name}.c_str(),
                 std::string{bound.covers}.c_str(), "", budget.describe().c_str());
    std::string clocks;
    for (const NodeId node : bound.clocks) {
      clocks += " n" + std::to_string(node.value());
    }
    if (!clocks.empty()) {
      std::fprintf(out, "  %-12s   only the timers of%s fire\n", "", clocks.c_str());
    }
  }
}

int run_check(const CheckOptions& options) {
  if (!options.replay.empty()) {
    return replay_transcript(options.replay, options.random.trace, options.random.html);
  }
  if (!options.random.seeds.empty()) {
    return check_randomly(options.random);
  }
  if (options.list) {
    print_bounds(stdout, options.size == "large" ? sim::Size::kLarge : sim::Size::kSmall);
    return 0;
  }
  std::vector<const sim::Bound*> chosen;
  for (const std::string& name : options.names) {
    const sim::Bound* bound = sim::find_bound(name);
    if (bound == nullptr) {
      std::fprintf(stderr, "quorate-lab check: there is no model '%s'; the models are:\n",
                   name.c_str());
      print_bounds(stderr, sim::Size::kSmall);
      return 2;
    }
    chosen.push_back(bound);
  }
  if (chosen.empty()) {
    for (const sim::Bound& bound : sim::bounds()) {
      chosen.push_back(&bound);
    }
  }
  return Checks{chosen, options}.run();
}

constexpr const char* kBoundsExamples = R"(
A model is a small cluster in a prepared situation, with limits for events such as timeouts and
crashes. The command checks every state that the cluster can reach within these limits. It prints
a violation as a transcript, which `quorate-lab check --replay FILE` reproduces.

Examples:
  quorate-lab check                      check all models at the size that CI uses
  quorate-lab check figure8 joint        check these two models
  quorate-lab check --size large         check all models with larger limits; takes hours
  quorate-lab check --random 1..500      check 500 long random runs, with all kinds of failures

docs/learning/explorer.md describes the models and the results.
)";

}  // namespace

void add_check_command(CLI::App& app, int& exit_code) {
  auto options = std::make_shared<CheckOptions>();
  CLI::App* command = app.add_subcommand(
      "check", "Model-check every state that a small group can reach, or check random runs");
  command->footer(kBoundsExamples);
  command->add_option("model", options->names, "The models to check (default: all; see --list)");
  command->add_option("--size", options->size, "small (what CI runs) or large")
      ->check(CLI::IsMember({"small", "large"}));
  command->add_flag("--list", options->list, "List all models with their limits");
  command->add_option("--jobs", options->jobs, "Number of models to check in parallel")
      ->check(CLI::Range(1U, 64U))
      ->capture_default_str();
  command->add_option("--states", options->states, "Stop each search after this number of states")
      ->check(CLI::Range(std::uint64_t{1}, kMaxNumber));
  RandomCheck& random = options->random;
  auto* seeds = command->add_option("--random", random.seeds,
                                    "Check random runs instead: a seed, or a range such as 1..500");
  command->add_option("--steps", random.steps, "The number of steps of each random run")
      ->needs(seeds)
      ->check(CLI::Range(std::size_t{1}, std::size_t{1'000'000}))
      ->capture_default_str();
  command
      ->add_option(
          "--output", random.output,
          "The file for the transcript of a failed random run (default: random-SEED.transcript)")
      ->needs(seeds);
  command->add_option("--replay", options->replay, "Replay the steps of a transcript");
  command->add_flag("--trace", random.trace, "Print every event of a random run or a transcript");
  command->add_option("--html", random.html,
                      "Save a violation, one random run or a transcript as an HTML report");
  command->callback([options, &exit_code] {
    options->random.jobs = options->jobs;
    exit_code = run_check(*options);
  });
}

}  // namespace quorate::cli
