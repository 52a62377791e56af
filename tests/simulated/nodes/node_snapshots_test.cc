// Tests snapshots with nodes on simulated machines: interrupted transfers, and corruption.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>

#include "simulated_nodes.h"

namespace quorate {
namespace {

using simenv::DamageKind;
using simenv::SimulatedDisk;
using simenv::Survival;
using namespace std::chrono_literals;

Options with_a_short_log() {
  Options core;
  core.snapshot_timeout = core_options().snapshot_timeout;
  core.compaction_tail = 5;  // so that a member that is behind needs a snapshot
  return core;
}

class NodeSnapshots : public quorate::testing::SimulatedNodes {
 protected:
  explicit NodeSnapshots(simenv::Registers::Persistence persistence = {},
                         SnapshotPolicy policy = {})
      : SimulatedNodes(with_a_short_log(), std::move(persistence), policy) {}

  SimulatedDisk& disk(std::size_t i) { return machine(i).disk(); }
  void write_some(char letter) {
    for (int i = 0; i < 20; ++i) {
      put_until_done("k" + std::to_string(i), std::string(300, letter));
    }
  }
  void take_snapshot(std::size_t i) {
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(i).snapshot(kGroup, [answer](const Outcome& outcome) { *answer = outcome; });
    EXPECT_EQ(status_in(answer), OutcomeStatus::kDone);
    world.run_for(100ms);  // until the snapshot is recorded, and the log is compacted
  }
  // Stops a follower, and takes a snapshot at the leader. Returns the leader and the follower.
  std::pair<std::size_t, std::size_t> leave_follower_behind(std::size_t bytes) {
    put_until_done("large", std::string(bytes, 'x'));
    return leave_follower_behind();
  }
  std::pair<std::size_t, std::size_t> leave_follower_behind() {
    const std::size_t first = leader();
    const std::size_t behind = other_than(first);
    machine(behind).crash(Survival::kNone);
    write_some('b');
    take_snapshot(first);
    return {first, behind};
  }
  // Returns the paths of all snapshot files on the disk of a node.
  std::vector<std::string> snapshot_files(std::size_t i) {
    std::vector<std::string> found;
    for (const std::string& path : disk(i).paths()) {
      if (path.find("/snapshots/") != std::string::npos && path.ends_with("/registers")) {
        found.push_back(path);
      }
    }
    return found;
  }
  // Returns the snapshot files that a node is receiving.
  std::set<std::string> arriving(std::size_t i) {
    std::set<std::string> found;
    for (const std::string& path : disk(i).paths()) {
      if (path.find("/arriving-") != std::string::npos && path.ends_with("/registers")) {
        found.insert(path);
      }
    }
    return found;
  }
  void rot_snapshots(std::size_t i, DamageKind damage_kind = DamageKind::kBit) {
    ASSERT_FALSE(snapshot_files(i).empty());
    for (const std::string& path : snapshot_files(i)) {
      ASSERT_TRUE(disk(i).damage(path, 1000, damage_kind));
    }
  }
  void lose_the_leaders(DamageKind damage_kind) {
    write_some('a');
    const auto [first, behind] = leave_follower_behind();
    rot_snapshots(first, damage_kind);
    start(behind);
    EXPECT_EQ(get(behind, "k7"), std::string(300, 'b'));
    EXPECT_TRUE(noted("is corrupt; taking a new one"));
    EXPECT_FALSE(noted("is refused")) << "nothing wrong was offered";
  }
  void lose_at_rest(DamageKind damage_kind) {
    write_some('a');
    const std::size_t victim = other_than(leader());
    take_snapshot(victim);
    machine(victim).crash(Survival::kNone);
    rot_snapshots(victim, damage_kind);
    start(victim);
    EXPECT_FALSE(runs(victim)) << "it would begin with nothing";
    EXPECT_EQ(get(victim, "k7"), std::string(300, 'a'));
    EXPECT_TRUE(noted("the snapshot on this node is corrupt"));
    EXPECT_TRUE(noted("the log is repaired"));
    machine(victim).crash(Survival::kNone);
    start(victim);
    EXPECT_EQ(get(victim, "k7"), std::string(300, 'a')) << "what it fetched is its own now";
  }
  bool runs(std::size_t i) {
    auto answer = std::make_shared<std::optional<bool>>();
    node(i).status(kGroup,
                   [answer](const Result<Status>& status) { *answer = status.has_value(); });
    EXPECT_TRUE(world.run_until([&] { return answer->has_value(); }, kWaitTimeout));
    return answer->value_or(false);
  }
};

class NodesWithABandwidthLimit : public NodeSnapshots {
 protected:
  NodesWithABandwidthLimit() : NodeSnapshots({}, {.bytes_per_second = 10'000}) {}
};

// The transfer takes longer than all timeouts of the sender and the receiver.
TEST_F(NodesWithABandwidthLimit, ASnapshotArrivesAtThePermittedRate) {
  const auto [first, behind] = leave_follower_behind(1'000'000);
  start(behind);
  world.run_for(99s);
  EXPECT_EQ(get(behind, "k7", ReadKind::kLocal), "");
  world.run_for(6s);
  EXPECT_EQ(get(behind, "k7", ReadKind::kLocal), std::string(300, 'b'));
}

TEST_F(NodeSnapshots, TheObserverSlowsTheTransferToEachPeerDownSeparately) {
  pause_per_byte = 1us;
  const auto [first, behind] = leave_follower_behind(6'000'000);
  const std::size_t added = add_newcomer();
  const auto with_learner = [added](Configuration target) -> Result<Configuration> {
    Members members = Members::decode(target.context).value();
    members.set(location(added));
    target.learners = {location(added).id};
    target.context = members.encode();
    return target;
  };
  node(first).change(kGroup, with_learner, [](const Outcome&) {});
  start(behind);
  world.run_for(3s);
  EXPECT_EQ(get(behind, "k7", ReadKind::kLocal), "");
  world.run_for(5s);
  EXPECT_EQ(get(behind, "k7", ReadKind::kLocal), std::string(300, 'b'));
  EXPECT_EQ(get(added, "k7", ReadKind::kLocal), std::string(300, 'b'));
}

// After each interruption of an installation, the follower must have the old or the new state, and
// reach the new one in the end.
TEST_F(NodeSnapshots, Scenario14AFollowerCanCrashAtAnyOperationOfAnInstallation) {
  write_some('a');
  const std::size_t first = leader();
  const std::size_t behind = other_than(first);
  int crashes = 0;
  for (std::uint64_t operation = 1; operation <= 60; ++operation) {
    machine(behind).crash(Survival::kAny);
    write_some(static_cast<char>('b' + operation % 20));
    take_snapshot(first);
    disk(behind).crash_after(disk(behind).operations() + operation);
    machine(behind).start();
    world.run_for(1s);
    disk(behind).crash_after(0);
    if (machine(behind).down()) {
      ++crashes;
      start(behind);
    }
    ASSERT_EQ(get(behind, "k7"), std::string(300, static_cast<char>('b' + operation % 20)));
  }
  EXPECT_GT(crashes, 20);
  EXPECT_LT(crashes, 60) << "there were more operations to crash at";
}

// The leader reads its snapshot for a follower, finds the corruption, and takes another snapshot.
TEST_F(NodeSnapshots, Scenario17ALeaderReplacesItsCorruptSnapshotAndDoesNotSendIt) {
  lose_the_leaders(DamageKind::kBit);
}

TEST_F(NodeSnapshots, Scenario17ALeaderReplacesItsUnreadableSnapshot) {
  lose_the_leaders(DamageKind::kDead);
  EXPECT_EQ(times_noted("it counts as corrupt"), 1U);
}

// A replica that cannot start without its snapshot fetches one from another member. If no member
// has a recent snapshot, one of them takes it.
TEST_F(NodeSnapshots, Scenario17ANodeFetchesASnapshotIfItsOwnIsCorrupt) {
  lose_at_rest(DamageKind::kBit);
}

TEST_F(NodeSnapshots, Scenario17ANodeFetchesASnapshotIfItsOwnIsUnreadable) {
  lose_at_rest(DamageKind::kDead);
}

// At first, no node can lead. The intact node has all entries, but does not know how many are
// committed, because only the corrupt snapshots prove this.
TEST_F(NodeSnapshots, Scenario17TwoOfThreeNodesMayHaveACorruptSnapshot) {
  write_some('a');
  const std::size_t first = leader();
  world.run_for(1s);
  for (std::size_t i = 0; i < kCount; ++i) {
    if (i != first) {
      take_snapshot(i);
    }
    machine(i).crash(Survival::kNone);
  }
  for (std::size_t i = 0; i < kCount; ++i) {
    if (i != first) {
      rot_snapshots(i);
    }
  }
  for (std::size_t i = 0; i < kCount; ++i) {
    start(i);
  }
  for (std::size_t i = 0; i < kCount; ++i) {
    EXPECT_EQ(get(i, "k7"), std::string(300, 'a'));
  }
}

TEST_F(NodeSnapshots, Scenario17ANodeFetchesASnapshotIfItsOwnIsMissing) {
  write_some('a');
  const std::size_t victim = other_than(leader());
  take_snapshot(victim);
  machine(victim).crash(Survival::kNone);
  for (const std::string& path : snapshot_files(victim)) {
    ASSERT_TRUE(disk(victim).lose(path));
  }
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'a'));
}

// A state machine whose snapshots cannot be restored while `is_corrupt` is true.
class CorruptInside : public simenv::Registers {
 public:
  CorruptInside(env::Files& files, Persistence persistence, const bool& is_corrupt)
      : Registers(files, std::move(persistence)), files_(files), is_corrupt_(is_corrupt) {}

  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return is_corrupt_ ? FinishSnapshot{[this, folder] {
      return env::write_all(files_, folder + "/registers", "what has rotted");
    }}
                       : Registers::snapshot(folder);
  }

