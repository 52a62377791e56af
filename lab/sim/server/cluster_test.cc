// Simulates clusters of servers with faults, and checks all results of the clients.
#include "lab/sim/server/cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lab/sim/server/clients.h"
#include "lab/sim/server/etcd_messages.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {
namespace {

StoreSetup store_setup(std::uint64_t seed) {
  StoreSetup setup;
  setup.seed = seed;
  setup.members = seed % 3 == 0 ? 5 : 3;
  setup.users = seed % 2 == 0 ? 4 : 0;
  setup.replaces_members = seed % 3 == 1;
  return setup;
}

TEST(StoreCluster, AllRequestsSucceedWithoutFaults) {
  StoreSetup setup = store_setup(1);
  setup.faults = false;
  setup.replaces_members = false;  // because a removed member does not answer its requests
  const simenv::RunReport report = run_store(setup);
  EXPECT_EQ(report.wrong, "");
  EXPECT_EQ(report.counts.at("unknown"), 0U);
  EXPECT_EQ(report.counts.at("elections"), 1U);
}

TEST(StoreCluster, TheSameSeedLeadsToTheSameRun) {
  EXPECT_EQ(run_store(store_setup(3)).hash, run_store(store_setup(3)).hash);
  EXPECT_NE(run_store(store_setup(3)).hash, run_store(store_setup(4)).hash);
}

TEST(StoreCluster, UnderFaultsAllResultsAreCorrect) {
  std::map<std::string, std::size_t> counts;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const simenv::RunReport report = run_store(store_setup(seed));
    ASSERT_EQ(report.wrong, "") << "seed " << seed;
    for (const auto& [name, number] : report.counts) {
      counts[name] += number;
    }
  }
  for (const auto& [name, number] : counts) {
    EXPECT_GT(number, 0U) << name;
  }
}

TEST(StoreCluster, UnderLongFaultsAHealthyMajorityKeepsWriting) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const StoreSetup setup{.seed = seed,
                           .length = std::chrono::minutes{2},
                           .pause = std::chrono::seconds{2},
                           .long_faults = true};
    EXPECT_EQ(run_store(setup).wrong, "") << "seed " << seed;
  }
}

// An environment whose time stands still, and whose only member never answers.
class SilentMember final : public ClientEnvironment, MemberConnection {
 public:
  SilentMember() : ClientEnvironment(1) {}
  [[nodiscard]] Instant now() const override { return {}; }
  void after(Duration /*time*/, std::function<void()> what) override {
    timers_.push_back(std::move(what));
  }
  [[nodiscard]] std::size_t members() const override { return 1; }
  MemberConnection* connection(std::size_t /*member*/) override { return this; }

 private:
  struct Call final : Exchange {
    void send_message(const google::protobuf::MessageLite& /*message*/) override {}
    void half_close() override {}
    void cancel() override {}
    [[nodiscard]] bool has_ended() const override { return false; }
    void stall(bool /*stalls*/) override {}
  };
  std::shared_ptr<Exchange> call(std::string_view /*path*/, const std::string& /*token*/,
                                 ExchangeCallbacks /*callbacks*/) override {
    return std::make_shared<Call>();
  }

  std::vector<std::function<void()>> timers_;
};

// Otherwise the checks would not know a request that has taken effect and whose answer was lost.
TEST(StoreClients, AnUnansweredRequestEndsAsUnknownBeforeTheChecks) {
  SilentMember member;
  Clients clients{member, {}};
  std::optional<Fate> fate;
  member.ask(*member.connection(0), "/etcdserverpb.KV/Put", etcdserverpb::PutRequest{},
             [&fate](Fate reported, const rpc::Status&, const std::string&) { fate = reported; });
  clients.evaluate({});
  EXPECT_EQ(fate, Fate::kUnknown);
}

// Three members without clients. The tests call their backends directly.
class StoreMembers : public testing::Test {
 protected:
  void SetUp() override {
    Members members;
    for (std::uint64_t id = 1; id <= 3; ++id) {
      members.set({NodeId{id}, {"n" + std::to_string(id), kPeerPort}, false});
    }
    for (const Location& each : members.all()) {
      MemberSetup setup{each.id, each.address.host, false, members};
      setup.snapshot_after_bytes = 1U << 30U;
      simenv::Machine& added = world.add(setup.machine);
      added.run([this, setup](env::Env& env) mutable {
        setup.checks_keys_at_start = checks_keys_at_start;
        return SimulatedServer::start(env, world, setup, shared);
      });
      added.start();
    }
    ASSERT_TRUE(until([&] { return member(0) && member(0)->backend().leader() != kNoNode; }));
    leader = member(0)->backend().leader().value() - 1;
    follower = (leader + 1) % 3;
  }
  void TearDown() override { EXPECT_EQ(shared.wrong, ""); }

