// Tests scenarios of docs/internals/scenarios.md with nodes on simulated machines.
// node_snapshots_test.cc and node_repair_test.cc have those about snapshots and corruption.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "simulated_nodes.h"

namespace quorate {
namespace {

using simenv::Survival;
using namespace std::chrono_literals;

class NodeScenarios : public quorate::testing::SimulatedNodes {
 protected:
  explicit NodeScenarios(Options core = {}) : SimulatedNodes(core) {}

  // Waits until another node than `old` leads. Returns false if this takes too long.
  bool replaced(std::size_t old) {
    return world.run_until([&] { return leader() != old; }, kWaitTimeout);
  }
  bool is_removed(std::size_t i) {
    auto answer = std::make_shared<std::optional<bool>>();
    node(i).status(kGroup, [answer](const Result<Status>& status) {
      *answer = status && status.value().at.removed;
    });
    EXPECT_TRUE(world.run_until([&] { return answer->has_value(); }, kWaitTimeout));
    return answer->value_or(false);
  }
};

// The old leader is still busy when the first append of the new one arrives.
TEST_F(NodeScenarios, Scenario06AllNodesHaveTheSameStateAfterTransfersOfLeadershipDuringWrites) {
  put_until_done("a", "1");
  std::vector<Answer> answers;
  for (int turn = 0; turn < 20; ++turn) {
    const std::size_t from = leader();
    for (std::size_t i = 0; i < kCount; ++i) {
      const auto answer = std::make_shared<std::optional<Outcome>>();
      const std::string value = std::to_string(answers.size()) + ";";
      node(i).propose(kGroup, simenv::Registers::command(sim::Act::kAppend, "a", value),
                      RequestRoute::kThisMember,
                      [answer](const Outcome& outcome) { *answer = outcome; });
      answers.push_back(answer);
    }
    const auto moved = std::make_shared<std::optional<Outcome>>();
    node(from).transfer(kGroup, NodeId{other_than(from) + 1},
                        [moved](const Outcome& outcome) { *moved = outcome; });
    status_in(moved);  // the transfer may fail
  }
  for (const Answer& answer : answers) {
    status_in(answer);
  }
  const std::string all = get(0, "a");
  EXPECT_EQ(get(1, "a"), all);
  EXPECT_EQ(get(2, "a"), all);
}

// The leader must not apply an entry before it has written this entry itself, even if the followers
// have committed it. If its disk hangs for too long, it gives up leadership.
TEST_F(NodeScenarios, Scenario12ALeaderWhoseDiskHangsAppliesNothingNewAndGivesLeadershipUp) {
  put_until_done("a", "1");
  wait_for_idle_disks();
  const std::size_t first = leader();
  machine(first).hang_disk(true);
  const Answer answer = put(first, "a", "2");
  world.run_for(300ms);
  EXPECT_EQ(get(first, "a", ReadKind::kLocal), "1");
  ASSERT_TRUE(replaced(first));
  put_until_done("b", "3");
  machine(first).hang_disk(false);
  EXPECT_EQ(status_in(answer), OutcomeStatus::kDone) << "the followers had it";
  EXPECT_EQ(get(first, "a"), "2");
}

TEST_F(NodeScenarios, Scenario25APausedLeaderReadsTheWritesOfItsSuccessor) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  machine(first).pause();
  const std::size_t second = other_than(first);
  ASSERT_TRUE(
      world.run_until([&] { return is_leader(second) || is_leader(third(first, second)); }, 20s));
  const std::size_t now = is_leader(second) ? second : third(first, second);
  ASSERT_EQ(status_in(put(now, "a", "2")), OutcomeStatus::kDone);
  machine(first).resume();
  EXPECT_EQ(get(first, "a"), "2");
}

// A paused leader closes no connections, so only the timeout detects its failure.
TEST_F(NodeScenarios, AFailoverUsuallyTakesOneElectionTimeout) {
  const Options defaults;
  int in_time = 0;
  for (int failover = 0; failover < 20; ++failover) {
    put_until_done("a", "1");
    const std::size_t old = leader();
    const Instant failed = world.now();
    machine(old).pause();
    ASSERT_TRUE(replaced(old));
    in_time += world.now() - failed <= defaults.election_timeout + defaults.election_jitter ? 1 : 0;
    machine(old).resume();
    world.run_for(2s);
  }
  EXPECT_GE(in_time, 16) << "a split vote takes longer";
}

// After a restart, only the newest part of a long log is in memory, and the state machines begin
// with an empty state.
TEST_F(NodeScenarios, ALogThatIsLargerThanItsWindowInMemoryIsAppliedAfterAPowerFailure) {
  const std::string large(200'000, 'x');
  for (int i = 0; i < 12; ++i) {
    put_until_done("k" + std::to_string(i), large + std::to_string(i));
  }
  power_cut(Survival::kNone);
  for (std::size_t i = 0; i < kCount; ++i) {
    EXPECT_EQ(get(i, "k0"), large + "0");
    EXPECT_EQ(get(i, "k11"), large + "11");
  }
  put_until_done("after", "1");
}

// Heartbeats overtake an append that takes longer than the leader waits for an answer.
TEST_F(NodeScenarios, AMemberBehindASlowLinkReceivesMissingEntriesOnlyOnce) {
  constexpr std::size_t kLarge = 1'000'000;
  constexpr int kCommands = 24;
  const std::size_t first = leader();
  const std::size_t behind = other_than(first);
  machine(behind).crash(Survival::kNone);
  for (int i = 0; i < kCommands; ++i) {
    put_until_done("k" + std::to_string(i), std::string(kLarge, 'x'));
  }
  ASSERT_EQ(leader(), first);
  simenv::Link& line = world.network().link(machine(first), machine(behind));
  line.bytes_per_us = 3;
  start(behind);
  const Instant began = world.now();
  const std::string last = "k" + std::to_string(kCommands - 1);
  const auto arrived = [&] { return get(behind, last, ReadKind::kLocal).size() == kLarge; };
  EXPECT_TRUE(world.run_until(arrived, 60s));
  const Duration once{kCommands * kLarge / 3};
  EXPECT_LT(line.free_at - began, 2 * once);
  EXPECT_TRUE(is_leader(first));
}

// Only the leader reports how late its heartbeats are, because followers send none.
TEST_F(NodeScenarios, ALeaderReportsTheDelayOfItsHeartbeatsAfterAPause) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  const auto pause = [this](std::size_t who) {
    machine(who).pause();
    world.run_for(150ms);
    machine(who).resume();
    world.run_for(10ms);
  };
  pause(other_than(first));
  EXPECT_LT(longest_timer_delay(), 50ms);
  pause(first);
  EXPECT_GE(longest_timer_delay(), 100ms);  // a heartbeat was due within the first 50 ms
  EXPECT_LE(longest_timer_delay(), 160ms);
  EXPECT_TRUE(is_leader(first));
}

// After the removal, the other members must stop looking up the address.
TEST_F(NodeScenarios, NodesWarnOfRoundTripsAndSyncsThatComeNearTheElectionTimeout) {
  const std::string advice = "set the election timeout of all members to";
  put_until_done("k", "1");
  ASSERT_FALSE(noted(advice));
  world.network().link(machine(0), machine(1)).latency = {200ms, 200ms, 0};
  world.run_for(2s);
  EXPECT_EQ(times_noted("round trip, peer n2, took 200 ms"), 1U);
  machine(2).disk().behavior().sync = {150ms, 150ms, 0};
  put_until_done("k", "2");
  put_until_done("k", "3");
  world.run_for(1s);
  EXPECT_EQ(times_noted("disk sync of the log, took 150 ms"), 1U);
  EXPECT_TRUE(noted(advice + " 750 ms"));
}

TEST_F(NodeScenarios, TheAddressOfARemovedMemberIsNotLookedUpForever) {
  put_until_done("a", "1");
  const std::size_t gone = other_than(leader());
  const std::string address = "n" + std::to_string(gone + 1) + ":7000";
  machine(gone).crash({});
  world.run_for(3min);
  EXPECT_GE(times_noted(address), 2U) << "a member is looked for";
  auto done = std::make_shared<std::optional<Outcome>>();
  node(leader()).change(
      kGroup,
      [gone](Configuration now) {
        std::erase(now.voters, NodeId{gone + 1});
        return now;
      },
      [done](const Outcome& outcome) { *done = outcome; });
  ASSERT_EQ(status_in(done), OutcomeStatus::kDone);
  world.run_for(3min);
  const std::size_t noted = times_noted(address);
  world.run_for(10min);
  EXPECT_EQ(times_noted(address), noted);
  // The member starts again, learns that it was removed, and stops.
  start(gone);
  EXPECT_TRUE(world.run_until([&] { return is_removed(gone); }, kWaitTimeout));
  world.run_for(3min);
  machine(gone).crash({});
  world.run_for(3min);
  const std::size_t noted_again = times_noted(address);
  world.run_for(10min);
  EXPECT_EQ(times_noted(address), noted_again);
}

class ManyGroups : public NodeScenarios {
 protected:
  static constexpr std::uint64_t kGroups = 500;

