// Tests forwarded commands, and other requests between members.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "simulated_nodes.h"

namespace quorate {
namespace {

using simenv::Survival;
using namespace std::chrono_literals;

using NodeRequests = quorate::testing::SimulatedNodes;

TEST_F(NodeRequests, ACommandGivenToAnyMemberIsDoneWhenThatMemberHasAppliedIt) {
  ASSERT_TRUE(world.run_until([&] { return up(0) && up(1) && up(2); }, kWaitTimeout));
  world.run_for(50ms);        // until the group exists
  std::vector<Answer> early;  // before there is a leader
  for (std::size_t i = 0; i < kCount; ++i) {
    early.push_back(put(i, "early", std::to_string(i), RequestRoute::kThroughLeader));
  }
  for (const Answer& answer : early) {
    EXPECT_EQ(status_in(answer), OutcomeStatus::kDone);
  }
  const std::size_t first = leader();
  for (std::size_t i = 0; i < kCount; ++i) {
    const std::string value = std::to_string(i);
    EXPECT_EQ(status_in(put(i, "a", value)),
              i == first ? OutcomeStatus::kDone : OutcomeStatus::kRefused);
    const Answer answer = put(i, "a", value, RequestRoute::kThroughLeader);
    ASSERT_EQ(status_in(answer), OutcomeStatus::kDone);
    EXPECT_GT((*answer)->position.index, Index{});
    EXPECT_EQ(get(i, "a", ReadKind::kLocal), value);
  }
}

TEST_F(NodeRequests, AllRequestsThatWaitForALeaderAreRefusedBeforeTheStopIsReported) {
  put_until_done("a", "1");
  machine(1).kill();
  machine(2).kill();
  world.run_for(2s);
  std::vector<Answer> waiting;
  for (int i = 0; i < 3500; ++i) {
    waiting.push_back(put(0, "a", "2", RequestRoute::kThroughLeader));
  }
  world.run_for(10ms);
  std::optional<bool> were_answered;
  node(0).stop([&] {
    were_answered =
        std::ranges::all_of(waiting, [](const Answer& each) { return each->has_value(); });
  });
  ASSERT_TRUE(world.run_until([&] { return were_answered.has_value(); }, kWaitTimeout));
  EXPECT_TRUE(*were_answered);
}

TEST_F(NodeRequests, ACommandThatWaitsForTheElectionSharesTheFirstSyncOfTheTerm) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  const std::array others{other_than(first), third(first, other_than(first))};
  for (const std::size_t i : others) {
    machine(i).disk().behavior().sync = {300ms, 300ms};
  }
  machine(first).crash(Survival::kNone);
  world.run_for(550ms);  // until no member knows a leader
  const std::array commands{put(others[0], "a", "2", RequestRoute::kThroughLeader),
                            put(others[1], "a", "3", RequestRoute::kThroughLeader)};
  ASSERT_TRUE(world.run_until([&] { return is_leader(others[0]) || is_leader(others[1]); }, 5s));
  world.run_for(450ms);
  EXPECT_TRUE(commands[is_leader(others[0]) ? 0 : 1]->has_value());
}

TEST_F(NodeRequests, WithoutALeaderRequestsAreRefusedAtTheirDeadline) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  const std::size_t last = other_than(first);
  machine(first).crash(Survival::kNone);
  machine(third(first, last)).crash(Survival::kNone);
  world.run_for(3s);
  const Answer command = put(last, "a", "2", RequestRoute::kThroughLeader);
  const auto read = std::make_shared<std::optional<Outcome>>();
  node(last).read(kGroup, ReadKind::kLinearizable, RequestRoute::kThroughLeader,
                  [read](const Outcome& outcome, StateMachine*) { *read = outcome; });
  world.run_for(4s);
  EXPECT_FALSE(command->has_value() || read->has_value());
  EXPECT_EQ(status_in(command), OutcomeStatus::kRefused);
  EXPECT_EQ(status_in(read), OutcomeStatus::kRefused);
  start(first);
  EXPECT_EQ(get(last, "a"), "1");
}

// The leader may have appended the command, so it must not be proposed again.
TEST_F(NodeRequests, ACommandThatWasSentToALeaderThatVanishesIsUnknown) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  const std::size_t asked = other_than(first);
  machine(first).pause();
  const Answer command = put(asked, "a", "2", RequestRoute::kThroughLeader);
  ASSERT_TRUE(
      world.run_until([&] { return is_leader(asked) || is_leader(third(first, asked)); }, 20s));
  EXPECT_EQ(status_in(command), OutcomeStatus::kUnknown);
  EXPECT_EQ(get(asked, "a"), "1");
  machine(first).resume();
}

