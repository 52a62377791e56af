// Tests rule 12 with nodes on simulated machines. A replica with corrupt entries fetches them from
// other members. If it cannot know which entries it lost, it is fenced until it has caught up.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "env/files.h"
#include "runtime/repair/force_new_cluster.h"
#include "simulated_nodes.h"
#include "wal/log_inspection.h"

namespace quorate {
namespace {

using simenv::DamageKind;
using simenv::SimulatedDisk;
using simenv::Survival;
using namespace std::chrono_literals;
using ::testing::HasSubstr;

class NodeRepair : public quorate::testing::SimulatedNodes {
 protected:
  explicit NodeRepair(Options core = {}) : SimulatedNodes(core) {}

  static constexpr std::uint64_t kLargest = 1U << 20U;

  SimulatedDisk& disk(std::size_t i) { return machine(i).disk(); }
  // Returns the path of the first log segment. In these tests, it is the only one.
  std::string segment(std::size_t i) {
    for (const std::string& path : disk(i).paths()) {
      if (path.ends_with("1.log")) {
        return path;
      }
    }
    ADD_FAILURE() << "no log";
    return {};
  }
  std::string content(std::size_t i) {
    return env::read_all(disk(i).files(), segment(i), kLargest).value();
  }
  // Corrupts the log entry that contains this value. Requires: the machine is down.
  void damage_value(std::size_t i, const std::string& value,
                    DamageKind damage_kind = DamageKind::kBit) {
    const auto at = content(i).find(value);
    ASSERT_NE(at, std::string::npos);
    ASSERT_TRUE(disk(i).damage(segment(i), at + value.size() / 2, damage_kind));
  }
  // Corrupts the last entry, starts the node, and checks that it repairs the entry. Requires: the
  // machine is down.
  void last_entry_rots(std::size_t i) {
    damage_value(i, std::string(300, 'L'));
    start(i);
    EXPECT_EQ(get(i, "last"), std::string(300, 'L'));
    EXPECT_TRUE(noted("the log is repaired"));
    EXPECT_FALSE(noted("torn or damaged"));
  }
  // Corrupts a different entry on each node. At first, no node can lead, and each one must fetch
  // its entry from another fenced replica.
  void each_loses_another(DamageKind damage_kind) {
    write_some();
    for (std::size_t i = 0; i < kCount; ++i) {
      machine(i).crash(Survival::kNone);
      damage_value(i, std::string(300, static_cast<char>('C' + 2 * i)), damage_kind);
    }
    for (std::size_t i = 0; i < kCount; ++i) {
      start(i);
    }
    for (std::size_t i = 0; i < kCount; ++i) {
      const std::size_t lost = 2 + 2 * i;
      EXPECT_EQ(get(i, "k" + std::to_string(lost)),
                std::string(300, static_cast<char>('A' + lost)));
    }
    EXPECT_EQ(times_noted("the log is repaired"), kCount);
  }
  // Damages the pages in turn, until batches with unknown content are lost. Requires: the machine
  // is down.
  void lose_what_nobody_can_name(std::size_t i) {
    constexpr std::uint64_t kPage = 4096;
    SimulatedDisk whole{1};
    whole.copy_from(disk(i));
    for (std::uint64_t page = kPage; page < kLargest; page += kPage) {
      disk(i).copy_from(whole);
      ASSERT_TRUE(disk(i).damage(segment(i), page, DamageKind::kPage)) << "no page was enough";
      std::string reported;
      const auto read = wal::verify(disk(i).files(), "/data",
                                    [&reported](const std::string& line) { reported += line; });
      if (read && reported.find("their content is unknown") != std::string::npos) {
        return;
      }
    }
  }
  Answer begin(std::size_t i, GroupId group, const Members& members) {
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(i).create(group, members, [answer](const Outcome& outcome) { *answer = outcome; });
    return answer;
  }
  Answer join(std::size_t i, GroupId group) {
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(i).join(group, [answer](const Outcome& outcome) { *answer = outcome; });
    return answer;
  }
  Term term_of(std::size_t i, GroupId group) {
    const auto term = std::make_shared<std::optional<Term>>();
    node(i).status(group, [term](const Result<Status>& status) {
      EXPECT_TRUE(status.has_value());
      *term = status ? status.value().at.term : Term{};
    });
    EXPECT_TRUE(world.run_until([&] { return term->has_value(); }, kWaitTimeout));
    return term->value_or(Term{});
  }
  void write_some() {
    for (int i = 0; i < 20; ++i) {
      put_until_done("k" + std::to_string(i), std::string(300, static_cast<char>('A' + i)));
    }
    world.run_for(1s);  // until all logs end with an end marker
  }
};

TEST_F(NodeRepair, Rule12ACorruptEntryIsFetchedFromAnotherMember) {
  write_some();
  const std::size_t victim = other_than(leader());
  machine(victim).crash(Survival::kNone);
  damage_value(victim, std::string(300, 'C'));
  machine(victim).start();
  world.run_for(100ms);
  EXPECT_EQ(get(victim, "k2"), std::string(300, 'C'));
  EXPECT_TRUE(noted("the log is repaired"));
}

// No write follows the last entry. So only the end marker proves that this entry was durable.
TEST_F(NodeRepair, Rule11ACorruptLastEntryIsFoundAfterAnOrderlyStop) {
  put_until_done("last", std::string(300, 'L'));
  const std::size_t victim = leader();
  machine(victim).stop();
  ASSERT_TRUE(world.run_until([&] { return machine(victim).down(); }, kWaitTimeout));
  last_entry_rots(victim);
}

TEST_F(NodeRepair, Rule11ACorruptLastEntryIsFoundAfterARestartWithoutWrites) {
  put_until_done("last", std::string(300, 'L'));
  const std::size_t victim = leader();
  machine(victim).crash(Survival::kAll);
  world.network().isolate(machine(victim));
  start(victim);
  world.run_for(1s);
  machine(victim).crash(Survival::kNone);
  world.network().heal();
  last_entry_rots(victim);
}

// The node crashes before it has written the empty batch that proves the last one durable.
TEST_F(NodeRepair, Rule11DamageAtTheVeryEndOfTheLogIsReported) {
  const std::string value(300, 'L');
  put_until_done("last", value);
  const std::size_t victim = leader();
  machine(victim).crash(Survival::kAll);
  damage_value(victim, value);
  start(victim);
  EXPECT_TRUE(noted("the end of the log is torn or damaged"));
}

// The damaged page still returns an error after each restart of the node.
TEST_F(NodeRepair, Rule12AnUnreadableEntryIsFetchedFromAnotherMember) {
  write_some();
  const std::size_t victim = other_than(leader());
  machine(victim).crash(Survival::kNone);
  damage_value(victim, std::string(300, 'C'), DamageKind::kDead);
  for (int i = 0; i < 2; ++i) {
    start(victim);
    EXPECT_EQ(get(victim, "k2"), std::string(300, 'C'));
    world.run_for(1s);
    machine(victim).crash(Survival::kNone);
  }
  EXPECT_EQ(times_noted("the log is repaired"), 1U);
}

TEST_F(NodeRepair, Scenario37NodesThatHaveEachLostAnotherRecordRepairEachOther) {
  each_loses_another(DamageKind::kBit);
}

TEST_F(NodeRepair, Scenario37NodesThatHaveEachLostASectorRepairEachOther) {
  each_loses_another(DamageKind::kSector);
}

// A failed write stops the node, but a failed read is only repeated.
TEST_F(NodeRepair, Rule12AReadErrorDuringARepairIsNotFinal) {
  write_some();
  const std::size_t victim = other_than(leader());
  machine(victim).crash(Survival::kNone);
  damage_value(victim, std::string(300, 'C'));
  world.network().isolate(machine(victim));
  machine(victim).start();
  world.run_for(1s);
  std::string why;
  node(victim).status(kGroup,
                      [&why](const Result<Status>& reported) { why = reported.error().message; });
  world.run_for(10ms);
  EXPECT_THAT(why, HasSubstr("are corrupt"));
  disk(victim).inject({.call = simenv::Call::kRead, .path = "/log/", .times = 3});
  world.network().heal();
  EXPECT_EQ(get(victim, "k2"), std::string(300, 'C'));
  EXPECT_TRUE(noted("the log is repaired"));
  EXPECT_FALSE(noted("the disk has failed"));
}

// When a repaired replica starts, a read can fail because the disk is full or no file descriptor is
// free. This must only delay the start. Each round lets another read fail.
TEST_F(NodeRepair, Rule12AFullDiskOnlyDelaysTheStartOfARepairedReplica) {
  write_some();
  const std::size_t victim = other_than(leader());
  int delayed = 0;
  for (std::uint32_t read = 0; read < 6; ++read) {
    machine(victim).crash(Survival::kNone);
    SCOPED_TRACE(read);
    damage_value(victim, std::string(300, static_cast<char>('C' + read)));
    world.network().isolate(machine(victim));
    machine(victim).start();
    world.run_for(1s);
    disk(victim).inject({.call = simenv::Call::kRead,
                         .path = "/log/",
                         .code = ErrorCode::kExhausted,
                         .skip = read,
                         .times = 2});
    world.network().heal();
    EXPECT_EQ(get(victim, "k0"), std::string(300, 'A'));
    disk(victim).clear_faults();
    delayed += noted("cannot start: ") ? 1 : 0;
    world.run_for(1s);
  }
  EXPECT_GT(delayed, 0) << "no read failed where the group began";
}

// If a replica does not know which entries it lost, it must not vote. First, it needs a snapshot
// with all entries that a leader had when the replica asked for them.
TEST_F(NodeRepair, Rule12AReplicaWithAnUnidentifiedLossDoesNotVoteUntilItHasCaughtUp) {
  write_some();
  const std::size_t victim = other_than(leader());
  const std::size_t one = other_than(victim);
  const std::size_t other = third(victim, one);
  for (const std::size_t each : {victim, one, other}) {
    machine(each).crash(Survival::kNone);
  }
  lose_what_nobody_can_name(victim);
  start(victim);
  start(one);
  world.run_for(10s);
  EXPECT_FALSE(is_leader(one)) << "it had the vote of a node that may have acknowledged more";
  Members alone;
  alone.set({NodeId{victim + 1}, {"n", 1}, false});
  // Meanwhile, the replica of a new group may start, because it has lost nothing.
  EXPECT_EQ(status_in(begin(victim, GroupId{8}, alone)), OutcomeStatus::kDone);
  world.run_for(1s);
  EXPECT_GT(term_of(victim, GroupId{8}), Term{});
  machine(victim).crash(Survival::kNone);
  start(victim);
  EXPECT_EQ(status_in(begin(victim, GroupId{8}, alone)), OutcomeStatus::kRefused) << "it is there";
  EXPECT_GT(term_of(victim, GroupId{8}), Term{});
  start(other);
  put_until_done("after", "1");
  EXPECT_EQ(get(victim, "k2"), std::string(300, 'C'));
  EXPECT_EQ(get(victim, "after"), "1");
  EXPECT_TRUE(noted("has lost unknown entries"));
  machine(other).crash(Survival::kNone);
  put_until_done("with its vote", "2");
  machine(victim).crash(Survival::kNone);
  start(victim);
  EXPECT_EQ(get(victim, "with its vote"), "2");
  EXPECT_EQ(times_noted("has lost unknown entries"), 2U) << "what was dealt with is told again";
}

// A replica that has never received anything cannot have lost anything.
TEST_F(NodeRepair, Rule12AReplicaThatHasNeverReceivedAnythingStartsInSpiteOfALoss) {
  write_some();
  const std::size_t victim = other_than(leader());
  EXPECT_EQ(status_in(join(victim, GroupId{8})), OutcomeStatus::kDone);
  world.run_for(1s);
  machine(victim).crash(Survival::kNone);
  lose_what_nobody_can_name(victim);
  start(victim);
  EXPECT_EQ(status_in(join(victim, GroupId{9})), OutcomeStatus::kDone)
      << "nor has one that joins now";
  EXPECT_EQ(get(victim, "k2"), std::string(300, 'C'));
  EXPECT_EQ(times_noted("the log is repaired"), 1U);
  EXPECT_EQ(term_of(victim, GroupId{8}), Term{});
}

// The replica has also lost the configuration with the other members. So it must ask all nodes that
// it knows.
TEST_F(NodeRepair, Rule12AFormerSingleMemberIsRepairedByMembersThatJoinedLater) {
  const GroupId grown{8};
  const std::size_t first = leader();
  Members alone;
  alone.set({NodeId{first + 1}, {"n" + std::to_string(first + 1), 7000}, false});
  EXPECT_EQ(status_in(begin(first, grown, alone)), OutcomeStatus::kDone);
  world.run_for(1s);
  for (std::size_t i = 0; i < kCount; ++i) {
    if (i != first) {
      EXPECT_EQ(status_in(join(i, grown)), OutcomeStatus::kDone);
    }
  }
  put_until_done("a page", std::string(4096, 'p'));
  const auto changed = std::make_shared<std::optional<Outcome>>();
  const Configuration all{{NodeId{1}, NodeId{2}, NodeId{3}}, {}, {}, members().encode()};
  node(first).change(
      grown, [all](const Configuration& /*now*/) { return all; },
      [changed](const Outcome& outcome) { *changed = outcome; });
  EXPECT_EQ(status_in(changed), OutcomeStatus::kDone);
  put_until_done("another page", std::string(4096, 'q'));
  write_some();
  const Term before = term_of(first, grown);
  machine(first).crash(Survival::kNone);
  const auto from = content(first).find(std::string(4096, 'p')) + 4096;
  const auto to = content(first).find(std::string(4096, 'q'));
  ASSERT_LT(from, to);
  for (auto page = from / 4096 * 4096; page < to; page += 4096) {
    ASSERT_TRUE(disk(first).damage(segment(first), page, DamageKind::kPage));
  }
  start(first);
  EXPECT_TRUE(noted("all known nodes are asked"));
  EXPECT_TRUE(
      world.run_until([&] { return times_noted("the log is repaired") == 2; }, kWaitTimeout));
  world.run_for(1s);
  EXPECT_GT(term_of(first, grown), before) << "it takes part where another leads now";
}

Options with_little_in_memory() {
  Options core;
  core.snapshot_timeout = core_options().snapshot_timeout;
  core.compaction_tail = 5;
  core.log_window_bytes = 2000;
  return core;
}

class NodeRepairOfARunningLeader : public NodeRepair {
 protected:
  NodeRepairOfARunningLeader() : NodeRepair(with_little_in_memory()) {}

