// Tests that a shard which is slow, or cannot commit, harms no other shard of its node.
#include <gmock/gmock.h>

#include "tests/simulated/nodes/large_shards.h"

namespace quorate::simenv {
namespace {

using ::testing::HasSubstr;

class SickShards : public LargeShards {
 protected:
  // Runs the simulation, and returns the highest number of segments that any node had meanwhile.
  std::ptrdiff_t most_segments_during(Duration time) {
    std::ptrdiff_t most = 0;
    for (; time > 0s; time -= 100ms) {
      run_for(100ms);
      most = std::max({most, segments_of(kFirst), segments_of(kSecond), segments_of(kThird)});
    }
    return most;
  }
  Future<Outcome> put(NodeId at, GroupId group, std::size_t bytes = 1) {
    const Bytes command = Registers::command(sim::Act::kPut, "k", std::string(bytes, 'x'));
    return cluster_->node(at).group(group).propose(command.text());
  }
  // Creates a group whose other members do not run it.
  void create_without_quorum(NodeId at, GroupId group) {
    const auto create = [&](const Done& done) {
      cluster_->node(at).create(
          group, {{kFirst, "n1:7000"}, {kSecond, "n2:7000"}, {kThird, "n3:7000"}}, "", done);
    };
    ASSERT_TRUE(cluster_->await(Future<Outcome>::of(create)).done());
  }
};

// ---- Slow replicas

TEST_F(SickShards, ASlowReplicaStaysWithinTheBudgetAndSlowsNobody) {
  begin(limit_log);
  lead(kFirst);
  slow_ = {kThird};
  slow_command_ = 40ms;
  const Instant begun = cluster_->world.now();
  for (int i = 0; i < 100; ++i) {
    write(10, 5'000);
    ASSERT_LE(std::max(segments_of(kFirst), segments_of(kThird)), kMaxSegments);
  }
  EXPECT_LT(cluster_->world.now() - begun, 1000 * slow_command_ / 2);
  ASSERT_TRUE(cluster_->append("a").done());
  run_for(10s);
  EXPECT_EQ(cluster_->read(kThird), "a");
  EXPECT_EQ(status(kThird).health, Health::kHealthy);
}

// The leader has room for all entries, so no snapshot helps the slow replica. With the small cache,
// its state machine applies much less than a segment at a time.
TEST_F(SickShards, ASlowReplicaStaysWithinTheBudgetAlthoughItAppliesAllTheTime) {
  begin([](NodeOptions& options) {
    if (options.address == "n3:7000") {
      limit_log(options);
      options.cache_bytes = 16U << 10U;
    }
  });
  lead(kFirst);
  slow_ = {kThird};
  slow_command_ = 40ms;
  for (int i = 0; i < 50; ++i) {
    write(10, 5'000);
    ASSERT_LE(segments_of(kThird), kMaxSegments);
  }
  EXPECT_FALSE(restored_.contains(kThird));
}

TEST_F(SickShards, ASlowLeaderHandsOverOnce) {
  begin(limit_log);
  lead(kThird);
  const Term before = term();
  slow_ = {kThird};
  slow_command_ = 40ms;
  start_load(5'000);
  EXPECT_LE(most_segments_during(30s), kMaxSegments);
  EXPECT_EQ(term(), before.next());
}

TEST_F(SickShards, ASlowMajoritySlowsTheWritersAndKeepsItsLeader) {
  begin(limit_log);
  lead(kFirst);
  const Term before = term();
  slow_ = {kFirst, kSecond, kThird};
  slow_command_ = 40ms;
  start_load(5'000);
  EXPECT_LE(most_segments_during(60s), kMaxSegments);
  EXPECT_EQ(term(), before);
  EXPECT_GT(status(kFirst).applied, Index{1350}) << "of 1,500 that it can apply in this time";
}

// ---- Leaders with a backlog

class Backlog : public SickShards {
 protected:
  // The small cache makes the state machines apply a few commands at a time, so they never stall.
  void SetUp() override {
    begin([](NodeOptions& options) { options.cache_bytes = 16U << 10U; });
    lead(kFirst);
    slow_command_ = 100ms;
  }
  void propose_without_waiting(int commands) {
    for (int i = 0; i < commands; ++i) {
      static_cast<void>(put(kFirst, kFirstGroup, 1'000));
      run_for(2ms);
    }
  }
  void expect_no_alarm() {
    EXPECT_EQ(events_[Kind::kStalled], 0);
    for (const NodeId id : {kFirst, kSecond, kThird}) {
      EXPECT_EQ(status(id).health, Health::kHealthy);
    }
  }
};

TEST_F(Backlog, ANewLeaderGivesWayToAVoterThatIsCaughtUp) {
  slow_ = {kThird};
  propose_without_waiting(600);
  static_cast<void>(leader().transfer(kThird));
  cluster_->run_until([&] { return status(kThird).role == Role::kLeader; });
  run_for(7s);
  EXPECT_NE(status(kThird).role, Role::kLeader);
  EXPECT_TRUE(cluster_->append("a").done());
  expect_no_alarm();
}

TEST_F(Backlog, ALeaderThatReplaysItsLogGivesWayWithoutAnAlarm) {
  propose_without_waiting(600);
  stop(kThird);
  slow_ = {kThird};
  start(kThird);
  static_cast<void>(leader().transfer(kThird));
  cluster_->run_until([&] { return status(kThird).role == Role::kLeader; });
  run_for(7s);
  ASSERT_LT(status(kThird).applied, Index{300});
  EXPECT_NE(status(kThird).role, Role::kLeader);
  const auto any = [](const Registers& /*state*/) { return true; };
  EXPECT_TRUE(cluster_->await(cluster_->group(kThird).read(any, ReadKind::kLocal)));
  expect_no_alarm();
}

TEST_F(Backlog, ALeaderStaysUnderOverloadAndWhileAllWorkOffTheirBacklogs) {
  const Term before = term();
  slow_ = {kFirst, kSecond, kThird};
  slow_command_ = 30ms;
  start_load(1'000);
  run_for(20s);
  stop_load();
  run_for(60s);
  EXPECT_EQ(status(kFirst).applied, status(kFirst).committed);
  EXPECT_EQ(term(), before);
  expect_no_alarm();
}

TEST_F(Backlog, ThatFollowsTheRoleMovesTheLeadershipOncePerMember) {
  const Term before = term();
  slow_command_ = 15ms;
  start_load(1'000);
  for (int i = 0; i < 900; ++i) {
    slow_ = {cluster_->last_leader};
    run_for(100ms);
  }
  EXPECT_GT(term(), before);
  EXPECT_LE(term().value(), before.value() + 3);
}

TEST_F(SickShards, AfterALongPauseAPriorityStillWaitsUntilItsMemberHasCaughtUp) {
  begin([](NodeOptions& options) {
    options.members[2].priority = 1;
    options.cache_bytes = 16U << 10U;
  });
  for (int restarts = 0; restarts < 10; ++restarts) {
    cluster_->run_until([&] { return cluster_->last_leader == kThird; });
    stop(kThird);
    start(kThird);
    if (cluster_->last_leader != kThird && restarts > 5) {
      break;
    }
  }
  ASSERT_NE(cluster_->last_leader, kThird);
  const Term before = term();
  slow_ = {kThird};
  slow_command_ = 40ms;
  start_load(1'000);
  run_for(90s);
  EXPECT_EQ(term(), before);
}

TEST_F(Backlog, ALeaderStaysAfterAFullRestart) {
  propose_without_waiting(300);
  for (const NodeId id : {kFirst, kSecond, kThird}) {
    machine(id).kill();
  }
  slow_ = {kFirst, kSecond, kThird};
  cluster_->start_all();
  run_for(2s);
  const Term before = term();
  ASSERT_LT(status(kFirst).applied, Index{100});
  run_for(40s);
  EXPECT_EQ(term(), before);
  expect_no_alarm();
}

TEST_F(Backlog, ALeaderStaysIfItNeedsASecondLongerForOneHugeCommand) {
  const Term before = term();
  hanging_ = {kFirst, kSecond, kThird};
  propose_without_waiting(1);
  run_for(20s);
  hanging_ = {kFirst};
  run_for(1s);
  hanging_.clear();
  run_for(5s);
  EXPECT_EQ(term(), before);
}

// ---- Health

TEST_F(SickShards, AGroupThatDoesNotExistHasNoStatus) {
  begin();
  for (const GroupId missing : {GroupId{0}, GroupId{9}}) {
    EXPECT_FALSE(cluster_->await(cluster_->node(kFirst).group(missing).status()));
  }
}

TEST_F(SickShards, AReplicaIsStalledUntilItKeepsUpAgain) {
  begin(limit_log);
  lead(kFirst);
  hanging_ = {kThird};
  write(1);
  run_for(6s);
  EXPECT_EQ(status(kThird).health, Health::kStalled);
  EXPECT_THAT(status(kThird).health_detail, HasSubstr("has applied nothing"));
  write(60, 5'000);
  EXPECT_THAT(status(kThird).health_detail, HasSubstr("accepts no more entries"));
  EXPECT_EQ(cluster_->await(put(kThird, kFirstGroup)).refusal, Refusal::kBusy);
  hanging_.clear();
  run_for(3s);
  EXPECT_EQ(status(kThird).health, Health::kHealthy);
  EXPECT_EQ(events_[Kind::kStalled], 2);
  EXPECT_EQ(events_[Kind::kCaughtUp], 1);
}

TEST_F(SickShards, AStallLastsAcrossThePausesOfASlowMajority) {
  begin(limit_log);
  lead(kFirst);
  slow_ = {kSecond, kThird};
  slow_command_ = 40ms;
  start_load(5'000);
  run_for(30s);
  EXPECT_EQ(events_[Kind::kStalled], 2);
  EXPECT_EQ(events_[Kind::kCaughtUp], 0);
  slow_.clear();
  stop_load();
  EXPECT_EQ(status(kSecond).health, Health::kHealthy);
}

TEST_F(SickShards, AStallNeitherHidesNorClearsAFailure) {
  begin(limit_log);
  lead(kFirst);
  hanging_ = failing_applies_ = {kThird};
  write(1);
  run_for(6s);
  hanging_.clear();
  write(100, 5'000);
  ASSERT_EQ(events_[Kind::kStalled], 2);
  EXPECT_EQ(status(kThird).health, Health::kStateMachineFailed);
  EXPECT_THAT(status(kThird).health_detail, HasSubstr("apply() fails"));
}

// ---- A full disk

// The log of the third node outgrows its budget, because its snapshots fail, or its restore hangs.
// The parameter chooses the cause, and the size of the disk.
class FullDisk : public SickShards, public ::testing::WithParamInterface<int> {};

TEST_P(FullDisk, ANodeRecoversAsSoonAsItCanDeleteAPartOfItsLog) {
  const bool restore_hangs = GetParam() % 2 == 0;
  seed_ = static_cast<std::uint64_t>(GetParam());
  begin([restore_hangs](NodeOptions& options) {
    if (restore_hangs || options.address == "n3:7000") {
      limit_log(options);
    }
    options.snapshot_after_bytes = 1'000'000;
  });
  lead(kFirst);
  if (restore_hangs) {
    leave_third_behind();
    hanging_restores_ = {kThird};
    start(kThird);
  } else {
    failing_snapshots_ = {kThird};
  }
  // The quiet group either fits into the reserve of the log, or must take a snapshot.
  for (int i = 0; i < (GetParam() <= 4 ? 1 : 20); ++i) {
    ASSERT_TRUE(cluster_->await(put(kThird, kOtherGroup, 2'000)).done());
  }
  // Leaves room for a few small snapshots, but not for another segment.
  SimulatedDisk& disk = machine(kThird).disk();
  disk.set_quota(disk.used_bytes() + (5 + seed_) * (64U << 10U) + 48'000);
  for (int i = 0; events_[Kind::kDiskFull] == 0; ++i) {
    ASSERT_LT(i, 1000);
    write(1, 2'000);
  }
  write(10 * GetParam(), 2'000);
  EXPECT_EQ(status(kThird).health, Health::kDiskFull);

  hanging_restores_.clear();
  failing_snapshots_.clear();
  ASSERT_TRUE(cluster_->append("a").done());
  run_for(20s);
  EXPECT_TRUE(cluster_->await(put(kThird, kOtherGroup)).done());
  EXPECT_EQ(cluster_->read(kThird), "a");
  EXPECT_EQ(status(kThird).health, Health::kHealthy);
  machine(kThird).crash(Survival::kAny);
  start(kThird);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

INSTANTIATE_TEST_SUITE_P(Causes, FullDisk, ::testing::Range(1, 9));

// ---- Snapshot transfers

// The third node needs a snapshot of 100 KB.
class Transfer : public SickShards {
 protected:
  void prepare(std::uint64_t bytes_per_second) {
    begin([bytes_per_second](NodeOptions& options) {
      limit_log(options);
      options.snapshot_bytes_per_second = bytes_per_second;
    });
    lead(kFirst);
    stop(kThird);
    for (int i = 0; i < 10; ++i) {
      const Bytes command =
          Registers::command(sim::Act::kPut, "k" + std::to_string(i), std::string(10'000, 'x'));
      ASSERT_TRUE(cluster_->await(leader().propose(command.text())).done());
    }
    write(100, 10'000);
  }
};

TEST_F(Transfer, AReplicaWithoutSpaceForItsSnapshotIsUnhealthyUntilItHasCaughtUp) {
  prepare(10'000);
  start(kThird);
  SimulatedDisk& disk = machine(kThird).disk();
  disk.set_quota(disk.used_bytes() + 20'000);
  run_for(20s);
  EXPECT_EQ(status(kThird).health, Health::kDiskFull);
  EXPECT_THAT(status(kThird).health_detail, HasSubstr("no space for the snapshot"));
  disk.set_quota(UINT64_MAX);
  run_for(90s);
  EXPECT_EQ(status(kThird).health, Health::kHealthy);
  EXPECT_TRUE(restored_.contains(kThird));
}

TEST_F(Transfer, AFollowerThatDiesMeanwhileDoesNotHoldTheLeadersLog) {
  prepare(10'000);
  start(kThird);
  ASSERT_FALSE(restored_.contains(kThird));
  stop(kThird);
  run_for(1s);
  for (int i = 0; i < 30; ++i) {
    write(10, 5'000);
    ASSERT_LE(segments_of(kFirst), kMaxSegments);
  }
}

TEST_F(Transfer, ASlowOneCompletesAlthoughTheFollowerPausesAndTheLogIsOverItsBudget) {
  prepare(10'000);
  start(kThird);
  for (int i = 0; i < 30; ++i) {
    machine(kThird).pause();
    write(20, 5'000);
    run_for(300ms);
    machine(kThird).resume();
    run_for(500ms);
  }
  EXPECT_EQ(status(kThird).applied, status(kFirst).applied);
}

// ---- Groups that cannot commit

TEST_F(SickShards, GroupsWithoutAQuorumLeaveRoomForTheOthers) {
  constexpr std::size_t kMegabyte = 1U << 20U;
  begin();
  lead(kFirst);
  std::map<GroupId, int> refused;
  const auto flood = [&](GroupId group) {
    create_without_quorum(kThird, group);
    for (int i = 0; i < 70; ++i) {
      put(kThird, group, kMegabyte).then([&refused, group](const Outcome& outcome) {
        refused[group] += outcome.refusal == Refusal::kBusy ? 1 : 0;
      });
      run_for(1ms);
    }
  };
  flood(GroupId{3});
  EXPECT_EQ(refused[GroupId{3}], 70 - 64) << "a single group can use all the room";
  flood(GroupId{4});
  EXPECT_EQ(refused[GroupId{4}], 70 - 31);

  EXPECT_TRUE(cluster_->await(put(kThird, kOtherGroup, kMegabyte)).done());
  EXPECT_EQ(cluster_->read(kThird), "");
  machine(kFirst).kill();
  run_for(1ms);
  EXPECT_TRUE(cluster_->await(put(kThird, kFirstGroup, kMegabyte)).done()) << "it may wait, too";
  run_for(10s);
}

// ---- Former groups

TEST_F(SickShards, AnEndedGroupLeavesOnlyItsTombstone) {
  begin();
  ASSERT_TRUE(cluster_->append("a").done());
  ASSERT_TRUE(cluster_->await(cluster_->group(kThird).snapshot()).done());
  env::Files& files = machine(kThird).disk().files();
  ASSERT_TRUE(files.exists("/data/snapshots/1"));
  ASSERT_TRUE(on_runtime(kThird, [](Runtime& runtime, const Done& done) {
                runtime.remove(kFirstGroup, true, done);
              }).done());
  EXPECT_FALSE(files.exists("/data/snapshots/1"));
  EXPECT_TRUE(files.exists("/data/removed-1"));
}

}  // namespace
}  // namespace quorate::simenv