  ManyGroups() : NodeScenarios(quorate::testing::with_quiescence()) {
    EXPECT_LT(leader(), kCount);
    for (std::uint64_t group = 2; group <= kGroups; ++group) {
      for (std::size_t i = 0; i < kCount; ++i) {
        node(i).create(GroupId{group}, members(), [](const Outcome&) {});
      }
    }
  }
  // Returns the number of groups that this node leads.
  std::size_t led_by(std::size_t i) {
    auto answer = std::make_shared<std::optional<std::size_t>>();
    node(i).statuses(kAllGroups, [answer](const std::vector<ReplicaStatus>& all) {
      *answer = std::ranges::count_if(
          all, [](const auto& each) { return each.core->at.role == Role::kLeader; });
    });
    EXPECT_TRUE(world.run_until([&] { return answer->has_value(); }, kWaitTimeout));
    return answer->value_or(0);
  }
};

// `quorate-lab bench node --groups 10000` measures the same in real processes.
TEST_F(ManyGroups, Scenario38QuiescentGroupsElectNewLeadersSoonAfterANodeIsLost) {
  world.run_for(10s);
  std::size_t lost = 0;
  for (std::size_t i = 0; i < kCount; ++i) {
    lost = led_by(i) > led_by(lost) ? i : lost;
  }
  ASSERT_EQ(led_by(0) + led_by(1) + led_by(2), kGroups);
  const std::size_t second = other_than(lost);
  machine(lost).crash(Survival::kNone);
  world.run_for(5s);
  EXPECT_EQ(led_by(second) + led_by(third(lost, second)), kGroups);
}

// ---- Commands that a state machine cannot execute

class NodesWithAFailingCommand : public NodeScenarios {
 protected:
  // Throws when it receives a put to the key `poison`, unless its program was corrected.
  class Fragile final : public simenv::Registers {
   public:
    Fragile(env::Files& files, Persistence persistence, bool corrected)
        : Registers(files, std::move(persistence)), corrected_(corrected) {}
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      for (std::size_t i = 0; i < batch.size(); ++i) {
        if (!corrected_ && batch[i].payload.find("poison") != std::string_view::npos) {
          throw std::runtime_error("it is poisonous");
        }
        if (auto applied = Registers::apply(batch.subspan(i, 1), position, results); !applied) {
          return applied;
        }
      }
      return {};
    }