  // Damages the log of a running leader, and then starts a follower that needs the lost entries.
  void lose_what_nobody_can_name(DamageKind damage_kind) {
    const std::size_t first = leader();
    const std::size_t behind = other_than(first);
    write_more_without(behind);
    damage_between(first, 'b', 'q', damage_kind);
    start(behind);
    EXPECT_EQ(get(behind, "k7"), std::string(300, 'h'));
    EXPECT_EQ(leader(), first);
    EXPECT_TRUE(noted("both control sections"));
  }
  // Damages all pages between the first entries with these values.
  void damage_between(std::size_t i, char first, char last, DamageKind damage_kind) {
    const auto from = content(i).find(std::string(300, first));
    const auto to = content(i).find(std::string(300, last));
    ASSERT_LT(from, to);
    for (auto page = from; page < to; page += 4096) {
      ASSERT_TRUE(disk(i).damage(segment(i), page, damage_kind));
    }
  }
  void write_more_without(std::size_t behind) {
    write_some();
    machine(behind).crash(Survival::kNone);
    for (int i = 0; i < 20; ++i) {
      put_until_done("k" + std::to_string(i), std::string(300, static_cast<char>('a' + i)));
    }
    world.run_for(1s);
  }
};

// The leader needs a corrupt entry for a follower. The other members have only a snapshot that
// contains this entry, so the leader sends its own snapshot instead.
TEST_F(NodeRepairOfARunningLeader, ASnapshotReplacesACorruptEntryThatOthersHaveCompacted) {
  const std::size_t first = leader();
  const std::size_t behind = other_than(first);
  write_more_without(behind);
  const auto answer = std::make_shared<std::optional<Outcome>>();
  node(third(first, behind)).snapshot(kGroup, [answer](const Outcome& outcome) {
    *answer = outcome;
  });
  ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
  world.run_for(100ms);
  damage_value(first, std::string(300, 'd'));
  start(behind);
  EXPECT_EQ(get(behind, "k7"), std::string(300, 'h'));
  EXPECT_EQ(leader(), first);
}

// The leader does not know which entries it lost, and has no snapshot. So it must take one.
TEST_F(NodeRepairOfARunningLeader, ANewSnapshotReplacesAnUnidentifiedLoss) {
  lose_what_nobody_can_name(DamageKind::kPage);
}

TEST_F(NodeRepairOfARunningLeader, ANewSnapshotReplacesAnUnreadablePage) {
  lose_what_nobody_can_name(DamageKind::kDead);
}

// A replica keeps the entries before its snapshot only for other members, and does not need them.
TEST_F(NodeRepairOfARunningLeader, ACorruptEntryThatTheSnapshotContainsDoesNotPreventTheStart) {
  write_some();
  const std::size_t victim = other_than(leader());
  const auto answer = std::make_shared<std::optional<Outcome>>();
  node(victim).snapshot(kGroup, [answer](const Outcome& outcome) { *answer = outcome; });
  ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
  world.run_for(100ms);
  machine(victim).crash(Survival::kNone);
  damage_value(victim, std::string(300, 'T'));  // the newest value
  start(victim);
  EXPECT_EQ(get(victim, "k19", ReadKind::kLocal), std::string(300, 'T'));
  EXPECT_FALSE(noted("the log is repaired"));
}

// After this restart, the state machine has to apply the whole log again.
TEST_F(NodeRepairOfARunningLeader, AStateMachineThatNeedsALostPageRecoversAfterARestart) {
  write_some();
  const std::size_t victim = other_than(leader());
  machine(victim).crash(Survival::kNone);
  start(victim);
  damage_between(victim, 'C', 'R', DamageKind::kPage);
  world.run_for(5s);
  EXPECT_FALSE(noted("restart this node")) << "it may only be for now that it cannot be read";
  world.run_for(20s);
  EXPECT_EQ(times_noted("restart this node"), 1U);
  machine(victim).crash(Survival::kNone);
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'H'));
}

