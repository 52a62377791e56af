// `quorate-lab sim`: runs whole nodes, or whole servers, on simulated machines with faults, and
// checks the results that the clients received. From a failing run, it removes all faults and
// requests that the failure does not need.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "command_line/command_helpers.h"
#include "lab/cli/progress.h"
#include "lab/cli/save_timeline.h"
#include "lab/cli/sweep.h"
#include "lab/explorer/shrink.h"
#include "lab/explorer/step.h"
#include "lab/server_cli/commands.h"
#include "lab/sim/runtime/cluster.h"
#include "lab/sim/runtime/liveness.h"
#include "lab/sim/server/cluster.h"
#include "lab/sim/server/recovery_run.h"

namespace quorate::cli {
namespace {

constexpr std::chrono::minutes kShrinkTime{1};
// With fewer seeds, it is not an error if a rare event never happens.
constexpr std::uint64_t kEnoughSeeds = 100;
// In a run with fewer requests, it is not an error if most of them fail.
constexpr std::size_t kEnoughRequests = 100;
// --low-load divides the request rate of the clients by this factor.
constexpr int kLowLoadFactor = 20;

struct Arguments {
  std::uint64_t seed = 1;
  std::string seeds;
  std::size_t nodes = 0;
  std::string length = "15s";
  unsigned jobs = 1;
  bool server = false;
  bool no_faults = false;
  bool low_load = false;
  bool disk_faults = false;
  bool tls = false;
  bool trace = false;
  bool json = false;
  std::string html;
  std::function<void(const std::string&)> sink;  // receives the trace; may be empty
  std::vector<std::uint64_t> faults;             // empty: all
  std::vector<std::uint64_t> requests;           // empty: all
  Duration time{0};                              // the parsed value of `length`
};

std::optional<std::vector<std::uint64_t>> all_or(const std::vector<std::uint64_t>& numbers) {
  return numbers.empty() ? std::nullopt : std::optional{numbers};
}

// `length` is the time in which the clients have sent requests.
void check_success_rate(simenv::RunReport& report, Duration length) {
  const bool is_attainable = report.without_majority * 10 <= length * 7;
  if (is_attainable && report.begun >= kEnoughRequests && report.done * 10 < report.begun * 3) {
    report.note("fewer than 30 % of the requests succeeded");
  }
}

simenv::RunReport run_nodes(const Arguments& arguments, std::uint64_t seed) {
  simenv::ClusterSetup setup = simenv::draw_cluster(seed, arguments.disk_faults);
  setup.nodes = arguments.nodes != 0 ? arguments.nodes : setup.nodes;
  setup.length = arguments.time;
  setup.faults = !arguments.no_faults;
  setup.only_faults = all_or(arguments.faults);
  if (arguments.low_load) {
    setup.pause *= kLowLoadFactor;
    // Lowers the snapshot thresholds, too. Otherwise, a node would rarely need a snapshot.
    setup.snapshot_after_bytes /= kLowLoadFactor;
    if (setup.core.compaction_tail != raft::kUnlimitedTail) {
      setup.core.compaction_tail /= kLowLoadFactor;
    }
  }
  setup.uses_tls = arguments.tls;
  setup.only_requests = all_or(arguments.requests);
  setup.trace = arguments.sink;
  setup.trace_format = arguments.json ? TraceFormat::kJson : TraceFormat::kText;
  simenv::RunReport report = run_cluster(setup);
  if (!setup.faults || !simenv::is_timeout_too_short(setup.core, setup.delays)) {
    check_success_rate(report, setup.length);
  }
  return report;
}

simenv::RunReport run_server(const Arguments& arguments, std::uint64_t seed) {
  constexpr std::size_t kUsers = 4;
  storesim::StoreSetup setup;
  setup.seed = seed;
  setup.members = arguments.nodes != 0 ? arguments.nodes : (seed % 3 == 0 ? 5 : 3);
  setup.length = arguments.time;
  setup.users = seed % 2 == 0 ? kUsers : 0;
  setup.self_heals = seed % 4 == 3 && setup.members >= 3;
  setup.replaces_members =
      (seed % 3 == 1 || arguments.disk_faults) && !arguments.no_faults && !setup.self_heals;
  setup.faults = !arguments.no_faults;
  setup.pause =
      std::chrono::milliseconds{20 + seed % 4 * 40} * (arguments.low_load ? kLowLoadFactor : 1);
  setup.uses_tls = arguments.tls;
  Random random{seed};
  setup.delays = simenv::Delays::draw(random, std::chrono::seconds{1}, std::chrono::seconds{1});
  setup.disk_faults = setup.replaces_members || arguments.disk_faults || random.one_in(2);
  setup.long_faults = random.one_in(2);
  if (setup.delays.round_trip() == Duration{0} && random.one_in(4)) {
    setup.sickness = simenv::kSicknesses.at(random.below(simenv::kSicknesses.size()));
  }
  setup.only_faults = all_or(arguments.faults);
  setup.trace = arguments.sink;
  setup.trace_format = arguments.json ? TraceFormat::kJson : TraceFormat::kText;
  if (seed % 5 == 3 && setup.faults && setup.members >= 3) {
    setup.self_heals = seed % 2 == 1;
    return storesim::RecoveryRun{setup}.run_with_random_faults();
  }
  simenv::RunReport report = run_store(setup);
  if (!setup.faults || !simenv::is_timeout_too_short({}, setup.delays)) {
    check_success_rate(report, setup.length);
  }
  return report;
}

simenv::RunReport run_seed(const Arguments& arguments, std::uint64_t seed) {
  return arguments.server ? run_server(arguments, seed) : run_nodes(arguments, seed);
}

std::string list_of(const char* option, const std::vector<std::uint64_t>& numbers) {
  std::string text;
  for (const std::uint64_t number : numbers) {
    text += (text.empty() ? option : ",") + std::to_string(number);
  }
  return text;
}

std::string command_for(const Arguments& arguments, std::uint64_t seed) {
  std::string command = "quorate-lab sim --seed " + std::to_string(seed);
  command += arguments.server ? " --server" : "";
  command += arguments.nodes != 0 ? " --nodes " + std::to_string(arguments.nodes) : "";
  command += " --for " + arguments.length;
  command += arguments.no_faults ? " --no-faults" : "";
  command += arguments.low_load ? " --low-load" : "";
  command += arguments.disk_faults ? " --disk-faults" : "";
  command += arguments.tls ? " --tls" : "";
  return command + list_of(" --faults ", arguments.faults) +
         list_of(" --requests ", arguments.requests);
}

// Repeats the run, and saves it as the page of --html. Returns false if this fails.
bool save_page(Arguments arguments, std::uint64_t seed) {
  if (arguments.html.empty()) {
    return true;
  }
  TimelinePage page{command_for(arguments, seed), TimelinePage::Clock::kShared};
  arguments.sink = page.sink();
  arguments.json = true;
  page.set_failure(run_seed(arguments, seed).wrong);
  return save_timeline(page, arguments.html);
}

// Searches for a few faults and requests with which the run still fails, and prints them. Returns
// the arguments that select them.
Arguments print_shrunk(Arguments arguments, std::uint64_t seed) {
  arguments.sink = {};
  const simenv::RunReport failed = run_seed(arguments, seed);
  if (failed.wrong.empty()) {
    return arguments;  // the two runs of this seed were different
  }
  sim::Selection all{.faults = {}, .requests = failed.requests};
  for (const simenv::Faults::Event& fault : failed.faults) {
    all.faults.push_back(fault.number);
  }
  Progress progress;
  sim::ShrinkLimits limits;
  limits.out_of_time = [&progress] {
    return progress.seconds() > std::chrono::duration<double>{kShrinkTime}.count();
  };
  limits.progress = [&progress](std::size_t left, std::uint64_t runs) {
    progress.say("shrinking: " + std::to_string(left) + " faults and requests left after " +
                 std::to_string(runs) + " runs");
  };
  const auto select = [&arguments](const sim::Selection& selection) {
    const std::vector<std::uint64_t> none{0};  // no fault and no request has this number
    arguments.faults = selection.faults.empty() ? none : selection.faults;
    if (!arguments.server) {  // runs of servers always send all requests
      arguments.requests = selection.requests.empty() ? none : selection.requests;
    }
  };
  const auto run = [&](const sim::Selection& selection) {
    select(selection);
    return run_seed(arguments, seed).wrong;
  };
  select(sim::shrink(all, run, limits));
  progress.clear();
  const simenv::RunReport shrunk = run_seed(arguments, seed);
  std::printf("%zu of %zu faults", shrunk.faults.size(), failed.faults.size());
  if (!arguments.server) {
    std::printf(" and %zu of %zu requests", shrunk.requests.size(), failed.requests.size());
  }
  std::printf(" are enough:\n");
  for (const simenv::Faults::Event& fault : shrunk.faults) {
    std::printf("  %s\n", simenv::with_time(fault.at, fault.what).c_str());
  }
  std::printf("%s\nsee each event with: %s --trace\n", shrunk.wrong.c_str(),
              command_for(arguments, seed).c_str());
  return arguments;
}

int run_one(const Arguments& arguments) {
  const simenv::RunReport report = run_seed(arguments, arguments.seed);
  print_counts(report.counts);
  if (const auto halted = report.counts.find("halted node");
      halted != report.counts.end() && halted->second > 0 && report.wrong.empty()) {
    std::printf("this run damaged disks beyond repair, so %zu %s on purpose to avoid losing data\n",
                halted->second, halted->second == 1 ? "node halted" : "nodes halted");
  }
  std::printf("seed %" PRIu64
              ": %zu of %zu requests succeeded in %.1f simulated seconds, hash %016" PRIx64
              "\n%s\n",
              arguments.seed, report.done, report.begun,
              std::chrono::duration<double>{report.simulated}.count(), report.hash,
              report.wrong.empty() ? "passed" : ("failed: " + report.wrong).c_str());
  const bool shrinks = !report.wrong.empty() && arguments.faults.empty();
  const bool saved =
      save_page(shrinks ? print_shrunk(arguments, arguments.seed) : arguments, arguments.seed);
  return report.wrong.empty() && saved ? 0 : 1;
}

int refuse(const std::string& what) {
  std::fprintf(stderr, "quorate-lab sim: %s\n", what.c_str());
  return 2;
}

int run(Arguments& arguments) {
  if (arguments.server && !arguments.requests.empty()) {
    return refuse("--requests cannot be combined with --server");
  }
  const auto length = sim::parse_duration(arguments.length);
  if (!length || length.value() < std::chrono::seconds{1} ||
      length.value() > std::chrono::hours{24}) {
    return refuse("--for '" + arguments.length +
                  "' is invalid; write a time from 1s to 24h, such as 30s or 10m");
  }
  arguments.time = length.value();
  if (arguments.trace) {
    arguments.sink = [](const std::string& line) { std::puts(line.c_str()); };
  }
  if (arguments.seeds.empty()) {
    return run_one(arguments);
  }
  const auto range = parse_range(arguments.seeds);
  if (!range) {
    return refuse("--seeds '" + arguments.seeds + "' is invalid; write a range such as 1..500");
  }
  return run_sweep(
      {.first = range->first,
       .last = range->second,
       .jobs = arguments.jobs,
       .enough_seeds = arguments.no_faults ? 0 : kEnoughSeeds,
       .run =
           [&arguments](std::uint64_t seed) {
             simenv::RunReport report = run_seed(arguments, seed);
             report.counts["simulated seconds"] = static_cast<std::size_t>(
                 std::chrono::duration_cast<std::chrono::seconds>(report.simulated).count());
             return SeedResult{std::move(report.wrong), report.hash, std::move(report.counts)};
           },
       .command = [&arguments](std::uint64_t seed) { return command_for(arguments, seed); },
       .explain =
           [&arguments](std::uint64_t seed) { save_page(print_shrunk(arguments, seed), seed); }});
}

constexpr const char* kSimFooter = R"(
Examples:
  quorate-lab sim --seed 4                     simulate one cluster
  quorate-lab sim --seed 4 --trace | less      print every fault, and every step of every node
  quorate-lab sim --seed 4 --html run.html     save the run as an HTML timeline
  quorate-lab sim --seeds 1..500 --jobs 2      simulate 500 clusters
  quorate-lab sim --server --seeds 1..100      simulate clusters of whole servers

If a seed fails, the command removes unnecessary faults and requests from the run, and prints the
rest. docs/learning/simulator.md describes the faults and the checks.
)";

}  // namespace

