// Simulates clusters with faults. All results must be linearizable. Proves that this check can
// fail.
#include "lab/sim/runtime/cluster.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "lab/explorer/shrink.h"

namespace quorate::simenv {
namespace {

ClusterSetup setup_of(std::uint64_t seed) {
  ClusterSetup setup;
  setup.seed = seed;
  setup.core.compaction_tail = 20;
  if (seed % 2 == 0) {
    setup.core.log_window_bytes = 2000;  // after a restart, memory has only the end of the log
  }
  setup.snapshot_after_bytes = 2000;
  return setup;
}

ClusterSetup setup_with_old_segments(std::uint64_t seed) {
  ClusterSetup setup = setup_of(seed);
  setup.durable_machine = seed % 2 == 0;
  setup.segment_bytes = 16U << 10U;
  setup.padding = 400;
  setup.snapshot_after_bytes = 20'000;
  return setup;
}

ClusterSetup setup_with_long_faults(std::uint64_t seed) {
  ClusterSetup setup = setup_of(seed);
  setup.long_faults = true;
  setup.length = std::chrono::minutes{2};
  setup.pause = std::chrono::seconds{2};
  return setup;
}

using Counts = std::map<std::string, std::size_t>;

// Simulates the seeds from 1 to `last`. Returns how often each fault and event happened.
template <class MakeSetup>
Counts run_seeds(std::uint64_t last, const MakeSetup& make_setup) {
  Counts counts;
  for (std::uint64_t seed = 1; seed <= last; ++seed) {
    ClusterSetup setup = make_setup(seed);
    RunReport report = run_cluster(setup);
    if (report.wrong.empty() && report.begun < 10) {  // very slow links need more time for a rate
      setup.length *= 4;
      report = run_cluster(setup);
    }
    EXPECT_EQ(report.wrong, "") << "seed " << seed;
    EXPECT_GE(report.begun, 10U) << "seed " << seed;
    EXPECT_GE(report.done * 10, report.begun * 3) << "seed " << seed;
    for (const auto& [name, count] : report.counts) {
      counts[name] += count;
    }
  }
  return counts;
}

TEST(Cluster, AllRequestsSucceedWithoutFaults) {
  ClusterSetup setup = setup_of(1);
  setup.faults = false;
  const RunReport report = run_cluster(setup);
  EXPECT_EQ(report.wrong, "");
  EXPECT_EQ(report.done, report.begun);
  EXPECT_EQ(report.counts.at("election"), 1U);
}

TEST(Cluster, TheSameSeedLeadsToTheSameRun) {
  for (const std::uint64_t seed : {3U, 4U}) {
    EXPECT_EQ(run_cluster(setup_of(seed)).hash, run_cluster(setup_of(seed)).hash);
  }
  EXPECT_NE(run_cluster(setup_of(3)).hash, run_cluster(setup_of(4)).hash);
}

TEST(Cluster, ATraceShowsFaultsAndStepsWithoutChangingTheRun) {
  ClusterSetup setup = setup_of(3);
  const std::uint64_t hash = run_cluster(setup).hash;
  std::map<bool, std::size_t> lines;  // key: whether the line describes a fault
  setup.trace = [&lines](const std::string& line) { ++lines[line.starts_with("fault ")]; };
  const RunReport report = run_cluster(setup);
  EXPECT_EQ(report.hash, hash);
  EXPECT_EQ(lines[true], report.faults.size());
  EXPECT_GT(lines[false], report.begun);
}

// `quorate-lab sim` runs the same simulations with more seeds.
TEST(Cluster, UnderFaultsAllResultsAreLinearizable) {
  const Counts counts = run_seeds(60, [](std::uint64_t seed) { return draw_cluster(seed); });
  for (const auto& [name, count] : counts) {
    EXPECT_GT(count, 0U) << name;
  }
}

// Half of the leaders have room for only a few uncommitted commands, so that they cut batches.
TEST(Cluster, UnderFaultsPipelinedCommandsKeepTheirOrder) {
  // The test needs many seeds. In only about one of a hundred, an old leader refuses a command
  // after later commands have already gone to the new leader.
  const Counts counts = run_seeds(200, [](std::uint64_t seed) {
    ClusterSetup setup = setup_of(seed);
    setup.clients = 2;
    setup.through_leader = setup.pipelining = true;
    if (seed % 2 == 0) {
      setup.core.max_uncommitted_bytes = 200;
    }
    return setup;
  });
  EXPECT_GT(counts.at("pipelined command"), 1000U);
}

TEST(Cluster, UnderLongFaultsAHealthyMajorityKeepsWriting) {
  run_seeds(20, setup_with_long_faults);
}

// In this run, a node whose links often fail wins many elections in a row, and commits nothing.
TEST(Cluster, WithTooShortAnElectionTimeoutWritesMustSucceedOnlyAfterTheFaults) {
  ClusterSetup setup = draw_cluster(480428269, true);
  setup.length = std::chrono::minutes{1};
  setup.pause *= 20;
  setup.snapshot_after_bytes /= 20;
  setup.core.compaction_tail /= 20;
  EXPECT_EQ(run_cluster(setup).wrong, "");
}

TEST(Cluster, UnderFaultsTwoVotersRepairALogWithoutTheRemovedMember) {
  const Counts counts = run_seeds(60, [](std::uint64_t seed) {
    ClusterSetup setup = setup_of(seed);
    setup.corrupt_one_log = true;
    setup.two_voters = true;
    setup.length = std::chrono::seconds{40};
    setup.pause = std::chrono::milliseconds{500};
    return setup;
  });
  EXPECT_GT(counts.at("retired node"), 0U);
  EXPECT_GT(counts.at("repaired log"), 0U);
}

// Clients often repeat commands. If an append took effect twice, a later read would show it.
TEST(Cluster, UnderFaultsCommandsInSessionsTakeEffectOnce) {
  const Counts counts = run_seeds(40, [](std::uint64_t seed) {
    ClusterSetup setup = setup_of(seed);
    setup.sessions = true;
    setup.durable_machine = seed % 2 == 0;
    setup.snapshot_after_bytes /= 4;  // so that some nodes receive the sessions in a snapshot
    return setup;
  });
  EXPECT_GT(counts.at("command repeated in a session"), 1000U);
  EXPECT_GT(counts.at("session that ended during a command"), 0U);
  EXPECT_GT(counts.at("snapshot installed"), 0U);
}

// Simulates some seeds with one feature of ClusterSetup.
Counts run_seeds_with(bool ClusterSetup::* feature, std::uint64_t seeds = 12) {
  return run_seeds(seeds, [feature](std::uint64_t seed) {
    ClusterSetup setup = setup_of(seed);
    setup.through_leader = seed % 2 == 0;
    setup.*feature = true;
    return setup;
  });
}

TEST(Cluster, UnderFaultsTimeNeverGoesBackAndEachTimerExpiresOnce) {
  EXPECT_GT(run_seeds_with(&ClusterSetup::typed)["clock jump"], 0U);
}

TEST(Cluster, UnderFaultsAWitnessCausesNoLoss) {
  EXPECT_GT(run_seeds_with(&ClusterSetup::witness)["snapshot installed"], 0U);
}

TEST(Cluster, AfterFaultsTheVoterWithTheHighestPriorityLeads) {
  EXPECT_GT(run_seeds_with(&ClusterSetup::priorities)["hanging state machine"], 0U);
}

TEST(Cluster, UnderFaultsNoMemberNeedsASnapshotWhileTheLogHasRoom) {
  run_seeds_with(&ClusterSetup::keeps_whole_log);
}

TEST(Cluster, UnderFaultsGroupsAreRemovedAndJoinedAgain) {
  Counts counts = run_seeds_with(&ClusterSetup::group_faults);
  EXPECT_GT(counts["removed group"], 0U);
  EXPECT_GT(counts["group joined again"], 0U);
  EXPECT_GT(counts["failed replica removed"], 0U);
}

TEST(Cluster, UnderFaultsTheCallsOfAStateMachineNeverOverlap) {
  Counts counts = run_seeds(12, [](std::uint64_t seed) {
    ClusterSetup setup = setup_of(seed);
    setup.side_groups = true;
    setup.group_faults = seed % 2 == 0;
    setup.apply_threads = 1 + seed % 3;
    return setup;
  });
  EXPECT_GT(counts["slow restore"], 0U);
  EXPECT_GT(counts["flushed state machine"], 0U);
  EXPECT_GT(counts["call beside that of another group"], 0U);
}

TEST(Cluster, UnderFaultsGroupsShareTinyBudgets) {
  Counts counts = run_seeds(4, [](std::uint64_t seed) {
    ClusterSetup setup = setup_of(seed);
    setup.side_groups = true;
    setup.through_leader = true;
    setup.apply_threads = 1 + seed % 3;
    Random random{seed};
    draw_budgets(setup, random);
    return setup;
  });
  EXPECT_GT(counts["slow replica"], 0U);
  EXPECT_GT(counts["stalled replica"], 0U);
  EXPECT_GT(counts["flushed state machine"], 0U);
}

// Tests rule 12.
TEST(Cluster, CorruptEntriesOfOneLogAreFetchedFromTheOthers) {
  const Counts counts = run_seeds(40, [](std::uint64_t seed) {
    ClusterSetup setup = setup_with_old_segments(seed);
    setup.corrupt_one_log = true;
    return setup;
  });
  EXPECT_GT(counts.at("corrupt log entry"), 20U);
  EXPECT_GT(counts.at("repaired log"), 0U);
}

// Tests rule 12 and scenario 37. At first, no node can lead, because each has lost entries.
TEST(Cluster, NodesThatHaveEachLostOtherEntriesRepairEachOther) {
  std::size_t majorities = 0;  // runs in which a majority had lost entries
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    ClusterSetup setup = setup_with_old_segments(seed);
    setup.faults = false;
    setup.snapshot_after_bytes = 200'000;  // so that the nodes need the whole log
    setup.max_segments = 1000;
    setup.corrupt_all_logs_at_end = true;
    const RunReport report = run_cluster(setup);
    EXPECT_EQ(report.wrong, "") << "seed " << seed;
    majorities += report.counts.at("repaired log") >= 2 ? 1 : 0;
  }
  EXPECT_GT(majorities, 0U);
}

// Only the node with the damaged disk may stay down, if it has lost entries that no other node can
// identify. All others must recover without a loss.
TEST(Cluster, FailingDisksLoseNothingWhileACompleteCopyExists) {
  const Counts counts = run_seeds(25, [](std::uint64_t seed) {
    ClusterSetup setup = setup_with_old_segments(seed);
    setup.disk_faults = true;
    return setup;
  });
  for (const char* name : {"failed read", "failed write", "full disk", "slow disk",
                           "misdirected write", "corrupt snapshot"}) {
    EXPECT_GT(counts.at(name), 0U) << name;
  }
}

// Nodes may refuse to start, but must not return wrong results.
TEST(Cluster, AfterDamageThatCannotBeRepairedNoResultIsWrong) {
  const Counts counts = run_seeds(12, [](std::uint64_t seed) {
    ClusterSetup setup = setup_with_old_segments(seed);
    setup.damage_all_disks_at_end = true;
    return setup;
  });
  EXPECT_GT(counts.at("halted node"), 0U);
}

// ---- Planted bugs, which the checks must find

TEST(Cluster, StaleReadsAreFound) {
  ClusterSetup setup = setup_of(1);
  setup.reads_are_local = true;
  const std::string wrong = run_cluster(setup).wrong;
  EXPECT_TRUE(wrong.starts_with("not linearizable")) << wrong;
}

TEST(Cluster, ALeaderThatStaysAlthoughItHearsNoMajorityIsFound) {
  std::string wrong;
  for (std::uint64_t seed = 1; seed <= 100 && wrong.empty(); ++seed) {
    ClusterSetup setup = setup_with_long_faults(seed);
    setup.core.check_quorum = false;
    setup.core.persist_timeout = std::chrono::hours{1};  // or it would hand over as a slow leader
    wrong = run_cluster(setup).wrong;
  }
  EXPECT_NE(wrong.find("although a majority is healthy"), std::string::npos) << wrong;
}

TEST(Cluster, ADiskWithoutRealSyncsIsFoundAndTheRunIsShrunk) {
  ClusterSetup setup;
  RunReport report;
  for (std::uint64_t seed = 1; seed <= 40 && report.wrong.empty(); ++seed) {
    setup = setup_of(seed);
    setup.ignores_syncs = true;
    report = run_cluster(setup);
  }
  ASSERT_NE(report.wrong, "");
  sim::Selection all{.faults = {}, .requests = report.requests};
  for (const Faults::Event& fault : report.faults) {
    all.faults.push_back(fault.number);
  }
  const auto run = [&setup](const sim::Selection& selection) {
    setup.only_faults = selection.faults;
    setup.only_requests = selection.requests;
    return run_cluster(setup).wrong;
  };
  const sim::Selection few = shrink(all, run);
  EXPECT_LE(few.faults.size() + few.requests.size(), 10U);
  EXPECT_NE(run(few), "");
}

}  // namespace
}  // namespace quorate::simenv