// Such a leader commits commands, but cannot answer them.
TEST_F(NodeRepairOfARunningLeader, ALeaderWhoseStateMachineNeedsALostPageTransfersItsLeadership) {
  write_some();
  const std::size_t first = leader();
  const std::size_t victim = other_than(first);
  machine(victim).crash(Survival::kNone);
  start(victim);
  damage_between(victim, 'C', 'R', DamageKind::kPage);
  world.run_for(1500ms);
  const auto answer = std::make_shared<std::optional<Outcome>>();
  node(first).transfer(kGroup, NodeId{victim + 1},
                       [answer](const Outcome& outcome) { *answer = outcome; });
  ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
  world.run_for(2s);
  EXPECT_NE(leader(), victim);
}

// The other members have the corrupt entry only in their snapshots.
TEST_F(NodeRepairOfARunningLeader,
       AStateMachineThatNeedsAnEntryThatOthersHaveCompactedRecoversAfterARestart) {
  write_some();
  const std::size_t victim = other_than(leader());
  machine(victim).crash(Survival::kNone);
  for (const std::size_t other : {other_than(victim), third(victim, other_than(victim))}) {
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(other).snapshot(kGroup, [answer](const Outcome& outcome) { *answer = outcome; });
    ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
  }
  const std::size_t away = other_than(victim);
  machine(away).crash(Survival::kNone);
  start(victim);
  damage_value(victim, std::string(300, 'F'));
  world.run_for(60s);
  EXPECT_TRUE(noted("no other member has sent it yet"));
  EXPECT_FALSE(noted("the state machine of this node has failed")) << "who is away may have it";
  start(away);
  world.run_for(60s);
  EXPECT_EQ(times_noted("the state machine of this node has failed"), 1U);
  machine(victim).crash(Survival::kNone);
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'H'));
}

