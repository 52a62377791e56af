// Tests of the rules that concern the runtime (docs/learning/rules.md), on simulated machines.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "env/mailbox.h"
#include "runtime/peers/peer_messages.h"
#include "simulated_nodes.h"

namespace quorate {
namespace {

using simenv::Survival;
using namespace std::chrono_literals;

class NodeRules : public quorate::testing::SimulatedNodes {
 protected:
  explicit NodeRules(const Options& core = {}) : SimulatedNodes(core) {}

  // Gives the leader a higher priority than the other nodes, and returns its number.
  std::size_t prefer_leader() {
    put_until_done("a", "1");
    const std::size_t preferred = leader();
    Location with_priority = location(preferred);
    with_priority.priority = 1;
    Members changed = members();
    changed.set(with_priority);
    const auto revise = [changed](Configuration now) {
      now.context = changed.encode();
      return now;
    };
    const auto answer = std::make_shared<std::optional<Outcome>>();
    node(preferred).change(kGroup, revise, [answer](const Outcome& outcome) { *answer = outcome; });
    EXPECT_EQ(status_in(answer), OutcomeStatus::kDone);
    wait_for_idle_disks();
    return preferred;
  }

  // Lets the disk of a node hang, and its state machine wait for the disk.
  void hang_machine(std::size_t i) {
    machine(i).hang_disk(true);
    node(i).read(
        kGroup, ReadKind::kLocal, RequestRoute::kThisMember,
        [this, i](const Outcome& /*outcome*/, StateMachine*) {
          EXPECT_TRUE(machine(i).disk().files().list("/").has_value());  // waits for the disk
        });
  }
};

class QuiescentGroups : public quorate::testing::SimulatedNodes {
 protected:
  QuiescentGroups() : SimulatedNodes(quorate::testing::with_quiescence()) {}
};

// A new leader of these nodes commits nothing until it receives a command.
class NodesWithoutEmptyEntries : public NodeRules {
 protected:
  NodesWithoutEmptyEntries() : NodeRules(Options{.id = kNoNode, .empty_entry = false}) {}
};

class NodesWithLeases : public quorate::testing::SimulatedNodes {
 protected:
  NodesWithLeases() : SimulatedNodes(quorate::testing::with_leases()) {}
};

TEST_F(NodeRules, Rule01AcknowledgedWritesSurviveAPowerFailureOfAllNodes) {
  for (int round = 0; round < 5; ++round) {
    const std::string value = std::to_string(round);
    put_until_done("a", value);
    power_cut(Survival::kNone);
    EXPECT_EQ(get(leader(), "a"), value);
  }
}

// Nothing commits while both followers' disks hang, because followers acknowledge only durable
// entries.
TEST_F(NodeRules, Rule01AnEntryCommitsOnlyWhenItIsDurableOnAQuorum) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t first = leader();
  const std::size_t second = other_than(first);
  machine(second).hang_disk(true);
  machine(third(first, second)).hang_disk(true);
  const Answer answer = put(first, "a", "2");
  world.run_for(500ms);
  EXPECT_FALSE(answer->has_value()) << describe(**answer);
  machine(second).hang_disk(false);
  EXPECT_EQ(status_in(answer), OutcomeStatus::kDone);
}

// The leader counts its own copy of an entry only when it is durable.
TEST_F(NodeRules, Rule03TheLeaderCountsItsOwnCopyOnlyWhenItIsDurable) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t first = leader();
  const std::size_t second = other_than(first);
  machine(first).hang_disk(true);
  machine(second).hang_disk(true);
  const Answer answer = put(first, "a", "2");
  world.run_for(500ms);
  EXPECT_FALSE(answer->has_value()) << describe(**answer);
  machine(first).hang_disk(false);
  EXPECT_EQ(status_in(answer), OutcomeStatus::kDone);
}

TEST_F(NodeRules, Rule05AReadAtAFollowerReturnsAllEarlierWrites) {
  for (int i = 0; i < 20; ++i) {
    put_until_done("a", std::to_string(i));
    EXPECT_EQ(get(other_than(leader()), "a"), std::to_string(i));
  }
}

