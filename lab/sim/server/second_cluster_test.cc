// Simulates the accidents that could leave two clusters (ADR 30), or two servers for one member
// (ADR 45), with and without other faults.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "env/sim/faults.h"
#include "lab/sim/server/etcd_messages.h"
#include "lab/sim/server/simulated_server.h"
#include "server/proto/cluster.pb.h"

namespace quorate::storesim {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

// Hosts with the numbers 1 to 5. Each has its own records, because their histories can differ.
class Hosts {
 public:
  using Numbers = std::initializer_list<int>;

  explicit Hosts(std::uint64_t seed = 1) : seed_(seed), world_(seed) {}

  simenv::World& world() { return world_; }
  simenv::Machine& machine(int host) { return world_.machine(name_of(host)); }
  MemberSetup& setup(int host) { return setups_.at(host); }
  SimulatedServer* member(int host) { return SimulatedEnvironment::member(machine(host)); }
  // Returns the first error with which the member has stopped since its last start().
  const std::string& error(int host) { return records_.at(host)->wrong; }

  bool until(const std::function<bool()>& holds) { return world_.run_until(holds, 60s); }
  bool stops(int host) {
    return until([&] { return !error(host).empty() && machine(host).down(); });
  }
  // Returns whether the member accepts a call at any moment of the next 20 seconds.
  bool ever_serves(int host) {
    return world_.run_until([&] { return member(host) != nullptr; }, 20s);
  }
  // Waits until the member has applied a write. Returns false if it has ever stopped with an error.
  bool writes(int host) {
    const auto done = std::make_shared<bool>(false);
    for (int left = 60; left > 0 && !*done; --left) {
      if (SimulatedServer* server = member(host)) {
        server->backend().propose(
            {server::server_caller(), kv::FactRequest{"test", "value"}},
            [done](const rpc::Status& status, const kv::StoreOutcome&) { *done |= status.ok(); });
      }
      world_.run_for(500ms);
    }
    EXPECT_TRUE(world_.violations().empty());
    EXPECT_EQ(error(host), "");
    return *done && error(host).empty();
  }