 private:
  env::Files& files_;
  const bool& is_corrupt_;
};

class NodeSnapshotsThatCannotBeRestored : public NodeSnapshots {
 protected:
  std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) override {
    return std::make_unique<CorruptInside>(env.files(), std::move(persistence), is_corrupt_);
  }
  bool is_corrupt_ = false;
};

// The snapshot cannot be restored, although its checksums are correct. The fetched one has the same
// position, and must replace it.
TEST_F(NodeSnapshotsThatCannotBeRestored, Scenario17ANodeFetchesASnapshotIfItsOwnCannotBeRestored) {
  write_some('a');
  const std::size_t victim = other_than(leader());
  world.run_for(1s);  // until it has all entries that the others have
  is_corrupt_ = true;
  take_snapshot(victim);
  is_corrupt_ = false;
  machine(victim).crash(Survival::kNone);
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'a'));
  EXPECT_TRUE(noted("the snapshot on this node is corrupt"));
  machine(victim).crash(Survival::kNone);
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'a')) << "what it fetched is its own now";
}

// Records for each snapshot whether the state machine could reuse files of the previous one.
class Shown : public simenv::Registers {
 public:
  Shown(env::Files& files, Persistence persistence, std::vector<bool>& shown)
      : Registers(files, std::move(persistence)), files_(files), shown_(shown) {}

  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return FinishSnapshot{[this, folder, finish = Registers::snapshot(folder).value()] {
      shown_.push_back(files_.exists(folder.substr(0, folder.rfind('/')) + "/before/files"));
      return finish();
    }};
  }
  [[nodiscard]] bool snapshot_links_are_final() const override { return true; }

 private:
  env::Files& files_;
  std::vector<bool>& shown_;
};

