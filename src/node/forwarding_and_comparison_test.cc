// Tests the forwarding of commands to the leader, and the comparison of the members' states.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "tests/support/api_fixture.h"

namespace quorate {
namespace {

using testing::ApiTest;
using ::testing::HasSubstr;

class TogetherTest : public ApiTest {
 protected:
  // A state machine that adds 1 too much for the command `7` if `errs` is set.
  class Erring : public testing::Tally {
   public:
    explicit Erring(bool errs) : errs_(errs) {}
    std::string execute(std::string_view command) override {
      const std::string result = Tally::execute(command);
      return errs_ && command == "7" ? Tally::execute("1") : result;
    }

   private:
    bool errs_;
  };

  // Destroys the nodes before the members of this class, because events of the nodes use them.
  ~TogetherTest() override { nodes_.clear(); }

  void begin(std::size_t size, const std::function<void(NodeOptions&)>& wish,
             std::uint64_t erring = 0) {
    for (std::size_t id = 1; id <= size; ++id) {
      members_.push_back(new_member(id));
    }
    for (const Member& member : members_) {
      run(member, Start::kNewCluster, wish, member.id.value() == erring);
    }
  }
  void run(const Member& member, Start how, const std::function<void(NodeOptions&)>& wish,
           bool errs) {
    NodeOptions options = options_of(member, how);
    options.on_event = [this, id = member.id](const NodeEvent& event) { hear(id, event); };
    wish(options);
    auto opened = Node::open(options, [errs](GroupId) { return std::make_unique<Erring>(errs); });
    ASSERT_TRUE(opened.has_value()) << opened.error().message;
    nodes_.insert_or_assign(member.id, std::move(opened.value()));
  }

  void hear(NodeId at, const NodeEvent& event) {
    const std::scoped_lock lock{mutex_};
    if (event.kind == NodeEvent::Kind::kDiverged) {
      diverged_.emplace_back(at, event);
    }
  }
  // Returns how often this member has reported that its state differs from another member's.
  long told(std::uint64_t id) {
    const std::scoped_lock lock{mutex_};
    return std::ranges::count(diverged_, NodeId{id}, &std::pair<NodeId, NodeEvent>::first);
  }
  GroupStatus standing(std::uint64_t id) { return node(id).group().status().get().value(); }