// ---- Entries that were never committed

// One member has entries that no other member has, and the first of these entries becomes corrupt.
class NodeRepairOfUncommittedEntries : public NodeRepair {
 protected:
  explicit NodeRepairOfUncommittedEntries(Options core = {}) : NodeRepair(core) {}

  static std::string value_of(char key) { return std::string(300, key); }
  static Configuration voters(const std::vector<std::size_t>& machines) {
    Configuration configuration;
    Members members;
    for (const std::size_t i : machines) {
      configuration.voters.push_back(location(i).id);
      members.set(location(i));
    }
    std::ranges::sort(configuration.voters);
    configuration.context = members.encode();
    return configuration;
  }
  void change(std::size_t i, GroupId group, const Configuration& configuration) {
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(i).change(
        group, [configuration](const Configuration& /*now*/) { return configuration; },
        [answer](const Outcome& outcome) { *answer = outcome; });
    ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
    world.run_for(1s);
  }
  void disconnect(std::size_t a, std::size_t b) {
    world.network().cut(machine(a), machine(b));
    world.network().cut(machine(b), machine(a));
  }
  void reconnect(std::size_t a, std::size_t b) {
    world.network().restore_link(machine(a), machine(b));
    world.network().restore_link(machine(b), machine(a));
  }
  // Appends X, Y and Z at a leader. Y and Z prove that X was durable.
  void append_three(std::size_t i, GroupId group = kGroup) {
    for (const char key : {'X', 'Y', 'Z'}) {
      const Bytes command =
          simenv::Registers::command(sim::Act::kPut, std::string(1, key), value_of(key));
      node(i).propose(group, command, RequestRoute::kThisMember, [](const Outcome&) {});
      world.run_for(10ms);
    }
  }
  // Appends entries that reach no other member, and corrupts the first one. The machine is then
  // down and isolated.
  void lose_an_entry_that_was_never_sent(std::size_t i, GroupId group = kGroup) {
    world.network().isolate(machine(i));
    append_three(i, group);
    machine(i).crash(Survival::kAll);
    damage_value(i, value_of('X'));
  }
  void start_again(std::size_t i) {
    world.network().heal();
    start(i);
  }
  void expect_repaired() {
    EXPECT_TRUE(world.run_until([&] { return noted("the log is repaired"); }, kWaitTimeout));
  }
  // Checks that the replica votes again, and has the same state as the others.
  void expect_takes_part(std::size_t i) {
    expect_repaired();
    put_until_done("later", "1");
    EXPECT_EQ(get(i, "later"), "1");
    EXPECT_EQ(get(i, "X"), "");
  }
};

