// Tests with real threads that a slow group delays no other group. Each test blocks a call of one
// state machine. If other groups waited for this call, the test would never end.
#include <gmock/gmock.h>

#include <array>
#include <atomic>
#include <condition_variable>
#include <future>
#include <mutex>
#include <set>

#include "quorate/node.h"
#include "tests/support/api_fixture.h"

namespace quorate {
namespace {

constexpr std::string_view kSlowCommand = "+1";

// Blocks chosen calls of state machines until the test releases them.
class BlockedCalls {
 public:
  void block(const std::string& call) {
    const std::scoped_lock lock{mutex_};
    blocked_.insert(call);
  }
  void release(const std::string& call) {
    const std::scoped_lock lock{mutex_};
    blocked_.erase(call);
    changed_.notify_all();
  }
  void release_all() {
    const std::scoped_lock lock{mutex_};
    blocked_.clear();
    changed_.notify_all();
  }
  void await(const std::string& call) {
    std::unique_lock lock{mutex_};
    changed_.wait(lock, [&] { return waiting_.contains(call); });
  }
  // Waits while this call is blocked.
  void pass(const std::string& call) {
    std::unique_lock lock{mutex_};
    const auto waiting = waiting_.insert(call);
    changed_.notify_all();
    changed_.wait(lock, [&] { return !blocked_.contains(call); });
    waiting_.erase(waiting);
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::set<std::string> blocked_;
  std::multiset<std::string> waiting_;
};

// A Tally whose calls can be blocked. Their names contain the group, as in "restore 1".
class SlowTally final : public StateMachine {
 public:
  // `commands` counts the commands of all groups without a lock. It may be null.
  SlowTally(BlockedCalls& calls, GroupId group, std::size_t* commands)
      : calls_(calls), group_(std::to_string(group.value())), commands_(commands) {}
  ~SlowTally() override { pass("destroy"); }

  Result<std::string> open() override {
    pass("open");
    return tally_.open();
  }
  // Takes no lock for ordinary commands, because it would hide data races from ThreadSanitizer.
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    EXPECT_FALSE(is_in_call_);
    if (commands_ != nullptr) {
      *commands_ += batch.size();
    }
    if (!batch.empty() && batch.back().payload == kSlowCommand) {
      pass("apply");
    }
    return tally_.apply(batch, position, results);
  }
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    const std::shared_ptr<void> capture{
        nullptr, [&calls = calls_, group = group_](void*) { calls.pass("release " + group); }};
    return FinishSnapshot{[this, capture, finish = tally_.snapshot(folder).value()] {
      calls_.pass("finish " + group_);
      return finish();
    }};
  }
  Result<void> restore(const std::string& folder, std::string_view position) override {
    pass("restore");
    return tally_.restore(folder, position);
  }
  std::uint64_t hash() override { return tally_.hash(); }
  [[nodiscard]] auto total() const { return tally_.total(); }

 private:
  void pass(const std::string& function) {
    EXPECT_FALSE(std::exchange(is_in_call_, true)) << function << " overlaps another call";
    calls_.pass(function + " " + group_);
    is_in_call_ = false;
  }

  BlockedCalls& calls_;
  const std::string group_;
  std::size_t* const commands_;
  bool is_in_call_ = false;
  testing::Tally tally_;
};

class SlowGroupTest : public testing::ApiTest {
 protected:
  static constexpr std::uint64_t kGroups = 4;
  static constexpr int kBeforeSnapshot = 3000;  // more than a log keeps behind a snapshot

  ~SlowGroupTest() override {
    calls_.release_all();
    nodes_.clear();
  }