  // Starts a process. Like systemd, the machine repeats the start after an error.
  void start(int host) {
    records_[host] = &all_records_.emplace_back();
    machine(host).run([this, host](env::Env& env) {
      return SimulatedServer::start(env, world_, setup(host), *records_.at(host));
    });
    machine(host).start();
  }
  void power_off(int host) {
    machine(host).run([](env::Env&) { return nullptr; });
    machine(host).crash();
    world_.run_for(1100ms);  // until a pending restart has found no program
    machine(host).crash();
  }
  // Gives the hosts empty disks, and the flags to found a cluster together.
  void prepare_founding(Numbers founders) {
    Members members;
    for (const int host : founders) {
      members.set(location_of(NodeId{static_cast<std::uint64_t>(host)}, host));
    }
    for (const int host : founders) {
      install(host, {NodeId{static_cast<std::uint64_t>(host)}, name_of(host), false, members});
    }
  }
  void found(Numbers founders) {
    prepare_founding(founders);
    for (const int host : founders) {
      start(host);
    }
    for (const int host : founders) {
      ASSERT_TRUE(writes(host));
    }
  }
  // Runs `member add` for a host at the member `at`. Returns the new id.
  NodeId add(int at, int host) {
    etcdserverpb::MemberAddRequest request;
    request.add_peerurls(peer_url(name_of(host), uses_tls()));
    const auto id = std::make_shared<NodeId>();
    for (int left = 20; left > 0 && *id == kNoNode; --left) {
      clients_.ask(member(at)->connection(), "/etcdserverpb.Cluster/MemberAdd", request,
                   [id](Fate fate, const rpc::Status&, const std::string& answer) {
                     if (fate == Fate::kDone) {
                       const auto added = parse_answer<etcdserverpb::MemberAddResponse>(answer);
                       *id = NodeId{added.member().id()};
                     }
                   });
      world_.run_for(1s);
    }
    EXPECT_NE(*id, kNoNode);
    return *id;
  }
  // Adds the hosts one at a time to the cluster of a single founder, as kubeadm does.
  void grow(int founder, Numbers hosts) {
    Members members;
    members.set(location_of(setup(founder).id, founder));
    for (const int host : hosts) {
      const NodeId id = add(founder, host);
      members.set(location_of(id, host));
      install(host, {id, name_of(host), true, members});
      start(host);
      world_.run_for(10s);
      ASSERT_TRUE(writes(host));
    }
  }
  // Gives a new host a copy of another one's disk, and flags with its own peer URL.
  void copy(int from, int to) {
    Members alone;
    alone.set(location_of(setup(from).id, to));
    install(to, {setup(from).id, name_of(to), false, alone});
    machine(to).disk().copy_from(machine(from).disk());
  }
  // Runs `member update` at the member `at`, which moves the member of `from` to the host `to`.
  void update_url(int at, int from, int to) {
    etcdserverpb::MemberUpdateRequest request;
    request.set_id(setup(from).id.value());
    request.add_peerurls(peer_url(name_of(to), uses_tls()));
    const auto done = std::make_shared<bool>(false);
    for (int left = 20; left > 0 && !*done; --left) {
      clients_.ask(member(at)->connection(), "/etcdserverpb.Cluster/MemberUpdate", request,
                   [done](Fate fate, auto&&...) { *done |= fate == Fate::kDone; });
      world_.run_for(1s);
    }
    EXPECT_TRUE(*done);
  }
  // Restarts the hosts with --accept-peer-url, which names the member of `from` at the host `to`.
  void accept(Numbers hosts, int from, int to) {
    for (const int host : hosts) {
      setup(host).accept_peer_urls.push_back(hex_of_number(setup(from).id.value()) + "=" +
                                             peer_url(name_of(to), uses_tls()));
      restart(host);
    }
  }
  void restart(int host) {
    power_off(host);
    start(host);
  }
  // Moves the disk of a member to a new host.
  void move(int from, int to) {
    power_off(from);
    copy(from, to);
    start(to);
  }
  std::vector<server::RefusedMember> refused_by(int host) {
    return member(host)->backend().stats().refused_members(machine(host).now());
  }
  // Returns whether the member knows a leader at any moment of the next 20 seconds.
  bool ever_has_leader(int host) {
    return world_.run_until(
        [&] { return member(host) && member(host)->backend().leader() != kNoNode; }, 20s);
  }
  void start_forced(int host) {
    setup(host).forces_new_cluster = true;
    start(host);
  }
  // Runs the command in the member's error, and starts the member.
  void overrule(int host) {
    const std::string text = error(host);
    const std::size_t from = text.find("`mv ") + 4;
    const std::size_t gap = text.find(' ', from);
    power_off(host);
    env::Files& files = machine(host).disk().files();
    const std::string to = text.substr(gap + 1, text.find('`', gap) - gap - 1);
    EXPECT_TRUE(files.rename(text.substr(from, gap - from), to));
    EXPECT_TRUE(files.sync_directory(env::parent_of(to)));
    start(host);
  }
  std::size_t voters(int host) {
    const auto count = std::make_shared<std::size_t>(0);
    member(host)->backend().raft_status(
        [count](const Result<Status>& status) { *count = status->configuration.voters.size(); });
    until([&] { return *count > 0; });
    return *count;
  }

  // Crashes and pauses all machines at random, and disturbs their links and disks.
  void run_with_faults(Duration length) {
    const auto machines = [this] {
      std::vector<simenv::Machine*> all;
      for (const auto& each : world_.machines()) {
        all.push_back(each.get());
      }
      return all;
    };
    faults_.emplace(world_, simenv::Faults::Setup{.seed = seed_, .clock_jumps = false},
                    simenv::Faults::Cluster{machines, [] { return nullptr; }});
    faults_->start();
    world_.run_for(length);
    faults_->stop();
    world_.run_for(5s);  // until repeated crashes have ended
    world_.heal();
  }

