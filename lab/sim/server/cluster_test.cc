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
#include "server/lease/lessor.h"
#include "server/proto/cluster.pb.h"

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
        setup.index_share = index_shares.at(setup.id.value() - 1);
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

  void diverge(std::size_t i) {
    shared.may_reject_store.insert(machine(i).name());
    member(i)->apply_outside_of_log();
  }
  void damage(std::size_t i) {
    shared.may_reject_store.insert(machine(i).name());
    member(i)->report_damage();
  }
  server::StoreCondition condition(std::size_t i) { return member(i)->backend().store_condition(); }
  // Lets the leader and the follower differ while the third member is down.
  void dispute() {
    machine(third()).kill();
    diverge(follower);
    world.run_for(std::chrono::seconds{20});
  }
  void take_snapshot(std::size_t i) {
    ASSERT_TRUE(put(i, 1).ok());
    const auto is_taken = std::make_shared<bool>(false);
    member(i)->backend().snapshot([is_taken](const Outcome& made) { *is_taken = made.done(); });
    ASSERT_TRUE(until([&] { return *is_taken; }));
    world.run_for(std::chrono::milliseconds{100});  // until the log has recorded it
  }
  // Returns the paths of the member's files that contain `text`.
  std::vector<std::string> files_of(std::size_t i, const std::string& text) {
    std::vector<std::string> paths = machine(i).disk().paths();
    std::erase_if(paths, [&](const auto& path) { return path.find(text) == std::string::npos; });
    return paths;
  }
  void lose_history(std::size_t i) {
    for (const std::string& path : files_of(i, "/repairs")) {
      machine(i).disk().lose(path);
    }
  }
  // Expects that the member completes this many repairs, the last one for the reason `why`.
  void expect_repair(std::size_t i, const std::string& why, std::size_t count = 1) {
    const auto values = [&] { return member(i)->backend().stats().values(); };
    ASSERT_TRUE(until([&] {
      return member(i) && values().repairs.size() >= count && !condition(i).is_rebuilding;
    }));
    EXPECT_THAT(values().repairs.back().reason, testing::HasSubstr(why));
    EXPECT_TRUE(put(i, 1).ok());
    world.run_for(std::chrono::seconds{3});  // the comparisons must find no difference
    ASSERT_NE(member(i), nullptr);
    EXPECT_EQ(values().repairs.size(), count);
    EXPECT_THAT(files_of(i, "store.damaged"), testing::IsEmpty());
    EXPECT_THAT(files_of(i, "/node/store-"), testing::IsEmpty());
    EXPECT_THAT(files_of(i, "trash"), testing::IsEmpty());
  }
  // Expects that the member stops with an error that contains `why`.
  void expect_failure(std::size_t i, const std::string& why) {
    EXPECT_TRUE(until([&] { return !shared.wrong.empty(); }));
    EXPECT_THAT(shared.wrong, testing::StartsWith("n" + std::to_string(i + 1)));
    EXPECT_THAT(std::exchange(shared.wrong, ""), testing::HasSubstr(why));
  }
  std::size_t third() const { return (leader + 2) % 3; }

  bool checks_keys_at_start = false;
  std::vector<std::uint64_t> index_shares = std::vector(3, UINT64_MAX);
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

