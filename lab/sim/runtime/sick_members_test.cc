// Simulates each sickness in groups of several shapes, and the cases in which no handover helps.
#include "lab/sim/runtime/sick_members.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "lab/sim/runtime/cluster.h"

namespace quorate::simenv {
namespace {

using namespace std::chrono_literals;
using Victim = SickPhase::Victim;

// Runs a cluster whose only fault is the sickness.
RunReport run_sick(SickPhase phase, std::uint64_t seed,
                   const std::function<void(ClusterSetup&)>& change = {}) {
  ClusterSetup setup;
  setup.seed = seed;
  setup.faults = false;
  setup.length = 1s;
  setup.snapshot_after_bytes = 1'000'000;
  setup.core.set_timeouts(100ms, 1s);  // as in the server, where lost packets cause few elections
  setup.sick_phase = phase;
  if (change) {
    change(setup);
  }
  return run_cluster(setup);
}

class EachSickness : public ::testing::TestWithParam<Sickness> {
 protected:
  static void expect_handover(const std::function<void(ClusterSetup&)>& change) {
    std::size_t handovers = 0;
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      const RunReport report =
          run_sick({GetParam(), Victim::kLeader, time_to_hand_over(GetParam())}, seed, change);
      EXPECT_EQ(report.wrong, "") << "seed " << seed;
      handovers += report.counts.at("slow leader");
    }
    // A leader that loses packets may also be replaced in an ordinary election.
    EXPECT_TRUE(handovers >= 3 || GetParam() == Sickness::kLosesPackets) << handovers;
  }
};

TEST_P(EachSickness, ASlowLeaderOfThreeHandsOver) { expect_handover({}); }

TEST_P(EachSickness, ASlowLeaderOfFiveHandsOver) {
  expect_handover([](ClusterSetup& setup) { setup.nodes = 5; });
}

TEST_P(EachSickness, ASlowLeaderWithLeaseReadsHandsOver) {
  expect_handover([](ClusterSetup& setup) { setup.core.lease_reads = true; });
}

TEST_P(EachSickness, ASlowLeaderWithAWitnessHandsOver) {
  expect_handover([](ClusterSetup& setup) { setup.witness = true; });
}

TEST_P(EachSickness, ASlowLeaderWithTheHighestPriorityHandsOverAndStaysAway) {
  expect_handover([](ClusterSetup& setup) { setup.priorities = true; });
}

TEST_P(EachSickness, ASlowLeaderWithTheTimeoutsOfTheLibraryHandsOver) {
  expect_handover([](ClusterSetup& setup) { setup.core = core_options(); });
}

TEST_P(EachSickness, ASickFollowerCausesNoElection) {
  for (const std::size_t nodes : {3, 5}) {
    const auto resize = [nodes](ClusterSetup& setup) { setup.nodes = nodes; };
    EXPECT_EQ(run_sick({GetParam(), Victim::kFollower, 30s}, 1, resize).wrong, "") << nodes;
  }
}

// With a small window, the follower answers each append in time, but falls further and further
// behind.
TEST_P(EachSickness, AWitnessReplacesASickFollower) {
  for (const std::uint32_t window : {1U, Options{}.max_inflight_messages}) {
    const auto add_witness = [window](ClusterSetup& setup) {
      setup.witness = true;
      setup.core.max_inflight_messages = window;
      setup.core.max_append_bytes = 1;
    };
    EXPECT_EQ(run_sick({GetParam(), Victim::kFollower}, 1, add_witness).wrong, "") << window;
  }
}

TEST_P(EachSickness, NoLeaderHandsOverIfAllMembersAreSick) {
  EXPECT_EQ(run_sick({GetParam(), Victim::kAll, 60s}, 1).wrong, "");
}

INSTANTIATE_TEST_SUITE_P(SickMembers, EachSickness, ::testing::ValuesIn(kSicknesses));

TEST(SickMembers, HandoversBecomeRareIfTheSicknessFollowsTheRole) {
  const RunReport report = run_sick({Sickness::kStarved, Victim::kEveryLeader, 11min}, 1);
  EXPECT_EQ(report.wrong, "");
  EXPECT_EQ(report.counts.at("slow leader"), 2U) << "one at once, and one after ten minutes";
}

// Also proves that the check of the pace can fail.
TEST(SickMembers, WithoutTheOptionOnlyALeaderThatCommitsNothingHandsOver) {
  const auto keep = [](ClusterSetup& setup) { setup.core.slow_leader_handover = false; };
  EXPECT_THAT(run_sick({Sickness::kStarved, Victim::kLeader}, 1, keep).wrong,
              ::testing::HasSubstr("still sets the pace"));
  EXPECT_EQ(run_sick({Sickness::kLosesLargePackets, Victim::kLeader}, 1, keep).wrong, "");
}

// Proves that the check of the elections can fail.
TEST(SickMembers, FrequentHandoversAreFound) {
  const auto impatient = [](ClusterSetup& setup) { setup.core.handover_backoff = 1ms; };
  EXPECT_THAT(run_sick({Sickness::kStarved, Victim::kEveryLeader, 60s}, 1, impatient).wrong,
              ::testing::HasSubstr("but only 4 are allowed"));
}

}  // namespace
}  // namespace quorate::simenv
