// Tests what shards of gigabytes need: members that return without a snapshot, handovers that avoid
// a restoring member, the replacement of one replica, and no second copy of the data.
#include <gmock/gmock.h>

#include <set>

#include "tests/simulated/nodes/library_cluster.h"

namespace quorate::simenv {
namespace {

using ::testing::HasSubstr;

// Three nodes with two groups on disk. The tests disturb the first group.
class LargeShards : public ::testing::Test {
 protected:
  static constexpr NodeId kFirst{1};
  static constexpr NodeId kSecond{2};
  static constexpr NodeId kThird{3};
  static constexpr GroupId kOtherGroup{2};
  using Kind = NodeEvent::Kind;

  class Shard final : public Registers {
   public:
    Shard(LargeShards& test, NodeId node, env::Files& files)
        : Registers(files, {"/shard", 1'000'000}), test_(test), node_(node) {}
    Result<std::string> open() override {
      return test_.failing_opens_.contains(node_) ? invalid("open() fails") : Registers::open();
    }
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      wait_while_hanging();
      return Registers::apply(batch, position, results);
    }
    Result<void> restore(const std::string& folder, std::string_view position) override {
      wait_while_hanging();
      return test_.failing_restores_.contains(node_) ? invalid("restore() fails")
                                                     : Registers::restore(folder, position);
    }
    Result<void> flush() override {
      return test_.failing_flushes_.contains(node_) ? invalid("flush() fails") : Registers::flush();
    }

   private:
    void wait_while_hanging() {
      while (test_.hanging_.contains(node_) && test_.machine(node_).up()) {
        test_.machine(node_).busy(50ms);
      }
    }

    LargeShards& test_;
    NodeId node_;
  };

  ~LargeShards() override { hanging_.clear(); }

  void begin(const std::function<void(NodeOptions&)>& adjust = [](NodeOptions&) {}) {
    cluster_.emplace(1, [this, adjust](NodeId id, NodeOptions& options, env::Files& files) {
      options.groups = {kFirstGroup, kOtherGroup};
      options.snapshot_after_bytes = 0;
      options.apply_threads = 2;
      options.on_event = [this, notify = options.on_event](const NodeEvent& event) {
        if (event.group == kFirstGroup) {
          ++events_[event.kind];
          notify(event);
        }
      };
      adjust(options);
      return Node::Machines{[this, id, &files](GroupId group) -> std::unique_ptr<StateMachine> {
        if (group == kFirstGroup) {
          return std::make_unique<Shard>(*this, id, files);
        }
        return std::make_unique<Registers>(
            files, Registers::Persistence{"/group" + std::to_string(group.value())});
      }};
    });
    run_for(3s);
    cluster_->start = Start::kAgain;
  }
  static void prefer_third(NodeOptions& options) {
    options.members[2].priority = 1;
    options.log_bytes = 4 * options.segment_bytes;
  }

  Machine& machine(NodeId id) { return cluster_->machine(id); }
  void run_for(Duration time) { cluster_->world.run_for(time); }
  GroupStatus status(NodeId id) { return *cluster_->await(cluster_->group(id).status()); }
  Term term() { return std::max({status(kFirst).term, status(kSecond).term}); }
  void lead(NodeId id) {
    ASSERT_TRUE(cluster_->await(cluster_->group(cluster_->leader()).transfer(id)).done());
    run_for(500ms);
  }
  void stop(NodeId id) {
    machine(id).kill();
    run_for(2s);
  }
  void start(NodeId id) {
    machine(id).start();
    run_for(3s);
  }
  void write(int commands, std::size_t bytes = 1) {
    const Bytes command = Registers::command(sim::Act::kPut, "filler", std::string(bytes, 'x'));
    for (int i = 0; i < commands; ++i) {
      ASSERT_TRUE(
          cluster_->await(cluster_->group(cluster_->leader()).propose(command.text())).done());
      run_for(10ms);
    }
  }
  // Stops the third node until the others have compacted the entries that it lacks.
  void leave_third_behind() {
    stop(kThird);
    write(100, 10'000);
  }
  Outcome on_runtime(NodeId id, const std::function<void(Runtime&, const Done&)>& call) {
    return cluster_->await(Future<Outcome>::of([&](const Done& done) {
      cluster_->node(id).with_runtime([&](Runtime& runtime) { call(runtime, done); });
    }));
  }
  Outcome remove_replica(NodeId id) {
    return on_runtime(
        id, [](Runtime& runtime, const Done& done) { runtime.remove(kFirstGroup, false, done); });
  }
  std::ptrdiff_t files_in(NodeId id, std::string_view folder) {
    return std::ranges::count_if(machine(id).disk().paths(), [&](const std::string& path) {
      return path.starts_with(folder) && (path.ends_with("/registers") || path.ends_with(".log"));
    });
  }

  std::set<NodeId> hanging_;
  std::set<NodeId> failing_opens_;
  std::set<NodeId> failing_restores_;
  std::set<NodeId> failing_flushes_;
  std::map<Kind, int> events_;
  std::optional<LibraryCluster> cluster_;
};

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
  ASSERT_TRUE(status(kThird).asleep);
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
  ASSERT_EQ(status(kFirst).health, Health::kMachineFailed);
  ASSERT_TRUE(cluster_->transfer_to_best_successor(kThird).done());
  run_for(100ms);
  EXPECT_EQ(status(kSecond).role, Role::kLeader);
}

// ---- A replica that fails

TEST_F(LargeShards, AShardThatCannotOpenStopsNoOtherAndNeverVotes) {
  begin();
  lead(kFirst);
  stop(kThird);
  failing_opens_ = {kThird};
  start(kThird);
  ASSERT_TRUE(machine(kThird).up()) << cluster_->start_error;
  EXPECT_EQ(status(kThird).health, Health::kMachineFailed);
  EXPECT_THAT(status(kThird).trouble, HasSubstr("open() fails"));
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
  ASSERT_THAT(status(kThird).trouble, HasSubstr("restore() fails"));
  EXPECT_THAT(remove_replica(kThird).detail, HasSubstr("no leader has confirmed"));

  machine(kSecond).pause();
  const auto removed = cluster_->group(kFirst).remove(kThird);
  EXPECT_FALSE(remove_replica(kThird).done()) << "the removal is not committed";
  machine(kSecond).resume();
  run_for(3s);
  static_cast<void>(cluster_->await(cluster_->group(cluster_->leader()).remove(kThird)));
  ASSERT_TRUE(remove_replica(kThird).done());

  failing_restores_.clear();
  static_cast<void>(cluster_->envs.at(kThird)->files().remove("/shard"));
  ASSERT_TRUE(on_runtime(kThird, [](Runtime& runtime, const Done& done) {
                runtime.join(kFirstGroup, done);
              }).done());
  ASSERT_TRUE(cluster_->await(cluster_->group(cluster_->leader()).add({kThird, "n3:7000"})).done());
  run_for(3s);
  EXPECT_EQ(status(kThird).voters.size(), 3U);
  EXPECT_EQ(cluster_->read(kThird), "a");
}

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