TEST_F(StoreMembers, PutsStopOnlyWhileTheIndexFillsTheMemoryOfAMajority) {
  const auto restart_with_share = [this](std::size_t i, std::uint64_t share) {
    index_shares[i] = share;
    machine(i).kill();
    machine(i).start();
    world.run_for(std::chrono::seconds{15});
  };
  restart_with_share(follower, 5000);
  EXPECT_TRUE(put(leader, 100).ok());
  restart_with_share(third(), 20'000);
  EXPECT_TRUE(put(leader, 100).ok());
  EXPECT_EQ(put(leader, 200), server::status_of(kv::StoreRefusal::kIndexFull));
  restart_with_share(follower, 5000);
  EXPECT_EQ(put(follower, 1), server::status_of(kv::StoreRefusal::kIndexFull));
}

TEST_F(StoreMembers, ALeaderWithAFullDiskRefusesItsOwnWritesButAcceptsForwardedOnes) {
  machine(leader).disk().set_quota(machine(leader).disk().used_bytes());
  for (int left = 1000; !member(leader)->backend().condition().disk_is_full(); --left) {
    ASSERT_GT(left, 0);
    ASSERT_TRUE(put(follower, 1, 10'000).ok());
  }
  EXPECT_EQ(put(leader, 1), server::status_of(server::fault::kDiskFull));
  EXPECT_TRUE(put(follower, 1).ok());
}

TEST_F(StoreMembers, AChangeOfMembersThatItsClientHasGivenUpDoesNotHappenMuchLater) {
  ASSERT_TRUE(until([&] { return member(1) && member(2); }));
  ASSERT_TRUE(put(follower, 1).ok());
  shared.stalled_store = &machine(follower);
  ASSERT_TRUE(put(leader, 1).ok());
  world.run_for(std::chrono::seconds{1});
  etcdserverpb::MemberAddRequest request;
  request.add_peerurls("http://n4:7000");
  request.set_islearner(true);
  auto call = member(follower)->connection().call("/etcdserverpb.Cluster/MemberAdd", "",
                                                  {[](auto) {}, [](auto) {}});
  call->send_message(request);
  call->half_close();
  world.run_for(std::chrono::seconds{20});
  call.reset();
  shared.stalled_store = nullptr;
  world.run_for(std::chrono::seconds{5});
  EXPECT_EQ(member(leader)->backend().condition().member_count, 3U);
}

// Members with a lease of two seconds.
class StoreLease : public StoreMembers {
 protected:
  static constexpr std::int64_t kLease = 7;

  void SetUp() override {
    StoreMembers::SetUp();
    ASSERT_TRUE(until([&] { return member(1) && member(2); }));
    propose(leader, kv::LeaseGrantRequest{kLease, 2});
  }
  void propose(std::size_t i, kv::Request request) {
    const auto is_done = std::make_shared<bool>();
    member(i)->backend().propose(
        {server::server_caller(), std::move(request)},
        [is_done](const rpc::Status& status, const kv::StoreOutcome&) { *is_done = status.ok(); });
    ASSERT_TRUE(until([&] { return *is_done; }));
  }
  // Returns the TTL after a renewal at a member, or nullopt if the member has not answered soon.
  std::optional<std::int64_t> renew(std::size_t i) {
    const auto ttl = std::make_shared<std::optional<std::int64_t>>();
    member(i)->backend().peers().ask_leader(
        server::kStoreGroup, server::LeaseRequest{kLease, true},
        [ttl](const Outcome& outcome, const server::LeaseTtl& time) {
          *ttl = outcome.done() ? std::optional{time.left} : std::nullopt;
        });
    world.run_for(std::chrono::milliseconds{200});
    return *ttl;
  }
  // Lets the disks of these members hang for a minute, while clients write and renew the lease.
  void expect_renewals_while_disks_hang(const std::vector<std::size_t>& hanging) {
    for (const std::size_t i : hanging) {
      machine(i).hang_disk(true);
    }
    for (std::size_t i = 0; i < 300; ++i) {
      send_put(i % 3, server::server_caller(), "v", std::make_shared<std::vector<rpc::Status>>());
      ASSERT_EQ(renew(i % 3), 2) << "renewal " << i;
    }
    EXPECT_EQ(member(leader)->backend().condition().log_delay, server::LogDelay::kDisk);
    shared.stalled_store = nullptr;
    world.heal();
    world.run_for(std::chrono::seconds{1});
    EXPECT_EQ(renew(follower), 2);
    EXPECT_TRUE(put(follower, 1).ok());
    world.run_for(std::chrono::seconds{4});
    EXPECT_EQ(renew(follower), 0) << "without renewals, the lease must end";
    EXPECT_EQ(member(leader)->backend().condition().log_delay, server::LogDelay::kNone);
  }
};

class LogConnection : public StoreLease {
 protected:
  // Sends large puts to the follower. Returns whether it has found its log connection to be
  // failing.
  bool fails_while_writing(int seconds) {
    bool has_failed = false;
    for (int i = 0; i < 2 * seconds; ++i) {
      send_put(follower, server::server_caller(), std::string(5000, 'v'),
               std::make_shared<std::vector<rpc::Status>>());
      world.run_for(std::chrono::milliseconds{500});
      has_failed |= is_failing();
    }
    return has_failed;
  }
  bool is_failing() {
    return member(follower)->backend().condition().is_log_connection_failing(NodeId{leader + 1});
  }
};

TEST_F(LogConnection, FailsWhileLargePacketsAreLostAndRecoversWithoutTraffic) {
  machine(follower).set_sickness(simenv::Sickness::kLosesLargePackets);
  EXPECT_TRUE(fails_while_writing(15));
  world.heal();
  world.run_for(std::chrono::seconds{20});
  EXPECT_FALSE(is_failing());
}

TEST_F(LogConnection, DoesNotFailBecauseThePeerPausesAgainAndAgain) {
  for (int i = 0; i < 6; ++i) {
    machine(leader).pause();
    EXPECT_FALSE(fails_while_writing(3));
    machine(leader).resume();
    EXPECT_FALSE(fails_while_writing(2));
  }
}

TEST_F(StoreLease, IsRenewedWhileAllDisksHang) { expect_renewals_while_disks_hang({0, 1, 2}); }

TEST_F(StoreLease, IsRenewedWhileTheDisksOfAMajorityHang) {
  expect_renewals_while_disks_hang({leader, follower});
}

TEST_F(StoreLease, IsRenewedWhileTheLeaderCannotApplyACommittedEntry) {
  machine(leader).hang_disk(true);
  ASSERT_TRUE(put(follower, 1).ok());
  expect_renewals_while_disks_hang({0, 1, 2});
}

TEST_F(StoreLease, IsRenewedWhileTheLeadersStoreIsBlockedToo) {
  shared.stalled_store = &machine(leader);
  ASSERT_TRUE(put(follower, 1).ok());
  expect_renewals_while_disks_hang({0, 1, 2});
}

TEST_F(StoreLease, IsNotRenewedAfterARevocationThatTheLeaderHasNotApplied) {
  machine(leader).hang_disk(true);
  propose(follower, kv::LeaseRevokeRequest{kLease});
  EXPECT_EQ(renew(follower), std::nullopt);
  machine(leader).hang_disk(false);
  EXPECT_EQ(renew(follower), 0);
}

TEST_F(StoreMembers, AKilledLeaderIsReplacedBeforeTheElectionTimeout) {
  world.run_for(std::chrono::seconds{1});
  machine(leader).kill();
  world.run_for(std::chrono::milliseconds{150});
  const NodeId successor = member(follower)->backend().leader();
  EXPECT_THAT(successor, testing::AnyOf(NodeId{follower + 1}, NodeId{third() + 1}));
}

TEST_F(StoreMembers, AnIdleLeaderWithOtherChangesFetchesANewStore) {
  ASSERT_TRUE(put(leader, 1).ok());
  diverge(leader);
  take_snapshot(leader);  // which has the difference, too
  expect_repair(leader, "differs from those of a majority");
  EXPECT_TRUE(put(follower, 1).ok());
}

TEST_F(StoreMembers, AnOutvotedStoreIsKeptAndReportedUntilAnOperatorDeletesIt) {
  const auto reported = [&] {
    return member(follower)->backend().stats().values().quarantined_stores;
  };
  for (std::size_t count = 1; count <= 2; ++count) {
    diverge(follower);
    expect_repair(follower, "differs", count);
    EXPECT_THAT(files_of(follower, "/store.quarantined-"),
                testing::Contains(testing::EndsWith("/image")).Times(static_cast<int>(count)));
  }
  ASSERT_THAT(reported(), testing::SizeIs(2));
  ASSERT_TRUE(env::remove_all(machine(follower).disk().files(), reported().front()));
  EXPECT_TRUE(until([&] { return reported().size() == 1; }));
}

TEST_F(StoreMembers, AnOutvotedMemberWithoutRoomForASecondStoreWaitsForAnOperator) {
  ASSERT_TRUE(put(leader, 1, 100'000).ok());
  diverge(follower);
  ASSERT_TRUE(until([&] { return shared.stores_rejected > 0; }));
  simenv::SimulatedDisk& disk = machine(follower).disk();
  disk.set_quota(disk.used_bytes() + 50'000);
  expect_failure(follower, "not enough disk space for a new store");
  EXPECT_THAT(files_of(follower, "/store/image"), testing::SizeIs(1));
  disk.set_quota(1U << 30U);
  expect_repair(follower, "differs");
}

// The restart shows that the store remembers where it came from.
TEST_F(StoreMembers, ACopyOfAWrongStoreDoesNotOutvoteTheRightOne) {
  machine(third()).kill();
  diverge(leader);
  ASSERT_TRUE(put(leader, 100).ok());
  take_snapshot(leader);
  machine(follower).kill();
  machine(third()).start();
  ASSERT_TRUE(until([&] { return shared.snapshots_installed > 0 && member(third()); }));
  world.run_for(std::chrono::seconds{5});
  machine(third()).kill();
  machine(third()).start();
  machine(follower).start();
  world.run_for(std::chrono::seconds{10});
  EXPECT_EQ(shared.stores_rejected, 0U);
  EXPECT_EQ(put(leader, 1), server::status_of(kv::StoreRefusal::kCorrupt));
}

TEST_F(StoreMembers, ACopyCountsAgainAfterAllVotersHaveAgreed) {
  machine(third()).kill();
  ASSERT_TRUE(put(leader, 100).ok());
  take_snapshot(leader);
  machine(third()).start();
  ASSERT_TRUE(until([&] { return shared.snapshots_installed > 0 && member(third()); }));
  world.run_for(std::chrono::seconds{5});
  machine(third()).crash();
  diverge(follower);
  machine(third()).start();
  expect_repair(follower, "differs");
}

TEST_F(StoreMembers, AFollowerWithOtherChangesNoticesThemAlthoughItAlwaysLags) {
  world.network().link(machine(leader), machine(follower)).delay = std::chrono::milliseconds{60};
  diverge(follower);
  const auto answers = std::make_shared<std::vector<rpc::Status>>();
  for (int i = 0; i < 1000 && member(follower) != nullptr; ++i) {
    send_put(leader, kv::Caller{}, "v", answers);
    world.run_for(std::chrono::milliseconds{5});
  }
  EXPECT_EQ(member(follower), nullptr);
  expect_repair(follower, "differs from those of a majority");
  EXPECT_TRUE(std::ranges::all_of(*answers, &rpc::Status::ok));
}

TEST_F(StoreMembers, TwoDifferentMembersOnlyAlertUntilTheThirdDecides) {
  dispute();
  for (const std::size_t i : {leader, follower}) {
    ASSERT_NE(member(i), nullptr);
    EXPECT_TRUE(condition(i).is_disputed());
    EXPECT_TRUE(put(i, 1).ok());
  }
  machine(third()).start();
  expect_repair(follower, "differs from those of a majority");
  EXPECT_TRUE(until([&] { return !condition(leader).is_disputed(); }));

  // The decision has ended the dispute, so the right member accepts a snapshot again.
  machine(leader).kill();
  world.run_for(std::chrono::seconds{2});
  ASSERT_TRUE(put(third(), 100).ok());
  take_snapshot(third());
  take_snapshot(follower);
  const std::size_t installed = shared.snapshots_installed;
  machine(leader).start();
  ASSERT_TRUE(until([&] { return shared.snapshots_installed > installed && member(leader); }));
  EXPECT_TRUE(put(leader, 1).ok());
}

TEST_F(StoreMembers, AStoreStaysDisputedWhileTheOtherMemberIsSilentAndAfterARestart) {
  dispute();
  machine(leader).kill();
  world.run_for(std::chrono::seconds{10});
  EXPECT_TRUE(condition(follower).is_disputed());
  machine(follower).crash();
  machine(follower).start();
  ASSERT_TRUE(until([&] { return member(follower) != nullptr; }));
  world.run_for(std::chrono::seconds{10});
  EXPECT_TRUE(condition(follower).is_disputed());
}

TEST_F(StoreMembers, ADamagedStoreIsKeptUntilItsDisputeIsSettled) {
  dispute();
  take_snapshot(leader);
  shared.may_reject_store.insert(machine(leader).name());
  shared.failing_store = &machine(leader);
  static_cast<void>(put(leader, 1));
  ASSERT_TRUE(until([&] { return shared.stores_rejected > 0 && member(leader) != nullptr; }));
  EXPECT_THAT(member(leader)->backend().stats().values().repairs, testing::IsEmpty());
  EXPECT_TRUE(condition(leader).is_disputed());

  machine(third()).start();
  expect_repair(follower, "differs from those of a majority");
  EXPECT_TRUE(until([&] { return condition(leader).may_be_source(); }));
  EXPECT_THAT(files_of(leader, "/node/store-"), testing::IsEmpty());
}

TEST_F(StoreMembers, ThreeDifferentMembersRaiseTheAlarm) {
  diverge(follower);
  diverge(third());
  world.run_for(std::chrono::seconds{3});
  EXPECT_EQ(put(leader, 1), server::status_of(kv::StoreRefusal::kCorrupt));
}

TEST_F(StoreMembers, AMemberRepairsItselfIfTheLeadersScanFindsOtherKeysOnlyThere) {
  member(follower)->backend().peers().handle<server::KeyHashRequest>(
      [](NodeId, const server::KeyHashRequest& request, const auto& respond) {
        respond(server::KeyHash{request.revision, kv::kNeverCompacted, 7});
      });
  shared.may_reject_store.insert(machine(follower).name());
  world.run_until([&] { return shared.stores_rejected > 0; }, std::chrono::minutes{1});
  expect_repair(follower, "a majority of the voters at revision 1");
  EXPECT_TRUE(put(leader, 1).ok());
}

TEST_F(StoreMembers, ADamagedLeaderHandsOverAndRepairsItselfOnceItIsNotNeeded) {
  machine(third()).kill();
  damage(leader);
  world.run_for(std::chrono::seconds{20});
  EXPECT_EQ(member(follower)->backend().leader(), member(follower)->backend().self());
  EXPECT_TRUE(put(follower, 1).ok());
  ASSERT_EQ(shared.stores_rejected, 0U);
  machine(third()).start();
  expect_repair(leader, "is damaged");
}

TEST_F(StoreMembers, OneIntactMemberRepairsTwoDamagedOnesInTurn) {
  take_snapshot(leader);
  damage(leader);
  damage(follower);
  for (int i = 0; i < 2000; ++i) {
    world.run_for(std::chrono::milliseconds{5});
    ASSERT_TRUE(member(leader) != nullptr || member(follower) != nullptr);
  }
  expect_repair(leader, "damaged");
  expect_repair(follower, "damaged");
}

TEST_F(StoreMembers, AMemberWhoseApplierFindsDamageRepairsItself) {
  take_snapshot(follower);
  shared.may_reject_store.insert(machine(follower).name());
  shared.failing_store = &machine(follower);
  ASSERT_TRUE(put(leader, 1).ok());
  expect_repair(follower, "damaged");
}

// Members that were killed with a store that cannot be opened.
class DamagedStores : public StoreMembers {
 protected:
  void kill_all_and_damage(const std::vector<std::size_t>& damaged) {
    for (const std::size_t i : damaged) {
      take_snapshot(i);
    }
    for (const std::size_t i : {leader, follower, third()}) {
      machine(i).kill();
    }
    for (const std::size_t i : damaged) {
      ASSERT_TRUE(machine(i).disk().damage_somewhere("/store/image"));
      shared.may_reject_store.insert(machine(i).name());
    }
  }
};

TEST_F(DamagedStores, AllMembersRebuildTheirStoresFromTheirOwnSnapshots) {
  kill_all_and_damage({0, 1, 2});
  world.heal();
  for (const std::size_t i : {leader, follower, third()}) {
    expect_repair(i, "damaged");
  }
}

TEST_F(DamagedStores, ASecondFaultDuringARepairDeletesNoStore) {
  kill_all_and_damage({follower});
  machine(follower).start();
  for (int fault = 0; fault < 2; ++fault) {
    world.run_for(std::chrono::seconds{3});
    machine(follower).kill();
    ASSERT_TRUE(machine(follower).disk().damage_somewhere("/store/image"));
    machine(follower).start();
  }
  world.run_for(std::chrono::seconds{3});
  EXPECT_THAT(files_of(follower, "/store.damaged"),
              testing::Contains(testing::EndsWith("/image")).Times(3));
  machine(leader).start();
  expect_repair(follower, "damaged", 3);
}

TEST_F(DamagedStores, AStoreStaysInItsPlaceUntilAnotherMemberCanReplaceIt) {
  kill_all_and_damage({follower});
  ASSERT_TRUE(machine(follower).disk().damage_somewhere("/files/"));
  machine(follower).start();
  for (int start = 0; start < 3; ++start) {
    expect_failure(follower, "all its files are kept");
  }
  EXPECT_THAT(files_of(follower, "/store/image"), testing::SizeIs(1));
  machine(leader).start();  // it has a majority only with the vote of the repaired member
  ASSERT_TRUE(until([&] { return member(follower) != nullptr; }));
  shared.wrong.clear();
  expect_repair(follower, "damaged");
}

TEST_F(StoreMembers, AMemberWithoutRoomForASecondStoreServesWithItsDamagedOne) {
  ASSERT_TRUE(put(leader, 1, 100'000).ok());
  take_snapshot(follower);
  simenv::SimulatedDisk& disk = machine(follower).disk();
  disk.set_quota(disk.used_bytes() + 50'000);
  damage(follower);
  world.run_for(std::chrono::seconds{10});
  EXPECT_EQ(shared.stores_rejected, 0U);
  disk.set_quota(1U << 30U);
  expect_repair(follower, "damaged");
}

TEST_F(StoreMembers, ARepairSurvivesAPowerFailureAtEachMoment) {
  simenv::Machine& crashed = machine(follower);
  bool was_repaired = false;
  for (Duration delay{500}; !was_repaired; delay += delay / 8) {
    lose_history(follower);
    machine(third()).kill();  // so that no majority contradicts the member before its snapshot
    diverge(follower);
    take_snapshot(follower);
    machine(third()).start();
    ASSERT_TRUE(until([&] { return member(follower) == nullptr; }));
    ASSERT_TRUE(until([&] { return crashed.down(); }));
    ASSERT_TRUE(until([&] { return !crashed.down(); }));
    world.run_for(delay);
    was_repaired = files_of(follower, "/node/store-").empty();
    crashed.crash();
    crashed.start();
    expect_repair(follower, "differs");
    ASSERT_FALSE(HasFailure()) << delay.count();
  }
}

TEST_F(StoreMembers, TheFourthRepairWithinADayNeedsAnOperator) {
  for (std::size_t count = 1; count <= 3; ++count) {
    damage(follower);
    expect_repair(follower, "damaged", count);
  }
  damage(follower);
  world.run_for(std::chrono::seconds{10});
  EXPECT_EQ(shared.stores_rejected, 3U) << "a damaged store stays in use";
  diverge(follower);
  expect_failure(follower, "has already replaced its store 3 times");
  machine(follower).set_wall_clock(machine(follower).wall_clock() + std::chrono::hours{48});
  expect_failure(follower, "has already replaced its store 3 times");
  lose_history(follower);
  expect_repair(follower, "differs");
}

TEST_F(StoreMembers, AMemberEndsIfItsStoreStaysBlockedAlthoughTheDiskHasRoom) {
  simenv::Machine& blocked = machine(follower);
  blocked.disk().set_quota(blocked.disk().used_bytes() + (1U << 20U));
  member(follower)->backend().condition().store_is_full = true;
  world.run_for(std::chrono::seconds{40});
  blocked.disk().set_quota(1U << 30U);
  world.run_for(std::chrono::seconds{29});
  ASSERT_EQ(shared.wrong, "");
  expect_failure(follower, "has had free space for 30 s");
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
