// `quorate-lab demo`: shows a cluster of three members in virtual time, in five scenes. For each
// scene, it prints the important lines of the core's trace.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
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
    cluster_.trace_to([this](const std::string& line) { show(line); });
  }

  int play() {
    elect();
    const NodeId first = replicate();
    lose(first);
    const NodeId second = go_on();
    heal(first);
    return close(second);
  }

 private:
  // Begins a scene: prints the caption, and selects the trace lines to print. These are all lines
  // that begin with `who` and contain one of the texts in `wanted`.
  void scene(const char* caption, std::initializer_list<std::string_view> wanted,
             std::string who = {}) {
    std::printf("%s%s\n", shown_ == 0 ? "" : "\n", caption);
    wanted_ = wanted;
    who_ = std::move(who);
  }

  void show(const std::string& line) {
    if (!line.starts_with(who_)) {
      return;
    }
    for (const std::string_view part : wanted_) {
      if (line.find(part) != std::string::npos) {
        const double now = static_cast<double>(now_.count()) / 1000;
        std::printf("%8.1f ms  %s\n", now, line.c_str());
        ++shown_;
        return;
      }
    }
  }

  void run_for(Duration time) {
    const Duration began = now_;
    scheduler_.run(time, [this, began](Duration passed) { now_ = began + passed; });
    now_ = began + time;
  }

  // Runs until a node leads and has committed its whole log. Returns that node.
  NodeId wait_for_leader() {
    for (int i = 0; i < 5000 && !cluster_.violation(); ++i) {
      run_for(Duration{1000});
      const NodeId leader = this->leader();
      if (leader != kNoNode && cluster_.at(leader).committed == cluster_.at(leader).last.index) {
        wanted_.clear();
        run_for(Duration{5000});  // the others learn of it
        return leader;
      }
    }
    return kNoNode;
  }

  [[nodiscard]] NodeId leader() const { return sim::leader_of(cluster_, cluster_.nodes()); }

  void propose(NodeId node, const char* payload) {
    cluster_.apply({{}, sim::ProposeAt{node, RequestId{++requests_}, payload}});
    scheduler_.stabilize();
  }

  void elect() {
    scene(
        "1. Three nodes start. The first one whose election timeout expires asks for pre-votes, "
        "then for votes,\n   and becomes the leader.",
        {"became pre-c", "became c", "became l", " request-vote ->", "]   vote-answer ->"});
    wait_for_leader();
  }

  NodeId replicate() {
    const NodeId leader = this->leader();
    scene(
        "2. A client writes x=1. The leader and its followers write to their disks at the same "
        "time. Two copies are enough\n   to commit.",
        {"propose", "write", "append ->", "append-accepted ->", "commit index"});
    propose(leader, "x=1");
    run_for(Duration{5000});
    return leader;
  }

  void lose(NodeId leader) {
    scene("3. The leader crashes. The others receive no more heartbeats, and elect a new leader.",
          {"crashed", "became pre-c", "became c", "became l", "]   vote-answer ->"});
    cluster_.apply({{}, sim::Crash{leader, 0}});
    wait_for_leader();
  }

  NodeId go_on() {
    const NodeId leader = this->leader();
    scene("4. A client writes x=2. Two of three nodes are a majority, so the write succeeds.",
          {"propose", "append-accepted ->", "commit index"});
    propose(leader, "x=2");
    run_for(Duration{5000});
    return leader;
  }

  void heal(NodeId old) {
    scene("5. The old leader restarts as a follower, and receives the entry that it has missed.",
          {"started", "became f", "rejected ->", "write number", "accepted ->", "apply"},
          "[n" + std::to_string(old.value()) + " ");
    cluster_.apply({{}, sim::Restart{old}});
    run_for(Duration{400'000});
  }

  int close(NodeId leader) {
    std::printf("\nAll three nodes must have the same state now:\n");
    bool equal = !cluster_.violation() && leader != kNoNode;
    for (const NodeId node : cluster_.nodes()) {
      equal = equal && cluster_.machine(node) == cluster_.machine(leader);
      std::printf("  %-64s state %016llx\n", describe(cluster_.at(node)).c_str(),
                  static_cast<unsigned long long>(cluster_.machine(node).digest));
    }
    if (!equal) {
      std::printf("\nThey differ. This is a bug: %s\n", cluster_.violation().value_or("").c_str());
      return 1;
    }
    return 0;
  }

  sim::CoreCluster cluster_{three_nodes()};
  sim::Disturbances disturbances_;  // none
  sim::Scheduler scheduler_{cluster_, disturbances_};
  Duration now_{0};
  std::vector<std::string_view> wanted_;
  std::string who_;
  int shown_ = 0;
  std::uint64_t requests_ = 0;
};

}  // namespace

void add_demo_command(CLI::App& app, int& exit_code) {
  CLI::App* command = app.add_subcommand(
      "demo", "Show how three nodes elect a leader, replicate writes, and survive a crash");
  command->callback([&exit_code] { exit_code = Demo{}.play(); });
}

}  // namespace quorate::cli
