// Simulates members that run with --self-heal (ADR 31).
#include "lab/sim/server/lost_volumes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>

#include "lab/sim/server/cluster.h"
#include "server/cluster/membership_rules.h"

namespace quorate::storesim {
namespace {

TEST(LostVolumes, UnderFaultsEmptiedMembersReturnAndAllResultsAreCorrect) {
  std::map<std::string, std::size_t> counts;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const simenv::RunReport report = run_store({.seed = seed,
                                                .members = seed % 4 == 0 ? 5U : 3U,
                                                .length = std::chrono::seconds{30},
                                                .pause = std::chrono::milliseconds{300},
                                                .self_heals = true,
                                                .disk_faults = seed % 3 == 0});
    ASSERT_EQ(report.wrong, "") << "seed " << seed;
    for (const auto& [name, number] : report.counts) {
      counts[name] += number;
    }
  }
  EXPECT_GT(counts["lost volume"], 0U);
  EXPECT_GT(counts["old volumes that have stopped"], 0U);
}

// The machines n1 to n5, of which the first `configured` are in --initial-cluster.
class SelfHealing : public testing::Test {
 protected:
  SelfHealing() {
    shared.trace = [this](const std::string& line) {
      log += line.starts_with("log of") ? line + "\n" : "";
    };
    for (int number = 1; number <= 5; ++number) {
      world.add("n" + std::to_string(number)).run([this, number](env::Env& env) {
        MemberSetup setup{NodeId{9}, "n" + std::to_string(number), false, {}};
        for (std::uint64_t id = 1; id <= configured; ++id) {
          setup.members.set({NodeId{id}, {"n" + std::to_string(id), kPeerPort}, false});
        }
        setup.self_heals = true;
        return SimulatedServer::start(env, world, setup, shared);
      });
    }
  }
  void TearDown() override {
    EXPECT_EQ(shared.wrong, "");
    EXPECT_TRUE(world.violations().empty());
    shared.trace = {};
  }

  simenv::Machine& machine(std::size_t number) { return *world.machines()[number - 1]; }
  server::Backend& backend(std::size_t number) {
    return SimulatedEnvironment::member(machine(number))->backend();
  }
  void start(std::initializer_list<std::size_t> numbers) {
    for (const std::size_t number : numbers) {
      machine(number).start();
    }
  }
  void empty(std::size_t number) {
    machine(number).kill();
    machine(number).wipe();
    shared.have_published.erase(machine(number).name());
    machine(number).start();
  }
  bool until_serving(std::size_t members) {
    return world.run_until([&] { return shared.have_published.size() == members; },
                           std::chrono::minutes{1});
  }
  bool until_it_has_files(std::size_t number) {
    return world.run_until([&] { return !machine(number).disk().paths().empty(); },
                           std::chrono::minutes{1});
  }
  void found_three() {
    start({1, 2, 3});
    ASSERT_TRUE(until_serving(3)) << log;
  }
  // Expects that the member keeps waiting for this reason, and creates no files.
  void expect_waiting(std::size_t number, const std::string& reason) {
    world.run_for(std::chrono::seconds{20});
    EXPECT_THAT(machine(number).disk().paths(), testing::IsEmpty());
    EXPECT_THAT(log,
                testing::ContainsRegex("log of " + machine(number).name() + "[^\n]*" + reason));
  }
  // Makes a change as an operator does, and repeats it while the cluster refuses it.
  void change(const server::MemberChange& change) {
    bool is_done = false;
    for (int attempt = 0; attempt < 20 && !is_done; ++attempt) {
      backend(1).peers().ask_leader(
          server::kStoreGroup, change,
          [&](const Outcome& outcome, const server::MemberChangeResponse& response) {
            is_done = outcome.done() && response.code == 0;
          });
      world.run_for(std::chrono::seconds{3});
    }
    ASSERT_TRUE(is_done);
  }

