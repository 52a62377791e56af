#include "runtime/repair/consistency_checker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace quorate {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

constexpr GroupId kCompared{3};
constexpr NodeId kFirst{1};
constexpr NodeId kSecond{2};
constexpr NodeId kBystander{3};

// Runs three members, and records their reports as text, such as `n1: n2 differs at 20 after 10`.
class ConsistencyCheckerTest : public ::testing::Test {
 protected:
  ConsistencyCheckerTest() {
    for (const NodeId self : {kFirst, kSecond, kBystander}) {
      start(self);
    }
  }

  // Starts or restarts a member. It has no memory of earlier comparisons.
  void start(NodeId self) {
    members_[self] = std::make_unique<ConsistencyChecker>(ConsistencyChecker::CheckerCallbacks{
        self, [](GroupId, const auto& done) { done({kFirst, kSecond, kBystander}); },
        [this, self](NodeId to, const CompareHash& request, const auto& done) {
          under_way_.push_back({self, to, request, done});
        },
        [this, self](GroupId group, NodeId other, const Difference& known) {
          EXPECT_EQ(group, kCompared);
          reports_.push_back("n" + std::to_string(self.value()) + ": n" +
                             std::to_string(other.value()) + " differs at " +
                             std::to_string(known.differ.value()) + " after " +
                             std::to_string(known.agreed.value()));
        }});
  }
  void applied(NodeId member, std::uint64_t index, std::uint64_t hash) {
    members_.at(member)->on_hash(kCompared, Index{index}, hash);
  }
  void both(std::uint64_t index, std::uint64_t first, std::uint64_t second) {
    applied(kFirst, index, first);
    applied(kSecond, index, second);
    deliver();
  }
  // Applies entries at all members. From entry 11 on, the state of the second member is wrong.
  void second_errs(std::uint64_t from, std::uint64_t to) {
    for (std::uint64_t at = from; at <= to; ++at) {
      applied(kFirst, at, at);
      applied(kSecond, at, at < 11 ? at : at + 1000);
      applied(kBystander, at, at);
      deliver();
    }
  }
  void deliver() {
    while (!under_way_.empty()) {
      for (const Sent& sent : std::exchange(under_way_, {})) {
        sent.done(members_.at(sent.to)->compare(sent.from, sent.request));
      }
    }
  }
  std::uint64_t diverged_at(NodeId member) {
    return members_.at(member)->diverged_at(kCompared).value();
  }

  std::map<NodeId, std::unique_ptr<ConsistencyChecker>> members_;
  struct Sent {
    NodeId from;
    NodeId to;
    CompareHash request;
    std::function<void(const Difference&)> done;
  };
  std::vector<Sent> under_way_;
  std::vector<std::string> reports_;
};

TEST_F(ConsistencyCheckerTest, EqualStatesAreNotReported) {
  both(10, 7, 7);
  both(20, 8, 8);
  EXPECT_THAT(reports_, IsEmpty());
  EXPECT_EQ(diverged_at(kFirst), 0U);
}

TEST_F(ConsistencyCheckerTest, BothMembersReportTheFirstDifferenceOnce) {
  both(10, 7, 7);
  both(20, 8, 9);
  both(30, 10, 11);
  EXPECT_THAT(reports_, UnorderedElementsAre("n1: n2 differs at 20 after 10",
                                             "n2: n1 differs at 20 after 10"));
  EXPECT_EQ(diverged_at(kFirst), 20U);
  EXPECT_EQ(diverged_at(kSecond), 20U);
  EXPECT_EQ(diverged_at(kBystander), 0U);
}

TEST_F(ConsistencyCheckerTest, ARestartedMemberLearnsTheFirstDifferenceFromTheOthers) {
  second_errs(1, 11 + 2 * ConsistencyChecker::kMaxHashes);
  for (const NodeId member : {kFirst, kSecond}) {
    start(member);
    reports_.clear();
    second_errs(600, 600);
    EXPECT_EQ(diverged_at(kFirst), 11U);
    EXPECT_EQ(diverged_at(kSecond), 11U);
    EXPECT_EQ(diverged_at(kBystander), 11U);
  }
  EXPECT_THAT(reports_, UnorderedElementsAre("n2: n1 differs at 11 after 10",
                                             "n2: n3 differs at 11 after 10"));
}

TEST_F(ConsistencyCheckerTest, ARemovedMemberDoesNotCount) {
  second_errs(1, 20);
  Configuration members;
  members.voters = {kFirst, kSecond, kBystander};
  EXPECT_EQ(members_.at(kFirst)->diverged_at(kCompared, &members), Index{11});
  members.voters = {kFirst, kBystander};
  EXPECT_EQ(members_.at(kFirst)->diverged_at(kCompared, &members), Index{});
}

TEST_F(ConsistencyCheckerTest, AMemberThatIsAheadIsComparedLater) {
  applied(kSecond, 10, 7);
  applied(kSecond, 20, 9);
  deliver();
  EXPECT_THAT(reports_, IsEmpty());
  applied(kFirst, 10, 7);
  applied(kFirst, 20, 8);
  deliver();
  EXPECT_THAT(reports_, UnorderedElementsAre("n1: n2 differs at 20 after 10",
                                             "n2: n1 differs at 20 after 10"));
}

TEST_F(ConsistencyCheckerTest, ADifferenceEndsWhenTheStatesAreEqualAgain) {
  both(10, 7, 6);
  both(20, 8, 8);
  EXPECT_EQ(diverged_at(kFirst), 0U);
  EXPECT_EQ(diverged_at(kSecond), 0U);
  reports_.clear();
  both(30, 1, 2);
  EXPECT_THAT(reports_, UnorderedElementsAre("n1: n2 differs at 30 after 20",
                                             "n2: n1 differs at 30 after 20"));
}

TEST_F(ConsistencyCheckerTest, AMachineWithoutAHashIsNotCompared) {
  both(10, 0, 0);
  both(20, 5, 0);
  EXPECT_THAT(reports_, IsEmpty());
}

TEST_F(ConsistencyCheckerTest, EachHashIsSentToEachOtherMemberOnce) {
  applied(kFirst, 10, 7);
  EXPECT_EQ(under_way_.size(), 2U);
  deliver();
  applied(kSecond, 10, 7);
  EXPECT_EQ(under_way_.size(), 2U);
}

}  // namespace
}  // namespace quorate