TEST_F(NodeRepairOfUncommittedEntries, TheyAreDeletedWhenTheNextLeaderHasAppendedItsFirstEntry) {
  put_until_done("base", "0");
  const std::size_t victim = leader();
  lose_an_entry_that_was_never_sent(victim);
  start_again(victim);
  expect_takes_part(victim);
}

// Only two voters remain, and each needs the vote of the other one.
TEST_F(NodeRepairOfUncommittedEntries, AMemberThatWasRemovedLongAgoIsNotWaitedFor) {
  put_until_done("base", "0");
  const std::size_t first = leader();
  const std::size_t removed = other_than(first);
  change(first, kGroup, voters({first, third(first, removed)}));
  machine(removed).crash(Survival::kNone);
  put_until_done("after", "1");
  const std::size_t victim = leader();
  lose_an_entry_that_was_never_sent(victim);
  start_again(victim);
  expect_takes_part(victim);
}

TEST_F(NodeRepairOfUncommittedEntries, AMemberThatWasReplacedIsNotWaitedFor) {
  put_until_done("base", "0");
  const std::size_t first = leader();
  const std::size_t replaced = other_than(first);
  change(first, kGroup, voters({first, third(first, replaced), add_newcomer()}));
  machine(replaced).crash(Survival::kNone);
  put_until_done("after", "1");
  const std::size_t victim = leader();
  lose_an_entry_that_was_never_sent(victim);
  start_again(victim);
  expect_takes_part(victim);
}