   private:
    bool corrected_;
  };
  std::unique_ptr<simenv::Registers> make_registers(
      env::Env& env, simenv::Registers::Persistence persistence) override {
    return std::make_unique<Fragile>(env.files(), std::move(persistence), corrected_);
  }

  // Proposes the command, and returns its outcome, which is unknown.
  Outcome propose_poison() {
    const Answer failed = put(leader(), "poison", "executed");
    EXPECT_EQ(status_in(failed), OutcomeStatus::kUnknown);
    return failed->value_or(Outcome{});
  }
  void restart_corrected(std::size_t i) {
    corrected_ = true;
    machine(i).crash(Survival::kNone);
    start(i);
    corrected_ = false;
  }

  bool corrected_ = false;  // whether nodes that start now run the corrected program
};

TEST_F(NodesWithAFailingCommand, TheGroupKeepsALeaderWhoseErrorsNameTheCommandAndTheRemedy) {
  put_until_done("a", "1");
  const Outcome failed = propose_poison();
  world.run_for(2s);
  EXPECT_EQ(times_noted("the state machine of this node has failed"), kCount);
  const std::size_t first = leader();
  const Answer later = put(first, "a", "2");
  EXPECT_EQ(status_in(later), OutcomeStatus::kRefused);
  for (const std::string& part : {"entry " + describe(failed.position), std::string{"group 1"},
                                  std::string{"it is poisonous"}, std::string{"restart it"}}) {
    EXPECT_THAT((*later)->detail, ::testing::HasSubstr(part));
  }
  // A failed member does not take the leadership, even if the leader offers it.
  node(first).transfer(kGroup, NodeId{other_than(first) + 1}, [](const Outcome& /*outcome*/) {});
  for (int checks = 0; checks < 100; ++checks) {
    world.run_for(100ms);
    ASSERT_EQ(leader(), first);
  }
}