 private:
  static std::string name_of(int host) { return "n" + std::to_string(host); }
  static Location location_of(NodeId id, int host) { return {id, {name_of(host), kPeerPort}}; }
  [[nodiscard]] bool uses_tls() const { return seed_ % 4 == 0; }

  void install(int host, MemberSetup member) {
    if (setups_.contains(host)) {
      power_off(host);
      machine(host).wipe();
    } else {
      world_.add(name_of(host));
    }
    member.uses_tls = uses_tls();
    setups_[host] = member;
  }

  const std::uint64_t seed_;
  std::deque<Shared> all_records_;
  std::map<int, Shared*> records_;
  std::map<int, MemberSetup> setups_;
  simenv::World world_;
  SimulatedEnvironment clients_{world_, 1, 3s};
  std::optional<simenv::Faults> faults_;
};

// ---- A founder that has lost its disk

TEST(SecondCluster, AFirstHostThatHasLostItsDiskNeverServes) {
  Hosts hosts;
  hosts.found({1});
  hosts.grow(1, {2, 3});
  hosts.prepare_founding({1});
  hosts.world().run_for(30s);
  hosts.start(1);
  EXPECT_FALSE(hosts.ever_serves(1));
  EXPECT_THAT(hosts.error(1), HasSubstr("(etcdctl member remove 1)"));
  EXPECT_TRUE(hosts.writes(2));

  hosts.power_off(2);
  hosts.power_off(3);
  hosts.power_off(1);
  hosts.start(1);
  EXPECT_FALSE(hosts.ever_serves(1)) << "the stop is durable";
  hosts.overrule(1);
  hosts.start(2);
  hosts.start(3);
  hosts.world().run_for(20s);
  EXPECT_TRUE(hosts.writes(1));
}

// In half of the runs, the founder gets another cluster id, as after a migration.
TEST(SecondCluster, UnderFaultsOnlyTheFounderStops) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    Hosts hosts{seed};
    if (seed % 2 == 0) {
      hosts.found({1, 2, 3});
    } else {
      hosts.found({1});
      hosts.grow(1, {2, 3});
    }
    hosts.prepare_founding({1});
    hosts.start(1);
    hosts.run_with_faults(10s);
    ASSERT_TRUE(hosts.stops(1));
    EXPECT_THAT(hosts.error(1), HasSubstr("bootstrapped a single-member cluster"));
    EXPECT_TRUE(hosts.writes(2) && hosts.writes(3));
  }
}

TEST(SecondCluster, AMemberWithoutAMajorityStopsTheFounderAlthoughItStartsLater) {
  Hosts hosts;
  hosts.found({1, 2});
  hosts.power_off(2);
  hosts.found({1});
  hosts.start(2);
  ASSERT_TRUE(hosts.stops(1));
  EXPECT_THAT(hosts.error(1), HasSubstr("bootstrapped a single-member cluster"));
  EXPECT_EQ(hosts.error(2), "");
}

TEST(SecondCluster, AnAddedMemberThatFoundsInsteadOfJoiningNeverServes) {
  Hosts hosts;
  hosts.found({2});
  hosts.add(2, 1);
  hosts.prepare_founding({1});
  hosts.start(1);
  EXPECT_FALSE(hosts.ever_serves(1));
  EXPECT_THAT(hosts.error(1), HasSubstr("bootstrapped a single-member cluster"));
}

TEST(SecondCluster, AMistypedMemberAddDoesNotStopAnotherCluster) {
  Hosts hosts;
  hosts.found({1});
  hosts.found({2});
  hosts.add(2, 1);
  hosts.world().run_for(20s);
  EXPECT_TRUE(hosts.writes(1));
}

TEST(SecondCluster, AStaleHostNeverStopsSeveralVoters) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.power_off(3);
  hosts.power_off(2);
  hosts.found({1});
  hosts.grow(1, {2});
  hosts.start(3);
  hosts.run_with_faults(20s);
  EXPECT_TRUE(hosts.writes(1) && hosts.writes(2));
}