// This replica was the only voter once, and could commit entries alone. Now there are three voters.
TEST_F(NodeRepairOfUncommittedEntries, AFormerSingleVoterIsRepairedLikeAnyOther) {
  const GroupId grown{8};
  const std::size_t first = leader();
  Members alone;
  alone.set(location(first));
  EXPECT_EQ(status_in(begin(first, grown, alone)), OutcomeStatus::kDone);
  for (const std::size_t other : {other_than(first), third(first, other_than(first))}) {
    EXPECT_EQ(status_in(join(other, grown)), OutcomeStatus::kDone);
  }
  world.run_for(1s);
  change(first, grown, voters({0, 1, 2}));
  lose_an_entry_that_was_never_sent(first, grown);
  start_again(first);
  expect_repaired();
}

// While the replica was down, an unknown member has replaced a known one. The replica cannot reach
// the other known member.
TEST_F(NodeRepairOfUncommittedEntries, AMemberThatTheReplicaDoesNotKnowHelpsToo) {
  put_until_done("base", "0");
  const std::size_t victim = leader();
  const std::size_t known = other_than(victim);
  const std::size_t replaced = third(victim, known);
  lose_an_entry_that_was_never_sent(victim);
  const std::size_t unknown = add_newcomer();
  change(leader(), kGroup, voters({victim, known, unknown}));
  machine(replaced).crash(Survival::kNone);
  const auto led = std::make_shared<std::optional<Outcome>>();
  if (leader() != unknown) {
    node(leader()).transfer(kGroup, location(unknown).id,
                            [led](const Outcome& outcome) { *led = outcome; });
    EXPECT_EQ(status_in(led), OutcomeStatus::kDone);
  }
  world.network().heal();
  disconnect(victim, known);
  start(victim);
  expect_takes_part(victim);
}