class NodeSnapshotsWithSharedFiles : public NodeSnapshots {
 protected:
  std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) override {
    return std::make_unique<Shown>(env.files(), std::move(persistence), shown_);
  }
  std::vector<bool> shown_;
};

// If the new snapshot reused files, it would contain the same corrupt file.
TEST_F(NodeSnapshotsWithSharedFiles,
       Scenario17TheReplacementOfACorruptSnapshotReusesNoneOfItsFiles) {
  write_some('a');
  take_snapshot(leader());
  lose_the_leaders(DamageKind::kBit);
  EXPECT_THAT(shown_, ::testing::ElementsAre(false, true, false));
}

// Has so many files in its snapshots that their verification takes five seconds.
class RegistersWithManyFiles : public simenv::Registers {
 public:
  RegistersWithManyFiles(env::Files& files, Persistence persistence)
      : Registers(files, std::move(persistence)), files_(files) {}

  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    for (int i = 0; i < 50; ++i) {
      QUORATE_RETURN_IF_ERROR(env::write_all(files_, env::join(folder, std::to_string(i)), "x"));
    }
    return Registers::snapshot(folder);
  }

 private:
  env::Files& files_;
};

class LargeSnapshots : public NodeSnapshots {
 protected:
  std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) override {
    return std::make_unique<RegistersWithManyFiles>(env.files(), std::move(persistence));
  }
};