// The entry needs only the disks of the other members. So their clients do not notice that the disk
// of the leader is full.
TEST_F(NodeRequests, ALeaderWithAFullDiskAppendsTheCommandsOfOtherMembers) {
  put_until_done("a", "1");
  const std::size_t first = leader();
  machine(first).disk().set_quota(machine(first).disk().used_bytes());
  const std::string value(2000, 'x');
  while (!noted("the disk is full")) {
    ASSERT_EQ(status_in(put(other_than(first), "a", value, RequestRoute::kThroughLeader)),
              OutcomeStatus::kDone);
  }
  ASSERT_TRUE(is_leader(first));
  EXPECT_EQ(status_in(put(first, "a", "2", RequestRoute::kThroughLeader)), OutcomeStatus::kRefused);
  EXPECT_EQ(status_in(put(other_than(first), "a", "3", RequestRoute::kThroughLeader)),
            OutcomeStatus::kDone);
  EXPECT_TRUE(is_leader(first));
  EXPECT_TRUE(world.run_until([&] { return !is_leader(first); }, 10s)) << "it must hand over";
}

TEST_F(NodeRequests, TheSizeOfTheCommandsThatWaitForALeaderIsLimited) {
  put_until_done("a", "1");
  const std::size_t left = leader();
  machine(other_than(left)).crash(Survival::kNone);
  machine(third(left, other_than(left))).crash(Survival::kNone);
  ASSERT_TRUE(world.run_until([&] { return !is_leader(left); }, kWaitTimeout));
  std::vector<Answer> answers;
  for (int i = 0; i < 80; ++i) {
    answers.push_back(put(left, "a", std::string(1U << 20U, 'x'), RequestRoute::kThroughLeader));
    world.run_for(1ms);
  }
  const auto is_busy = [](const Answer& answer) {
    return answer->has_value() && (*answer)->refusal == Refusal::kBusy;
  };
  EXPECT_EQ(std::ranges::count_if(answers, is_busy), 80 - 64);
  start(other_than(left));
  EXPECT_EQ(status_in(answers.front()), OutcomeStatus::kDone);
  EXPECT_EQ(status_in(put(left, "a", "2", RequestRoute::kThroughLeader)), OutcomeStatus::kDone);
}

// ---- Requests between members

// The response contains the receiver's place, and twice the number in the request.
struct Double {
  using Response = std::vector<std::uint64_t>;
  static constexpr std::uint64_t kKind = 9;
  static constexpr bool kRepeatable = true;
  std::uint64_t number = 0;
};
void layout(auto& io, Is<Double> auto& v) { io("number", v.number); }

class PeerRequestsTest : public NodeRequests {
 protected:
  void respond_at(std::size_t i) {
    node(i).handle<Double>([i](NodeId /*from*/, const Double& request, const auto& respond) {
      respond(std::vector<std::uint64_t>{i, 2 * request.number});
    });
  }
  auto hear() {
    return [this](const Outcome& outcome, const std::vector<std::uint64_t>& response) {
      heard_.emplace_back(describe(outcome.status));
      numbers_ = response;
    };
  }
  bool until_heard(std::size_t count) {
    return world.run_until([&] { return heard_.size() == count; }, kWaitTimeout);
  }

  std::vector<std::string> heard_;
  std::vector<std::uint64_t> numbers_;
};

TEST_F(PeerRequestsTest, AMemberRespondsToAnyMemberAndToItself) {
  const std::size_t first = leader();
  world.run_for(1s);
  respond_at(first);
  for (std::size_t i = 0; i < kCount; ++i) {
    node(i).ask(NodeId{first + 1}, Double{21 + i}, hear());
    ASSERT_TRUE(until_heard(i + 1));
    EXPECT_EQ(heard_.back(), "done");
    EXPECT_EQ(numbers_, (std::vector<std::uint64_t>{first, 42 + 2 * i}));
  }
}

TEST_F(PeerRequestsTest, ARequestToAMemberThatIsDownIsRefused) {
  const std::size_t first = leader();
  machine(other_than(first)).crash(Survival::kNone);
  world.run_for(5s);
  node(first).ask(NodeId{other_than(first) + 1}, Double{1}, hear());
  ASSERT_TRUE(until_heard(1));
  EXPECT_EQ(heard_.back(), "refused");
}

TEST_F(PeerRequestsTest, ARequestToTheLeaderIsRepeatedUntilALeaderHandlesIt) {
  const std::size_t first = leader();
  const std::size_t asking = other_than(first);
  node(asking).ask_leader(kGroup, Double{1}, hear());  // the leader cannot handle this request yet
  world.run_for(100ms);
  machine(first).crash(Survival::kNone);
  respond_at(asking);
  respond_at(third(first, asking));
  ASSERT_TRUE(until_heard(1));
  EXPECT_EQ(heard_.back(), "done");
  EXPECT_NE(numbers_.at(0), first);
}

}  // namespace
}  // namespace quorate