// An older copy of the directory would lack acknowledged entries.
TEST_F(NodeRepairOfUncommittedEntries, TheErrorForAnUnrepairableLogAdvisesToReplaceTheNode) {
  const GroupId group{8};
  const std::size_t victim = leader();
  Members alone;
  alone.set(location(victim));
  ASSERT_EQ(status_in(begin(victim, group, alone)), OutcomeStatus::kDone);
  world.run_for(1s);
  append_three(victim, group);
  machine(victim).crash(Survival::kAll);
  damage_value(victim, value_of('X'));
  machine(victim).start();
  world.run_for(1s);
  EXPECT_TRUE(noted("remove this node and add it as a new one with an empty directory"));
  EXPECT_FALSE(up(victim));
}

// An operator forces a member to continue alone although the others still run. X is committed, but
// this member lacks it. Its new term is no proof that a leader lacked X.
TEST_F(NodeRepairOfUncommittedEntries, AMemberThatWasForcedToContinueAloneProvesNothing) {
  put_until_done("base", "0");
  world.run_for(1s);
  const std::size_t victim = leader();
  const std::size_t forced = other_than(victim);
  const std::size_t holder = third(victim, forced);
  machine(forced).crash(Survival::kAll);
  append_three(victim);
  ASSERT_EQ(get(holder, "X"), value_of('X'));
  machine(victim).crash(Survival::kAll);
  machine(holder).crash(Survival::kAll);
  damage_value(victim, value_of('X'));
  ASSERT_TRUE(force_new_cluster(disk(forced).files(), "/data").has_value());
  start(forced);
  start(victim);
  world.run_for(10s);
  EXPECT_FALSE(noted("the log is repaired"));
  EXPECT_TRUE(noted("was excluded when a member was forced to continue alone"));
  start(holder);
  EXPECT_EQ(get(victim, "X"), value_of('X'));
}

class NodeRepairOfAQuiescentGroup : public NodeRepairOfUncommittedEntries {
 protected:
  NodeRepairOfAQuiescentGroup()
      : NodeRepairOfUncommittedEntries(quorate::testing::with_quiescence()) {}
};