TEST_F(LargeSnapshots, TheVerificationContinuesInANewerSnapshotAndReleasesTheOlderOne) {
  write_some('a');
  const std::size_t follower = other_than(leader());
  take_snapshot(follower);
  machine(follower).crash(Survival::kNone);
  start(follower);
  put_until_done("k", "new");
  EXPECT_EQ(get(follower, "k"), "new");
  take_snapshot(follower);
  world.run_for(500ms);
  EXPECT_EQ(snapshot_files(follower).size(), 1U);
  rot_snapshots(follower);
  EXPECT_TRUE(world.run_until([&] { return noted("is corrupt; taking a new one"); }, 10s));
}

class SnapshotsOfDurableStateMachines : public NodeSnapshots {
 protected:
  SnapshotsOfDurableStateMachines() : NodeSnapshots({"/registers", 1}) {}
};

// The node must find the corruption at its start, although no member needs the snapshot yet.
TEST_F(SnapshotsOfDurableStateMachines, Scenario17AreVerifiedWhenTheirNodeStarts) {
  write_some('a');
  const std::size_t victim = other_than(leader());
  take_snapshot(victim);
  machine(victim).crash(Survival::kNone);
  rot_snapshots(victim);
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'a'));
  world.run_for(1s);
  EXPECT_TRUE(noted("is corrupt; taking a new one"));
  EXPECT_FALSE(noted("the snapshot on this node is corrupt")) << "it began without it";
  machine(victim).crash(Survival::kNone);
  ASSERT_TRUE(disk(victim).lose("/registers"));
  start(victim);
  EXPECT_EQ(get(victim, "k7"), std::string(300, 'a'));
  EXPECT_FALSE(noted("the snapshot on this node is corrupt")) << "the new one is whole";
}