// A node answers a read only after it has applied all entries up to the index of the read.
TEST_F(NodeRules, Rule05AReadWaitsUntilItsIndexIsApplied) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t first = leader();
  const std::size_t behind = other_than(first);
  machine(behind).hang_disk(true);  // entries that are not durable here are not applied either
  put_until_done("a", "2");
  const Found got = read(behind, "a");
  world.run_for(300ms);
  EXPECT_FALSE(got->has_value()) << **got;
  machine(behind).hang_disk(false);
  ASSERT_TRUE(world.run_until([&] { return got->has_value(); }, kWaitTimeout));
  EXPECT_EQ(**got, "2");
}

// The lease ends a little before CheckQuorum deposes the isolated leader. Between these two
// moments, the leader must not serve the read.
TEST_F(NodesWithLeases, Rule06AnIsolatedLeaderServesReadsOnlyDuringItsLease) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  ASSERT_EQ(get(first, "a"), "1") << "the others have just confirmed that it leads";
  world.network().isolate(machine(first));
  world.run_for(150ms);
  const Found leased = read(first, "a", ReadKind::kLease);
  const Found confirmed = read(first, "a", ReadKind::kLinearizable);
  world.run_for(5ms);
  EXPECT_EQ(*leased, "1");
  EXPECT_FALSE(confirmed->has_value()) << **confirmed;

  world.run_for(80ms);  // the lease lasts 225 of the 250 ms
  ASSERT_TRUE(is_leader(first));
  const Found late = read(first, "a", ReadKind::kLease);
  ASSERT_TRUE(world.run_until([&] { return leader() != first; }, kWaitTimeout));
  put_until_done("a", "2");
  const Found last = read(first, "a", ReadKind::kLease);
  world.run_for(1s);
  for (const Found& each : {confirmed, late, last}) {
    EXPECT_THAT(each->value_or(""), ::testing::StartsWith("refused"));
  }
}

// An entry of another term was applied at the command's index. So the command has certainly failed.
TEST_F(NodeRules, Rule10ACommandThatAnotherLeaderHasReplacedHasFailed) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  world.network().isolate(machine(first));
  const Answer answer = put(first, "a", "lost");
  ASSERT_TRUE(world.run_until(
      [&] {
        const std::size_t now = leader();
        return now != first;
      },
      kWaitTimeout));
  put_until_done("a", "2");
  world.network().heal();
  ASSERT_EQ(status_in(answer), OutcomeStatus::kRefused);
  EXPECT_EQ((*answer)->refusal, Refusal::kSuperseded);
  EXPECT_TRUE((*answer)->may_retry());
  EXPECT_EQ(get(first, "a"), "2");
}

// After its disk has failed, a node cannot know whether its last commands will be committed.
TEST_F(NodeRules, Rule10TheOutcomeIsUnknownIfTheDiskFailsBeforeACommandCommits) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  world.network().isolate(machine(first));
  const Answer answer = put(first, "a", "2");
  machine(first).disk().inject({.call = simenv::Call::kSync, .path = ".log"});
  ASSERT_TRUE(world.run_until([&] { return answer->has_value(); }, 1s)) << "said at once";
  EXPECT_EQ((*answer)->status, OutcomeStatus::kUnknown);
  EXPECT_THAT((*answer)->detail, ::testing::HasSubstr("the disk of this node has failed"));
}

TEST_F(NodeRules, Rule11ANodeWithAFailedSyncAcknowledgesNothingAndTheOthersContinue) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  machine(first).disk().inject({.call = simenv::Call::kSync, .path = ".log"});
  const Answer answer = put(first, "a", "2");
  EXPECT_NE(status_in(answer), OutcomeStatus::kDone);
  world.run_for(2s);
  const Answer later = put(first, "a", "3");
  EXPECT_NE(status_in(later), OutcomeStatus::kDone) << "it would sync now, and is not asked again";
  machine(first).crash(Survival::kNone);
  put_until_done("a", "4");
  machine(first).start();
  world.run_for(1s);
  EXPECT_EQ(get(first, "a"), "4");
}

