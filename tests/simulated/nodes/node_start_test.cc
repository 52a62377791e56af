// The unit tests of NodeStorage, FencePlanner and ReplicaStarter, which need a simulated disk.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/sim/disk.h"
#include "runtime/common/witness.h"
#include "runtime/fence_planner.h"
#include "runtime/node_storage.h"
#include "runtime/replica_starter.h"
#include "runtime/worker_actors.h"
#include "tests/support/immediate_env.h"

namespace quorate::start_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr GroupId kOne{1};
constexpr GroupId kTwo{2};
constexpr NodeId kMe{1};
constexpr NodeId kOther{2};

// An environment with a simulated disk. Its actors run as soon as they are woken.
class DiskEnv final : public env::Env {
 public:
  env::Files& files() override { return disk_.files(); }
  [[nodiscard]] Instant now() override { return instant(1); }
  [[nodiscard]] std::uint64_t random() override { return 4; }
  std::unique_ptr<env::Actor> start_actor(const std::string& /*name*/,
                                          env::Actor::Work work) override {
    return std::make_unique<server::ImmediateActor>(std::move(work));
  }

 private:
  simenv::SimulatedDisk disk_{1};
};

class NodeStorageTest : public ::testing::Test {
 protected:
  NodeStorageTest() {
    options_.cluster = ClusterId{7};
    options_.id = kMe;
    options_.directory = "/data";
    options_.create = true;
    options_.log.segment_bytes = 32U << 10U;
  }
  Result<NodeStorage> open() { return NodeStorage::open(env_, options_, nullptr); }
  // Stores a group with two entries. Its snapshot ends at `snapshot`, and has no files.
  void store(GroupId group, std::vector<NodeId> voters, LogPosition snapshot = {}) {
    std::vector<wal::GroupWrite> writes(2);
    writes[0].group = group;
    writes[0].hard_state = HardState{Term{1}, kNoNode};
    writes[0].entries = {{Term{1}, Index{1}, EntryKind::kEmpty, {}},
                         {Term{1}, Index{2}, EntryKind::kEmpty, {}}};
    writes[1].group = group;
    writes[1].taken_snapshot = SnapshotMeta{snapshot, {std::move(voters), {}, {}, {}}, {}};
    const NodeStorage storage = *open();
    ASSERT_TRUE(storage.wal->write(writes));
    ASSERT_TRUE(storage.wal->sync());
  }

  DiskEnv env_;
  RuntimeOptions options_;
};

TEST_F(NodeStorageTest, AMissingDirectoryIsCreatedOnlyOnRequest) {
  options_.create = false;
  EXPECT_EQ(open().error().code, ErrorCode::kNotFound);
  options_.create = true;
  EXPECT_THAT(open()->groups, IsEmpty());
}

TEST_F(NodeStorageTest, ANodeWithGroupsCannotBecomeAWitness) {
  store(kOne, {kMe});
  EXPECT_THAT(open()->groups, ElementsAre(kOne));
  options_.is_witness = true;
  EXPECT_THAT(open().error().message, HasSubstr("cannot change its role"));
}

using FencePlannerTest = NodeStorageTest;

TEST_F(FencePlannerTest, OnlyEntriesAfterTheSnapshotNeedARepair) {
  const LogPosition first{Index{1}, Term{1}};
  const wal::LostEntry needed{kTwo, {Index{2}, Term{1}}};
  store(kOne, {kMe, kOther}, first);
  store(kTwo, {kMe, kOther}, first);
  NodeStorage storage = *open();
  storage.lost = {{kOne, first}, {kTwo, first}, needed};
  FencePlanner planner{storage, options_, nullptr};
  EXPECT_THAT(*planner.groups_with_losses(), ElementsAre(kTwo));
  EXPECT_EQ(storage.wal->outline(kOne)->base, first);
  const auto fence = planner.fence_for_losses(kTwo);
  EXPECT_THAT(std::get<std::vector<wal::LostEntry>>(fence->task.what), ElementsAre(needed));
  EXPECT_EQ(fence->snapshot, first);
}

TEST_F(FencePlannerTest, ASingleMemberUsesItsContactsOnlyIfItMayHaveLostAConfiguration) {
  store(kOne, {kMe});
  options_.contacts = {{kMe, {"me", 1}}, {kOther, {"other", 1}}};
  NodeStorage storage = *open();
  FencePlanner planner{storage, options_, nullptr};
  EXPECT_THAT(planner.fence_for_snapshot(kOne, "damage").error().message,
              HasSubstr("no other member can repair it"));
  EXPECT_THAT(planner.fence_for_log(kOne, "damage")->task.replica.others, ElementsAre(kOther));
}

class ReplicaStarterTest : public NodeStorageTest {
 protected:
  void connect() {
    inbox_.set_actor(driver_);
    storage_ = *open();
    workers_.emplace(env_, options_, storage_, inbox_, nullptr);
    starter_.emplace(env_, options_, machines_, storage_, workers_->applier(), inbox_, nullptr);
  }
  std::vector<DriverTask> take_posted() {
    std::vector<DriverTask> tasks;
    inbox_.take(tasks);
    return tasks;
  }

  GroupId failing_;  // the group whose state machine cannot be created
  ReplicaStarter::MachineFactory machines_ = [this](GroupId group) {
    return group != failing_ ? std::make_unique<WitnessMachine>() : nullptr;
  };
  server::ImmediateActor driver_{[] {}};
  DriverInbox inbox_{options_.limits};
  NodeStorage storage_;
  std::optional<WorkerActors> workers_;
  std::optional<ReplicaStarter> starter_;
};

TEST_F(ReplicaStarterTest, AnIntactGroupStartsAndAGroupWithoutItsSnapshotIsFenced) {
  store(kOne, {kMe, kOther});
  store(kTwo, {kMe, kOther}, {Index{1}, Term{1}});
  connect();
  ASSERT_TRUE(starter_->start_all());
  const auto tasks = take_posted();
  EXPECT_EQ(std::get<AddReplica>(tasks.at(0)).replica->id(), kOne);
  EXPECT_EQ(std::get<FenceReplica>(tasks.at(1)).group, kTwo);
}

TEST_F(ReplicaStarterTest, TheStartFailsIfNoGroupCanStart) {
  store(kTwo, {kMe});
  failing_ = kTwo;
  connect();
  EXPECT_FALSE(starter_->start_all());
  EXPECT_THAT(take_posted(), IsEmpty());
}

TEST_F(ReplicaStarterTest, AGroupCanBeCreatedAgainOnlyAfterARefusal) {
  connect();
  std::vector<std::string> refusals;
  const auto done = [&](const Outcome& outcome) { refusals.push_back(outcome.detail); };
  failing_ = kOne;
  starter_->create(kOne, {}, done);
  failing_ = {};
  starter_->create(kOne, {}, done);
  starter_->create(kOne, {}, done);
  EXPECT_THAT(refusals, ElementsAre(HasSubstr("no state machine"), HasSubstr("already")));
  EXPECT_THAT(take_posted(), SizeIs(1));
}

}  // namespace
}  // namespace quorate::start_test
