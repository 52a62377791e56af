// Tests the budgets that all groups of a node share: the log, the windows of the peers, and the
// uncommitted commands.
#include <gmock/gmock.h>

#include <map>
#include <set>

#include "tests/simulated/nodes/simulated_nodes.h"

namespace quorate::testing {
namespace {

// Runs several groups. The first node leads all of them.
class GroupsWithBudgets : public SimulatedNodes {
 protected:
  static constexpr std::uint64_t kGroups = 12;
  static constexpr std::size_t kValueBytes = 2000;
  static constexpr NodeId kLeader{1};
  static constexpr NodeId kLast{3};

  // A state machine whose snapshots or commands can fail.
  class Breakable final : public simenv::Registers {
   public:
    Breakable(env::Env& env, Persistence persistence, GroupsWithBudgets& test, GroupId group,
              NodeId node)
        : Registers(env.files(), std::move(persistence)), test_(test), replica_(node, group) {}
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      if (test_.failing_commands_.contains(replica_) && !batch.empty()) {
        return invalid("the command fails");
      }
      return Registers::apply(batch, position, results);
    }
    Result<FinishSnapshot> snapshot(const std::string& folder) override {
      if (test_.failing_snapshots_.contains(replica_)) {
        return FinishSnapshot{[]() -> Result<void> { return invalid("the snapshot fails"); }};
      }
      ++test_.snapshots_[replica_.second];
      return Registers::snapshot(folder);
    }

   private:
    GroupsWithBudgets& test_;
    std::pair<NodeId, GroupId> replica_;
  };

  void configure(RuntimeOptions& options) override {
    options.core.compaction_tail = compaction_tail_;
    options.core.max_append_bytes = 2 * kValueBytes;
    options.core.max_uncommitted_bytes = max_uncommitted_bytes_;
    options.log.max_segments = max_segments_;
    options.limits.budgets = budgets_;
    options.limits.budgets.are_checked = true;
    options.snapshots.after_bytes = is_on_disk_ ? 0 : options.snapshots.after_bytes;
  }
  std::unique_ptr<StateMachine> make_machine(env::Env& env, NodeId node, GroupId group) override {
    const std::string file = is_on_disk_ ? "/group" + std::to_string(group.value()) : "";
    return std::make_unique<Breakable>(env, simenv::Registers::Persistence{file, 1'000'000}, *this,
                                       group, node);
  }

  // Restarts the nodes with their budgets, and creates the groups. Of the new groups, the last node
  // runs only those from `first_on_last_node` on.
  void create_groups(std::uint64_t first_on_last_node = 1) {
    leader();
    power_cut(simenv::Survival::kNone);
    for (std::uint64_t group = 2; group <= kGroups; ++group) {
      for (std::size_t i = 0; i < (group < first_on_last_node ? 2 : kCount); ++i) {
        node(i).create(GroupId{group}, members(), [](const Outcome&) {});
      }
    }
    for (std::uint64_t group = 1; group <= kGroups; ++group) {
      for (int left = 100; left > 0 && status(0, group).role != Role::kLeader; --left) {
        node(1).transfer(GroupId{group}, kLeader, [](const Outcome&) {});
        node(2).transfer(GroupId{group}, kLeader, [](const Outcome&) {});
        world.run_for(50ms);
      }
      ASSERT_EQ(status(0, group).role, Role::kLeader);
    }
  }
  BasicStatus status(std::size_t i, std::uint64_t group) {
    const auto found = std::make_shared<std::optional<BasicStatus>>();
    node(i).status(GroupId{group}, [found](const Result<Status>& status) {
      *found = status ? status->at : BasicStatus{};
    });
    EXPECT_TRUE(world.run_until([&] { return found->has_value(); }, kWaitTimeout));
    return found->value_or(BasicStatus{});
  }
  Answer propose(std::uint64_t group, const Bytes& command) {
    auto answer = std::make_shared<std::optional<Outcome>>();
    node(0).propose(GroupId{group}, command, RequestRoute::kThisMember,
                    [answer](const Outcome& outcome) { *answer = outcome; });
    return answer;
  }
  Answer propose_large(std::uint64_t group) {
    return propose(
        group, simenv::Registers::command(sim::Act::kPut, "large", std::string(kValueBytes, 'v')));
  }
  // Writes a large value to each of these groups, and counts the writes in their state.
  void write_round(std::uint64_t first = 1, std::uint64_t last = kGroups) {
    std::vector<Answer> answers;
    for (std::uint64_t group = first; group <= last; ++group) {
      answers.push_back(propose_large(group));
      answers.push_back(
          propose(group, simenv::Registers::command(sim::Act::kAppend, "count", "x")));
      counts_[group] += "x";
    }
    for (const Answer& answer : answers) {
      ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
    }
  }
  void write_rounds(int rounds, std::uint64_t first = 1, std::uint64_t last = kGroups) {
    for (int round = 0; round < rounds && !HasFailure(); ++round) {
      write_round(first, last);
      world.run_for(between_rounds_);
      for (std::size_t i = 0; i < kCount; ++i) {
        most_segments_ = std::max(most_segments_, segments(i));
      }
    }
  }
  std::size_t segments(std::size_t i) {
    return static_cast<std::size_t>(
        std::ranges::count_if(machine(i).disk().paths(), [](const std::string& path) {
          return path.starts_with("/data/log/") && path.find(wal::kSparePrefix) == path.npos &&
                 path.find(wal::kUnfinishedPrefix) == path.npos;
        }));
  }
  bool has_all_writes(std::size_t i, std::uint64_t group) {
    const auto found = std::make_shared<std::optional<bool>>();
    node(i).read(GroupId{group}, ReadKind::kLocal, RequestRoute::kThisMember,
                 [found, wanted = counts_[group]](const Outcome&, StateMachine* machine) {
                   *found = machine != nullptr &&
                            dynamic_cast<simenv::Registers&>(*machine).get("count") == wanted;
                 });
    EXPECT_TRUE(world.run_until([&] { return found->has_value(); }, kWaitTimeout));
    return found->value_or(false);
  }
  void expect_all_writes(std::size_t i, std::uint64_t first = 1, Duration timeout = kWaitTimeout) {
    const Instant end = world.now() + timeout;
    for (std::uint64_t group = first; group <= kGroups; ++group) {
      while (!has_all_writes(i, group) && world.now() < end) {
        world.run_for(20ms);
      }
      EXPECT_TRUE(has_all_writes(i, group)) << "group " << group << " on node " << i + 1;
    }
  }