// ---- --force-new-cluster

// Forces member 1 to continue alone, while the two others have no power.
void force_first_of_three(Hosts& hosts) {
  hosts.found({1, 2, 3});
  for (const int host : {1, 2, 3}) {
    hosts.power_off(host);
  }
  hosts.start_forced(1);
  ASSERT_TRUE(hosts.writes(1));
}

TEST(SecondCluster, ExcludedMembersNeverServeAgain) {
  Hosts hosts;
  force_first_of_three(hosts);
  hosts.start(2);
  hosts.start(3);
  EXPECT_FALSE(hosts.world().run_until([&] { return hosts.member(2) || hosts.member(3); }, 20s));
  for (const int host : {2, 3}) {
    EXPECT_THAT(hosts.error(host), HasSubstr("member 1 at n1:7000 was forced"));
  }
  EXPECT_TRUE(hosts.writes(1));
}

TEST(SecondCluster, ExcludedMembersStopDespiteSlowLinks) {
  Hosts hosts;
  force_first_of_three(hosts);
  for (const int host : {2, 3}) {
    hosts.world().network().link(hosts.machine(1), hosts.machine(host)).delay = 600ms;
    hosts.world().network().link(hosts.machine(host), hosts.machine(1)).delay = 600ms;
    hosts.start(host);
  }
  for (const int host : {2, 3}) {
    ASSERT_TRUE(hosts.stops(host));
    EXPECT_THAT(hosts.error(host), HasSubstr("was forced to continue without it"));
  }
}

TEST(SecondCluster, UnderFaultsOnlyTheExcludedMembersStop) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    Hosts hosts{seed};
    hosts.found({1, 2, 3});
    hosts.power_off(1);
    hosts.world().network().isolate(hosts.machine(1));
    hosts.start_forced(1);
    ASSERT_TRUE(hosts.writes(1) && hosts.writes(2));
    hosts.world().network().heal();
    hosts.run_with_faults(10s);
    for (const int host : {2, 3}) {
      ASSERT_TRUE(hosts.stops(host));
      EXPECT_THAT(hosts.error(host), HasSubstr("was forced to continue without it"));
    }
    EXPECT_TRUE(hosts.writes(1));
  }
}

TEST(SecondCluster, APowerFailureAtAnyMomentOfTheForcingLeavesOneCluster) {
  bool has_served = false;
  for (std::uint64_t operation = 1; !has_served; ++operation) {
    SCOPED_TRACE(operation);
    Hosts hosts;
    hosts.found({1, 2, 3});
    for (const int host : {1, 2, 3}) {
      hosts.machine(host).kill();
    }
    simenv::Machine& forced = hosts.machine(1);
    forced.disk().crash_after(forced.disk().operations() + operation);
    hosts.start_forced(1);
    ASSERT_TRUE(hosts.until([&] { return forced.down() || hosts.member(1) != nullptr; }));
    has_served = !forced.down();
    if (!has_served) {  // the attempt may have used the flag up
      hosts.setup(1).forces_new_cluster = false;
      hosts.start(1);
      ASSERT_TRUE(hosts.ever_serves(1));
      hosts.power_off(1);
      hosts.start_forced(1);
      ASSERT_TRUE(hosts.writes(1));
      hosts.start(2);
      ASSERT_TRUE(hosts.stops(2));
      ASSERT_THAT(hosts.error(2), HasSubstr("two clusters"));
    }
  }
}

TEST(SecondCluster, AnOverruledExclusionIsIgnoredButAnotherOneIsNot) {
  Hosts hosts;
  force_first_of_three(hosts);
  for (const int host : {2, 3}) {
    hosts.start(host);
    ASSERT_TRUE(hosts.stops(host));
    hosts.overrule(host);
    hosts.world().run_for(20s);  // member 2 has no leader, so it asks whether it was removed
  }
  ASSERT_TRUE(hosts.writes(2) && hosts.writes(3));
  for (const int host : {1, 2, 3}) {
    hosts.power_off(host);
  }
  hosts.start_forced(2);
  ASSERT_TRUE(hosts.writes(2));
  hosts.start(3);
  ASSERT_TRUE(hosts.stops(3));
  EXPECT_THAT(hosts.error(3), HasSubstr("member 2 at n2:7000 was forced"));
}

