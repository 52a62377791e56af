// `quorate-lab bench`: measures the runtime on this machine, and compares the server with etcd.
// Also has `quorate-lab bench-member`, the process of each member in these benchmarks.
#include <CLI/CLI.hpp>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lab/bench/bench.h"
#include "lab/bench/fleet/fleet.h"
#include "lab/bench/local_cluster.h"
#include "lab/bench/member.h"
#include "lab/cli/progress.h"
#include "lab/server_cli/commands.h"

namespace quorate::cli {
namespace {

using bench::short_number;
using Clock = std::chrono::steady_clock;

std::atomic<bool> interrupted{false};

// Handles the first SIGINT or SIGTERM: the benchmark ends, stops its members, and deletes its
// files. A second signal ends the process immediately.
void request_stop(int number) {
  interrupted.store(true);
  std::signal(number, SIG_DFL);
}

struct Common {
  std::string directory = "/var/tmp";
  bool json = false;
  bool uses_tls = false;
};

// Runs one benchmark, and returns the exit code. `body` receives the setting, and the progress
// line, which it must clear before it prints.
template <class Body>
int run(const char* name, const Common& common, Body body) {
  std::error_code unknown;
  if (!std::filesystem::is_directory(common.directory, unknown)) {
    std::fprintf(stderr,
                 "quorate-lab bench %s: --dir %s is not a directory; choose one on the disk that "
                 "you want to measure\n",
                 name, common.directory.c_str());
    return 2;
  }
  if (bench::is_in_memory(common.directory)) {
    std::fprintf(
        stderr,
        "quorate-lab bench %s: warning: %s is in memory, so this does not measure a disk; choose "
        "another directory with --dir\n",
        name, common.directory.c_str());
  }
  std::signal(SIGINT, request_stop);
  std::signal(SIGTERM, request_stop);
  std::signal(SIGPIPE, SIG_IGN);
  Progress progress{"measurements"};
  const bench::Setting setting{common.directory, &interrupted,
                               [&progress](const std::string& now, std::size_t done,
                                           std::size_t all) { progress.show(done, all, now); },
                               common.uses_tls};
  const Result<void> done = body(setting, progress);
  progress.clear();
  if (!done) {
    std::fprintf(stderr, "quorate-lab bench %s: %s\n", name, done.error().message.c_str());
    return 1;
  }
  return 0;
}

void print_line(Progress& progress, const std::string& line) {
  progress.clear();
  std::puts(line.c_str());
  std::fflush(stdout);
}

// Returns a function that prints each finding.
bench::Find printer(const Common& common, Progress& progress) {
  return [&common, &progress](const bench::Finding& found) {
    print_line(progress, common.json ? found.json.text() : found.text);
  };
}

CLI::App* add_benchmark(CLI::App& bench, const char* name, const char* what, Common& common) {
  CLI::App* command = bench.add_subcommand(name, what);
  command
      ->add_option("--dir", common.directory,
                   "Directory for temporary files, on the disk to measure")
      ->capture_default_str();
  command->add_flag("--json", common.json, "Print each result as a JSON object on one line");
  return command;
}

// ---- node

struct NodeArguments {
  Common common;
  bench::NodeWork work;
  double seconds = 1;
  bool no_baseline = false;
  bench::GroupsWork groups;
  double idle = 60;
};

std::string times(double ours, double baselines) {
  return baselines > 0 ? short_number(ours / baselines) : "-";
}

void print_node(const bench::NodeResult& result) {
  const bench::Figures& node = result.node;
  std::printf("%6u B %6u  %8s/s %8s %8s %8s  %7s %7s", result.payload, result.outstanding,
              short_number(node.rate).c_str(), short_number(node.p50_us).c_str(),
              short_number(node.p99_us).c_str(), short_number(node.p999_us).c_str(),
              short_number(node.cpu_us_per_op).c_str(), short_number(node.ops_per_fsync).c_str());
  if (result.baseline) {
    const bench::Figures& baseline = *result.baseline;
    std::printf("  | %8s/s %8s %7s | %5s %5s %5s", short_number(baseline.rate).c_str(),
                short_number(baseline.p50_us).c_str(), short_number(baseline.cpu_us_per_op).c_str(),
                times(node.rate, baseline.rate).c_str(),
                times(node.p50_us, baseline.p50_us).c_str(),
                times(node.cpu_us_per_op, baseline.cpu_us_per_op).c_str());
  }
  std::puts("");
  std::fflush(stdout);
}

void print_node_head(bool baseline) {
  if (baseline) {
    std::printf("%71s  | %-27s | %s\n", "", "baseline", "node / baseline");
  }
  std::printf("%8s %6s  %10s %8s %8s %8s  %7s %7s%s\n", "payload", "depth", "rate", "p50 us",
              "p99 us", "p99.9", "CPU us", "op/sync",
              baseline ? "  |       rate   p50 us  CPU us |  rate   p50   CPU" : "");
}

int run_node(NodeArguments& arguments) {
  bench::NodeWork& work = arguments.work;
  work.length = Duration{static_cast<std::int64_t>(arguments.seconds * 1e6)};
  work.baseline = !arguments.no_baseline;
  const bool json = arguments.common.json;
  return run("node", arguments.common, [&](const bench::Setting& setting, Progress& progress) {
    if (!json) {
      print_node_head(work.baseline);
    }
    return bench::bench_node(setting, work, [&](const bench::NodeResult& result) {
      progress.clear();
      if (json) {
        print_line(progress, bench::json(result));
      } else {
        print_node(result);
      }
    });
  });
}

int run_groups(NodeArguments& arguments, const CLI::App& command) {
  bench::GroupsWork& work = arguments.groups;
  work.idle = Duration{static_cast<std::int64_t>(arguments.idle * 1e6)};
  if (command.count("--seconds") > 0) {
    work.busy = Duration{static_cast<std::int64_t>(arguments.seconds * 1e6)};
  }
  if (command.count("--payload") > 0) {
    work.payload = arguments.work.payloads.front();
  }
  if (command.count("--outstanding") > 0) {
    work.outstanding = arguments.work.outstanding.front();
  }
  return run("node", arguments.common, [&](const bench::Setting& setting, Progress& progress) {
    return bench::bench_groups(setting, work, printer(arguments.common, progress));
  });
}

void add_node(CLI::App& bench, int& exit_code) {
  const auto arguments = std::make_shared<NodeArguments>();
  CLI::App* command = add_benchmark(
      bench, "node", "Measure one group and the I/O baseline, or many groups", arguments->common);
  command->footer(
      "\n"
      "The baseline is the time that this disk and network need for two durable copies of three,\n"
      "without Raft and a state machine. The last columns divide the node's figures by those of\n"
      "the baseline. `depth` is the number of outstanding proposals, `op/sync` the number of\n"
      "proposals for each fdatasync. The CPU time is that of all three processes.\n\n"
      "With --groups, the groups are idle, then busy, and write much. Then they lose a member, "
      "write\n"
      "much again, and get it back. Only the first --payload and --outstanding count; the defaults "
      "are\n"
      "256 and 100, for three seconds. Each figure is the maximum over the processes.\n");
  command->add_option("--payload", arguments->work.payloads, "Sizes of a command in bytes")
      ->check(CLI::Range(4, 1 << 20))
      ->delimiter(',')
      ->capture_default_str();
  command
      ->add_option("--outstanding", arguments->work.outstanding,
                   "Numbers of proposals that are outstanding at the same time")
      ->check(CLI::Range(1, 50'000))
      ->delimiter(',')
      ->capture_default_str();
  command->add_option("--seconds", arguments->seconds, "Length of each round")
      ->check(CLI::Range(0.1, 3600.0))
      ->capture_default_str();
  command->add_option("--rounds", arguments->work.rounds, "Rounds; the result is the median")
      ->check(CLI::Range(1, 99))
      ->capture_default_str();
  command->add_flag("--no-baseline", arguments->no_baseline, "Do not measure the baseline");
  CLI::Option* groups =
      command->add_option("--groups", arguments->groups.groups, "Numbers of groups")
          ->check(CLI::Range(1, 1'000'000))
          ->delimiter(',');
  command->add_option("--idle", arguments->idle, "Seconds without load")
      ->check(CLI::Range(0.1, 3600.0))
      ->needs(groups)
      ->capture_default_str();
  command
      ->add_option("--megabytes", arguments->groups.megabytes,
                   "Size of the commands that are written with all members, and again without one")
      ->check(CLI::Range(0, 1'000'000))
      ->needs(groups)
      ->capture_default_str();
  command->callback([arguments, command, &exit_code] {
    exit_code =
        arguments->groups.groups.empty() ? run_node(*arguments) : run_groups(*arguments, *command);
  });
}

// ---- fleet

struct FleetArguments {
  Common common;
  bench::FleetOptions options;
  bool no_tls = false;
};

int run_fleet(FleetArguments& arguments) {
  arguments.common.uses_tls = !arguments.no_tls;
  return run("fleet", arguments.common, [&](bench::Setting setting, Progress& progress) {
    // The steps differ too much for an estimate of the remaining time.
    setting.progress = [&](const std::string& now, std::size_t done, std::size_t all) {
      progress.say(now + " (" + std::to_string(done) + " of " + std::to_string(all) + ")");
    };
    return bench::bench_fleet(setting, arguments.options, [&](const bench::Finding& found) {
      if (arguments.common.json || !found.text.empty()) {
        printer(arguments.common, progress)(found);
      }
    });
  });
}

void add_fleet(CLI::App& bench, int& exit_code) {
  const auto arguments = std::make_shared<FleetArguments>();
  bench::FleetOptions& options = arguments->options;
  CLI::App* command = add_benchmark(
      bench, "fleet",
      "Run a large Kubernetes-style workload against the server and etcd, with faults",
      arguments->common);
  command->footer("\nSteps:\n" + bench::describe_fleet_steps() + "\nThe default is " +
                  options.steps +
                  ".\nThe run fails if a write or an event is lost. docs/internals/benchmarks.md "
                  "explains the results.\n");
  command
      ->add_option(
          "--servers", options.servers,
          "Servers to measure: quorate, etcd, or the path of a binary with one of these names")
      ->delimiter(',')
      ->capture_default_str();
  command->add_option("--members", options.members, "Members of each cluster")
      ->check(CLI::IsMember({1, 3, 5}))
      ->capture_default_str();
  command
      ->add_option("--clients", options.clients,
                   "API servers; each one writes, and watches all objects")
      ->check(CLI::Range(1, 20))
      ->capture_default_str();
  command->add_option("--nodes", options.nodes, "Nodes; each one has a Lease object of 500 bytes")
      ->check(CLI::Range(100, 10'000'000))
      ->capture_default_str();
  command->add_option("--pods", options.pods, "Pods")
      ->check(CLI::Range(100, 100'000'000))
      ->capture_default_str();
  command->add_option("--pod-bytes", options.pod_bytes, "Size of a pod")
      ->check(CLI::Range(100, 1'000'000))
      ->capture_default_str();
  command
      ->add_option(
          "--large-mib", options.large_mib,
          "Total size of the objects of 64 KiB, and of those of 1 MiB, if a step uses them")
      ->check(CLI::Range(1, 100'000))
      ->capture_default_str();
  command
      ->add_option("--read-delay-us", options.read_delay_us,
                   "Delay each read that misses the page cache by these microseconds; not for etcd")
      ->check(CLI::Range(0, 1'000'000));
  command
      ->add_option("--sync-delay-us", options.sync_delay_us,
                   "Delay each fsync and fdatasync by these microseconds")
      ->check(CLI::Range(0, 1'000'000));
  command->add_option("--steps", options.steps, "Comma-separated steps");
  command->add_option("--flag", options.flags,
                      "A flag for all servers, as in --flag=--election-timeout=500");
  command
      ->add_option("--output", options.output,
                   "Save the results as NAME.json, and charts as NAME.svg and NAME-summary.svg")
      ->type_name("NAME");
  command->add_flag("--no-tls", arguments->no_tls, "Do not use mutual TLS");
  command->callback([arguments, &exit_code] { exit_code = run_fleet(*arguments); });
}

// ---- bench-member

struct MemberArguments {
  std::uint64_t id = 0;
  std::string directory;
  std::string members;
  std::int64_t quiesce_us = 0;
};

// Runs one member until its input ends. This means that the benchmark has ended, so the process
// exits without cleaning up.
int run_member(const MemberArguments& arguments) {
  const auto members = bench::parse_members(arguments.members);
  if (!members) {
    std::fprintf(stderr, "quorate-lab bench-member: %s\n", members.error().message.c_str());
    return 2;
  }
  constexpr ClusterId kCluster{0xbe9c4};
  auto member = bench::MemberProcess::open({.id = NodeId{arguments.id},
                                            .cluster = kCluster,
                                            .directory = arguments.directory,
                                            .members = members.value(),
                                            .quiesce_after = Duration{arguments.quiesce_us}});
  if (!member) {
    std::fprintf(stderr, "quorate-lab bench-member: %s\n", member.error().message.c_str());
    return 1;
  }
  member.value()->run(STDIN_FILENO, STDOUT_FILENO);
  std::_Exit(0);
}

}  // namespace

void add_bench_command(CLI::App& app, int& exit_code) {
  CLI::App* command = app.add_subcommand(
      "bench", "Measure the runtime on this machine, or compare the server with etcd");
  command->require_subcommand(1);
  add_node(*command, exit_code);
  add_fleet(*command, exit_code);
}

void add_bench_member_command(CLI::App& app, int& exit_code) {
  const auto arguments = std::make_shared<MemberArguments>();
  CLI::App* command = app.add_subcommand("bench-member", "Run a member of a benchmark");
  command->group("");  // hidden in the help, because only `quorate-lab bench` starts it
  command->add_option("--id", arguments->id)->required();
  command->add_option("--dir", arguments->directory)->required();
  command->add_option("--members", arguments->members)->required();
  command->add_option("--quiesce-us", arguments->quiesce_us);
  command->callback([arguments, &exit_code] { exit_code = run_member(*arguments); });
}

}  // namespace quorate::cli