  Budgets budgets_;
  std::uint32_t max_segments_ = 1000;
  std::uint64_t max_uncommitted_bytes_ = Options{}.max_uncommitted_bytes;
  std::uint64_t compaction_tail_ = core_options().compaction_tail;
  Duration between_rounds_{0};
  bool is_on_disk_ = false;
  std::set<std::pair<NodeId, GroupId>> failing_commands_;
  std::set<std::pair<NodeId, GroupId>> failing_snapshots_;
  std::map<GroupId, int> snapshots_;
  std::map<std::uint64_t, std::string> counts_;
  std::size_t most_segments_ = 0;
};

// ---- The log

class NodeLogBudget : public GroupsWithBudgets {
 protected:
  static constexpr std::uint32_t kMaxSegments = 12;
  // A round takes 0.4 segments, so this is three times the budget. No group reaches its own limit.
  static constexpr int kManyRounds = 90;

  // The log copies entries once it has exceeded its budget. A stuck group writes three segments.
  static constexpr std::size_t kMostSegments = kMaxSegments + 1 + 3;

  NodeLogBudget() {
    max_segments_ = kMaxSegments;
    between_rounds_ = 40ms;  // so that the snapshots keep up with the writes
  }

  void expect_budget_and_recovery() {
    EXPECT_LE(most_segments_, kMostSegments);
    failing_commands_.clear();
    failing_snapshots_.clear();
    power_cut(simenv::Survival::kNone);
    for (std::size_t i = 0; i < kCount; ++i) {
      expect_all_writes(i);
    }
  }
};

TEST_F(NodeLogBudget, SnapshotsBeginAtThreeQuartersOfTheBudget) {
  create_groups();
  while (most_segments_ < kMaxSegments * 3 / 4 && !HasFailure()) {
    write_rounds(1);
  }
  EXPECT_THAT(snapshots_, ::testing::IsEmpty());
  write_rounds(kManyRounds);
  EXPECT_EQ(snapshots_.size(), kGroups);
  EXPECT_LE(most_segments_, kMaxSegments);
  expect_budget_and_recovery();
}

TEST_F(NodeLogBudget, StateMachinesOnDiskAreFlushedInstead) {
  is_on_disk_ = true;
  create_groups();
  write_rounds(kManyRounds);
  EXPECT_THAT(snapshots_, ::testing::IsEmpty());
  expect_budget_and_recovery();
}

TEST_F(NodeLogBudget, TheFewEntriesOfAnIdleGroupAreCopiedWithoutASnapshot) {
  create_groups();
  write_rounds(1);
  write_rounds(kManyRounds, 2);
  EXPECT_FALSE(snapshots_.contains(kGroup));
  expect_budget_and_recovery();
}

TEST_F(NodeLogBudget, AFailedGroupKeepsOnlyItsOwnEntries) {
  create_groups();
  failing_commands_.emplace(kLast, kGroup);
  write_rounds(kManyRounds);
  expect_budget_and_recovery();
}

TEST_F(NodeLogBudget, AGroupWhoseSnapshotsFailKeepsOnlyItsOwnEntries) {
  failing_snapshots_ = {{kLeader, kGroup}, {NodeId{2}, kGroup}, {kLast, kGroup}};
  create_groups();
  write_rounds(kManyRounds);
  EXPECT_TRUE(noted("the snapshot fails"));
  expect_budget_and_recovery();
}

// Most entries of the log belong to the stuck group, but few of its bytes.
TEST_F(NodeLogBudget, AStuckGroupWithManySmallEntriesKeepsOnlyItsOwnEntries) {
  create_groups();
  failing_commands_.emplace(kLast, kGroup);
  Answer last;
  for (int i = 0; i < 2000; ++i) {
    last = propose(1, simenv::Registers::command(sim::Act::kPut, "k", ""));
  }
  ASSERT_EQ(status_in(last), OutcomeStatus::kDone);
  write_rounds(kManyRounds, 2);
  expect_budget_and_recovery();
}

TEST_F(NodeLogBudget, AGroupWithoutALeaderKeepsOnlyItsOwnEntries) {
  create_groups();
  write_rounds(10);
  node(1).remove(kGroup, true, [](const Outcome&) {});
  node(2).remove(kGroup, true, [](const Outcome&) {});
  world.run_for(100ms);
  propose_large(1);  // this entry is never committed
  write_rounds(kManyRounds, 2);
  EXPECT_EQ(status(0, 1).leader, kNoNode);
  EXPECT_LE(most_segments_, kMostSegments);
  EXPECT_TRUE(has_all_writes(0, 1));
}

TEST_F(NodeLogBudget, ADeadFollowerKeepsNoEntries) {
  create_groups();
  machine(2).kill();
  write_rounds(kManyRounds);
  start(2);
  expect_all_writes(2);
  expect_budget_and_recovery();
}

// ---- The windows of the peers

// Follows the messages between the leader and the last node, without the runtime's own accounts.
class NodePeerWindows : public GroupsWithBudgets {
 protected:
  static constexpr std::uint64_t kWindowBytes = 16'000;

