// `quorate-lab demo`: simulates a cluster of three members, and tells what happens in plain words.
// Each name and time in the story comes from the core's trace.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lab/cli/commands.h"
#include "lab/explorer/scheduler.h"

namespace quorate::cli {
namespace {

sim::CoreCluster::Setup three_nodes() {
  sim::CoreCluster::Setup setup;
  setup.nodes = {NodeId{1}, NodeId{2}, NodeId{3}};
  setup.bootstrap.voters = setup.nodes;
  setup.options.id = NodeId{1};
  setup.options.seed = 3;
  return setup;
}

class Demo {
 public:
  Demo() {
    cluster_.trace_to([this](const std::string& line) { trace_.push_back({now_, line}); });
  }

  int play() {
    fmt::print("Three Raft nodes, simulated in one process. `make run` starts real ones.\n\n");
    const NodeId first = elect("Election");
    show_heartbeats(first);
    write(first, "x=1");
    crash(first);
    write(elect(""), "x=2");
    restart(first);
    return show_states();
  }

 private:
  struct Line {
    Duration time;
    std::string text;  // begins with the node, as in `[n1 leader t1]`
  };

  NodeId elect(std::string_view scene) {
    trace_.clear();
    const NodeId leader = wait_for_leader();
    tell(scene, "became candidate", "{} times out and requests votes for term {}.",
         who("became candidate"), cluster_.at(leader).term.value());
    tell("", "became leader", "{} is elected by {} and becomes the leader.", name_of(leader),
         who("  vote-answer ->"));
    return leader;
  }

  void show_heartbeats(NodeId leader) {
    for (const char* scene : {"Heartbeats", ""}) {
      trace_.clear();
      run_for(cluster_.setup().options.heartbeat_interval);
      tell(scene, "<- heartbeat from", "{} sends a heartbeat to {}.", name_of(leader),
           who("<- heartbeat from"));
    }
  }

  void write(NodeId leader, const std::string& command) {
    trace_.clear();
    cluster_.apply({{}, sim::ProposeAt{leader, RequestId{++requests_}, command}});
    scheduler_.stabilize();
    run_for(Duration{5000});
    tell("Write", "propose", "A client writes {}. {} replicates it to {}.", command,
         name_of(leader), who("<- append from"));
    tell("", "commit index", "A majority has it on disk, so {} commits it.", name_of(leader));
  }

  void crash(NodeId leader) {
    trace_.clear();
    cluster_.apply({{}, sim::Crash{leader, 0}});
    tell("Failover", "crashed", "{} crashes, and its heartbeats stop.", who("crashed"));
  }

  void restart(NodeId node) {
    trace_.clear();
    cluster_.apply({{}, sim::Restart{node}});
    run_for(Duration{400'000});
    tell("Recovery", "restarted", "{} restarts and recovers its log from disk.", name_of(node));
    tell("", "became follower", "{} follows {}, which sends it the missed write.", name_of(node),
         name_of(cluster_.at(node).leader));
  }

  int show_states() {
    std::vector<std::string> states;
    bool are_equal = !cluster_.violation() && is_complete_;
    for (const NodeId node : cluster_.nodes()) {
      are_equal = are_equal && cluster_.machine(node) == cluster_.machine(cluster_.nodes().front());
      states.push_back(
          fmt::format("{} has {}", name_of(node), cluster_.machine(node).last_command));
    }
    fmt::print("{:<20}{}.\n", "Result", fmt::join(states, ", "));
    if (!are_equal) {
      fmt::print("The run differs from this story. That is a bug. {}\n",
                 cluster_.violation().value_or(""));
    }
    return are_equal ? 0 : 1;
  }

  // Prints a sentence with the time of the first line of the trace that contains `event`.
  template <class... Arguments>
  void tell(std::string_view scene, std::string_view event,
            fmt::format_string<const Arguments&...> sentence, const Arguments&... arguments) {
    const auto line = std::ranges::find_if(
        trace_, [event](const Line& each) { return each.text.contains(event); });
    is_complete_ = is_complete_ && line != trace_.end();
    const Duration time = line == trace_.end() ? now_ : line->time;
    fmt::print("{:<11}{:>4} ms  {}\n", scene, time.count() / 1000,
               fmt::format(sentence, arguments...));
  }

  // Returns the nodes whose lines contain `event`, such as `n2 and n3`.
  [[nodiscard]] std::string who(std::string_view event) const {
    std::set<std::string> names;
    for (const Line& line : trace_) {
      if (line.text.contains(event)) {
        names.insert(line.text.substr(1, line.text.find(' ') - 1));
      }
    }
    return fmt::to_string(fmt::join(names, " and "));
  }

  static std::string name_of(NodeId node) { return fmt::format("n{}", node.value()); }

  void run_for(Duration time) {
    const Duration began = now_;
    scheduler_.run(time, [this, began](Duration passed) { now_ = began + passed; });
    now_ = began + time;
  }

  // Runs until a node leads, and the others know it.
  NodeId wait_for_leader() {
    for (int i = 0; i < 5000 && sim::leader_of(cluster_, cluster_.nodes()) == kNoNode; ++i) {
      run_for(Duration{1000});
    }
    run_for(Duration{5000});
    return sim::leader_of(cluster_, cluster_.nodes());
  }

  sim::CoreCluster cluster_{three_nodes()};
  sim::Disturbances disturbances_;  // none
  sim::Scheduler scheduler_{cluster_, disturbances_};
  Duration now_{0};
  std::vector<Line> trace_;  // of the current scene
  bool is_complete_ = true;  // each told event has happened
  std::uint64_t requests_ = 0;
};

}  // namespace

void add_demo_command(CLI::App& app, int& exit_code) {
  CLI::App* command = app.add_subcommand(
      "demo", "Show how three nodes elect a leader, replicate writes, and survive a crash");
  command->callback([&exit_code] { exit_code = Demo{}.play(); });
}

}  // namespace quorate::cli
