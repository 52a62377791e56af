// Runs the nodes of the library on simulated machines. The simulation has one real thread, so a
// node that waited without its Env would block these tests for ever.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "env/sim/world.h"
#include "lab/sim/runtime/registers.h"
#include "library_cluster.h"
#include "machine/saved_state.h"
#include "node/node_implementation.h"
#include "quorate/typed.h"

namespace quorate::simenv {
namespace {

using namespace std::chrono_literals;

// Returns the fingerprint of the run.
std::uint64_t crash_and_restart_the_leader(std::uint64_t seed) {
  LibraryCluster cluster{seed};
  EXPECT_TRUE(cluster.append("a").done());
  const NodeId first = cluster.leader();
  EXPECT_TRUE(cluster.await(cluster.group(first).snapshot()).done());
  cluster.machine(first).crash();
  EXPECT_TRUE(cluster.append("b").done());
  cluster.start = Start::kRestart;
  cluster.start_all();
  cluster.world.run_for(5s);
  EXPECT_EQ(cluster.read(first), "ab");
  return cluster.world.hash();
}

TEST(LibraryNodes, SurviveACrashAndRepeatTheRunOfASeed) {
  EXPECT_EQ(crash_and_restart_the_leader(1), crash_and_restart_the_leader(1));
}

TEST(LibraryNodes, AWaitOutlastsIdleTimesAndTheLeaderAndEndsWithTheChange) {
  LibraryCluster cluster{6};
  const NodeId first = cluster.leader();
  const auto waiting = cluster.wait_for(NodeId{first.value() % 3 + 1}, "ab");
  ASSERT_TRUE(cluster.append("a").done());
  cluster.world.run_for(21s);
  cluster.machine(first).crash();
  const Outcome written = cluster.append("b");
  const Instant written_at = cluster.world.now();
  EXPECT_EQ(cluster.await(waiting).position, written.position);
  EXPECT_LT(cluster.world.now() - written_at, 100ms);
}

TEST(LibraryNodes, AWaitEndsAtItsDeadlineByCancellationOrWithoutAMajority) {
  LibraryCluster cluster{7};
  ASSERT_TRUE(cluster.append("a").done());
  std::stop_source source;
  const auto cancelled = cluster.wait_for(NodeId{1}, "never", {.cancel = source.get_token()});
  const auto cut_off = cluster.wait_for(NodeId{1}, "never");
  const Instant began = cluster.world.now();
  EXPECT_EQ(cluster.await(cluster.wait_for(NodeId{1}, "never", {.timeout = 12s})).refusal,
            Refusal::kTimedOut);
  EXPECT_EQ(std::chrono::round<std::chrono::seconds>(cluster.world.now() - began), 12s);
  source.request_stop();
  EXPECT_EQ(cluster.await(cancelled).detail, "the request was cancelled");
  cluster.machine(NodeId{2}).crash();
  cluster.machine(NodeId{3}).crash();
  EXPECT_EQ(cluster.await(cut_off).status, OutcomeStatus::kRefused);
}

TEST(LibraryNodes, AStalledLeaderHandsOver) {
  LibraryCluster cluster{8};
  const NodeId first = cluster.leader();
  const Group group = cluster.group(first);
  const Bytes command = Registers::command(sim::Act::kAppend, "k", "a");
  cluster.world.run_for(1s);
  const auto unblocked = cluster.block_machine(first);
  const auto stalled = group.propose(command.text());
  cluster.world.run_for(4s);
  EXPECT_EQ(cluster.leader(), first);
  cluster.world.run_for(2s);
  EXPECT_NE(cluster.leader(), first);
  unblocked->notify();
  EXPECT_TRUE(cluster.await(stalled).done());
}

TEST(LibraryNodes, AWitnessCompactsItsLogAlthoughTheMembersOnlyFlush) {
  constexpr NodeId kWitness{3};
  LibraryCluster cluster{1, [](NodeId, NodeOptions& options, env::Files& files) -> Node::Machines {
                           options.members[2].witness = true;
                           options.snapshot_after_bytes = 0;
                           options.segment_bytes = 16384;
                           options.log_bytes = 65536;
                           return [&files](GroupId) { return std::make_unique<Registers>(files); };
                         }};
  for (int i = 0; i < 1500; ++i) {
    ASSERT_TRUE(cluster.append("x").done());
  }
  EXPECT_GT(cluster.await(cluster.group(kWitness).status())->snapshot, Index{});
}

// The first group fills the node's window for the voter, so the second one can't send it anything.
TEST(LibraryNodes, AWitnessReplacesAVoterWhoseWindowAnotherGroupHasFilled) {
  constexpr NodeId kLeader{1};
  constexpr GroupId kOther{2};
  LibraryCluster cluster{1, [&](NodeId, NodeOptions& options, env::Files& files) -> Node::Machines {
                           options.members[0].priority = 1;
                           options.members[2].witness = true;
                           options.groups = {kFirstGroup, kOther};
                           options.segment_bytes = NodeOptions{}.segment_bytes;
                           return [&files](GroupId) { return std::make_unique<Registers>(files); };
                         }};
  const auto put = [&](GroupId group, std::size_t bytes) {
    const auto command = Registers::command(sim::Act::kPut, "k", std::string(bytes, 'x'));
    return cluster.await(cluster.node(kLeader).group(group).propose(command.text()));
  };
  cluster.world.run_for(10s);  // node 1 now leads both groups
  cluster.machine(NodeId{2}).hang_disk(true);
  ASSERT_TRUE(put(kFirstGroup, Budgets{}.window_bytes / 2).done());
  const Instant began = cluster.world.now();
  EXPECT_TRUE(put(kOther, 1).done());
  EXPECT_LT(cluster.world.now() - began, NodeOptions{}.election_timeout);
}

TEST(LibraryNodes, AStopWaitsForAReadOfTheLog) {
  LibraryCluster cluster{2};
  ASSERT_TRUE(cluster.append("a").done());
  Machine& machine = cluster.machine(cluster.leader());
  machine.hang_disk(true);
  const auto commands = cluster.group(cluster.leader()).read_log(Index{});
  cluster.world.run_for(10ms);
  machine.stop();
  cluster.world.run_for(10ms);
  EXPECT_FALSE(machine.down());
  machine.hang_disk(false);
  cluster.run_until([&] { return machine.down(); });
  EXPECT_EQ(cluster.await(commands)->size(), 1U);
  EXPECT_TRUE(cluster.append("b").done());
}

TEST(LibraryNodes, MayCrashWhileTheyStopOrStart) {
  LibraryCluster cluster{3};
  ASSERT_TRUE(cluster.append("a").done());
  cluster.start = Start::kRestart;
  Machine& machine = cluster.machine(NodeId{1});
  for (Duration delay = 1us; delay < 100ms; delay *= 2) {
    machine.stop();
    cluster.world.run_for(delay);
    machine.crash();
    machine.start();
    cluster.world.run_for(delay);
    machine.crash();
    cluster.start_all();
  }
  cluster.world.run_for(5s);
  EXPECT_EQ(cluster.read(NodeId{1}), "a");
}

TEST(LibraryNodes, DiscoverThatTheyHaveLostTheirDisk) {
  LibraryCluster cluster{4};
  Machine& machine = cluster.machine(cluster.leader());
  machine.crash();
  machine.wipe();
  for (Duration delay = 1us; delay < 1s; delay *= 2) {  // the first crashes interrupt the discovery
    machine.start();
    cluster.world.run_for(delay);
    machine.crash();
  }
  EXPECT_THAT(cluster.start_error, ::testing::HasSubstr("has already run in this cluster"));
}

TEST(LibraryNodes, ATransferWithoutATargetChoosesAResponsiveVoter) {
  LibraryCluster cluster{5};
  const NodeId first = cluster.leader();
  std::vector<NodeId> others{NodeId{1}, NodeId{2}, NodeId{3}};
  std::erase(others, first);
  cluster.machine(others[0]).kill();
  ASSERT_TRUE(cluster.append("a").done());
  EXPECT_EQ(cluster.await(cluster.group(first).transfer(kNoNode)).refusal, Refusal::kInvalid);
  EXPECT_EQ(cluster.transfer_to_best_successor(others[1]).refusal, Refusal::kNotLeader);
  EXPECT_TRUE(cluster.transfer_to_best_successor(first).done());
  cluster.run_until([&] { return cluster.last_leader == others[1]; });
  cluster.machine(first).kill();
  cluster.world.run_for(50ms);
  EXPECT_EQ(cluster.transfer_to_best_successor(others[1]).refusal, Refusal::kNotReady);
}

// ---- Versions and timers of typed state machines

using ::testing::HasSubstr;

struct AddOne {};
struct BreakLater {};
struct BreakNow {};
struct DoubleNow {
  static constexpr int kSince = 2;
};
struct DoubleLater {
  static constexpr int kSince = 2;
};

struct OldTally {
  using Commands = quorate::Commands<AddOne, BreakLater, BreakNow>;
  static constexpr int kVersion = 1;