TEST(SecondCluster, AForcedHostDoesNotStopALaterClusterWithTheSameIds) {
  Hosts hosts;
  force_first_of_three(hosts);
  hosts.power_off(1);
  simenv::Machine& spare = hosts.world().add("spare");
  spare.disk().copy_from(hosts.machine(1).disk());
  hosts.found({1, 2, 3});
  hosts.power_off(1);
  hosts.machine(1).disk().copy_from(spare.disk());
  hosts.start(1);
  hosts.power_off(3);
  hosts.world().run_for(20s);  // member 2 has no leader, so it asks whether it was removed
  hosts.start(3);
  EXPECT_TRUE(hosts.writes(2) && hosts.writes(3));
}

TEST(SecondCluster, TheFlagIsRefusedUntilTheMajorityIsLost) {
  Hosts hosts;
  hosts.found({1, 2, 3, 4, 5});
  for (const int host : {1, 4, 5}) {
    hosts.power_off(host);
  }
  hosts.start_forced(1);
  ASSERT_TRUE(hosts.stops(1));
  EXPECT_THAT(hosts.error(1), HasSubstr("members respond at n2:7000, n3:7000"));
  hosts.power_off(1);
  hosts.power_off(3);
  for (const bool has_flag : {true, false}) {
    hosts.setup(1).forces_new_cluster = has_flag;
    hosts.start(1);
    ASSERT_TRUE(hosts.ever_serves(1));
    EXPECT_EQ(hosts.voters(1), 5U) << "the refusal has used the flag up";
    hosts.power_off(1);
  }
  hosts.start_forced(1);
  ASSERT_TRUE(hosts.writes(1));
  EXPECT_TRUE(hosts.stops(2));

  hosts.start_forced(3);
  ASSERT_TRUE(hosts.stops(3));
  EXPECT_THAT(hosts.error(3), HasSubstr("n1:7000 already continues without this one"));
}

TEST(SecondCluster, AnInterruptedAttemptUsesTheFlagUp) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  for (const int host : {1, 2, 3}) {
    hosts.power_off(host);
  }
  hosts.world().network().isolate(hosts.machine(1));
  hosts.start_forced(1);
  hosts.world().run_for(1s);
  hosts.power_off(1);
  hosts.start(1);
  ASSERT_TRUE(hosts.ever_serves(1));
  EXPECT_EQ(hosts.voters(1), 3U);
}

TEST(SecondCluster, TheFlagActsAgainOnlyAfterAStartWithoutIt) {
  Hosts hosts;
  force_first_of_three(hosts);
  hosts.grow(1, {4, 5});
  for (const int host : {1, 4, 5}) {
    hosts.power_off(host);
  }
  for (const bool has_flag : {true, true, false}) {
    hosts.setup(1).forces_new_cluster = has_flag;
    hosts.start(1);
    ASSERT_TRUE(hosts.ever_serves(1));
    EXPECT_EQ(hosts.voters(1), 3U);
    hosts.power_off(1);
  }
  hosts.start_forced(1);
  EXPECT_TRUE(hosts.writes(1));
}

// ---- Copies and moves

TEST(CopyOfAMember, NeverTakesPartEvenIfTheOriginalIsDown) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    Hosts hosts{seed};
    hosts.found({1, 2, 3});
    hosts.copy(1, 4);
    hosts.start(4);
    EXPECT_FALSE(hosts.ever_has_leader(4));
    hosts.power_off(1);
    hosts.power_off(2);
    EXPECT_FALSE(hosts.ever_has_leader(4));
    hosts.start(1);
    EXPECT_TRUE(hosts.writes(1));
    EXPECT_FALSE(hosts.ever_has_leader(4));
  }
}