TEST_F(NodesWithAFailingCommand, ACorrectedProgramContinuesWithoutALoss) {
  put_until_done("a", "1");
  propose_poison();
  for (std::size_t i = 0; i < kCount; ++i) {
    restart_corrected(i);
    world.run_for(2s);
  }
  put_until_done("b", "2");
  for (std::size_t i = 0; i < kCount; ++i) {
    EXPECT_EQ(get(i, "a") + get(i, "b") + get(i, "poison"), "12executed") << i;
  }
}

TEST_F(NodesWithAFailingCommand, ALeaderThatAloneFailsHandsItsLeadershipOver) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  restart_corrected(other_than(first));
  put_until_done("a", "2");
  restart_corrected(third(first, other_than(first)));
  put_until_done("a", "3");
  ASSERT_EQ(leader(), first);
  propose_poison();
  put_until_done("a", "4");
  EXPECT_NE(leader(), first);
  EXPECT_EQ(get(leader(), "poison"), "executed");
}

// ---- Many groups

// An environment that records which actor releases memory.
class EnvOfLanes final : public env::Env {
 public:
  EnvOfLanes(env::Env& env, std::string& released_on) : env_(env), released_on_(released_on) {}
  env::Files& files() override { return env_.files(); }
  [[nodiscard]] Instant now() override { return env_.now(); }
  [[nodiscard]] std::uint64_t random() override { return env_.random(); }
  std::unique_ptr<env::Actor> start_actor(const std::string& name, env::Actor::Work work) override {
    return env_.start_actor(name, [this, name, work = std::move(work)] {
      at_ = name;
      work();
    });
  }
  void release_memory() override { released_on_ = at_; }

 private:
  env::Env& env_;
  std::string& released_on_;
  std::string at_;
};

// A node that is the only member of many groups.
class LonelyGroups final : public simenv::Program {
 public:
  LonelyGroups(env::Env& env, std::string& released_on) : env_(env, released_on) {
    RuntimeOptions options;
    options.core = quorate::testing::with_quiescence();
    options.cluster = ClusterId{1};
    options.id = NodeId{1};
    options.directory = "/data";
    options.create = true;
    options.listen = {"n1", 7000};
    Members alone;
    alone.set({options.id, options.listen, false});
    const auto machines = [&env](GroupId) {
      return std::make_unique<simenv::Registers>(env.files(), simenv::Registers::Persistence{});
    };
    node_ = std::move(Runtime::open(env_, options, machines, nullptr).value());
    for (std::uint64_t group = 1; group <= 300; ++group) {
      node_->create(GroupId{group}, alone, [](const Outcome&) {});
    }
  }

 private:
  EnvOfLanes env_;
  std::unique_ptr<Runtime> node_;
};

TEST(NodesOfManyGroups, TheDiskReaderReleasesTheMemoryOfQuiescentGroups) {
  std::string released_on;
  simenv::World world{7};
  simenv::Machine& machine = world.add("n1");
  machine.run([&](env::Env& env) { return std::make_unique<LonelyGroups>(env, released_on); });
  machine.start();
  EXPECT_TRUE(world.run_until([&] { return !released_on.empty(); }, 20s));
  EXPECT_EQ(released_on, "reader");
}

}  // namespace
}  // namespace quorate