  std::uint64_t configured = 3;
  std::string log;
  Shared shared;
  simenv::World world{1};
};

TEST_F(SelfHealing, MembersFoundAClusterOnlyWhenAllHaveConfirmed) {
  start({1, 2});
  expect_waiting(1, "n3:7000 has not confirmed");
  start({3});
  EXPECT_TRUE(until_serving(3));
}

TEST_F(SelfHealing, MembersWithDifferentListsFoundNothing) {
  start({1, 2});
  world.run_for(std::chrono::seconds{1});
  configured = 5;
  start({3, 4, 5});
  expect_waiting(1, "would bootstrap a different cluster");
  expect_waiting(5, "would bootstrap a different cluster");
}

TEST_F(SelfHealing, AFoundingResumesAfterACrashAtEachOfItsSteps) {
  for (std::uint64_t step = 1; shared.have_published.empty(); step += 2) {
    for (const std::size_t number : {1U, 2U, 3U}) {
      machine(number).kill();
      machine(number).wipe();
    }
    shared.have_had_a_term.clear();
    shared.leaders.clear();
    shared.ledger = {};
    machine(1).disk().crash_after(machine(1).disk().operations() + step);
    start({1, 2, 3});
    world.run_until([&] { return machine(1).down() || !shared.have_published.empty(); },
                    std::chrono::minutes{1});
    if (machine(1).down() && shared.have_published.empty()) {
      start({1});
      ASSERT_TRUE(until_serving(3)) << "step " << step << "\n" << log;
      shared.have_published.clear();
    }
  }
}

TEST_F(SelfHealing, AFoundingKeepsItsMembersIfTheListGrowsMeanwhile) {
  start({1, 2});
  world.run_for(std::chrono::seconds{1});
  start({3});
  ASSERT_TRUE(until_it_has_files(3));
  configured = 5;
  empty(1);
  empty(2);
  start({4, 5});
  EXPECT_TRUE(until_serving(5)) << log;
}

TEST_F(SelfHealing, TwoEmptiedMembersFoundNothingBesideAThird) {
  found_three();
  machine(3).kill();
  empty(1);
  empty(2);
  expect_waiting(1, "n3:7000 has not confirmed");
  start({3});
  expect_waiting(2, "an operator must restore the cluster");
}

TEST_F(SelfHealing, AClusterThatWasFoundedAgainDoesNotRemoveAMemberOfTheFirstOne) {
  found_three();
  machine(1).kill();
  simenv::SimulatedDisk original{0};
  original.copy_from(machine(1).disk());
  shared.have_had_a_term.clear();
  shared.leaders.clear();
  shared.ledger = {};
  for (const std::size_t number : {1U, 2U, 3U}) {
    empty(number);
  }
  ASSERT_TRUE(until_serving(3));
  empty(3);  // so the second cluster has a member whose id the first one has never seen
  ASSERT_TRUE(until_serving(3));
  empty(1);  // so the second cluster removes the id that both clusters have used
  ASSERT_TRUE(until_serving(3));
  machine(1).kill();
  machine(1).disk().copy_from(original);
  start({1});
  world.run_for(std::chrono::seconds{20});
  EXPECT_THAT(shared.have_left, testing::IsEmpty());
}

TEST_F(SelfHealing, AnEmptiedMemberReturnsUnderANewIdEvenIfItHasLed) {
  found_three();
  for (const std::size_t number : {1U, 2U, 3U}) {
    const NodeId old = backend(number).self();
    empty(number);
    ASSERT_TRUE(until_serving(3)) << log;
    EXPECT_NE(backend(number).self(), old);
  }
}

TEST_F(SelfHealing, TheNewcomerDoesNotCountForItsOwnAdmission) {
  found_three();
  machine(2).kill();
  empty(3);
  expect_waiting(3, "its leader must admit this member");
  start({2});
  EXPECT_TRUE(until_serving(3));
}

TEST_F(SelfHealing, TheClusterSurvivesAFailureWhileTheNewcomerCatchesUp) {
  found_three();
  empty(3);
  ASSERT_TRUE(until_it_has_files(3));
  machine(backend(1).leader() == backend(1).self() ? 1 : 2).kill();
  EXPECT_TRUE(until_serving(3)) << log;
}

TEST_F(SelfHealing, TheLeaderKeepsCallingANewcomerAtWhoseAddressTheOldVolumeHasAnswered) {
  found_three();
  simenv::SimulatedDisk old_volume{0};
  simenv::SimulatedDisk new_volume{0};
  machine(3).kill();
  old_volume.copy_from(machine(3).disk());
  empty(3);
  ASSERT_TRUE(world.run_until([&] { return machine(3).up(); }, std::chrono::minutes{1}));
  machine(3).kill();  // before it has learned the addresses of the others
  new_volume.copy_from(machine(3).disk());
  shared.may_be_removed.insert("n3");
  machine(3).disk().copy_from(old_volume);
  start({3});
  world.run_for(std::chrono::seconds{10});
  EXPECT_THAT(shared.have_left, testing::ElementsAre("n3"));
  machine(3).kill();
  machine(3).disk().copy_from(new_volume);
  start({3});
  EXPECT_TRUE(until_serving(3)) << log;
}

TEST_F(SelfHealing, ASecondHostCannotTakeThePlaceOfARunningMember) {
  found_three();
  const NodeId old = backend(3).self();
  machine(4).run([&](env::Env& env) -> std::unique_ptr<simenv::Program> {
    server::ServeOptions flags;
    const server::Application application{
        NodeId{77}, ClusterId{}, server::token_hash_of(flags), {peer_url("n3", false)}};
    const Discovery requests{env,
                             {{"n1", kPeerPort}, {"n2", kPeerPort}, {"n3", kPeerPort}},
                             server::kStoreGroup,
                             std::chrono::seconds{1},
                             {},
                             [&](const std::vector<DiscoveryAnswer>& answers) {
                               for (const DiscoveryAnswer& answer : answers) {
                                 log += answer.report->data;
                               }
                             },
                             encode(application)};
    env.make_notification()->wait();
    return nullptr;
  });
  for (int attempt = 0; attempt < 2; ++attempt) {
    start({4});
    world.run_for(std::chrono::seconds{5});
    machine(4).kill();
  }
  EXPECT_THAT(log, testing::HasSubstr("another server answers at n3:7000"));
  EXPECT_EQ(backend(3).self(), old);
}

TEST_F(SelfHealing, MembersThatAreAddedToTheListJoin) {
  configured = 1;
  start({1});
  ASSERT_TRUE(until_serving(1));
  configured = 3;
  start({2, 3});
  ASSERT_TRUE(until_serving(3)) << log;
  EXPECT_EQ(backend(3).cluster(), backend(1).cluster());
}

TEST_F(SelfHealing, ARemovedMemberReturnsOnlyAfterMemberAdd) {
  found_three();
  shared.may_be_removed.insert("n3");
  change({server::MemberChange::ChangeKind::kRemove, backend(3).self(), {}});
  empty(3);
  expect_waiting(3, "an operator has removed the member");
  change({server::MemberChange::ChangeKind::kAdd, NodeId{33}, {peer_url("n3", false)}});
  EXPECT_TRUE(until_serving(3)) << log;
}

// A voter would campaign, and the others would report its removal. A newcomer must query them.
TEST_F(SelfHealing, ANewcomerThatWasRemovedWhileItWasDownStopsDespiteSlowLinks) {
  found_three();
  shared.may_be_removed.insert("n3");
  empty(3);
  ASSERT_TRUE(world.run_until([&] { return SimulatedEnvironment::member(machine(3)) != nullptr; },
                              std::chrono::minutes{1}));
  const NodeId removed = backend(3).self();
  machine(3).kill();
  change({server::MemberChange::ChangeKind::kRemove, removed, {}});
  world.run_for(std::chrono::seconds{70});  // the others try for a minute to notify the member
  for (const std::size_t other : {1, 2}) {
    world.network().link(machine(3), machine(other)).delay = std::chrono::milliseconds{800};
    world.network().link(machine(other), machine(3)).delay = std::chrono::milliseconds{800};
  }
  start({3});
  world.run_for(std::chrono::seconds{20});
  EXPECT_THAT(log, testing::HasSubstr("log of n3: the member has been permanently removed"));
}

TEST_F(SelfHealing, TheFourthLossWithinAnHourNeedsAnOperator) {
  found_three();
  for (int loss = 1; loss <= 3; ++loss) {
    empty(3);
    ASSERT_TRUE(until_serving(3)) << log;
  }
  const NodeId last = backend(3).self();
  empty(3);
  expect_waiting(3, "for the fourth time within an hour");
  change({server::MemberChange::ChangeKind::kRemove, last, {}});
  change({server::MemberChange::ChangeKind::kAdd, NodeId{33}, {peer_url("n3", false)}});
  EXPECT_TRUE(until_serving(3)) << log;
}

}  // namespace
}  // namespace quorate::storesim
