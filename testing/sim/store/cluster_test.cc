// Simulates clusters of servers with faults, and checks all results of the clients.
#include "testing/sim/store/cluster.h"

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>

#include "testing/sim/store/clients.h"
#include "testing/sim/store/etcd_messages.h"
#include "testing/sim/store/member.h"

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
    EXPECT_EQ(report.wrong, "") << "seed " << seed;
    for (const auto& [name, number] : report.counts) {
      counts[name] += number;
    }
  }
  for (const auto& [name, number] : counts) {
    EXPECT_GT(number, 0U) << name;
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
             [&fate](Fate told, const rpc::Status&, const std::string&) { fate = told; });
  clients.judge({});
  EXPECT_EQ(fate, Fate::kUnknown);
}

// The entries fill the slow link. The answer must overtake them, or else the request times out.
TEST(StoreCluster, RequestsToTheLeaderDoNotWaitForMissingEntries) {
  Shared shared;
  Members members;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    members.set({NodeId{id}, {"n" + std::to_string(id), kPeerPort}, false});
  }
  simenv::World world{1};
  for (const Location& each : members.all()) {
    const MemberSetup setup{each.id, each.address.host, false, members};
    simenv::Machine& machine = world.add(setup.machine);
    machine.run([&, setup](env::Env& env) { return Member::start(env, world, setup, shared); });
    machine.start();
  }
  const auto until = [&](const auto& holds) {
    return world.run_until(holds, std::chrono::seconds{10});
  };
  const auto& machines = world.machines();
  const auto member = [&](std::size_t i) { return SimulatedEnvironment::member(*machines[i]); };
  ASSERT_TRUE(until([&] { return member(0) && member(0)->backend().leader() != kNoNode; }));
  const std::size_t leader = member(0)->backend().leader().value() - 1;
  const std::size_t behind = (leader + 1) % 3;
  world.network().link(*machines[leader], *machines[behind]).bytes_per_us = 2;

  constexpr int kPuts = 8;
  int done = 0;
  for (int i = 0; i < kPuts; ++i) {
    const std::string value(std::size_t{1} << 20U, 'x');
    member(leader)->backend().propose(
        {server::server_itself(), kv::PutRequest{.key = "k", .value = value}},
        [&](const rpc::Status& status, const kv::StoreOutcome&) { done += status.ok() ? 1 : 0; });
  }
  ASSERT_TRUE(until([&] { return done == kPuts; }));
  std::optional<rpc::Status> answered;
  member(behind)->backend().peers().ask_leader(server::kStoreGroup, server::KeyHashRequest{1},
                                               [&](const Outcome& outcome, const server::KeyHash&) {
                                                 answered = server::status_of(outcome);
                                               });
  ASSERT_TRUE(until([&] { return answered.has_value(); }));
  EXPECT_TRUE(answered->ok()) << answered->message;
  EXPECT_EQ(shared.wrong, "");
}

}  // namespace
}  // namespace quorate::storesim