  // Opens a node that is the only member of its groups.
  void open_first(std::size_t apply_threads) {
    members_ = {new_member(1)};
    NodeOptions options = options_of(members_[0], Start::kNewCluster);
    options.apply_threads = apply_threads;
    for (std::uint64_t id = 2; id <= kGroups; ++id) {
      options.groups.emplace_back(id);
    }
    open_node(1, options);
  }
  // Adds a second node as a learner of the groups 1 and 2. Returns while it restores group 1.
  void begin_restore() {
    open_first(1);
    propose_many({1}, kBeforeSnapshot);
    ASSERT_TRUE(group(1, 1).snapshot().get().done());
    const Member second = new_member(2);
    NodeOptions options = options_of(second, Start::kJoin);
    options.id = second.id;
    options.groups = {GroupId{1}, GroupId{2}};
    options.max_waiting_requests = 100;
    open_node(2, options);
    calls_.block("restore 1");
    for (const std::uint64_t id : {1U, 2U}) {
      ASSERT_EQ(group(1, id).propose("0").get().status, OutcomeStatus::kDone);
      ASSERT_TRUE(group(1, id).add_learner(second).get().done());
    }
    calls_.await("restore 1");
  }
  void propose_many(const std::vector<std::uint64_t>& groups, int count) {
    std::vector<Future<Outcome>> outcomes;
    for (int i = 0; i < count; ++i) {
      for (const std::uint64_t id : groups) {
        outcomes.push_back(group(1, id).propose("1"));
      }
    }
    for (Future<Outcome>& outcome : outcomes) {
      EXPECT_TRUE(outcome.get().done());
    }
  }
  Group group(std::uint64_t on, std::uint64_t id) { return node(on).group(GroupId{id}); }
  static bool is_ready(const auto& future) {
    return future.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
  }
  Future<Response<std::int64_t>> local_total(std::uint64_t on, std::uint64_t id) {
    return group(on, id).read([](const SlowTally& tally) { return tally.total(); },
                              ReadKind::kLocal);
  }
  void await_total(std::uint64_t on, std::uint64_t id, std::int64_t expected) {
    for (auto total = local_total(on, id).get(); !total || *total != expected;) {
      std::this_thread::yield();
      total = local_total(on, id).get();
    }
  }

  BlockedCalls calls_;
  std::array<std::size_t, 2> commands_{};  // by node