  bool until(const std::function<bool()>& holds) {
    return world.run_until(holds, std::chrono::seconds{10});
  }
  simenv::Machine& machine(std::size_t i) { return *world.machines()[i]; }
  SimulatedServer* member(std::size_t i) { return SimulatedEnvironment::member(machine(i)); }

  // Sends a put to a member. Appends its answer to `answers` when it arrives.
  void send_put(std::size_t i, const kv::Caller& caller, const std::string& value,
                const std::shared_ptr<std::vector<rpc::Status>>& answers) {
    member(i)->backend().propose({caller, kv::PutRequest{.key = "k", .value = value}},
                                 [answers](const rpc::Status& status, const kv::StoreOutcome&) {
                                   answers->push_back(status);
                                 });
  }
  // Sends `count` puts to a member at once. Waits for the answers, and returns the first error.
  rpc::Status put(std::size_t i, int count, std::size_t value_bytes = 1) {
    const auto answers = std::make_shared<std::vector<rpc::Status>>();
    for (int sent = 0; sent < count; ++sent) {
      send_put(i, server::server_caller(), std::string(value_bytes, 'x'), answers);
    }
    EXPECT_TRUE(until([&] { return std::ssize(*answers) == count; }));
    const auto error = std::ranges::find_if_not(*answers, &rpc::Status::ok);
    return error == answers->end() ? rpc::Status{} : *error;
  }

  // Lets one member apply a command that is not in the log.
  void diverge(std::size_t i) {
    member(i)->backend().read_store(
        server::Freshness::kLocal, [i](const rpc::Status&, kv::Store* store) {
          const std::string value = std::to_string(i);
          const std::string command =
              kv::encode({server::server_caller(), kv::FactRequest{"x", value}});
          const std::string_view commands[] = {command};
          std::vector<kv::StoreOutcome> outcomes;
          EXPECT_TRUE(store->execute_batch(commands, std::string{store->position()}, outcomes));
        });
  }
  // Expects that the member stops with an error that contains `why`.
  void expect_failure(std::size_t i, const std::string& why) {
    EXPECT_TRUE(until([&] { return !shared.wrong.empty(); }));
    EXPECT_THAT(shared.wrong, testing::StartsWith("n" + std::to_string(i + 1)));
    EXPECT_THAT(std::exchange(shared.wrong, ""), testing::HasSubstr(why));
  }
  std::size_t third() const { return (leader + 2) % 3; }

  bool checks_keys_at_start = false;
  Shared shared;
  simenv::World world{1};
  std::size_t leader = 0;
  std::size_t follower = 0;
};

// The entries fill the slow link. The answer must overtake them, or else the request times out.
TEST_F(StoreMembers, RequestsToTheLeaderDoNotWaitForMissingEntries) {
  world.network().link(machine(leader), machine(follower)).bytes_per_us = 2;
  ASSERT_TRUE(put(leader, 8, std::size_t{1} << 20U).ok());
  std::optional<rpc::Status> answered;
  member(follower)->backend().peers().ask_leader(
      server::kStoreGroup, server::KeyHashRequest{1},
      [&](const Outcome& outcome, const server::KeyHash&) {
        answered = server::status_of(outcome);
      });
  ASSERT_TRUE(until([&] { return answered.has_value(); }));
  EXPECT_TRUE(answered->ok()) << answered->message;
}