void add_sim_command(CLI::App& app, int& exit_code) {
  const auto arguments = std::make_shared<Arguments>();
  CLI::App* command = app.add_subcommand(
      "sim", "Simulate clusters with faults and check the responses to their clients");
  command->footer(kSimFooter);
  CLI::Option* seed =
      command->add_option("--seed", arguments->seed, "The seed, which determines the whole run")
          ->check(CLI::Range(std::uint64_t{0}, kMaxNumber))
          ->capture_default_str();
  CLI::Option* seeds =
      command->add_option("--seeds", arguments->seeds, "Run all seeds of a range, such as 1..500")
          ->excludes(seed);
  command
      ->add_option("--nodes", arguments->nodes,
                   "Number of machines, 1 to 9; by default, it depends on the seed")
      ->check(CLI::Range(1, 9));
  command->add_option("--for", arguments->length, "Simulated time")->capture_default_str();
  command->add_option("--jobs", arguments->jobs, "Number of seeds to run in parallel")
      ->needs(seeds)
      ->check(CLI::Range(1U, 1024U))
      ->capture_default_str();
  command->add_flag("--server", arguments->server,
                    "Simulate complete servers, with leases, locks, watches and users");
  CLI::Option* no_faults =
      command->add_flag("--no-faults", arguments->no_faults, "Inject no faults");
  command
      ->add_flag("--disk-faults", arguments->disk_faults,
                 "Combine disk faults and membership changes in every run")
      ->excludes(no_faults);
  command->add_flag("--tls", arguments->tls, "Use TLS between the nodes, which is much slower");
  command->add_flag("--low-load", arguments->low_load,
                    "Send fewer requests, so that more faults fit into the same CPU time");
  CLI::Option* trace =
      command->add_flag("--trace", arguments->trace, "Print every event")->excludes(seeds);
  command->add_flag("--json", arguments->json, "Print the trace as JSON lines")->needs(trace);
  command->add_option("--html", arguments->html,
                      "Save the run as an HTML report; with --seeds, the first run that fails");
  command->add_option("--faults", arguments->faults, "Inject only the faults with these numbers")
      ->delimiter(',')
      ->excludes(seeds);
  command
      ->add_option("--requests", arguments->requests, "Send only the requests with these numbers")
      ->delimiter(',')
      ->excludes(seeds);
  command->callback([arguments, &exit_code] { exit_code = run(*arguments); });
}

}  // namespace quorate::cli