 private:
  void open_node(std::uint64_t id, NodeOptions options) {
    options.forward = true;
    options.request_timeout = std::chrono::minutes{10};
    std::size_t* const commands = options.apply_threads == 1 ? &commands_.at(id - 1) : nullptr;
    auto opened = Node::open(options, [this, commands](GroupId group) {
      return std::make_unique<SlowTally>(calls_, group, commands);
    });
    ASSERT_TRUE(opened.has_value()) << opened.error().message;
    nodes_.insert_or_assign(NodeId{id}, std::move(opened.value()));
  }
};

TEST_F(SlowGroupTest, WithOneThreadTheGroupsCanShareDataWithoutALock) {
  open_first(1);
  propose_many({1, 2, 3, 4}, 200);
  EXPECT_EQ(commands_[0], 800U);
}

TEST_F(SlowGroupTest, AllOtherGroupsContinueWhileOneThreadIsFree) {
  open_first(3);
  calls_.block("apply 1");
  calls_.block("apply 2");
  auto first = group(1, 1).propose(kSlowCommand);
  auto second = group(1, 2).propose(kSlowCommand);
  calls_.await("apply 1");
  calls_.await("apply 2");
  auto total = local_total(1, 1);
  propose_many({3, 4}, 200);
  EXPECT_FALSE(is_ready(total)) << "the query has overlapped apply()";

  calls_.release_all();
  EXPECT_EQ(first.get().result, "1");
  EXPECT_EQ(second.get().result, "1");
  EXPECT_EQ(total.get().value, 1);
  propose_many({1, 2, 3, 4}, 200);
  EXPECT_EQ(local_total(1, 1).get().value, 201);
  EXPECT_EQ(local_total(1, 4).get().value, 400);
}

TEST_F(SlowGroupTest, ARestoreDelaysOnlyItsOwnCommandsAndQueries) {
  begin_restore();
  auto total = local_total(2, 1);
  propose_many({1, 2}, 20);
  await_total(2, 2, 20);
  EXPECT_FALSE(is_ready(total)) << "the query has overlapped restore()";

  calls_.release_all();
  EXPECT_GE(total.get().value, kBeforeSnapshot);
  await_total(2, 1, kBeforeSnapshot + 20);
}

TEST_F(SlowGroupTest, TheQueriesOfARestoringGroupAreLimitedAndDisplaceNoOthers) {
  begin_restore();
  bool is_refused = false;
  for (int i = 0; i < 200 && !is_refused; ++i) {
    auto total = local_total(2, 1);
    ASSERT_TRUE(group(2, 1).status().get().has_value());  // so the driver has seen the query
    is_refused = is_ready(total) && !total.get();
  }
  EXPECT_TRUE(is_refused);
  EXPECT_EQ(local_total(2, 2).get().value, 0);
}

TEST_F(SlowGroupTest, ARemovalWaitsForTheRestore) {
  begin_restore();
  auto removed = node(2).remove(GroupId{1}, Removal::kAllMembers);
  while (group(2, 1).status().get().has_value()) {
    std::this_thread::yield();
  }
  propose_many({2}, 20);
  await_total(2, 2, 20);
  EXPECT_FALSE(is_ready(removed));
  calls_.release_all();
  EXPECT_TRUE(removed.get().done());
}

TEST_F(SlowGroupTest, ClosingANodeWaitsForTheRestoreAndEndsTheWaitingQueries) {
  begin_restore();
  auto total = local_total(2, 1);
  const Group other = group(2, 2);
  std::atomic<bool> is_closed = false;
  std::thread closer{[&] {
    stop(2);
    is_closed = true;
  }};
  while (other.status().get().has_value()) {
    std::this_thread::yield();
  }
  EXPECT_FALSE(is_closed);
  calls_.release_all();
  closer.join();
  EXPECT_TRUE(is_ready(total));
}

TEST_F(SlowGroupTest, ASlowDestructorDelaysNoOtherGroup) {
  open_first(1);
  calls_.block("destroy 1");
  auto removed = node(1).remove(GroupId{1}, Removal::kAllMembers);
  calls_.await("destroy 1");
  propose_many({2}, 1);
  calls_.release_all();
  EXPECT_TRUE(removed.get().done());
}

// Destructors and flushes share their threads.
TEST_F(SlowGroupTest, ADozenSlowDestructorsRunAtTheSameTime) {
  open_first(1);
  for (std::uint64_t id = 11; id <= 22; ++id) {
    const std::string call = "destroy " + std::to_string(id);
    ASSERT_TRUE(node(1).create(GroupId{id}, members_).get().done());
    calls_.block(call);
    std::ignore = node(1).remove(GroupId{id}, Removal::kAllMembers);
    calls_.await(call);
  }
  propose_many({1}, 1);
}

TEST_F(SlowGroupTest, ASlowSnapshotDelaysNoSnapshotOfAnotherGroup) {
  open_first(1);
  propose_many({1, 2}, 1);
  calls_.block("finish 1");
  auto slow = group(1, 1).snapshot();
  calls_.await("finish 1");
  EXPECT_TRUE(group(1, 2).snapshot().get().done());
  calls_.release_all();
  EXPECT_TRUE(slow.get().done());
}

// The captures may refer to the state machine, which the node can destroy after the snapshot.
TEST_F(SlowGroupTest, ASnapshotEndsOnlyAfterItsFunctionWasDestroyed) {
  open_first(1);
  propose_many({1}, 1);
  calls_.block("finish 1");
  auto taken = group(1, 1).snapshot();
  calls_.await("finish 1");
  calls_.block("release 1");
  calls_.release("finish 1");
  calls_.await("release 1");
  propose_many({1}, 1);  // the applier handles its tasks in order
  EXPECT_FALSE(is_ready(taken));
  calls_.release_all();
  EXPECT_TRUE(taken.get().done());
}

TEST_F(SlowGroupTest, TheNumberOfThreadsIsChecked) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.apply_threads = 0;
  EXPECT_THAT(open(options).error().message, ::testing::HasSubstr("apply_threads: 0; at least 1"));
}

}  // namespace
}  // namespace quorate
