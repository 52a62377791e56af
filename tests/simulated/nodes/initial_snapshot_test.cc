// Tests groups that start from existing data, and backups.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "library_cluster.h"

namespace quorate::simenv {
namespace {

using ::testing::HasSubstr;

constexpr NodeId kNode1{1};
constexpr NodeId kNode2{2};
constexpr NodeId kNode3{3};
constexpr NodeId kNewcomer{4};

std::unique_ptr<Registers> registers_with(env::Files& files, const std::string& value) {
  auto registers = std::make_unique<Registers>(files);
  EXPECT_TRUE(registers->execute(Registers::command(sim::Act::kPut, "k", value).text()));
  return registers;
}

// A cluster in which each of the first three nodes starts from its own data.
struct ImportingCluster {
  // An empty string in `first_values` stands for a node without an initial snapshot.
  explicit ImportingCluster(std::vector<std::string> first_values, NodeId witness_id = kNoNode,
                            std::uint64_t seed = 1)
      : values(std::move(first_values)),
        witness(witness_id),
        nodes(seed, [this](NodeId id, NodeOptions& options, env::Files& files) {
          return prepare(id, options, files);
        }) {}

  Node::Machines prepare(NodeId id, NodeOptions& options, env::Files& files) {
    options.on_event = [this, id, inner = options.on_event](const NodeEvent& event) {
      events[id] += event.text + "\n";
      inner(event);
    };
    for (Member& member : options.members) {
      member.witness = member.id == witness;
    }
    if (id == kNewcomer) {
      options.id = id;
      options.start = Start::kJoin;
    } else if (const std::string& value = values[id.value() - 1]; !value.empty()) {
      options.initial_snapshot = "/import";
      static_cast<void>(files.make_directory("/import"));
      static_cast<void>(registers_with(files, value)->snapshot("/import").value()());
    }
    return [this, &files](GroupId group) {
      Registers::Persistence persistence;
      persistence.file = is_on_disk ? "/data/state" + std::to_string(group.value()) : "";
      return std::make_unique<Registers>(files, persistence);
    };
  }
  GroupStatus status(NodeId id) { return nodes.await(nodes.group(id).status()).value(); }
  Outcome create(GroupId group, const std::string& folder) {
    return nodes.await(Future<Outcome>::of([&](const Done& done) {
      nodes.node(kNode1).create(group, {{kNode1, "n1:7000"}}, folder, done);
    }));
  }
  std::string read(GroupId group) {
    const auto query = [](const Registers& all) { return all.get("k"); };
    return *nodes.await(nodes.node(kNode1).group(group).read(query));
  }
  void restart(NodeId id) {
    nodes.machine(id).crash(Survival::kNone);
    nodes.start_all();
  }