  NodePeerWindows() {
    budgets_.window_bytes = kWindowBytes;
    budgets_.window_snapshots = 2;
    compaction_tail_ = 0;
    budgets_.cache_bytes = 20'000;  // so that the leader reads the missed entries from its disk
  }

  void start_measuring() {
    in_flight_.clear();
    offers_.clear();
    most_bytes_ = most_offers_ = elections_ = 0;
  }
  void snapshot_all_groups() {
    for (std::uint64_t group = 1; group <= kGroups; ++group) {
      auto answer = std::make_shared<std::optional<Outcome>>();
      node(0).snapshot(GroupId{group}, [answer](const Outcome& outcome) { *answer = outcome; });
      ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
    }
  }

  std::uint64_t most_bytes_ = 0;
  std::size_t most_offers_ = 0;
  std::size_t elections_ = 0;

 private:
  [[nodiscard]] bool traces() const override { return true; }
  void on_step(GroupId group, Instant /*now*/, const BasicStatus& before, const BasicStatus& after,
               const Event* event, const Output& output) override {
    elections_ += after.term > before.term ? 1 : 0;
    if (after.id != kLeader) {
      return;
    }
    const auto* received = event != nullptr ? std::get_if<Received>(event) : nullptr;
    if (received != nullptr && received->message.from == kLast) {
      on_answer(group, received->message);
    }
    if (event != nullptr && std::holds_alternative<SnapshotFailed>(*event)) {
      offers_.erase(group);
    }
    for (const Message& message : output.send_now) {
      if (message.to == kLast) {
        on_sent(group, message);
      }
    }
  }
  void on_answer(GroupId group, const Message& message) {
    if (const auto* accepted = std::get_if<AppendAccepted>(&message.body)) {
      offers_.erase(group);
      std::erase_if(in_flight_, [&](const auto& entry) {
        return entry.first.first == group && entry.first.second <= accepted->match;
      });
    } else if (std::holds_alternative<raft::SnapshotAccepted>(message.body)) {
      offers_.erase(group);
    }
  }
  void on_sent(GroupId group, const Message& message) {
    if (std::holds_alternative<InstallSnapshot>(message.body)) {
      offers_.insert(group);
      most_offers_ = std::max(most_offers_, offers_.size());
    } else if (const auto* append = std::get_if<Append>(&message.body)) {
      for (const Entry& entry : append->entries) {
        in_flight_[{group, entry.index}] = entry.cost();
      }
      std::uint64_t bytes = 0;
      for (const auto& [entry, cost] : in_flight_) {
        bytes += cost;
      }
      most_bytes_ = std::max(most_bytes_, bytes);
    }
  }

