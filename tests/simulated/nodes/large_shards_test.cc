// Tests what shards of gigabytes need: members that return without a snapshot, handovers that avoid
// a restoring member, a broken replica that harms no other, the replacement of one replica, and no
// second copy of the data.
#include <gmock/gmock.h>

#include "env/sim/faults.h"
#include "tests/simulated/nodes/large_shards.h"

namespace quorate::simenv {
namespace {

using ::testing::HasSubstr;

// ---- The log

TEST_F(LargeShards, ARollingRestartCopiesNoShard) {
  begin();
  for (const NodeId away : {kFirst, kSecond, kThird}) {
    stop(away);
    write(1100);
    for (const NodeId id : {kFirst, kSecond, kThird}) {
      ASSERT_TRUE(id == away || cluster_->await(cluster_->group(id).snapshot()).done());
    }
    ASSERT_TRUE(cluster_->append("a").done());
    start(away);
  }
  EXPECT_EQ(cluster_->read(kThird), "aaa");
  EXPECT_EQ(events_[Kind::kSnapshotInstalled], 0);
}

TEST_F(LargeShards, AnAbsentMemberDoesNotEnlargeTheLogBeyondItsBudget) {
  begin(prefer_third);
  leave_third_behind();
  EXPECT_LE(files_in(cluster_->leader(), "/data/log/"), 5);
  EXPECT_EQ(events_[Kind::kSnapshotMade], 0);
  start(kThird);
  EXPECT_EQ(events_[Kind::kSnapshotInstalled], 1);
}

TEST_F(LargeShards, TheLogGivesUpItsOldEntriesBeforeTheDiskIsFull) {
  begin([](NodeOptions& options) {
    options.groups = {kFirstGroup};  // as in the server, which shares the disk with its store
    options.snapshot_after_bytes = 50'000;
  });
  lead(kFirst);
  machine(kFirst).disk().set_quota(1'000'000);
  write(300, 10'000);
  EXPECT_EQ(cluster_->leader(), kFirst);
}

// ---- Handovers

TEST_F(LargeShards, APreferredMemberLeadsOnlyAfterItsRestore) {
  begin([](NodeOptions& options) {
    prefer_third(options);
    options.quiesce_after = 100ms;
  });
  leave_third_behind();
  const Term before = term();
  hanging_ = {kThird};
  start(kThird);
  run_for(40s);
  ASSERT_EQ(events_[Kind::kSnapshotInstalled], 1);
  EXPECT_EQ(term(), before);
  ASSERT_TRUE(status(kThird).quiescent);
  hanging_.clear();
  run_for(3s);
  EXPECT_EQ(cluster_->leader(), kThird);
}

TEST_F(LargeShards, APreferredLeaderThatHangsCausesOneElection) {
  begin(prefer_third);
  ASSERT_EQ(cluster_->leader(), kThird);
  const Term before = term();
  hanging_ = {kThird};
  cluster_->group(kThird).propose(Registers::command(sim::Act::kPut, "k", "").text(), [](auto) {});
  run_for(40s);
  EXPECT_EQ(term(), before.next());
  EXPECT_TRUE(cluster_->append("a").done());
}

TEST_F(LargeShards, ACommandThatBlocksAllMembersCausesNoElection) {
  begin();
  const Term before = term();
  hanging_ = {kFirst, kSecond, kThird};
  cluster_->group(kFirst).propose(Registers::command(sim::Act::kPut, "k", "").text(), [](auto) {});
  run_for(40s);
  EXPECT_EQ(term(), before);
}

TEST_F(LargeShards, ALeaderThatLeavesAvoidsAMemberThatHangs) {
  begin();
  lead(kThird);
  hanging_ = {kFirst};  // among equals, the leader would choose this one
  write(1);
  run_for(6s);
  ASSERT_TRUE(cluster_->transfer_to_best_successor(kThird).done());
  run_for(100ms);
  EXPECT_EQ(status(kSecond).role, Role::kLeader);
  ASSERT_TRUE(cluster_->await(cluster_->group(kSecond).remove(kSecond)).done());
  run_for(100ms);
  EXPECT_EQ(status(kThird).role, Role::kLeader);
}

TEST_F(LargeShards, ALeaderAvoidsAMemberThatHasFailedWhileTheGroupWasQuiescent) {
  begin([](NodeOptions& options) { options.quiesce_after = 100ms; });
  lead(kThird);
  write(1);
  ASSERT_TRUE(cluster_->await(cluster_->group(kFirst).backup("/backup")).done());
  failing_flushes_ = {kFirst};  // the member flushes before it deletes the snapshot
  run_for(25s);
  ASSERT_EQ(status(kFirst).health, Health::kStateMachineFailed);
  ASSERT_TRUE(cluster_->transfer_to_best_successor(kThird).done());
  run_for(100ms);
  EXPECT_EQ(status(kSecond).role, Role::kLeader);
}

TEST_F(LargeShards, ALeaderThatLeavesChoosesTheMemberThatHasAppliedMost) {
  begin([](NodeOptions& options) { options.members[0].priority = 1; });
  slow_ = {kFirst};
  start_load(1);
  run_for(1s);
  lead(kThird);
  run_for(5s);
  ASSERT_EQ(cluster_->leader(), kThird);
  ASSERT_TRUE(cluster_->transfer_to_best_successor(kThird).done());
  run_for(100ms);
  EXPECT_EQ(status(kSecond).role, Role::kLeader);
}

// ---- Promotions

TEST_F(LargeShards, ALearnerBecomesAVoterOnlyAfterItsRestoreEvenUnderLoad) {
  begin(limit_log);
  lead(kFirst);
  write(100, 10'000);
  empty_third();
  hanging_ = {kThird};
  EXPECT_EQ(cluster_->await(leader().add({kThird, "n3:7000"})).result, "learner");
  start_load(1);
  run_for(20s);
  ASSERT_EQ(events_[Kind::kSnapshotInstalled], 1);
  EXPECT_EQ(status(kFirst).voters.size(), 2U);
  EXPECT_EQ(cluster_->await(leader().promote(kThird)).refusal, Refusal::kNotReady);
  hanging_.clear();
  run_for(3s);
  EXPECT_EQ(status(kFirst).voters.size(), 3U);
}

TEST_F(LargeShards, ALearnerWhoseRestoreFailsStaysALearner) {
  begin(limit_log);
  lead(kFirst);
  write(100, 10'000);
  empty_third();
  failing_restores_ = {kThird};
  ASSERT_TRUE(cluster_->await(leader().add({kThird, "n3:7000"})).done());
  run_for(10s);
  EXPECT_EQ(status(kFirst).voters.size(), 2U);
}

// ---- A replica that cannot apply

TEST_F(LargeShards, AFailedReplicaStaysWithinTheBudgetAndCanBeReplaced) {
  begin(limit_log);
  lead(kFirst);
  failing_applies_ = {kThird};
  write(300, 10'000);
  EXPECT_LE(segments_of(kThird), kMaxSegments);

  // The other group needs the third node for its quorum, and the failed replica still votes.
  stop(kFirst);
  EXPECT_EQ(status(kSecond).role, Role::kLeader);
  const Bytes command = Registers::command(sim::Act::kPut, "k", std::string(10'000, 'x'));
  const Group other = cluster_->node(kThird).group(kOtherGroup);
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(cluster_->await(other.propose(command.text())).done());
    run_for(10ms);
  }
  EXPECT_LE(segments_of(kThird), 2 * kMaxSegments);
  start(kFirst);

  ASSERT_TRUE(cluster_->append("a").done());
  failing_applies_.clear();
  empty_third();
  ASSERT_TRUE(cluster_->await(leader().add({kThird, "n3:7000"})).done());
  run_for(3s);
  EXPECT_EQ(status(kThird).voters.size(), 3U);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

TEST_F(LargeShards, AHangingReplicaStaysWithinTheBudgetAndCatchesUpAfterwards) {
  begin(limit_log);
  lead(kFirst);
  hanging_ = {kThird};
  write(1000, 10'000);
  EXPECT_LE(segments_of(kThird), kMaxSegments);
  ASSERT_TRUE(cluster_->append("a").done());
  hanging_.clear();
  run_for(3s);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

TEST_F(LargeShards, ARestoreThatWaitsBehindAnotherGroupStaysWithinTheBudget) {
  begin([](NodeOptions& options) {
    limit_log(options);
    options.apply_threads = 1;
  });
  lead(kFirst);
  write(100, 10'000);
  empty_third();
  const auto unblocked = cluster_->envs.at(kThird)->make_notification();
  const auto block = [unblocked](const StateMachine& /*machine*/) {
    unblocked->wait();
    return true;
  };
  static_cast<void>(cluster_->node(kThird).group(kOtherGroup).read(block, ReadKind::kLocal));
  ASSERT_TRUE(cluster_->await(leader().add({kThird, "n3:7000"})).done());
  run_for(1s);
  ASSERT_EQ(events_[Kind::kSnapshotInstalled], 1);
  write(300, 10'000);
  EXPECT_LE(segments_of(kThird), kMaxSegments);
  unblocked->notify();
  run_for(5s);
  EXPECT_EQ(status(kFirst).voters.size(), 3U);
}

TEST_F(LargeShards, ALeaderThatCannotHandOverStaysWithinTheBudget) {
  begin(limit_log);
  hanging_ = {kFirst, kSecond, kThird};
  start_load(5'000);
  run_for(20s);
  stop_load();
  for (const NodeId id : {kFirst, kSecond, kThird}) {
    EXPECT_LE(segments_of(id), kMaxSegments);
  }
  hanging_.clear();
  run_for(3s);
  EXPECT_TRUE(cluster_->append("a").done());
}

// A new leader learns the commit index only by committing an entry of its own term. So a paused
// replica must accept that entry.
TEST_F(LargeShards, AGroupWithPausedReplicasRecoversFromAPoisonCommand) {
  begin(limit_log);
  lead(kFirst);
  ASSERT_TRUE(cluster_->append("a").done());
  failing_applies_ = {kSecond, kThird};
  start_load(5'000);
  run_for(5s);
  stop_load();
  ASSERT_GT(status(kFirst).last, status(kSecond).last);
  stop(kFirst);
  start(kFirst);
  EXPECT_EQ(status(kFirst).committed, status(kFirst).last);
  for (const NodeId id : {kSecond, kThird}) {
    failing_applies_.erase(id);
    stop(id);
    start(id);
  }
  ASSERT_TRUE(cluster_->append("b").done());
  EXPECT_EQ(cluster_->read(kThird), "ab");
}

// ---- A replica that fails

TEST_F(LargeShards, AShardThatCannotOpenStopsNoOtherAndNeverVotes) {
  begin();
  lead(kFirst);
  stop(kThird);
  failing_opens_ = {kThird};
  start(kThird);
  ASSERT_TRUE(machine(kThird).up()) << cluster_->start_error;
  EXPECT_EQ(status(kThird).health, Health::kStateMachineFailed);
  EXPECT_THAT(status(kThird).health_detail, HasSubstr("open() fails"));
  stop(kFirst);
  const Bytes command = Registers::command(sim::Act::kPut, "k", "v");
  EXPECT_TRUE(
      cluster_->await(cluster_->node(kThird).group(kOtherGroup).propose(command.text())).done());
  EXPECT_EQ(status(kSecond).leader, kNoNode);

  stop(kThird);
  failing_opens_.clear();
  start(kThird);
  EXPECT_TRUE(cluster_->append("a").done());
}

TEST_F(LargeShards, AFailedReplicaIsReplacedOnlyAfterTheGroupHasCommittedItsRemoval) {
  begin(prefer_third);
  ASSERT_TRUE(cluster_->append("a").done());
  leave_third_behind();
  failing_restores_ = {kThird};
  start(kThird);
  stop(kThird);
  start(kThird);
  lead(kFirst);
  ASSERT_THAT(status(kThird).health_detail, HasSubstr("restore() fails"));
  EXPECT_THAT(remove_replica(kThird).detail, HasSubstr("still a member"));

  machine(kSecond).pause();
  const auto removed = cluster_->group(kFirst).remove(kThird);
  EXPECT_FALSE(remove_replica(kThird).done()) << "the removal is not committed";
  machine(kSecond).resume();
  run_for(3s);
  static_cast<void>(cluster_->await(cluster_->group(cluster_->leader()).remove(kThird)));
  ASSERT_TRUE(remove_replica(kThird).done());

  failing_restores_.clear();
  static_cast<void>(cluster_->envs.at(kThird)->files().remove("/shard"));
  ASSERT_TRUE(join(kThird).done());
  ASSERT_TRUE(cluster_->await(cluster_->group(cluster_->leader()).add({kThird, "n3:7000"})).done());
  run_for(3s);
  EXPECT_EQ(status(kThird).voters.size(), 3U);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

TEST_F(LargeShards, EachStepOfAReplacementCanBeRepeated) {
  begin();
  lead(kFirst);
  ASSERT_TRUE(cluster_->append("a").done());
  EXPECT_EQ(remove_replica(kThird).refusal, Refusal::kInvalid) << "the node is still a member";
  ASSERT_TRUE(join(kThird).done());
  EXPECT_EQ(cluster_->read(kThird), "a") << "join() keeps the replica";

  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(cluster_->await(leader().remove(kThird)).done());
    ASSERT_TRUE(remove_replica(kThird).done());
  }
  empty_third();
  empty_third();
  ASSERT_TRUE(join(kThird).done());
  EXPECT_EQ(cluster_->await(leader().add({kThird, "n3:7000"})).result, "learner");
  run_for(3s);
  EXPECT_EQ(cluster_->await(leader().add({kThird, "n3:7000"})).result, "voter");
  EXPECT_TRUE(cluster_->await(leader().promote(kThird)).done());
  EXPECT_EQ(cluster_->await(leader().add({kThird, "n4:7000"})).refusal, Refusal::kInvalid);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

TEST_F(LargeShards, AReplacementCanBeRepeatedDuringTheCopy) {
  begin([](NodeOptions& options) {
    limit_log(options);
    options.snapshot_bytes_per_second = 1'000;
  });
  lead(kFirst);
  write(100, 10'000);
  empty_third();
  ASSERT_TRUE(cluster_->await(leader().add({kThird, "n3:7000"})).done());
  while (status(kThird).leader != kFirst) {
    run_for(100us);
  }
  ASSERT_EQ(events_[Kind::kSnapshotInstalled], 0);
  empty_third();
}

TEST_F(LargeShards, RepeatedAddsDoNotDelayThePromotion) {
  begin();
  lead(kFirst);
  empty_third();
  for (int i = 0; cluster_->await(leader().add({kThird, "n3:7000"})).result != "voter"; ++i) {
    ASSERT_LT(i, 300);
    run_for(10ms);
  }
}

TEST_F(LargeShards, ARemovalThatIsNotCommittedIsNoReachedGoal) {
  begin();
  lead(kFirst);
  machine(kSecond).pause();
  const auto first = leader().remove(kThird);
  const Outcome repeated = cluster_->await(leader().remove(kThird));
  EXPECT_EQ(repeated.refusal, Refusal::kChangePending);
  EXPECT_EQ(remove_replica(kThird).refusal, Refusal::kNotReady);
}

// ---- Random faults

// One replica breaks and is repaired, while machines crash, disks hang and links fail.
class BrokenShardUnderFaults : public LargeShards, public ::testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    seed_ = static_cast<std::uint64_t>(GetParam());
    begin(limit_log);
    ASSERT_TRUE(cluster_->append("a").done());
    const auto machines = [this] {
      return std::vector{&machine(kFirst), &machine(kSecond), &machine(kThird)};
    };
    faults_.emplace(cluster_->world, Faults::Setup{.seed = seed_, .max_gap = 4s},
                    Faults::Cluster{machines, [this] { return &machine(cluster_->last_leader); }});
    faults_->start();
    start_load(2'000);
  }
  void end_faults() {
    faults_->stop();
    cluster_->start_all();
    run_for(10s);
  }

  // Lets the load run for 30 s. Before the broken replica pauses, each start may add some segments.
  void expect_bounded_log() {
    const std::uint64_t first_life = machine(kThird).life();
    run_for(30s);
    const auto starts = static_cast<std::ptrdiff_t>(machine(kThird).life() - first_life);
    EXPECT_LE(segments_of(kThird), kMaxSegments + 3 * starts);
  }

  // Runs a step of the replacement, and returns whether it is done. The node may crash meanwhile.
  bool run_step(NodeId id, const std::function<void(Runtime&, const Done&)>& call) {
    const auto outcome = std::make_shared<std::optional<Outcome>>();
    const std::uint64_t life = machine(id).life();
    if (machine(id).up()) {
      cluster_->node(id).with_runtime(
          [&](Runtime& runtime) { call(runtime, [outcome](Outcome got) { *outcome = got; }); });
    }
    cluster_->run_until(
        [&] { return *outcome || !machine(id).up() || machine(id).life() != life; });
    EXPECT_FALSE(*outcome && (*outcome)->refusal == Refusal::kInvalid) << describe(**outcome);
    return *outcome && (*outcome)->done();
  }
  bool run_at_leader(const std::function<Future<Outcome>(const Group&)>& call) {
    const NodeId id = cluster_->last_leader;
    return run_step(id, [&](Runtime&, const Done& done) { call(cluster_->group(id)).then(done); });
  }
  // Runs the replacement of the guide. The operator's program crashes after one step in five.
  bool try_to_replace() {
    const auto goes_on = [this] { return !cluster_->world.random().one_in(5); };
    const auto remove = [](Runtime& it, const Done& done) { it.remove(kFirstGroup, false, done); };
    if (!run_at_leader([](const Group& group) { return group.remove(kThird); }) || !goes_on() ||
        !run_step(kThird, remove) || !goes_on() || !machine(kThird).up()) {
      return false;
    }
    machine(kThird).disk().lose("/shard");
    failing_applies_.clear();
    restored_.clear();
    hanging_ = {kThird};
    return run_step(kThird, [](Runtime& it, const Done& done) { it.join(kFirstGroup, done); }) &&
           goes_on() &&
           run_at_leader([](const Group& group) { return group.add({kThird, "n3:7000"}); }) &&
           goes_on();
  }

  std::optional<Faults> faults_;
};

TEST_P(BrokenShardUnderFaults, AFailedReplicaIsReplaced) {
  failing_applies_ = {kThird};
  expect_bounded_log();
  for (int attempts = 0; !try_to_replace(); ++attempts) {
    ASSERT_LT(attempts, 500);
    hanging_.clear();
    run_for(200ms);
  }
  run_for(10s);
  end_faults();
  // The restore hangs, unless a crash has moved it to the start of the node.
  EXPECT_TRUE(status(cluster_->leader()).voters.size() == 2 || restored_.contains(kThird));
  hanging_.clear();
  run_for(20s);
  EXPECT_EQ(status(cluster_->leader()).voters.size(), 3U);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

TEST_P(BrokenShardUnderFaults, AHangingReplicaIsNoSuccessorAndCatchesUp) {
  hanging_ = {kThird};
  restores_hang_too_ = false;  // a replica that restores may exceed the budget
  expect_bounded_log();
  end_faults();
  ASSERT_NE(cluster_->leader(), kThird);
  const NodeId other = cluster_->leader() == kFirst ? kSecond : kFirst;
  ASSERT_TRUE(cluster_->transfer_to_best_successor(cluster_->leader()).done());
  run_for(100ms);
  EXPECT_EQ(cluster_->leader(), other);
  hanging_.clear();
  run_for(10s);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

TEST_P(BrokenShardUnderFaults, ASlowReplicaStaysWithinTheBudgetAndCatchesUp) {
  slow_ = {kThird};
  slow_command_ = 60ms;
  expect_bounded_log();
  slow_.clear();
  end_faults();
  EXPECT_EQ(cluster_->read(kThird), "a");
  EXPECT_EQ(status(kThird).health, Health::kHealthy);
}

INSTANTIATE_TEST_SUITE_P(Seeds, BrokenShardUnderFaults, ::testing::Range(1, 9));

// ---- The second copy

TEST_F(LargeShards, ABackupLeavesNoSnapshotBehind) {
  begin();
  ASSERT_TRUE(cluster_->append("a").done());
  for (const char* folder : {"/backup", "/another"}) {
    ASSERT_TRUE(cluster_->await(cluster_->group(kFirst).backup(folder)).done());
    EXPECT_EQ(files_in(kFirst, "/data/snapshots/"), 1);
    run_for(21s);
    EXPECT_EQ(files_in(kFirst, "/data/snapshots/"), 0);
  }
  machine(kFirst).crash(Survival::kNone);
  start(kFirst);
  EXPECT_EQ(cluster_->read(kFirst), "a");
  EXPECT_EQ(events_[Kind::kFenced], 0);
}

TEST_F(LargeShards, AnAbsentMemberKeepsNoSnapshotAlive) {
  begin();
  lead(kFirst);
  stop(kThird);
  ASSERT_TRUE(cluster_->append("a").done());
  ASSERT_TRUE(cluster_->await(cluster_->group(kFirst).backup("/backup")).done());
  run_for(21s);
  EXPECT_EQ(files_in(kFirst, "/data/snapshots/"), 0);
}

TEST_F(LargeShards, AnImportAndATransferLeaveNoSnapshotBehind) {
  constexpr GroupId kImported{3};
  begin();
  ASSERT_TRUE(cluster_->append("a").done());
  ASSERT_TRUE(cluster_->await(cluster_->group(kFirst).backup("/backup")).done());
  ASSERT_TRUE(cluster_
                  ->await(Future<Outcome>::of([&](const Done& done) {
                    cluster_->node(kFirst).create(kImported, {{kFirst, "n1:7000"}}, "/backup",
                                                  done);
                  }))
                  .done());
  EXPECT_EQ(files_in(kFirst, "/data/snapshots/3/"), 1);
  run_for(21s);
  EXPECT_EQ(files_in(kFirst, "/data/snapshots/3/"), 0);

  ASSERT_TRUE(on_runtime(kSecond, [&](Runtime& runtime, const Done& done) {
                runtime.join(kImported, done);
              }).done());
  ASSERT_TRUE(
      cluster_->await(cluster_->node(kFirst).group(kImported).add({kSecond, "n2:7000"})).done());
  run_for(25s);
  const auto get = [](const Registers& all) { return all.get("k"); };
  EXPECT_EQ(*cluster_->await(cluster_->node(kSecond).group(kImported).read(get)), "a");
  EXPECT_EQ(files_in(kFirst, "/data/snapshots/3/") + files_in(kSecond, "/data/snapshots/3/"), 0);
}

}  // namespace
}  // namespace quorate::simenv
