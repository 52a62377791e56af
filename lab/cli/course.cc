// `quorate-lab course`: runs the tests of the MIT labs with cores in virtual time.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <limits>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/trace_record.h"
#include "command_line/command_helpers.h"
#include "lab/cli/commands.h"
#include "lab/cli/progress.h"
#include "lab/cli/save_timeline.h"
#include "lab/course/report.h"
#include "lab/course/runner.h"
#include "lab/explorer/shrink.h"

namespace quorate::cli {
namespace {

struct CourseArguments {
  std::vector<std::string> filters;
  std::uint64_t runs = 1;
  std::uint64_t seed = 1;
  std::size_t jobs = std::max(1U, std::thread::hardware_concurrency());
  lab::Settings settings;
  bool trace = false;
  bool table = false;
  std::string html;
};

void print_out(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

// Returns the tests that any of the filters selects, in the order of the suite.
std::vector<lab::Scenario> select(const std::vector<std::string>& filters) {
  std::set<std::string_view> names;
  for (const std::string& filter : filters) {
    for (const lab::Scenario& scenario : lab::select_scenarios(filter)) {
      names.insert(scenario.name);
    }
  }
  std::vector<lab::Scenario> all = lab::all_scenarios();
  if (!filters.empty()) {
    std::erase_if(all, [&](const lab::Scenario& each) { return !names.contains(each.name); });
  }
  return all;
}

int nothing_matches(const std::vector<std::string>& filters) {
  std::string filter;
  for (const std::string& each : filters) {
    filter += (filter.empty() ? "" : " ") + each;
  }
  std::string names;
  for (const lab::Scenario& scenario : lab::all_scenarios()) {
    names += "\n  " + std::string{scenario.name};
  }
  std::fprintf(stderr, "quorate-lab course: no test has '%s' in its name; the tests are:%s\n",
               filter.c_str(), names.c_str());
  return 2;
}

// Saves a run as the page of --html. If a test has failed, tries more seeds of it, and saves the
// run with the fewest messages that fails in the same way. Otherwise, saves the first run. Returns
// false if the page cannot be written.
bool save_course_page(const CourseArguments& arguments, const std::vector<lab::Runs>& all) {
  constexpr std::size_t kSeedsToTry = 200;
  const auto failed = std::ranges::find_if(all, &lab::Runs::failed);
  lab::Runs runs = failed != all.end() ? *failed : all.front();
  std::string failure;
  if (failed != all.end()) {
    failure = sim::kind_of(std::ranges::find(runs.outcomes, false, &lab::Outcome::passed)->reason);
    while (runs.outcomes.size() < kSeedsToTry) {
      runs.outcomes.push_back(
          lab::run_once(runs.scenario, arguments.settings, runs.seed_of(runs.outcomes.size())));
    }
  }
  const auto shortest = std::ranges::min_element(runs.outcomes, {}, [&](const lab::Outcome& each) {
    const bool is_similar = !each.passed && sim::kind_of(each.reason) == failure;
    return is_similar ? each.messages : std::numeric_limits<std::uint64_t>::max();
  });
  const auto run = static_cast<std::size_t>(shortest - runs.outcomes.begin());
  lab::Settings settings = arguments.settings;
  settings.trace_format = raft::TraceFormat::kJson;
  TimelinePage page{lab::replay_command(runs, run, settings), TimelinePage::Clock::kShared};
  raft::Configuration members;
  while (members.voters.size() < runs.scenario.shape.peers) {
    members.voters.emplace_back(members.voters.size() + 1);
  }
  page.add(TraceRecord{{}, "members", describe(members)}.text());
  page.set_failure(lab::run_once(runs.scenario, settings, runs.seed_of(run), page.sink()).reason);
  return save_timeline(page, arguments.html);
}

int run_course(const CourseArguments& arguments) {
  lab::Plan plan{.scenarios = select(arguments.filters),
                 .runs = arguments.runs,
                 .seed = arguments.seed,
                 .jobs = arguments.jobs,
                 .settings = arguments.settings};
  if (plan.scenarios.empty()) {
    return nothing_matches(arguments.filters);
  }
  if (arguments.trace) {
    plan.trace = print_out;
  }
  Progress progress{"runs"};
  std::vector<lab::Runs> all;
  std::uint64_t passed = 0;
  lab::Watch watch;
  watch.progress = [&](std::uint64_t done) { progress.show(done, plan.total()); };
  watch.finished = [&](const lab::Runs& runs) {
    progress.clear();
    passed += runs.passed();
    if (!arguments.table) {
      print_out(lab::summary(runs));
    }
    for (const std::string& line : lab::failures(runs, plan.settings)) {
      print_out(line);
    }
    all.push_back(runs);
  };
  lab::run_all(plan, watch);
  progress.clear();
  if (arguments.table) {
    print_out(lab::table(all));
  }
  const bool saved = arguments.html.empty() || save_course_page(arguments, all);
  print_out(std::to_string(passed) + " passed, " + std::to_string(plan.total() - passed) +
            " failed");
  return passed == plan.total() && saved ? 0 : 1;
}

constexpr const char* kCourseExamples = R"(
Examples:
  quorate-lab course                              run all tests, in a few seconds
  quorate-lab course Backup2B --seed 17 --trace   run one test, and print every step of every core
  quorate-lab course 3A --runs 10000              run the election tests with 10,000 seeds

docs/learning/lab-suite.md describes the tests.
)";

}  // namespace

void add_course_command(CLI::App& app, int& exit_code) {
  const auto arguments = std::make_shared<CourseArguments>();
  CLI::App* command = app.add_subcommand(
      "course", "Run the 28 tests of the Raft labs of MIT 6.5840 with Quorate's core");
  command->footer(kCourseExamples);
  command->add_option("FILTER", arguments->filters,
                      "Name of a test, or a part of several names; the default is all tests");
  command->add_option("--runs", arguments->runs, "Number of seeds with which each test runs")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{100'000'000}))
      ->capture_default_str();
  command->add_option("--seed", arguments->seed, "First seed; the same seed gives the same run")
      ->check(CLI::Range(std::uint64_t{0}, kMaxNumber))
      ->capture_default_str();
  command->add_option("--jobs", arguments->jobs, "Number of tests to run in parallel")
      ->check(CLI::Range(std::size_t{1}, std::size_t{1024}))
      ->capture_default_str();
  command->add_flag("--pre-vote", arguments->settings.pre_vote,
                    "Enable PreVote, which the course does not have");
  command->add_flag("--empty-entry", arguments->settings.empty_entry,
                    "New leaders append an empty entry, which the course does not allow");
  command->add_flag("--trace", arguments->trace,
                    "Print every step of every core, and all lost messages");
  command->add_option("--html", arguments->html,
                      "Save the shortest failing run, or else the first run, as an HTML report");
  command->add_flag("--table", arguments->table,
                    "Print a Markdown table that compares the medians with the course's figures");
  command->callback([arguments, &exit_code] { exit_code = run_course(*arguments); });
}

}  // namespace quorate::cli