  std::vector<std::string> values;
  NodeId witness;
  bool is_on_disk = false;
  std::map<NodeId, std::string> events;
  LibraryCluster nodes;
};

TEST(InitialSnapshot, IsImportedOnceAndReachesAMemberThatJoinsLater) {
  ImportingCluster cluster{{"old", "old", "old"}};
  ASSERT_TRUE(cluster.nodes.append("+new").done());
  const std::vector<Member> same = cluster.status(kNode1).members;
  const Group leader = cluster.nodes.group(cluster.nodes.leader());
  ASSERT_TRUE(cluster.nodes.await(leader.change({same, {}})).done());
  cluster.nodes.add_machine("n4");
  cluster.nodes.start_all();
  ASSERT_TRUE(cluster.nodes.await(leader.add({kNewcomer, "n4:7000"})).done());
  EXPECT_EQ(cluster.nodes.read(kNewcomer), "old+new");

  cluster.values = {"other", "other", "other"};
  for (const NodeId id : {kNode1, kNode2, kNode3, kNewcomer}) {
    cluster.restart(id);
    cluster.nodes.world.run_for(2s);
    EXPECT_EQ(cluster.nodes.read(id), "old+new");
  }
  EXPECT_THAT(cluster.events[kNode1], HasSubstr("/import is not used"));
}

TEST(InitialSnapshot, AMemberWithOtherDataThanTheMajorityStops) {
  const std::pair<std::string, std::string> cases[] = {{"a", "b"}, {"a", ""}, {"", "b"}};
  for (const auto& [majority, minority] : cases) {
    ImportingCluster cluster{{majority, majority, minority}};
    ASSERT_TRUE(cluster.nodes.append("+").done());
    cluster.nodes.world.run_for(2s);
    EXPECT_EQ(cluster.nodes.read(kNode1), majority + "+");
    const GroupStatus status = cluster.status(kNode3);
    EXPECT_EQ(status.health, Health::kFenced);
    EXPECT_THAT(status.health_detail, HasSubstr("have started from different data"));
    EXPECT_LE(status.last, Index{1});
  }
}

TEST(InitialSnapshot, MembersWithDifferentDataElectNoLeader) {
  for (const NodeId witness : {kNoNode, kNode2}) {
    ImportingCluster cluster{{"a", "b", ""}, witness};
    cluster.nodes.world.run_for(10s);
    EXPECT_EQ(cluster.nodes.last_leader, kNoNode);
    for (const NodeId id : {kNode1, kNode2, kNode3}) {
      EXPECT_THAT(cluster.events[id], HasSubstr("with the same initial snapshot on all members"));
    }
  }
}

TEST(InitialSnapshot, AWitnessWithTheSameDataVotesButStoresNone) {
  ImportingCluster cluster{{"a", "a", "b"}, kNode2};
  ASSERT_TRUE(cluster.nodes.append("+").done());
  EXPECT_THAT(cluster.nodes.machine(kNode2).disk().paths(),
              ::testing::Not(::testing::Contains(HasSubstr("files/registers"))));
  EXPECT_THAT(cluster.nodes.await(cluster.nodes.group(kNode2).backup("/backup")).detail,
              HasSubstr("witness"));
}

TEST(InitialSnapshot, ARepairTakesNoSnapshotOfAMemberWithOtherData) {
  ImportingCluster cluster{{"a", "a", "b"}};
  ASSERT_TRUE(cluster.nodes.append("+").done());
  for (const NodeId id : {kNode1, kNode2, kNode3}) {
    cluster.nodes.machine(id).crash();
  }
  ASSERT_TRUE(cluster.nodes.machine(kNode1).disk().damage("/data/snapshots/1/1-1/files/registers",
                                                          0, DamageKind::kBit));
  cluster.nodes.machine(kNode1).start();
  cluster.nodes.machine(kNode3).start();
  cluster.nodes.world.run_for(10s);
  EXPECT_EQ(cluster.status(kNode1).health, Health::kFenced);
  cluster.nodes.start_all();
  cluster.nodes.world.run_for(10s);
  EXPECT_EQ(cluster.nodes.read(kNode1), "a+");
}

TEST(InitialSnapshot, ABackupOfAFollowerHasAllAcknowledgedCommandsAndStartsANewGroup) {
  ImportingCluster cluster{{"a", "a", "a"}};
  const Group group = cluster.nodes.group(kNode1);
  if (cluster.nodes.leader() == kNode1) {
    ASSERT_TRUE(cluster.nodes.await(group.transfer(kNode2)).done());
    cluster.nodes.world.run_for(1s);
  }
  const auto unblocked = cluster.nodes.block_machine(kNode1);
  ASSERT_TRUE(cluster.nodes.append("b").done());
  const auto backup = group.backup("/backup");
  cluster.nodes.world.run_for(1s);
  unblocked->notify();
  ASSERT_TRUE(cluster.nodes.await(backup).done());
  EXPECT_THAT(cluster.nodes.await(group.backup("/backup")).detail, HasSubstr("does not exist yet"));
  cluster.restart(kNode1);
  for (const GroupId id : {GroupId{2}, GroupId{3}}) {  // the first group does not use up the folder
    ASSERT_TRUE(cluster.create(id, "/backup").done());
    EXPECT_EQ(cluster.read(id), "ab");
  }
}

TEST(InitialSnapshot, AFolderThatCannotBeRestoredCreatesNothing) {
  ImportingCluster cluster{{"a", "a", "a"}};
  const GroupId group{2};
  EXPECT_THAT(cluster.create(group, "/missing").detail, HasSubstr("initial snapshot /missing"));
  EXPECT_THAT(cluster.create(group, "/data/snapshots/1").detail, HasSubstr("registers"));
  EXPECT_THAT(cluster.nodes.machine(kNode1).disk().paths(),
              ::testing::Not(::testing::Contains(HasSubstr("snapshots/2"))));
  ASSERT_TRUE(cluster.create(group, "/import").done());
  EXPECT_EQ(cluster.read(group), "a");
}

TEST(InitialSnapshot, ADiskErrorWhileCreatingOrRemovingAGroupIsRefusedAsIo) {
  ImportingCluster cluster{{"a", "a", "a"}};
  const GroupId group{2};
  SimulatedDisk& disk = cluster.nodes.machine(kNode1).disk();
  disk.inject({.call = Call::kWrite, .path = "snapshots/"});
  EXPECT_EQ(cluster.create(group, "/import").refusal, Refusal::kIo);
  ASSERT_TRUE(cluster.create(group, "/import").done());

  const auto remove = [&] {
    return cluster.nodes.await(Future<Outcome>::of([&](const Done& done) {
      cluster.nodes.node(kNode1).with_runtime(
          [&](Runtime& runtime) { runtime.remove(group, /*ends_everywhere=*/true, done); });
    }));
  };
  disk.inject({.call = Call::kWrite, .path = "removed"});
  EXPECT_EQ(remove().refusal, Refusal::kIo);
  EXPECT_EQ(cluster.read(group), "a");
  EXPECT_TRUE(remove().done());
}

// The second attempt has other data, so that any remains of the first one would show.
TEST(InitialSnapshot, ACrashAtAnyOperationLeavesTheWholeGroupOrNone) {
  const GroupId group{2};
  bool is_created = false;
  for (std::uint64_t operation = 1; !is_created; ++operation) {
    ImportingCluster cluster{{"a", "a", "a"}, kNoNode, operation};
    ASSERT_TRUE(cluster.nodes.append("b").done());
    ASSERT_TRUE(cluster.nodes.await(cluster.nodes.group(kNode1).backup("/backup")).done());
    cluster.nodes.world.run_for(1s);
    cluster.is_on_disk = true;
    Machine& machine = cluster.nodes.machine(kNode1);
    machine.disk().crash_after(machine.disk().operations() + operation);
    cluster.nodes.node(kNode1).create(group, {{kNode1, "n1:7000"}}, "/backup",
                                      [&](const Outcome& outcome) { is_created = outcome.done(); });
    cluster.nodes.run_until([&] { return is_created || machine.down(); });
    machine.disk().crash_before(0);
    cluster.restart(kNode1);
    const Outcome again = cluster.create(group, "/import");
    if (again.done()) {
      ASSERT_FALSE(is_created);
    } else {
      ASSERT_THAT(again.detail, HasSubstr("is on this node already")) << operation;
    }
    cluster.restart(kNode1);
    EXPECT_EQ(cluster.read(group), again.done() ? "a" : "ab") << operation;
  }
}

// Such a state machine opens with data, but without a position.
TEST(InitialSnapshot, ANewMemberReceivesTheSnapshotEvenIfTheLogIsComplete) {
  LibraryCluster cluster{1, [](NodeId id, NodeOptions& options, env::Files& files) {
                           if (id == kNewcomer) {
                             options.id = id;
                             options.start = Start::kJoin;
                           }
                           return [id, &files](GroupId) {
                             return registers_with(files, id == kNewcomer ? "" : "old");
                           };
                         }};
  ASSERT_TRUE(cluster.append("+new").done());
  const Group leader = cluster.group(cluster.leader());
  ASSERT_TRUE(cluster.await(leader.snapshot()).done());
  cluster.add_machine("n4");
  cluster.start_all();
  ASSERT_TRUE(cluster.await(leader.add({kNewcomer, "n4:7000"})).done());
  EXPECT_EQ(cluster.read(kNewcomer), "old+new");
}

}  // namespace
}  // namespace quorate::simenv
