// Runs the nodes of the library on simulated machines. The simulation has one real thread, so a
// node that waited without its Env would block these tests for ever.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "env/sim/world.h"
#include "lab/sim/runtime/registers.h"
#include "node/node_implementation.h"

namespace quorate::simenv {
namespace {

using namespace std::chrono_literals;

struct LibraryProgram final : Program {
  explicit LibraryProgram(std::shared_ptr<NodeImplementation> opened) : node(std::move(opened)) {}
  ~LibraryProgram() override { node->close(); }

  std::shared_ptr<NodeImplementation> node;
};

// The machines n1, n2 and n3, each with a node of the same new cluster.
class LibraryCluster {
 public:
  explicit LibraryCluster(std::uint64_t seed) : world(seed) {
    for (const char* name : {"n1", "n2", "n3"}) {
      world.add(name).run([this, name](env::Env& env) { return open(env, name); });
    }
    start_all();
  }
  ~LibraryCluster() {
    for (const auto& violation : world.violations()) {
      ADD_FAILURE() << violation.what;
    }
  }

  void run_until(const std::function<bool()>& condition) {
    QUORATE_ASSERT(world.run_until(condition, 60s), start_error);
  }
  void start_all() {
    world.heal();
    run_until([&] { return std::ranges::all_of(world.machines(), &Machine::up); });
  }
  // Runs the simulation until the future has its value.
  template <class T>
  T await(Future<T> future) {
    const auto result = std::make_shared<std::optional<T>>();
    future.then([result](T value) { result->emplace(std::move(value)); });
    run_until([&] { return result->has_value(); });
    return **result;
  }

  Machine& machine(NodeId id) const { return *world.machines().at(id.value() - 1); }
  NodeImplementation& node(NodeId id) const {
    return *dynamic_cast<LibraryProgram&>(*machine(id).program()).node;
  }
  Group group(NodeId id) const { return node(id).group(kFirstGroup); }
  // Waits until a running node has become the leader.
  NodeId leader() {
    run_until([&] { return last_leader != kNoNode && machine(last_leader).up(); });
    return last_leader;
  }
  Outcome append(std::string_view text) {
    return await(group(leader()).propose(Registers::command(sim::Act::kAppend, "k", text).text()));
  }
  std::string read(NodeId id) {
    return *await(group(id).read([](const Registers& all) { return all.get("k"); }));
  }
  Outcome transfer_to_best_successor(NodeId from) {
    return await(Future<Outcome>::of([&](const Done& done) {
      node(from).with_runtime(
          [&](Runtime& runtime) { runtime.transfer(kFirstGroup, kNoNode, done); });
    }));
  }

  Start start = Start::kNewCluster;
  std::string start_error;
  NodeId last_leader;
  World world;

 private:
  std::unique_ptr<Program> open(env::Env& env, const std::string& name) {
    NodeOptions options;
    options.directory = "/data";
    options.address = name + ":7000";
    options.client_address = name + ":7001";
    options.members = {{NodeId{1}, "n1:7000"}, {NodeId{2}, "n2:7000"}, {NodeId{3}, "n3:7000"}};
    options.start = start;
    options.forward = true;
    options.segment_bytes = 64U << 10U;
    options.on_event = [this,
                        id = NodeId{world.machine(name).index() + 1}](const NodeEvent& event) {
      if (event.kind == NodeEvent::Kind::kLeaderReady) {
        last_leader = id;
      }
    };
    const std::shared_ptr<env::Env> owned_by_machine{&env, [](env::Env*) {}};
    auto opened = NodeImplementation::open(owned_by_machine, options, [&env](GroupId) {
      return std::make_unique<Registers>(env.files());
    });
    if (!opened) {
      start_error = opened.error().message;
      return nullptr;
    }
    return std::make_unique<LibraryProgram>(std::move(*opened));
  }
};

// Returns the fingerprint of the run.
std::uint64_t crash_and_restart_the_leader(std::uint64_t seed) {
  LibraryCluster cluster{seed};
  EXPECT_TRUE(cluster.append("a").done());
  const NodeId first = cluster.leader();
  EXPECT_TRUE(cluster.await(cluster.group(first).snapshot()).done());
  cluster.machine(first).crash();
  EXPECT_TRUE(cluster.append("b").done());
  cluster.start = Start::kAgain;
  cluster.start_all();
  cluster.world.run_for(5s);
  EXPECT_EQ(cluster.read(first), "ab");
  return cluster.world.hash();
}

TEST(LibraryNodes, SurviveACrashAndRepeatTheRunOfASeed) {
  EXPECT_EQ(crash_and_restart_the_leader(1), crash_and_restart_the_leader(1));
}

TEST(LibraryNodes, AStopWaitsForAReadOfTheLog) {
  LibraryCluster cluster{2};
  ASSERT_TRUE(cluster.append("a").done());
  Machine& machine = cluster.machine(cluster.leader());
  machine.hang_disk(true);
  const auto commands = cluster.group(cluster.leader()).read_log(Index{});
  cluster.world.run_for(10ms);
  machine.stop();
  cluster.world.run_for(10ms);
  EXPECT_FALSE(machine.down());
  machine.hang_disk(false);
  cluster.run_until([&] { return machine.down(); });
  EXPECT_EQ(cluster.await(commands)->size(), 1U);
  EXPECT_TRUE(cluster.append("b").done());
}

TEST(LibraryNodes, MayCrashWhileTheyStopOrStart) {
  LibraryCluster cluster{3};
  ASSERT_TRUE(cluster.append("a").done());
  cluster.start = Start::kAgain;
  Machine& machine = cluster.machine(NodeId{1});
  for (Duration delay = 1us; delay < 100ms; delay *= 2) {
    machine.stop();
    cluster.world.run_for(delay);
    machine.crash();
    machine.start();
    cluster.world.run_for(delay);
    machine.crash();
    cluster.start_all();
  }
  cluster.world.run_for(5s);
  EXPECT_EQ(cluster.read(NodeId{1}), "a");
}

TEST(LibraryNodes, DiscoverThatTheyHaveLostTheirDisk) {
  LibraryCluster cluster{4};
  Machine& machine = cluster.machine(cluster.leader());
  machine.crash();
  machine.wipe();
  for (Duration delay = 1us; delay < 1s; delay *= 2) {  // the first crashes interrupt the discovery
    machine.start();
    cluster.world.run_for(delay);
    machine.crash();
  }
  EXPECT_THAT(cluster.start_error, ::testing::HasSubstr("has taken part in this cluster already"));
}

TEST(LibraryNodes, ATransferWithoutATargetChoosesAResponsiveVoter) {
  LibraryCluster cluster{5};
  const NodeId first = cluster.leader();
  std::vector<NodeId> others{NodeId{1}, NodeId{2}, NodeId{3}};
  std::erase(others, first);
  cluster.machine(others[0]).kill();
  ASSERT_TRUE(cluster.append("a").done());
  EXPECT_EQ(cluster.await(cluster.group(first).transfer(kNoNode)).why, Refusal::kInvalid);
  EXPECT_EQ(cluster.transfer_to_best_successor(others[1]).why, Refusal::kNotLeader);
  EXPECT_TRUE(cluster.transfer_to_best_successor(first).done());
  cluster.run_until([&] { return cluster.last_leader == others[1]; });
  cluster.machine(first).kill();
  cluster.world.run_for(50ms);
  EXPECT_EQ(cluster.transfer_to_best_successor(others[1]).why, Refusal::kNotReady);
}

}  // namespace
}  // namespace quorate::simenv