// A full disk is not a permanent error: the node continues when there is space again.
TEST_F(NodeRules, Rule11ANodeWithAFullDiskContinuesWhenThereIsSpace) {
  put_until_done("a", "1");
  for (std::size_t i = 0; i < kCount; ++i) {
    machine(i).disk().set_quota(machine(i).disk().used_bytes());
  }
  OutcomeStatus last = OutcomeStatus::kDone;
  int done = 0;
  for (; last == OutcomeStatus::kDone && done < 1000; ++done) {
    last = status_in(put(leader(), "k" + std::to_string(done), std::string(2000, 'x')));
  }
  EXPECT_NE(last, OutcomeStatus::kDone);
  EXPECT_TRUE(noted("the disk is full"));
  for (std::size_t i = 0; i < kCount; ++i) {
    machine(i).disk().set_quota(0);
  }
  put_until_done("a", "2");
  power_cut(Survival::kNone);
  EXPECT_EQ(get(leader(), "a"), "2");
  EXPECT_EQ(get(leader(), "k" + std::to_string(done - 2)), std::string(2000, 'x'));
}

// The node must refuse requests before too many waiting commands fill its memory.
TEST_F(NodeRules, TheSizeOfAllWaitingCommandsIsLimited) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  std::vector<Answer> answers;
  for (int i = 0; i < 80; ++i) {
    answers.push_back(put(first, "a", std::string(1U << 20U, 'x')));
  }
  const auto reported = [](const Answer& answer) { return answer->has_value(); };
  EXPECT_EQ(std::ranges::count_if(answers, reported), 80 - 64);
  EXPECT_EQ((*answers.back())->refusal, Refusal::kBusy);
  for (const Answer& answer : answers) {
    status_in(answer);
  }
  put_until_done("a", "2");
}

TEST_F(NodeRules, TheNumberOfReadsThatWaitForTheStateMachineIsLimited) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t hung = other_than(leader());
  machine(hung).hang_disk(true);
  std::size_t done = 0;
  std::size_t busy = 0;
  const ResultCallback query = [&](const Outcome& outcome, StateMachine* /*machine*/) {
    if (outcome.status != OutcomeStatus::kDone) {
      ++busy;
      return;
    }
    // This call, and so the applier, waits until the disk continues.
    EXPECT_TRUE(machine(hung).disk().files().list("/").has_value());
    ++done;
  };
  constexpr std::size_t kAsked = 80'000;
  for (std::size_t i = 0; i < kAsked; ++i) {
    node(hung).read(kGroup, ReadKind::kLocal, RequestRoute::kThisMember, query);
    if (i % 10'000 == 0) {
      world.run_for(10ms);
    }
  }
  world.run_for(10ms);
  EXPECT_GT(busy, 10'000U);
  EXPECT_EQ(done, 0U);
  machine(hung).hang_disk(false);
  EXPECT_TRUE(world.run_until([&] { return done + busy == kAsked; }, kWaitTimeout));
}

// The disk and the state machine of the leader hang, so all commands have to wait.
TEST_F(NodeRules, TheNumberOfCommandsThatWaitForTheStateMachineIsLimited) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t hung = leader();
  hang_machine(hung);
  const Bytes command = simenv::Registers::command(sim::Act::kPut, "a", "2");
  constexpr std::size_t kAsked = 80'000;
  std::size_t answered = 0;
  std::size_t busy = 0;
  for (std::size_t i = 0; i < kAsked; ++i) {
    node(hung).propose(
        kGroup, command.text(), RequestRoute::kThisMember, [&](const Outcome& outcome) {
          ++answered;
          busy += outcome.status == OutcomeStatus::kRefused && outcome.refusal == Refusal::kBusy
                      ? 1
                      : 0;
        });
    if (i % 10'000 == 0) {
      world.run_for(10ms);
    }
  }
  world.run_for(10ms);
  EXPECT_GT(busy, 5'000U);
  EXPECT_EQ(answered, busy);
  machine(hung).hang_disk(false);
  EXPECT_TRUE(world.run_until([&] { return answered == kAsked; }, kWaitTimeout));
}