TEST(CopyOfAMember, BecomesAnIndependentClusterWithTheForceFlagAndCanGrow) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.copy(1, 4);
  hosts.start_forced(4);
  ASSERT_TRUE(hosts.writes(4));
  hosts.grow(4, {5});
  hosts.power_off(1);
  hosts.world().run_for(20s);
  hosts.start(1);
  EXPECT_TRUE(hosts.writes(1) && hosts.writes(2) && hosts.writes(3) && hosts.writes(5));
  EXPECT_EQ(hosts.voters(1), 3U);
  EXPECT_EQ(hosts.voters(4), 2U);
}

TEST(CopyOfAMember, StaysOutAfterItsForceFlagWasRefused) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.power_off(1);
  hosts.copy(1, 4);
  hosts.start_forced(4);
  ASSERT_TRUE(hosts.stops(4));
  EXPECT_THAT(hosts.error(4), HasSubstr("To make an independent cluster"));
  EXPECT_FALSE(hosts.ever_has_leader(4));
  hosts.start(1);
  EXPECT_TRUE(hosts.writes(1));
}

// The member and its only running peer must form a quorum, although one of them lacks the update.
TEST(MovedMember, RejoinsIfItOrItsPeerHasMissedTheUpdate) {
  for (const int absent : {1, 2}) {
    SCOPED_TRACE(absent);
    Hosts hosts;
    hosts.found({1, 2, 3});
    hosts.power_off(absent);
    hosts.update_url(3, 1, 4);
    for (const int host : {1, 2, 3}) {
      hosts.power_off(host);
    }
    hosts.copy(1, 4);
    hosts.start(4);
    hosts.start(2);
    EXPECT_TRUE(hosts.writes(4) && hosts.writes(2));
  }
}

TEST(MovedMember, ItsOldHostStaysOutIfItOrAPeerHasMissedTheUpdate) {
  for (const int absent : {1, 2}) {
    SCOPED_TRACE(absent);
    Hosts hosts;
    hosts.found({1, 2, 3});
    hosts.power_off(absent);
    hosts.update_url(3, 1, 4);
    hosts.power_off(1);
    hosts.power_off(3);
    hosts.start(1);
    if (absent == 2) {  // otherwise, it still runs, and remembers the old address
      hosts.start(2);
    }
    hosts.world().run_for(2s);
    EXPECT_FALSE(hosts.ever_has_leader(1));
  }
}

TEST(MovedMember, EachMemberNamesTheFlagIfAllAddressesHaveChanged) {
  Hosts hosts{1};
  hosts.found({1, 2});
  hosts.move(1, 4);
  hosts.move(2, 5);
  hosts.restart(4);  // it may have reached member 2 at its old address
  EXPECT_FALSE(hosts.ever_has_leader(4));
  EXPECT_THAT(hosts.refused_by(4).at(0).advice(), HasSubstr("--accept-peer-url=1=http"));
  EXPECT_THAT(hosts.refused_by(5).at(0).advice(), HasSubstr("--accept-peer-url=2=http"));
}

TEST(MovedMember, AMemberThatMissedItsUpdateDoesNotCallItselfACopyBecauseOnePeerIsDown) {
  Hosts hosts{1};
  hosts.found({1, 2, 3});
  hosts.power_off(1);
  hosts.update_url(2, 1, 4);
  hosts.power_off(3);
  hosts.copy(1, 4);
  hosts.start(4);
  ASSERT_TRUE(hosts.writes(4));
  EXPECT_THAT(hosts.refused_by(4), testing::IsEmpty());
}