  int apply(AddOne /*command*/) { return ++total; }
  void apply(BreakLater /*command*/, Timers<OldTally>& timers) { timers.start(1h, BreakNow{}); }
  void apply(BreakNow /*command*/) {
    total += 100;
    throw std::out_of_range{"no such seat"};
  }

  int total = 0;
};
struct NewTally {
  using Commands = quorate::Commands<AddOne, BreakLater, RemovedCommand, DoubleNow, DoubleLater>;
  static constexpr int kVersion = 2;

  int apply(AddOne /*command*/) { return ++total; }
  // This is a mistake: an old command starts a timer with a new command.
  void apply(BreakLater /*command*/, Timers<NewTally>& timers) { timers.start(1h, DoubleNow{}); }
  void apply(DoubleNow /*command*/) {
    total *= 2;
    ++doublings;
  }
  void apply(DoubleLater /*command*/, Timers<NewTally>& timers) { timers.start(1s, DoubleNow{}); }

  int total = 0;
  int doublings = 0;
};

// Stores the snapshots of a MemoryMachine on a simulated disk, instead of the real one.
class OnSimulatedDisk final : public StateMachine, public detail::TimedMachine {
 public:
  OnSimulatedDisk(std::unique_ptr<MemoryMachine> inner, env::Files& files)
      : inner_(std::move(inner)), files_(files) {}

  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return FinishSnapshot{
        [this, folder, state = inner_->save()] { return write_state(files_, folder, state); }};
  }
  Result<void> restore(const std::string& folder, std::string_view /*position*/) override {
    return inner_->load(*read_state(files_, folder));
  }
  Result<std::string> open() override { return inner_->open(); }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    return inner_->apply(batch, position, results);
  }
  std::uint64_t hash() override { return inner_->hash(); }
  std::uint32_t version() const noexcept override { return inner_->version(); }
  std::optional<Timestamp> next_timer() const override {
    return detail::timers_of(*inner_).next_timer();
  }