// The state machine hangs, so all reads wait for a committed entry.
TEST_F(NodeRules, TheNumberOfReadsThatWaitForEntriesIsLimited) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t hung = leader();
  hang_machine(hung);
  for (const char* value : {"2", "3", "4"}) {  // more entries than the applier receives at a time
    put(hung, "a", value);
    world.run_for(10ms);
  }
  constexpr std::size_t kAsked = 80'000;
  std::size_t busy = 0;
  std::size_t done = 0;
  for (std::size_t i = 0; i < kAsked; ++i) {
    const auto query = [&](const Outcome& outcome, StateMachine*) {
      done += outcome.status == OutcomeStatus::kDone ? 1 : 0;
      busy += outcome.refusal == Refusal::kBusy ? 1 : 0;
    };
    node(hung).read(kGroup, ReadKind::kLinearizable, RequestRoute::kThisMember, query);
    if (i % 1'000 == 0) {
      world.run_for(2ms);
    }
  }
  world.run_for(10ms);
  EXPECT_GT(busy, 10'000U);
  EXPECT_EQ(done, 0U);
  machine(hung).hang_disk(false);
  EXPECT_TRUE(world.run_until([&] { return done + busy == kAsked; }, kWaitTimeout));
}

// A node whose disk was wiped must not return under its old id.
TEST_F(NodeRules, Rule13ANodeWithAnotherDiskIsRefused) {
  put_until_done("a", "1");
  world.run_for(1s);
  const std::size_t wiped = other_than(leader());
  machine(wiped).crash(Survival::kNone);
  machine(wiped).wipe();
  machine(wiped).start();
  world.run_for(5s);
  EXPECT_TRUE(noted("has lost its disk"));
  EXPECT_EQ(get(leader(), "a"), "1");
  auto got = std::make_shared<std::string>();
  node(wiped).read(kGroup, ReadKind::kLocal, RequestRoute::kThisMember,
                   [got](const Outcome&, StateMachine* machine) {
                     *got = machine != nullptr ? dynamic_cast<simenv::Registers&>(*machine).get("a")
                                               : "";
                   });
  world.run_for(1s);
  EXPECT_EQ(*got, "") << "nobody has told it anything";
}

// A node with an older copy of its directory has forgotten acknowledgements. The heartbeats of the
// leader reveal this.
TEST_F(NodeRules, Rule13ANodeWithAnOlderCopyOfItsDirectoryTakesNoPart) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t old = other_than(leader());
  simenv::SimulatedDisk backup{7};
  backup.copy_from(machine(old).disk());
  for (int i = 0; i < 20; ++i) {
    put_until_done("a", std::to_string(i));
  }
  wait_for_idle_disks();
  const std::size_t first = leader();
  machine(old).crash(Survival::kAll);
  machine(old).disk().copy_from(backup);
  machine(old).start();
  world.run_for(2s);
  EXPECT_TRUE(noted("its directory is an older copy"));
  // No node may be elected now. The node with the older copy would have to vote, although it lacks
  // an acknowledged entry.
  machine(first).crash(Survival::kAll);
  world.run_for(10s);
  EXPECT_FALSE(is_leader(old));
  EXPECT_FALSE(is_leader(third(first, old)));
  machine(first).start();
  EXPECT_EQ(get(third(first, old), "a"), "19");
}

// The node with the older copy and a node that has missed the writes elect a leader without them.
TEST_F(NodeRules, Rule13ANodeWhoseCommittedEntriesTheLeaderContradictsServesNothing) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t first = leader();
  const std::size_t old = other_than(first);
  const std::size_t absent = third(first, old);
  simenv::SimulatedDisk backup{7};
  backup.copy_from(machine(old).disk());
  machine(absent).crash(Survival::kAll);
  for (int i = 0; i < 20; ++i) {
    put_until_done("a", "lost");
  }
  machine(old).crash(Survival::kAll);
  machine(old).disk().copy_from(backup);
  world.network().isolate(machine(first));
  start(old);
  start(absent);
  world.run_for(5s);
  put_until_done("a", "2");
  world.network().heal();
  world.run_for(10s);
  EXPECT_EQ(times_noted("this node and the leader have committed different entries"), 1U);
  EXPECT_FALSE(noted("invalid message"));
  EXPECT_TRUE(get(first, "a").starts_with("refused"));
  EXPECT_TRUE(get(first, "a", ReadKind::kLocal).starts_with("refused"));
  EXPECT_EQ(status_in(put(first, "a", "3", RequestRoute::kThroughLeader)), OutcomeStatus::kRefused);
  EXPECT_EQ(get(absent, "a"), "2");
}

