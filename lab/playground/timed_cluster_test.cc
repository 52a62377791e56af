// Simulates cores with slow links and slow disks, and checks that they elect a leader and commit in
// time.
#include "lab/playground/timed_cluster.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "lab/explorer/scheduler.h"

namespace quorate::playground {
namespace {

using std::chrono::milliseconds;

class SlowCluster {
 public:
  explicit SlowCluster(const ClusterOptions& options) : cluster_(options) {
    for (std::uint64_t a = 1; a <= options.members; ++a) {
      act("slow-disk", NodeId{a});
      for (std::uint64_t b = 1; b < a; ++b) {
        act("slow-link", NodeId{a}, std::to_string(b));
      }
    }
  }

  void act(const std::string& verb, NodeId node, const std::string& argument = "") {
    const std::string text = verb + " " + std::to_string(node.value()) + " " + argument;
    JsonArray records;
    cluster_.execute(cluster_.now() + Duration{1}, parse_action(text).value(), records);
  }

  // Proposes a command to each new leader. Returns the leader that has committed its command, or
  // kNoNode if this takes longer than `limit`.
  NodeId commit_within(Duration limit) {
    const sim::CoreCluster& cores = cluster_.cores();
    LogPosition command;
    for (const Instant end = cluster_.now() + limit; cluster_.next_event() < end;) {
      JsonArray records;
      cluster_.execute_next(records);
      const NodeId leader = sim::leader_of(cores, cores.nodes());
      if (leader != kNoNode && cores.at(leader).term != command.term) {
        act("propose", leader, "x");
        command = cores.at(leader).last;
      } else if (leader != kNoNode && cores.at(leader).committed >= command.index) {
        return leader;
      }
    }
    ADD_FAILURE() << cluster_.violation().value_or("no command was committed in time");
    return kNoNode;
  }

 private:
  TimedCluster cluster_;
};

TEST(TimedCluster, WithDelaysOfUpToASecondEachNewLeaderCommitsInTime) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random{seed};
    ClusterOptions options{.members = seed % 4 == 0 ? 5U : 3U, .seed = seed};
    options.slow_link = random.between(Duration{0}, Duration{milliseconds{1000}});
    options.slow_disk = random.between(Duration{0}, Duration{milliseconds{1000}});
    // Ten times the longest election timeout, a round trip and a write.
    const Duration limit = 10 * (milliseconds{600} + 2 * options.slow_link + options.slow_disk);
    SlowCluster cluster{options};
    NodeId leader = cluster.commit_within(limit);
    for (int crashes = 0; crashes < 3 && leader != kNoNode; ++crashes) {
      const NodeId crashed = leader;
      cluster.act("crash", crashed);
      leader = cluster.commit_within(limit);
      cluster.act("restart", crashed);
    }
  }
}

}  // namespace
}  // namespace quorate::playground