 private:
  std::unique_ptr<MemoryMachine> inner_;
  env::Files& files_;
};

// Three members that begin with OldTally. The functions take the numbers of nodes.
class TypedNodes : public ::testing::Test {
 protected:
  TypedNodes() { lead(1); }

  Machine& machine(unsigned node) const { return cluster_.machine(NodeId{node}); }
  Group group(unsigned node) const { return cluster_.group(NodeId{node}); }
  GroupStatus status(unsigned node) { return *cluster_.await(group(node).status()); }
  void settle() { cluster_.world.run_for(3s); }
  void lead(unsigned node) {
    if (cluster_.leader() != NodeId{node}) {
      ASSERT_TRUE(cluster_.await(cluster_.group(cluster_.leader()).transfer(NodeId{node})).done());
    }
    settle();
  }
  void restart(unsigned node, int version) {
    if (machine(node).up()) {
      machine(node).kill();
    }
    versions_[node] = version;
    machine(node).start();
    settle();
  }
  void upgrade_all() {
    for (const unsigned node : {1U, 2U, 3U}) {
      restart(node, 2);
    }
    lead(1);
  }
  void start_fourth(int version) {
    cluster_.add_machine("n4");
    restart(4, version);
  }
  Future<Outcome> send(unsigned node, const auto& command) {
    return Future<Outcome>::of([&](Done done) {
      cluster_.node(NodeId{node})
          .propose(kFirstGroup, encode_command<NewTally>(command), RequestRoute::kThroughLeader,
                   true, {.min_version = detail::version_needed_by(command)}, std::move(done));
    });
  }
  Outcome propose(unsigned node, const auto& command) {
    return cluster_.await(send(node, command));
  }
  int add_one(unsigned node) { return *detail::decode_response<int>(propose(node, AddOne{})); }
  static void expect_lagging(const Outcome& outcome, const char* text) {
    EXPECT_EQ(outcome.refusal, Refusal::kNeedsUpgrade) << describe(outcome);
    EXPECT_THAT(outcome.detail, HasSubstr(text));
  }
  Node::Machines prepare(NodeId id, NodeOptions& options, env::Files& files) {
    if (id == fourth_.id) {
      options.members.push_back(fourth_);
      options.start = Start::kJoin;
    }
    options.compare_every = 1;
    return [&files, is_new = versions_[id.value()] == 2](GroupId) {
      return std::make_unique<OnSimulatedDisk>(
          is_new ? typed_machine<NewTally>() : typed_machine<OldTally>(), files);
    };
  }