  std::mutex mutex_;
  std::vector<std::pair<NodeId, NodeEvent>> diverged_;
};

TEST_F(TogetherTest, EachMemberForwardsCommandsToTheLeader) {
  begin(3, [](NodeOptions& options) { options.forward = true; });
  std::int64_t sum = 0;
  for (int round = 0; round < 10; ++round) {
    for (const std::uint64_t id : {1, 2, 3}) {
      const Outcome outcome = node(id).group().propose("1").get();
      ASSERT_TRUE(outcome.done()) << describe(outcome);
      EXPECT_EQ(outcome.result, std::to_string(++sum));
      EXPECT_GT(outcome.position.index, Index{});
    }
  }
  EXPECT_EQ(total(1), sum);
}

// No command takes effect twice, so the final sum is at most the number of commands that are done
// or unknown. No command that is done is lost with the leader.
TEST_F(TogetherTest, ForwardedCommandsTakeEffectAtMostOnceWhenTheLeaderStops) {
  begin(3, [](NodeOptions& options) { options.forward = true; });
  add(0);
  std::uint64_t leader = 0;
  while (leader == 0) {
    leader = standing(1).leader.value();
  }
  const std::uint64_t asked = leader % 3 + 1;
  std::vector<std::future<Outcome>> under_way;
  for (int i = 0; i < 200; ++i) {
    under_way.push_back(node(asked).group().propose("1"));
    if (i == 100) {
      // Makes sure that at least one command is done before the leader stops.
      under_way.front().wait();
      stop(leader);
    }
  }
  std::int64_t done = 0;
  std::int64_t unknown = 0;
  for (auto& each : under_way) {
    const Outcome outcome = each.get();
    done += outcome.done() ? 1 : 0;
    unknown += outcome.status == OutcomeStatus::kUnknown ? 1 : 0;
  }
  const std::int64_t sum = total(asked);
  EXPECT_GE(sum, done);
  EXPECT_LE(sum, done + unknown);
  EXPECT_GT(done, 0);
}

TEST_F(TogetherTest, AClosedNodeAnswersForwardedCommands) {
  begin(3, [](NodeOptions& options) { options.forward = true; });
  add(0);
  std::vector<std::future<Outcome>> under_way;
  for (int i = 0; i < 100; ++i) {
    under_way.push_back(node(1 + i % 3).group().propose("1"));
  }
  nodes_.clear();
  for (auto& each : under_way) {
    each.get();
  }
}

TEST_F(TogetherTest, EachMemberRefusesACommandThatIsTooLong) {
  begin(3, [](NodeOptions& options) { options.forward = true; });
  add(1);
  for (const std::uint64_t id : {1, 2, 3}) {
    const Outcome outcome = node(id).group().propose(std::string(kMaxCommandBytes + 1, '0')).get();
    EXPECT_EQ(outcome.status, OutcomeStatus::kRefused);
    EXPECT_EQ(outcome.refusal, Refusal::kInvalid) << describe(outcome);
    EXPECT_THAT(outcome.detail, HasSubstr("at most 16777216"));
  }
  EXPECT_EQ(add(1).result, "2");
}

TEST_F(TogetherTest, TheLongestCommandIsForwardedAndReplicated) {
  begin(3, [](NodeOptions& options) { options.forward = true; });
  pin_leader(1);
  const std::string longest = std::string(kMaxCommandBytes - 1, '0') + "1";
  for (const std::uint64_t id : {1, 2}) {
    const Outcome outcome =
        node(id).group().propose(longest, {.timeout = std::chrono::minutes{1}}).get();
    ASSERT_TRUE(outcome.done()) << describe(outcome);
    EXPECT_EQ(outcome.result, std::to_string(id));
  }
  EXPECT_EQ(total(3), 2);
}

TEST_F(TogetherTest, WithoutForwardingAFollowerRefuses) {
  begin(3, [](NodeOptions&) {});
  for (bool refused = false; !refused;) {
    add(0);
    for (const std::uint64_t id : {1, 2, 3}) {
      const Outcome outcome = node(id).group().propose("0").get();
      refused = refused || (outcome.status == OutcomeStatus::kRefused && outcome.leader != kNoNode);
    }
  }
}

TEST_F(TogetherTest, ADifferenceIsReportedByBothMembersWithTheEntry) {
  begin(3, [](NodeOptions& options) { options.compare_every = 1; }, 2);
  add(1);
  const Outcome wrong = add(7);
  ASSERT_TRUE(wrong.done());
  // The faulty member 2 may report a difference at a later entry first. So the loop waits until
  // this member reports the entry of the wrong command.
  std::optional<NodeEvent> event;
  while (!event) {
    add(1);
    const std::scoped_lock lock{mutex_};
    for (const auto& [member, each] : diverged_) {
      if (member == NodeId{2} && each.index == wrong.position.index) {
        event = each;
      }
    }
  }
  EXPECT_GE(event->node, NodeId{1});
  EXPECT_THAT(event->text, HasSubstr("differs from that of n"));
  EXPECT_EQ(standing(2).diverged_at, wrong.position.index);
}

TEST_F(TogetherTest, ARestartedLeaderReportsTheEntryOfADifference) {
  const auto wish = [](NodeOptions& options) { options.compare_every = 1; };
  begin(1, wish);
  add(1);
  const Member learner = new_member(2);
  const auto as_learner = [](NodeOptions& options) {
    options.compare_every = 1;
    options.id = NodeId{2};
  };
  run(learner, Start::kJoin, as_learner, /*errs=*/true);
  ASSERT_TRUE(node(1).group().add_learner(learner).get().done());
  const Index wrong = add(7).position.index;
  while (standing(2).diverged_at != wrong) {
    std::this_thread::yield();
  }
  stop(1);
  run(members_[0], Start::kRestart, wish, /*errs=*/false);
  while (standing(1).diverged_at == Index{}) {
    add(1);
  }
  EXPECT_EQ(standing(1).diverged_at, wrong);
}

TEST_F(TogetherTest, ByDefaultSmallGroupsAreComparedToo) {
  begin(3, [](NodeOptions& /*options*/) {}, 2);
  add(7);
  for (int i = 0; i < 70; ++i) {
    add(1);
  }
  while (told(2) == 0) {
    std::this_thread::yield();
  }
}

TEST_F(TogetherTest, ByDefaultMembersAreComparedFromTimeToTime) {
  begin(3, [](NodeOptions& options) { options.forward = true; }, 2);
  while (told(2) == 0) {
    std::vector<std::future<Outcome>> under_way;
    for (int i = 0; i < 500; ++i) {
      under_way.push_back(node(1).group().propose("7"));
    }
    for (auto& each : under_way) {
      each.wait();
    }
  }
}

TEST_F(TogetherTest, EqualMembersReportNoDifference) {
  begin(3, [](NodeOptions& options) { options.compare_every = 1; });
  for (int i = 0; i < 30; ++i) {
    add(7);
  }
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(total(id), 210);
    EXPECT_EQ(standing(id).diverged_at, Index{});
    EXPECT_EQ(told(id), 0);
  }
}

TEST_F(TogetherTest, AnExceptionInHashDoesNotStopTheStateMachine) {
  struct Unhashed : testing::Tally {
    std::uint64_t hash() override { throw std::runtime_error("no hash"); }
  };
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.compare_every = 1;
  std::atomic<int> told{0};
  options.on_event = [&](const NodeEvent& event) {
    told += event.text.find("no longer compared") != std::string::npos ? 1 : 0;
  };
  auto opened = Node::open(options, [](GroupId) { return std::make_unique<Unhashed>(); });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(1);
  EXPECT_EQ(add(1).result, "2");
  EXPECT_EQ(told, 1);
}

TEST_F(TogetherTest, AStateMachineWithoutAHashCausesAnEvent) {
  struct Hashless : testing::Tally {
    std::uint64_t hash() override { return 0; }
  };
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.compare_every = 1;
  std::atomic<int> told{0};
  options.on_event = [&](const NodeEvent& event) {
    told += event.kind == NodeEvent::Kind::kNote &&
                    describe(event).find("group 1: note: compare_every has no effect") !=
                        std::string::npos
                ? 1
                : 0;
  };
  auto opened = Node::open(options, [](GroupId) { return std::make_unique<Hashless>(); });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  for (int i = 0; i < 5; ++i) {
    add(1);
  }
  EXPECT_EQ(told, 1);
}

}  // namespace
}  // namespace quorate
