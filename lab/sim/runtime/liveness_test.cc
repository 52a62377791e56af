#include "lab/sim/runtime/liveness.h"

#include <gtest/gtest.h>

namespace quorate::simenv {
namespace {

// Runs the check for four seconds, with a limit of one second.
bool finds_violation(World& world, const LivenessCheck::Cluster& cluster) {
  RunReport report;
  LivenessCheck check{world, std::chrono::seconds{1}, cluster, report};
  check.start(std::chrono::seconds{4});
  world.run_for(std::chrono::seconds{5});
  return !report.wrong.empty();
}

// Returns whether the check reports a cluster in which no write succeeds. Node 1 runs, and its log
// ends at index 5. Node 2 is down. Node 3 is a witness, whose entries are from `leader`, in
// term 1. Term 2 has the leader `successor`, if any.
bool reports_outage(Index witness_last, NodeId leader, NodeId successor = kNoNode) {
  World world{1};
  std::vector<Machine*> machines{&world.add("n1"), &world.add("n2"), &world.add("n3")};
  for (Machine* machine : {machines[0], machines[2]}) {
    machine->run([](env::Env&) { return std::make_unique<Program>(); });
    machine->start();
  }
  LivenessCheck::Cluster cluster;
  cluster.machines = [&] { return machines; };
  cluster.write = [](Machine&, const std::function<void()>&) {};
  cluster.request_status = [&](Machine& machine, const LivenessCheck::OnStatus& answered) {
    Status status;
    status.at.id = NodeId{machine.index() + 1};
    status.at.term = Term{2};
    status.at.last = {machine.index() == 2 ? witness_last : Index{5}, Term{1}};
    status.configuration.voters = {NodeId{1}, NodeId{2}, NodeId{3}};
    answered(status);
  };
  cluster.witness = 2;
  cluster.leader_of = [=](Term term) { return term == Term{1} ? leader : successor; };
  return finds_violation(world, cluster);
}

TEST(Liveness, AWitnessCountsForAHealthyMajority) {
  EXPECT_TRUE(reports_outage(Index{5}, NodeId{2}));
}

TEST(Liveness, AWitnessThatIsAheadCountsOnlyTogetherWithTheLeaderOfItsLastEntry) {
  EXPECT_TRUE(reports_outage(Index{6}, NodeId{1}));
  EXPECT_FALSE(reports_outage(Index{6}, NodeId{2}));
  EXPECT_TRUE(reports_outage(Index{6}, NodeId{1}, /*successor=*/NodeId{1}));
  EXPECT_FALSE(reports_outage(Index{6}, NodeId{1}, /*successor=*/NodeId{2}));
}

// Returns whether the check reports a single node on which no write succeeds for four seconds. The
// node applies ten entries a second, but at most `applies`, and is always `backlog` entries behind.
bool reports_slow_node(std::uint64_t backlog, std::uint64_t applies) {
  World world{1};
  Machine& machine = world.add("n1");
  machine.run([](env::Env&) { return std::make_unique<Program>(); });
  machine.start();
  LivenessCheck::Cluster cluster;
  cluster.machines = [&] { return std::vector{&machine}; };
  cluster.write = [](Machine&, const std::function<void()>&) {};
  cluster.request_status = [&, begun = world.now()](Machine&, const auto& answered) {
    const auto steps = (world.now() - begun) / std::chrono::milliseconds{100};
    Status status;
    status.at.id = NodeId{1};
    status.at.applied = Index{std::min(applies, static_cast<std::uint64_t>(steps))};
    status.at.committed = Index{status.at.applied.value() + backlog};
    status.configuration.voters = {NodeId{1}};
    answered(status);
  };
  return finds_violation(world, cluster);
}

TEST(Liveness, ABacklogExcusesANodeOnlyWhileItAppliesTheOldEntries) {
  EXPECT_FALSE(reports_slow_node(/*backlog=*/50, /*applies=*/1000));
  EXPECT_TRUE(reports_slow_node(/*backlog=*/50, /*applies=*/10));
  EXPECT_TRUE(reports_slow_node(/*backlog=*/10, /*applies=*/1000));
}

// Returns whether a write counts as in time, with a bound of a second. The leader has a backlog of
// 50 entries, applies `applies` of them at ten a second, and the write succeeds at `done_at`.
bool is_in_time(std::uint64_t applies, std::chrono::milliseconds done_at) {
  World world{1};
  const Instant begun = world.now();
  const auto applied = [&] {
    const auto steps = (world.now() - begun) / std::chrono::milliseconds{100};
    return std::min(applies, static_cast<std::uint64_t>(steps));
  };
  const auto leader = [&] {
    BasicStatus status;
    status.id = NodeId{1};
    status.applied = Index{applied()};
    status.committed = Index{std::max<std::uint64_t>(50, applied() + 1)};
    return std::optional{status};
  };
  return reach(world, std::chrono::seconds{1},
               {[&] { world.run_for(std::chrono::milliseconds{50}); },
                [&] { return world.now() >= begun + done_at; }, leader,
                [&] { return std::map<NodeId, std::uint64_t>{{NodeId{1}, applied()}}; }});
}

TEST(Liveness, AWriteMayWaitForTheBacklogOfASlowLeader) {
  EXPECT_TRUE(is_in_time(50, std::chrono::milliseconds{5500}));
}

TEST(Liveness, ALeaderThatMakesNoProgressGetsNoMoreTime) {
  EXPECT_TRUE(is_in_time(0, std::chrono::milliseconds{900}));
  EXPECT_FALSE(is_in_time(0, std::chrono::milliseconds{1500}));
  EXPECT_FALSE(is_in_time(15, std::chrono::milliseconds{3500}));
}

TEST(Liveness, EntriesAfterTheBacklogGiveNoMoreTime) {
  EXPECT_FALSE(is_in_time(1000, std::chrono::milliseconds{6500}));
}

TEST(Liveness, OnlySlowLinksMakeAnElectionTimeoutTooShort) {
  const raft::Options options;
  EXPECT_TRUE(is_timeout_too_short(options, {.latency = options.election_timeout}));
  EXPECT_FALSE(is_timeout_too_short(options, {.latency = options.election_timeout / 2}));
  EXPECT_FALSE(is_timeout_too_short(options, {.sync = 2 * options.election_timeout}));
}

}  // namespace
}  // namespace quorate::simenv