  Member fourth_{NodeId{4}, "n4:7000"};
  std::map<std::uint64_t, int> versions_;
  LibraryCluster cluster_{6, std::bind_front(&TypedNodes::prepare, this)};
};

TEST_F(TypedNodes, EveryLeaderRefusesANewCommandUntilAllMembersAreNew) {
  restart(2, 2);
  expect_lagging(propose(2, DoubleNow{}), "n1 has version 1, and n3 has version 1");
  restart(3, 2);
  lead(2);
  expect_lagging(propose(2, DoubleNow{}), "needs version 2, but n1 has version 1;");
  EXPECT_EQ(status(3).available_version, 1U);
  EXPECT_EQ(add_one(1), 1);
  restart(1, 2);
  EXPECT_EQ(cluster_
                .await(Future<Result<std::vector<GroupStatus>>>::of(
                    [&](auto done) { cluster_.node(NodeId{3}).statuses(done); }))
                ->at(0)
                .available_version,
            2U);
  EXPECT_EQ(status(3).version, 0U);
  const auto first = send(3, DoubleNow{});
  EXPECT_TRUE(propose(3, DoubleLater{}).done());
  EXPECT_TRUE(cluster_.await(first).done());
  settle();
  EXPECT_EQ(add_one(1), 5);
  EXPECT_EQ(status(1).version, 2U);
}

TEST_F(TypedNodes, AReportEndsWithItsConnection) {
  upgrade_all();
  machine(3).crash();
  settle();
  expect_lagging(propose(1, DoubleNow{}), "n3 is unreachable");
  restart(3, 1);
  expect_lagging(propose(1, DoubleNow{}), "n3 has version 1");
  restart(3, 2);
  cluster_.world.network().reset(machine(1), machine(3));
  settle();
  EXPECT_TRUE(propose(1, DoubleNow{}).done());
}

TEST_F(TypedNodes, AllMembersCanReturnToTheOldProgramUntilTheFirstNewCommand) {
  upgrade_all();
  for (const unsigned node : {1U, 2U, 3U}) {
    add_one(node);
    ASSERT_TRUE(cluster_.await(group(node).snapshot()).done());
    restart(node, 1);
    ASSERT_TRUE(machine(node).up()) << cluster_.start_error;
    add_one(node);
    settle();
    EXPECT_EQ(status(node).diverged_at, Index{});
  }
  EXPECT_EQ(add_one(1), 7);
}

