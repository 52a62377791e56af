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
// node commits ten entries a second, but at most `commits`, and is always 50 entries behind.
bool reports_slow_node(bool has_slow_disks, std::uint64_t commits) {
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
    status.at.applied = Index{std::min(commits, static_cast<std::uint64_t>(steps))};
    status.at.committed = Index{status.at.applied.value() + 50};
    status.configuration.voters = {NodeId{1}};
    answered(status);
  };
  cluster.has_slow_disks = has_slow_disks;
  return finds_violation(world, cluster);
}

TEST(Liveness, OnlySlowDisksLetAGrowingCommitIndexCountAsAWrite) {
  EXPECT_TRUE(reports_slow_node(/*has_slow_disks=*/false, /*commits=*/1000));
  EXPECT_FALSE(reports_slow_node(/*has_slow_disks=*/true, /*commits=*/1000));
  EXPECT_TRUE(reports_slow_node(/*has_slow_disks=*/true, /*commits=*/10));
}

TEST(Liveness, OnlySlowLinksMakeAnElectionTimeoutTooShort) {
  const raft::Options options;
  EXPECT_TRUE(is_timeout_too_short(options, {.latency = options.election_timeout}));
  EXPECT_FALSE(is_timeout_too_short(options, {.latency = options.election_timeout / 2}));
  EXPECT_FALSE(is_timeout_too_short(options, {.sync = 2 * options.election_timeout}));
}

}  // namespace
}  // namespace quorate::simenv