// The leader restarts so soon that the quiescent followers do not notice it. They must wake up,
// because a repair needs a leader that appends an entry.
TEST_F(NodeRepairOfAQuiescentGroup, WakesUpForAnEntryThatItLacks) {
  put_until_done("base", "0");
  world.run_for(3s);
  const std::size_t victim = leader();
  ASSERT_TRUE(asleep(0) && asleep(1) && asleep(2));
  lose_an_entry_that_was_never_sent(victim);
  EXPECT_TRUE(asleep(other_than(victim)) && asleep(third(victim, other_than(victim))));
  start_again(victim);
  expect_takes_part(victim);
}

// The replica needs a snapshot up to the end of the leader's log, which is not committed yet.
TEST_F(NodeRepairOfUncommittedEntries, NoMemberTakesASnapshotThatCannotRepairTheReplica) {
  write_some();
  const std::size_t first = leader();
  const std::size_t other = other_than(first);
  const std::size_t victim = third(first, other);
  machine(victim).crash(Survival::kNone);
  lose_what_nobody_can_name(victim);
  machine(other).hang_disk(true);
  append_three(first);
  start(victim);
  world.run_for(1s);
  EXPECT_FALSE(noted("was taken"));
  machine(other).hang_disk(false);
  expect_repaired();
}

// Returns options with which a leader keeps its role although messages arrive late or are lost.
Options with_a_long_election_timeout() {
  Options core;
  core.set_timeouts(200ms, 2s);
  return core;
}

class NodeRepairWithLongTimeouts : public NodeRepairOfUncommittedEntries {
 protected:
  NodeRepairWithLongTimeouts() : NodeRepairOfUncommittedEntries(with_a_long_election_timeout()) {}
};

// A leader reports where its log ends, and then loses its last entries. The replica must not wait
// for them, because no client writes new ones.
TEST_F(NodeRepairWithLongTimeouts, AReplicaDoesNotWaitForEntriesThatALeaderHasLost) {
  write_some();
  const std::size_t first = leader();
  const std::size_t other = other_than(first);
  const std::size_t victim = third(first, other);
  machine(victim).crash(Survival::kNone);
  lose_what_nobody_can_name(victim);
  disconnect(first, other);
  machine(first).hang_disk(true);
  append_three(first);
  start(victim);
  world.run_for(500ms);
  ASSERT_EQ(leader(), first) << "only a leader reports where its log ends";
  machine(first).crash(Survival::kNone);
  machine(first).hang_disk(false);
  reconnect(first, other);
  start(first);
  expect_repaired();
}

// X is committed, because both followers have acknowledged it. The leader never syncs its own copy.
// One follower's copy becomes corrupt. When this follower asks the other one for X, the new copy
// has not arrived there yet. When it asks the leader, the leader has restarted without X.
TEST_F(NodeRepairWithLongTimeouts, ACommittedEntryIsKeptThoughAllOthersHaveLackedItAtSomeTime) {
  put_until_done("base", "0");
  world.run_for(1s);
  const std::size_t old_leader = leader();
  const std::size_t victim = other_than(old_leader);
  const std::size_t holder = third(old_leader, victim);
  world.network().link(machine(old_leader), machine(holder)).latency = {800ms, 800ms, 0};
  world.run_for(4s);
  ASSERT_EQ(leader(), old_leader);
  machine(old_leader).hang_disk(true);
  append_three(old_leader);
  machine(victim).crash(Survival::kAll);
  damage_value(victim, value_of('X'));
  start(victim);
  disconnect(victim, old_leader);
  world.run_for(500ms);
  disconnect(victim, holder);
  world.run_for(1500ms);
  ASSERT_EQ(get(holder, "X"), value_of('X')) << "it was not committed";
  machine(old_leader).crash(Survival::kNone);
  machine(old_leader).hang_disk(false);
  world.network().isolate(machine(holder));
  reconnect(victim, old_leader);
  start(old_leader);
  world.run_for(15s);
  EXPECT_FALSE(noted("the log is repaired")) << "only the member that is cut off has the entry";
  world.network().heal();
  EXPECT_EQ(get(victim, "X"), value_of('X'));
  EXPECT_EQ(times_noted("the log is repaired"), 1U);
}

}  // namespace
}  // namespace quorate