TEST(MovedMember, TwoOfThreeRegainAQuorumWithTheFlagAndKeepItAfterTheUpdate) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    Hosts hosts{seed};
    hosts.found({1, 2, 3});
    hosts.move(2, 4);
    hosts.move(3, 5);
    hosts.restart(1);
    EXPECT_FALSE(hosts.ever_has_leader(1));
    EXPECT_THAT(hosts.refused_by(1), testing::SizeIs(2));
    EXPECT_THAT(hosts.refused_by(4).at(0).advice(), HasSubstr("--accept-peer-url=2=http"));
    hosts.accept({1, 4}, 2, 4);
    ASSERT_TRUE(hosts.writes(1) && hosts.writes(4));
    EXPECT_FALSE(hosts.ever_has_leader(5));
    hosts.update_url(1, 2, 4);
    hosts.update_url(1, 3, 5);
    for (const int host : {1, 4, 5}) {
      hosts.restart(host);
    }
    EXPECT_TRUE(hosts.writes(1) && hosts.writes(4) && hosts.writes(5));
    hosts.world().run_for(20s);
    EXPECT_THAT(hosts.refused_by(1), testing::IsEmpty());
  }
}

TEST(MovedMember, AMistypedUrlInAClusterOfTwoCanBeCorrected) {
  Hosts hosts;
  hosts.found({1, 2});
  hosts.update_url(1, 2, 5);
  hosts.move(2, 4);
  hosts.accept({1, 4}, 2, 4);
  ASSERT_TRUE(hosts.writes(1));
  hosts.update_url(1, 2, 4);
  EXPECT_TRUE(hosts.writes(1) && hosts.writes(4));
}

TEST(AcceptedPeerUrl, HasNoEffectWhileTheMemberAnswersAtItsRegisteredUrl) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.copy(1, 4);
  hosts.accept({2, 3, 4}, 1, 4);
  ASSERT_TRUE(hosts.writes(2));
  EXPECT_FALSE(hosts.ever_has_leader(4));
  hosts.power_off(1);
  ASSERT_TRUE(hosts.ever_has_leader(4));
  hosts.start(1);
  hosts.world().run_for(20s);
  EXPECT_FALSE(hosts.ever_has_leader(4));
}

TEST(AcceptedPeerUrl, IsNotPassedOnToOtherMembers) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.move(1, 4);
  hosts.accept({2, 4}, 1, 4);
  hosts.world().run_for(20s);
  hosts.power_off(2);
  hosts.world().run_for(2s);
  EXPECT_FALSE(hosts.ever_has_leader(3));
}

// The log even returns to the URL that the flag has replaced.
TEST(AcceptedPeerUrl, AdmitsNobodyAfterTheLogHasChangedTheUrl) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.move(1, 4);
  hosts.accept({2, 3, 4}, 1, 4);
  ASSERT_TRUE(hosts.writes(4));
  hosts.update_url(2, 1, 4);
  hosts.world().run_for(3s);
  hosts.update_url(2, 1, 1);
  for (const int host : {2, 3, 4}) {
    hosts.restart(host);
  }
  ASSERT_TRUE(hosts.writes(2));
  EXPECT_FALSE(hosts.ever_has_leader(4) || hosts.ever_has_leader(4));
}

TEST(StaleFlags, StopNoMemberEvenIfAllOfThemRestart) {
  Hosts hosts;
  hosts.found({4, 5});
  hosts.found({1, 2, 3});
  for (const int host : {1, 2, 3}) {
    hosts.setup(host).stale_members = hosts.setup(4).members;
    hosts.power_off(host);
  }
  for (const int host : {1, 2, 3}) {
    hosts.start(host);
  }
  EXPECT_TRUE(hosts.writes(1) && hosts.writes(2) && hosts.writes(3));
}

TEST(StaleFlags, DoNotHideThatTheOtherHostsRunAnotherCluster) {
  Hosts hosts;
  hosts.found({1, 2, 3});
  hosts.power_off(1);
  hosts.found({2, 3});
  hosts.setup(1).stale_members = Members{};
  hosts.start(1);
  EXPECT_FALSE(hosts.ever_serves(1));
  EXPECT_THAT(hosts.error(1), HasSubstr("holds a member of cluster"));
}

}  // namespace
}  // namespace quorate::storesim