TEST_F(StoreMembers, ALeaderWithAFullDiskRefusesItsOwnWritesButAcceptsForwardedOnes) {
  machine(leader).disk().set_quota(machine(leader).disk().used_bytes());
  for (int left = 1000; !member(leader)->backend().stats().disk_is_full(); --left) {
    ASSERT_GT(left, 0);
    ASSERT_TRUE(put(follower, 1, 10'000).ok());
  }
  EXPECT_EQ(put(leader, 1), server::status_of(server::fault::kDiskFull));
  EXPECT_TRUE(put(follower, 1).ok());
}

TEST_F(StoreMembers, AnIdleLeaderWithOtherChangesStopsAndTheOthersContinue) {
  ASSERT_TRUE(put(leader, 1).ok());
  diverge(leader);
  expect_failure(leader, "differs from the stores of a majority");
  EXPECT_TRUE(put(follower, 1).ok());
}

TEST_F(StoreMembers, AFollowerWithOtherChangesStopsAlthoughItAlwaysLags) {
  world.network().link(machine(leader), machine(follower)).delay = std::chrono::milliseconds{60};
  diverge(follower);
  const auto answers = std::make_shared<std::vector<rpc::Status>>();
  for (int i = 0; i < 1000 && member(follower) != nullptr; ++i) {
    send_put(leader, kv::Caller{}, "v", answers);
    world.run_for(std::chrono::milliseconds{5});
  }
  EXPECT_EQ(member(follower), nullptr);
  expect_failure(follower, "differs from the stores of a majority");
  EXPECT_TRUE(std::ranges::all_of(*answers, &rpc::Status::ok));
}

TEST_F(StoreMembers, TwoDifferentMembersOnlyAlertUntilTheThirdDecides) {
  machine(third()).kill();
  diverge(follower);
  world.run_for(std::chrono::seconds{20});
  for (const std::size_t i : {leader, follower}) {
    ASSERT_NE(member(i), nullptr);
    EXPECT_TRUE(member(i)->backend().stats().values().store_differs);
    EXPECT_TRUE(put(i, 1).ok());
  }
  machine(third()).start();
  expect_failure(follower, "differs from the stores of a majority");
  EXPECT_TRUE(until([&] { return !member(leader)->backend().stats().values().store_differs; }));
}

TEST_F(StoreMembers, ThreeDifferentMembersRaiseTheAlarm) {
  diverge(follower);
  diverge(third());
  world.run_for(std::chrono::seconds{3});
  EXPECT_EQ(put(leader, 1), server::status_of(kv::StoreRefusal::kCorrupt));
}

TEST_F(StoreMembers, AMemberStopsIfTheLeadersScanFindsOtherKeysOnlyThere) {
  member(follower)->backend().peers().handle<server::KeyHashRequest>(
      [](NodeId, const server::KeyHashRequest& request, const auto& respond) {
        respond(server::KeyHash{request.revision, kv::kNeverCompacted, 7});
      });
  world.run_until([&] { return !shared.wrong.empty(); }, std::chrono::minutes{1});
  expect_failure(follower, "a majority of the voters at revision 1");
  EXPECT_TRUE(put(leader, 1).ok());
}

TEST_F(StoreMembers, ADamagedLeaderHandsOverAndStopsOnceItIsNotNeeded) {
  machine(third()).kill();
  member(leader)->backend().stats().set_store_damaged();
  world.run_for(std::chrono::seconds{20});
  EXPECT_EQ(member(follower)->backend().leader(), member(follower)->backend().self());
  EXPECT_TRUE(put(follower, 1).ok());
  ASSERT_EQ(shared.wrong, "");
  machine(third()).start();
  expect_failure(leader, "one of its tables is damaged");
}

TEST_F(StoreMembers, AMemberEndsIfItsStoreStaysBlockedAlthoughTheDiskHasRoom) {
  simenv::Machine& blocked = machine(follower);
  blocked.disk().set_quota(blocked.disk().used_bytes() + (1U << 20U));
  member(follower)->backend().stats().store_full(true);
  world.run_for(std::chrono::seconds{40});
  blocked.disk().set_quota(1U << 30U);
  world.run_for(std::chrono::seconds{29});
  ASSERT_EQ(shared.wrong, "");
  expect_failure(follower, "has had room for 30 s");
}

TEST_F(StoreMembers, LostAnswersToTheInitialCheckDelayAStartByHalfAMinute) {
  for (const std::size_t i : {leader, third()}) {
    member(i)->backend().peers().handle<server::KeyHashRequest>([](auto&&...) {});
  }
  checks_keys_at_start = true;
  machine(follower).kill();
  machine(follower).start();
  world.run_for(std::chrono::seconds{25});
  EXPECT_EQ(member(follower), nullptr);
  EXPECT_TRUE(until([&] { return member(follower) != nullptr; }));
}

TEST_F(StoreMembers, ASignalEndsAMemberAtEachMomentOfItsStart) {
  simenv::Machine& restarted = machine(follower);
  bool was_ready = false;
  for (Duration delay{0}; !was_ready; delay += Duration{10} + delay / 8) {
    restarted.kill();
    restarted.start();
    ASSERT_TRUE(until([&] { return shared.servers.contains(&restarted); }));
    world.run_for(delay);
    was_ready = member(follower) != nullptr;
    shared.servers.at(&restarted)->restart(std::chrono::hours{1});
    ASSERT_TRUE(until([&] { return restarted.down(); })) << delay.count();
  }
  EXPECT_TRUE(world.violations().empty());
}

TEST_F(StoreMembers, WritesWaitWhileARestartedMemberAppliesALongLog) {
  machine(follower).kill();
  for (int i = 0; i < 7; ++i) {
    ASSERT_TRUE(put(leader, 1000).ok());
  }
  machine(follower).start();
  ASSERT_TRUE(until([&] { return member(follower) != nullptr; }));
  const auto answers = std::make_shared<std::vector<rpc::Status>>();
  for (int i = 0; i < 200; ++i) {
    send_put(follower, kv::Caller{}, "v", answers);  // from a client
    world.run_for(std::chrono::milliseconds{1});
  }
  ASSERT_TRUE(until([&] { return answers->size() == 200; }));
  EXPECT_TRUE(std::ranges::all_of(*answers, &rpc::Status::ok));
}

}  // namespace
}  // namespace quorate::storesim