// A member that has never met the wiped node learns its old incarnation from the other member.
// Otherwise, the two could form a majority that lacks an acknowledged entry.
TEST_F(NodeRules, Rule13AWipedNodeIsRefusedByMembersThatHaveNeverMetIt) {
  world.network().cut(machine(0), machine(1));
  world.network().cut(machine(1), machine(0));
  put_until_done("a", "1");
  world.run_for(1s);
  world.network().isolate(machine(0));
  ASSERT_TRUE(world.run_until([&] { return leader() != 0; }, kWaitTimeout));
  put_until_done("a", "2");
  machine(1).crash(Survival::kNone);
  machine(1).wipe();
  machine(2).crash(Survival::kNone);
  world.network().heal();
  machine(1).start();
  world.run_for(5s);
  EXPECT_TRUE(noted("has lost its disk"));
  machine(2).start();
  EXPECT_EQ(get(leader(), "a"), "2");
}

// The disk of node 2 is slow to replace a file, but quick to append to the log.
TEST_F(NodeRules, Rule13ANodeSavesTheIncarnationOfAPeerBeforeItAcknowledgesAnEntry) {
  world.network().isolate(machine(0));
  world.network().isolate(machine(2));
  world.run_for(1s);
  const auto usual = std::exchange(machine(2).disk().behavior().name, {2s, 2s, 0});
  world.network().heal();
  world.network().isolate(machine(0));
  put_until_done("a", "1");
  machine(1).crash(Survival::kNone);
  machine(1).wipe();
  machine(2).crash(Survival::kNone);
  machine(2).disk().behavior().name = usual;
  start(1);
  start(2);
  world.run_for(5s);
  EXPECT_TRUE(noted("has lost its disk"));
}

// The nodes reconnect before a heartbeat is missed, so no election may begin.
TEST_F(NodeRules, RepeatedConnectionResetsDoNotCauseAnElection) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  for (std::size_t i = 0; i < 200; ++i) {
    world.network().reset(machine(i % kCount), machine(other_than(i % kCount)));
    world.network().reset(machine(i % kCount), machine(third(i % kCount, other_than(i % kCount))));
    world.run_for(500ms);
    ASSERT_TRUE(is_leader(first)) << "after " << i + 1;
  }
}

// On very slow links, the leaders would otherwise replace each other without committing anything.
TEST_F(NodeRules, ALeaderTransfersByPriorityOnlyAfterItsFirstCommit) {
  const std::size_t preferred = prefer_leader();
  world.network().isolate(machine(preferred));
  ASSERT_TRUE(world.run_until([&] { return leader() != preferred; }, kWaitTimeout));
  put_until_done("a", "2");

  // Only node `slow` can win the next election, and it needs its own disk for a commit.
  const std::size_t slow = leader();
  machine(third(preferred, slow)).crash(Survival::kNone);
  ASSERT_TRUE(world.run_until([&] { return !is_leader(slow); }, kWaitTimeout));
  machine(slow).disk().behavior().sync = {2s, 2s};
  world.network().heal();
  ASSERT_TRUE(world.run_until([&] { return is_leader(slow); }, kWaitTimeout));
  world.run_for(1500ms);
  EXPECT_TRUE(is_leader(slow));
  EXPECT_TRUE(world.run_until([&] { return leader() == preferred; }, kWaitTimeout));
}

TEST_F(NodesWithoutEmptyEntries, ALeaderThatHasAppendedNothingTransfersByPriority) {
  const std::size_t preferred = prefer_leader();
  world.network().isolate(machine(preferred));
  ASSERT_TRUE(world.run_until([&] { return leader() != preferred; }, kWaitTimeout));
  world.network().heal();
  EXPECT_TRUE(world.run_until([&] { return leader() == preferred; }, kWaitTimeout));
}

// The quiescent followers wake up when the node of their leader is lost.
TEST_F(QuiescentGroups, Rule14AQuiescentGroupWakesUpWhenItsLeaderIsLost) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  world.run_for(30s);
  ASSERT_TRUE(asleep(other_than(first)));
  machine(first).crash(Survival::kNone);
  std::size_t next = first;
  ASSERT_TRUE(world.run_until(
      [&] {
        next = leader();
        return next != first;
      },
      5s));
  EXPECT_EQ(get(next, "a"), "1");
}

}  // namespace
}  // namespace quorate