class AutomaticSnapshots : public NodeSnapshots {
 protected:
  AutomaticSnapshots() : NodeSnapshots({"/registers", 1}, {.after_bytes = 50'000}) {}
};

// The limit counts the writes of all runs. Otherwise, a node that restarts often would never take a
// snapshot, and its log would grow forever.
TEST_F(AutomaticSnapshots, AreTakenAfterEnoughWritesOfAllRuns) {
  for (int life = 0; life < 10; ++life) {
    write_some('a');  // about 7 KB
    power_cut(Survival::kNone);
  }
  write_some('b');
  EXPECT_FALSE(snapshot_files(leader()).empty());
}

TEST_F(AutomaticSnapshots, AreTakenAfterDifferentEntriesOnEachMember) {
  std::set<std::string> positions;  // the paths of the snapshots contain their positions
  for (std::size_t i = 0; i < kCount; ++i) {
    while (snapshot_files(i).empty()) {
      put_until_done("key", std::string(300, 'a'));
    }
    world.run_for(1s);  // until the snapshot has its final path
    positions.insert(snapshot_files(i).front());
  }
  EXPECT_GT(positions.size(), 1U);
}

class NodesWithoutSnapshots : public NodeSnapshots {
 protected:
  NodesWithoutSnapshots()
      : NodeSnapshots({"/registers", 1'000'000}, {.after_bytes = 0, .flush_after_bytes = 50'000}) {}
};

// Without snapshots, the log is compacted up to the state that the state machine has persisted.
TEST_F(NodesWithoutSnapshots, TheLogIsDeletedUpToThePersistedState) {
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    write_some(letter);
    write_some(letter);
    write_some(letter);
  }
  const std::size_t first = leader();
  const auto segments = std::ranges::count_if(disk(first).paths(), [](const std::string& path) {
    return path.find("/log/") != std::string::npos;
  });
  EXPECT_LT(segments, 6) << "it has grown with what was written";
  EXPECT_TRUE(snapshot_files(first).empty());
  const std::size_t behind = other_than(first);
  machine(behind).crash(Survival::kNone);
  for (int i = 0; i < 20; ++i) {
    write_some('z');
  }
  start(behind);
  EXPECT_EQ(get(behind, "k7"), std::string(300, 'z')) << "one is taken when a member needs it";
  power_cut(Survival::kNone);
  EXPECT_EQ(get(leader(), "k7"), std::string(300, 'z'));
}

// Persists each batch, and fails the test if the node requests a flush.
class NeverFlushed : public simenv::Registers {
 public:
  using Registers::Registers;

  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    QUORATE_RETURN_IF_ERROR(Registers::apply(batch, position, results));
    return Registers::flush();
  }
  Result<void> flush() override {
    ADD_FAILURE() << "commands had to wait for a flush";
    return Registers::flush();
  }
};

class NodesThatPersistByThemselves : public NodesWithoutSnapshots {
 protected:
  std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) override {
    return std::make_unique<NeverFlushed>(env.files(), std::move(persistence));
  }
};

TEST_F(NodesThatPersistByThemselves, TheLogIsDeletedWithoutAFlush) {
  for (int i = 0; i < 78; ++i) {
    write_some('a');
  }
  const auto segments = std::ranges::count_if(disk(leader()).paths(), [](const std::string& path) {
    return path.find("/log/") != std::string::npos;
  });
  EXPECT_LT(segments, 6);
}

// Each flush replaces the recorded snapshot by a newer one without files. This must not interrupt
// the transfer to the follower.
TEST_F(NodesWithoutSnapshots, AFollowerGetsASnapshotInSpiteOfManyWrites) {
  const auto [first, behind] = leave_follower_behind(8U << 20U);
  for (char letter = 'c'; letter <= 'l'; ++letter) {
    write_some(letter);  // a flush deletes the files of the snapshot
  }
  start(behind);
  int written = 0;
  const auto arrived = [&] { return runs(behind) && get(behind, "k7", ReadKind::kLocal) != ""; };
  for (; written < 300 && !arrived(); ++written) {
    put_until_done("again", std::string(60'000, 'y'));
    world.run_for(20ms);
  }
  EXPECT_GT(written, 5) << "it was no race";
  EXPECT_LT(written, 300) << "it never arrives";
}

// A fenced replica requests a snapshot twice a second, and each attempt would fill the disk again.
TEST_F(NodesWithoutSnapshots, ASnapshotIsNotRepeatedAtOnceIfTheDiskWasFull) {
  put_until_done("large", std::string(1'000'000, 'a'));
  const std::size_t first = leader();
  world.run_for(1s);
  disk(first).set_quota(disk(first).used_bytes() + 900'000);
  const auto ask = [&] {
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(first).snapshot(kGroup, [answer](const Outcome& outcome) { *answer = outcome; });
    return status_in(answer);
  };
  EXPECT_EQ(ask(), OutcomeStatus::kRefused);
  EXPECT_EQ(ask(), OutcomeStatus::kRefused);
  EXPECT_EQ(times_noted("no snapshot could be taken"), 1U) << "it was tried again";
  disk(first).set_quota(0);
  world.run_for(10s);
  EXPECT_EQ(ask(), OutcomeStatus::kDone);
}

// The leader must keep a snapshot until it has arrived, although it takes newer ones meanwhile.
TEST_F(NodeSnapshots, Scenario15ASnapshotArrivesAlthoughNewerOnesAreMade) {
  const auto [first, behind] = leave_follower_behind(8U << 20U);
  world.network().link(machine(first), machine(behind)).bytes_per_us = 2;  // the transfer takes 4 s
  start(behind);
  int made = 0;
  const auto arrived = [&] { return runs(behind) && get(behind, "k7", ReadKind::kLocal) != ""; };
  for (; made < 60 && !arrived(); ++made) {
    put_until_done("again", std::to_string(made));
    take_snapshot(first);
    world.run_for(200ms);
  }
  EXPECT_GT(made, 5) << "it was no race";
  EXPECT_LT(made, 60) << "it never arrives";
  world.run_for(5s);
  EXPECT_EQ(snapshot_files(first).size(), 1U) << "older ones are gone when they are not sent";
}

TEST_F(NodeSnapshots, Scenario15AFencedReplicaGetsASnapshotAlthoughNewerOnesAreMade) {
  put_until_done("large", std::string(8U << 20U, 'x'));
  world.run_for(1s);
  const std::size_t victim = other_than(leader());
  take_snapshot(victim);
  machine(victim).crash(Survival::kNone);
  rot_snapshots(victim);
  std::vector<std::size_t> others;
  for (std::size_t i = 0; i < kCount; ++i) {
    if (i != victim) {
      others.push_back(i);
      world.network().link(machine(i), machine(victim)).bytes_per_us = 2;  // the transfer takes 4 s
    }
  }
  start(victim);
  int made = 0;
  for (; made < 60 && !runs(victim); ++made) {
    put_until_done("again", std::to_string(made));
    take_snapshot(others[0]);
    take_snapshot(others[1]);
    world.run_for(200ms);
  }
  EXPECT_GT(made, 5) << "it was no race";
  EXPECT_LT(made, 60) << "it never arrives";
}

// The follower must request many of the 32 pieces at the same time.
TEST_F(NodeSnapshots, ATransferDoesNotWaitForEachPiece) {
  const auto [first, behind] = leave_follower_behind(8U << 20U);
  world.network().link(machine(behind), machine(first)).latency = {60ms, 60ms, 0};
  start(behind);
  ASSERT_TRUE(world.run_until([&] { return !arriving(behind).empty(); }, kWaitTimeout));
  const Instant began = world.now();
  ASSERT_TRUE(world.run_until([&] { return arriving(behind).empty(); }, kWaitTimeout));
  EXPECT_LT(world.now() - began, 1500ms);
}

// After a broken connection, only the pieces in transit are sent again. This also applies if the
// connection breaks several times while newer snapshots are taken. A transfer has no timeout.
TEST_F(NodeSnapshots, Scenario15ATransferContinuesAfterABrokenConnection) {
  const auto [first, behind] = leave_follower_behind(4U << 20U);
  world.network().link(machine(first), machine(behind)).bytes_per_us = 1;  // the transfer takes 4 s
  start(behind);
  std::set<std::string> begun;
  for (int round = 0; round < 3; ++round) {
    EXPECT_TRUE(world.run_until([&] { return !arriving(behind).empty(); }, kWaitTimeout));
    world.run_for(500ms);
    begun.merge(arriving(behind));
    world.network().isolate(machine(behind));
    put_until_done("again", std::to_string(round));
    take_snapshot(first);
    world.run_for(25s);
    world.network().heal();
  }
  EXPECT_TRUE(world.run_until(
      [&] {
        begun.merge(arriving(behind));
        return arriving(behind).empty();
      },
      kWaitTimeout));
  EXPECT_EQ(begun.size(), 1U) << "it began anew";
  EXPECT_EQ(get(behind, "again"), "2");
}

// The leader is elected again during a transfer. In some rounds, its new offer is lost, because the
// connection for snapshots works later than the connection for votes. The follower then completes
// the transfer of the earlier term, and its core rejects that snapshot.
TEST_F(NodeSnapshots, ASnapshotOfAnEarlierTermIsSoonOfferedAgain) {
  put_until_done("large", std::string(300U << 10U, 'x'));  // the snapshot has two pieces
  for (int round = 0; round < 100; ++round) {
    world.run_for(5s);  // until all nodes are connected, and have the same log
    const auto [first, behind] = leave_follower_behind();
    // The first compaction keeps the entries for a follower that has recently installed a snapshot.
    write_some('c');
    take_snapshot(first);
    start(behind);
    ASSERT_TRUE(world.run_until([&] { return !arriving(behind).empty(); }, kWaitTimeout));
    machine(third(first, behind)).crash(Survival::kNone);  // the next write needs `behind`
    world.network().isolate(machine(first));
    world.run_for(30s + round * 100ms);
    world.network().heal();
    const Instant healed = world.now();
    put_until_done("round", std::to_string(round));
    EXPECT_LT(world.now() - healed, 6s) << "round " << round;
    start(third(first, behind));
  }
}

// The follower verifies the large snapshot before it answers. The leader must wait for this.
TEST_F(NodeSnapshots, Scenario15ASnapshotIsNotSentAgainWhileItIsVerified) {
  for (int i = 0; i < 3; ++i) {
    put_until_done("large" + std::to_string(i), std::string(4U << 20U, 'x'));
  }
  const std::size_t first = leader();
  const std::size_t behind = other_than(first);
  machine(behind).crash(Survival::kNone);
  write_some('b');
  take_snapshot(first);
  start(behind);
  disk(behind).behavior().bytes_per_us = 4;  // reading the snapshot takes 3 s
  std::set<std::string> begun;
  for (int made = 0; made < 20; ++made) {
    put_until_done("again", std::to_string(made));
    take_snapshot(first);
    world.run_for(500ms);
    begun.merge(arriving(behind));
  }
  EXPECT_EQ(begun.size(), 1U) << "another was sent in its place";
  EXPECT_EQ(get(behind, "again"), "19");
}

// A state machine that needs 15 seconds to restore a snapshot.
class SlowToRestore : public simenv::Registers {
 public:
  SlowToRestore(env::Env& env, Persistence persistence)
      : Registers(env.files(), std::move(persistence)), env_(env) {}

  Result<void> restore(const std::string& folder, std::string_view position) override {
    const Instant end = env_.now() + 15s;
    std::array<std::byte, 64> some{};
    auto file = env_.files().open(folder + "/registers", env::OpenMode::kRead);
    while (file && env_.now() < end) {
      if (const auto read = file.value()->read(0, some); !read) {
        return read.error();
      }
    }
    return Registers::restore(folder, position);
  }

 private:
  env::Env& env_;
};

class NodeSnapshotsRestoredSlowly : public NodeSnapshots {
 protected:
  std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) override {
    return std::make_unique<SlowToRestore>(env, std::move(persistence));
  }
};

// The follower needs a second snapshot while its state machine still reads the first one.
TEST_F(NodeSnapshotsRestoredSlowly, ASnapshotIsKeptUntilTheStateMachineHasRestoredIt) {
  write_some('a');
  const std::size_t behind = leave_follower_behind().second;
  start(behind);
  ASSERT_TRUE(world.run_until(
      [&] { return !snapshot_files(behind).empty() && arriving(behind).empty(); }, kWaitTimeout));
  world.run_for(300ms);
  world.network().isolate(machine(behind));
  world.run_for(3s);
  // After two more snapshots, the leader no longer has the entries that this follower needs.
  for (const char letter : {'b', 'c'}) {
    write_some(letter);
    take_snapshot(leader());
  }
  world.network().heal();
  ASSERT_TRUE(world.run_until([&] { return snapshot_files(behind).size() == 2; }, kWaitTimeout));
  world.run_for(30s);
  EXPECT_EQ(get(behind, "k7"), std::string(300, 'c'));
  EXPECT_FALSE(noted("has failed"));
  EXPECT_EQ(snapshot_files(behind).size(), 1U);
}

// If the unfinished snapshot remained, the disk would stay full.
TEST_F(NodeSnapshots, AnUnfinishedSnapshotIsDeletedIfTheDiskIsFull) {
  put_until_done("large", std::string(1'000'000, 'a'));
  const std::size_t victim = other_than(leader());
  world.run_for(1s);
  disk(victim).set_quota(disk(victim).used_bytes() + 900'000);
  const auto answer = std::make_shared<std::optional<Outcome>>();
  node(victim).snapshot(kGroup, [answer](const Outcome& outcome) { *answer = outcome; });
  EXPECT_EQ(status_in(answer), OutcomeStatus::kRefused);
  EXPECT_TRUE(snapshot_files(victim).empty());
}

}  // namespace
}  // namespace quorate
