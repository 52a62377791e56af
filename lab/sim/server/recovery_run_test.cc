// Simulates faults that several members share, and checks that the cluster recovers.
#include "lab/sim/server/recovery_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <string>

namespace quorate::storesim {
namespace {

using namespace std::chrono_literals;

TEST(Recovery, UnderSharedFaultsBothPromisesHold) {
  std::map<std::string, std::size_t> counts;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    RecoveryRun run{{.seed = seed,
                     .members = seed % 5 == 0 ? 5U : 3U,
                     .length = 30s,
                     .pause = 200ms,
                     .self_heals = seed % 2 == 1}};
    const simenv::RunReport report = run.run_with_random_faults();
    ASSERT_EQ(report.wrong, "") << "seed " << seed;
    for (const auto& [name, number] : report.counts) {
      counts[name] += number;
    }
  }
  for (const char* name : {"shared read errors", "shared write errors", "shared full disk",
                           "shared pause", "shared power cut", "missing volumes", "stores rejected",
                           "refused --force-new-cluster", "clones", "stale flags"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

// Three members that have taken snapshots. The parameter is --self-heal.
class RecoveryAfter : public testing::TestWithParam<bool> {
 protected:
  RecoveryAfter() { world.run_for(5s); }

  simenv::Machine& follower(std::size_t number) {
    return *world.machines()[(leader.index() + number) % 3];
  }

  RecoveryRun run{{.self_heals = GetParam()}};
  simenv::World& world = run.world();
  simenv::Machine& leader = *run.leader();
};
INSTANTIATE_TEST_SUITE_P(SelfHeal, RecoveryAfter, testing::Bool());

TEST_P(RecoveryAfter, ShortReadErrorsNeedsNoRepair) {
  for (const auto& machine : world.machines()) {
    run.faults().fail_reads(*machine, "/store/", 5s);
  }
  world.run_for(5s);
  EXPECT_THAT(run.shared().last_errors, testing::Not(testing::IsEmpty()));
  EXPECT_EQ(run.check().wrong, "");
}

TEST_P(RecoveryAfter, LongReadErrorsOfAllFilesSucceeds) {
  for (const auto& machine : world.machines()) {
    run.faults().fail_reads(*machine, "/", 90s);
  }
  world.run_for(5s);
  EXPECT_EQ(run.check().wrong, "");
}

TEST_P(RecoveryAfter, ARefusedForceAndAPowerCutKeepsAllWrites) {
  run.refuse_force(follower(1));
  world.run_for(5s);
  for (const auto& machine : world.machines()) {
    machine->crash();
  }
  follower(1).start();
  world.run_for(10s);
  EXPECT_EQ(run.check().wrong, "");
}

TEST_P(RecoveryAfter, ACopyOfADifferingStoreKeepsTheRightOne) {
  follower(1).kill();
  world.run_for(1s);
  SimulatedEnvironment::member(leader)->apply_outside_of_log();
  world.run_for(30s);  // until the leader has dropped the entries that the follower needs
  follower(1).start();
  world.run_for(10s);
  ASSERT_TRUE(run.shared().may_reject_store.contains(follower(1).name())) << "it has no copy";
  EXPECT_EQ(run.check().wrong, "");
}

TEST_P(RecoveryAfter, AnUndecidedDifferenceLetsNoSnapshotOverwriteTheRightStore) {
  follower(1).kill();
  world.run_for(1s);
  SimulatedEnvironment::member(leader)->apply_outside_of_log();
  world.run_for(30s);
  follower(2).kill();
  follower(1).start();
  world.run_for(30s);  // until the right member needs a snapshot, too
  simenv::RunReport report = run.check();
  EXPECT_EQ(report.wrong, "");
  EXPECT_EQ(report.counts["disputed stores"], 1U);
}

TEST_P(RecoveryAfter, AnEmptyClusterOnTheMountPointsKeepsTheWritesOnTheVolumes) {
  for (const auto& machine : world.machines()) {
    run.faults().unmount(*machine, 10s + 10s * machine->index());
  }
  world.run_for(30s);
  const simenv::RunReport report = run.check();
  EXPECT_EQ(report.wrong, "");
  EXPECT_EQ(report.counts.at("empty clusters founded"), 1U);
}

TEST_P(RecoveryAfter, TheLossOfAllDisksFailsTheCheckOfTheCopies) {
  for (const auto& machine : world.machines()) {
    machine->kill();
    machine->wipe();
  }
  EXPECT_THAT(run.check().wrong, testing::StartsWith("no disk has a copy"));
}

}  // namespace
}  // namespace quorate::storesim