TEST_F(TypedNodes, AnOldProgramDoesNotStartAfterTheFirstNewCommand) {
  upgrade_all();
  ASSERT_TRUE(propose(1, DoubleNow{}).done());
  ASSERT_TRUE(cluster_.await(group(1).change({status(1).members, {}})).done());
  for (const char* source : {"the log", "a snapshot"}) {
    restart(1, 1);
    EXPECT_THAT(std::exchange(cluster_.start_error, {}),
                HasSubstr("Start this node with version 2"))
        << source;
    EXPECT_TRUE(propose(2, DoubleNow{}).done()) << "a new leader needs no reports any more";
    restart(1, 2);
    ASSERT_TRUE(cluster_.await(group(1).snapshot()).done());
  }
}

TEST_F(TypedNodes, ANewCommandThatIsLostWithItsLeaderDoesNotRaiseTheVersion) {
  upgrade_all();
  cluster_.world.network().isolate(machine(1));
  EXPECT_EQ(propose(1, DoubleNow{}).status, OutcomeStatus::kUnknown);
  EXPECT_EQ(status(1).version, 2U);
  restart(3, 1);
  cluster_.world.network().heal();
  settle();
  settle();
  lead(1);
  expect_lagging(propose(1, DoubleNow{}), "n3 has version 1");
  restart(1, 1);
  EXPECT_EQ(add_one(1), 1);
}

TEST_F(TypedNodes, AMemberThatMissesTheFirstNewCommandAndReturnsOldStopsAlone) {
  upgrade_all();
  machine(3).crash();
  ASSERT_TRUE(propose(1, DoubleNow{}).done()) << "the leader has not noticed the crash yet";
  restart(3, 1);
  EXPECT_THAT(status(3).health_detail, HasSubstr("Start this node with version 2"));
  EXPECT_EQ(add_one(1), 1);
  restart(3, 2);
  EXPECT_EQ(add_one(3), 2);
}

TEST_F(TypedNodes, ALearnerCountsFromTheMomentOfItsAddition) {
  upgrade_all();
  start_fourth(1);
  const auto added = group(1).add_learner(fourth_);
  status(1);  // waits until the leader has appended the change, but not until it is committed
  expect_lagging(propose(1, DoubleNow{}), "n4 has version 1");
  ASSERT_TRUE(cluster_.await(added).done());
  const auto removed = group(1).remove(fourth_.id);
  status(1);
  EXPECT_TRUE(propose(1, DoubleNow{}).done()) << "it waits for the end of the change";
  EXPECT_TRUE(cluster_.await(removed).done());
  expect_lagging(cluster_.await(group(1).add(fourth_)), "n4 has version 1");
}

TEST_F(TypedNodes, AnOldNodeThatJoinsLaterDoesNotBecomeAVoter) {
  upgrade_all();
  ASSERT_TRUE(propose(1, DoubleNow{}).done());
  ASSERT_TRUE(cluster_.await(group(1).add(fourth_)).done());
  start_fourth(1);
  EXPECT_THAT(status(4).health_detail, HasSubstr("Start this node with version 2"));
  expect_lagging(cluster_.await(group(1).change({status(1).members, {}})), "n4 has version 1");
  EXPECT_EQ(status(1).voters.size(), 3U);
  restart(4, 2);
  EXPECT_EQ(status(1).voters.size(), 4U);
}

TEST_F(TypedNodes, AWitnessNeedsNoUpgrade) {
  upgrade_all();
  fourth_.witness = true;
  start_fourth(1);
  ASSERT_TRUE(cluster_.await(group(1).add(fourth_)).done());
  EXPECT_TRUE(propose(1, DoubleNow{}).done());
  settle();
  restart(4, 1);
  EXPECT_EQ(status(4).health, Health::kHealthy);
  EXPECT_EQ(status(4).voters.size(), 4U);
}

TEST_F(TypedNodes, AnOldCommandCannotStartATimerWithANewCommand) {
  restart(3, 2);
  ASSERT_TRUE(propose(1, BreakLater{}).done());
  settle();
  EXPECT_THAT(status(3).health_detail, HasSubstr("DoubleNow, which needs version 2"));
  restart(3, 1);
  EXPECT_EQ(add_one(3), 1);
}

}  // namespace
}  // namespace quorate::simenv