  std::map<std::pair<GroupId, Index>, std::uint64_t> in_flight_;
  std::set<GroupId> offers_;
};

TEST_F(NodePeerWindows, AReturningNodeReceivesHalfAWindowAtATime) {
  create_groups();
  machine(2).kill();
  write_rounds(20);
  start_measuring();
  start(2);
  expect_all_writes(2);
  EXPECT_GT(most_bytes_, kWindowBytes / 4);
  EXPECT_LE(most_bytes_, kWindowBytes / 2 + 2 * kValueBytes);
  EXPECT_EQ(elections_, 0U);
}

TEST_F(NodePeerWindows, AppendsThatWaitForAHangingDiskKeepTheWindowFull) {
  create_groups();
  write_rounds(1);
  wait_for_idle_disks();
  start_measuring();
  machine(2).hang_disk(true);
  for (int i = 0; i < 10; ++i) {
    write_rounds(2);
    world.run_for(2 * Options{}.resend_timeout);
  }
  EXPECT_LE(most_bytes_, kWindowBytes + 4 * kValueBytes);
  machine(2).hang_disk(false);
  expect_all_writes(2);
}

TEST_F(NodePeerWindows, ANewEntryOvertakesTheGroupsThatCatchUp) {
  create_groups();
  machine(2).kill();
  write_rounds(60, 2);
  machine(2).disk().behavior().slowness = 10;
  start(2);
  machine(1).kill();  // from now on, each commit needs the last node
  world.run_for(300ms);
  write_round(1, 1);
  for (std::uint64_t group = 2; group <= kGroups; ++group) {
    EXPECT_FALSE(has_all_writes(2, group)) << "the groups must take turns";
  }
  expect_all_writes(2);
}

TEST_F(NodePeerWindows, AReturningNodeReceivesFewSnapshotsAtATime) {
  create_groups();
  machine(2).kill();
  write_rounds(10);
  snapshot_all_groups();
  start(2);
  expect_all_writes(2);
  EXPECT_EQ(most_offers_, budgets_.window_snapshots);
}

TEST_F(NodePeerWindows, GroupsThatThePeerDoesNotRunLeaveTheWindowToTheOthers) {
  create_groups(kGroups);
  machine(2).kill();
  write_rounds(10);
  snapshot_all_groups();
  start(2);
  expect_all_writes(2, kGroups, 5s);
}

// ---- Uncommitted commands

TEST_F(GroupsWithBudgets, TheObserverSlowsTheTransferOfOldEntriesDown) {
  budgets_.cache_bytes = 10 * kValueBytes;
  create_groups();
  machine(2).kill();
  write_rounds(20);
  pause_per_byte = 20us;  // ten seconds for the entries of all groups
  start(2);
  world.run_for(5s);
  EXPECT_FALSE(std::ranges::all_of(
      counts_, [&](const auto& group) { return has_all_writes(2, group.first); }));
  expect_all_writes(2, 1, 6s);
  EXPECT_TRUE(snapshots_.empty());
}

TEST_F(GroupsWithBudgets, LeadersShareTheLimitForUncommittedCommands) {
  constexpr std::size_t kFitting = 2 * kGroups;
  max_uncommitted_bytes_ = kFitting * (kValueBytes + 100);
  create_groups();
  wait_for_idle_disks();
  machine(1).hang_disk(true);
  machine(2).hang_disk(true);
  std::vector<Answer> answers;
  for (std::size_t round = 0; round < kFitting; ++round) {
    for (std::uint64_t group = 2; group <= kGroups; ++group) {
      answers.push_back(propose_large(group));
    }
    world.run_for(1ms);
  }
  const Answer of_idle_group = propose_large(1);
  world.run_for(1ms);
  machine(1).hang_disk(false);
  machine(2).hang_disk(false);
  EXPECT_EQ(status_in(of_idle_group), OutcomeStatus::kDone);
  const auto accepted = static_cast<std::size_t>(std::ranges::count_if(
      answers, [&](const Answer& answer) { return status_in(answer) == OutcomeStatus::kDone; }));
  EXPECT_GE(accepted, kFitting);
  EXPECT_LE(accepted, kFitting + kGroups);
}

}  // namespace
}  // namespace quorate::testing
