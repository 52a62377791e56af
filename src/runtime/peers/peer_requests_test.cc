// Tests how the requests to other members end.
#include "runtime/peers/peer_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

namespace quorate {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class SentRequestsTest : public ::testing::Test {
 protected:
  std::uint64_t add(NodeId to, bool repeatable, GroupId group = {}) {
    return sent_.add(to, group, kNever, repeatable,
                     [this](const Outcome& outcome) { fates_.push_back(outcome.status); });
  }

  SentRequests sent_{100};
  std::vector<OutcomeStatus> fates_;
};

TEST_F(SentRequestsTest, OnlyTheFirstResponseOfTheReceiverEndsARequest) {
  const std::uint64_t number = add(NodeId{2}, false);
  sent_.end(NodeId{3}, number, done_at({}));
  sent_.end(NodeId{2}, 1, done_at({}));  // the response to a request before the restart
  EXPECT_THAT(fates_, IsEmpty());
  sent_.end(NodeId{2}, number, done_at({}));
  sent_.end(NodeId{2}, number, done_at({}));
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kDone));
}

TEST_F(SentRequestsTest, ALostConnectionEndsOnlyRepeatableRequests) {
  add(NodeId{2}, false);
  add(NodeId{2}, true);
  sent_.on_connection_lost(NodeId{2});
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kRefused));
  sent_.expire(kNever);
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kRefused, OutcomeStatus::kUnknown));
}

TEST_F(SentRequestsTest, ANewLeaderEndsOnlyRepeatableRequestsToTheLeaderOfItsGroup) {
  add(NodeId{2}, true, GroupId{1});
  add(NodeId{2}, true, GroupId{2});
  add(NodeId{2}, false, GroupId{1});
  add(NodeId{2}, true);
  sent_.on_leader_change(GroupId{1}, NodeId{3});
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kRefused));
}

TEST_F(SentRequestsTest, ARequestEndsWhenItsDisconnectedLeaderIsReplaced) {
  add(NodeId{2}, false, GroupId{1});
  add(NodeId{2}, false, GroupId{2});
  sent_.on_connection_lost(NodeId{2});
  sent_.on_leader_change(GroupId{1}, kNoNode);
  sent_.on_leader_change(GroupId{1}, NodeId{2});
  EXPECT_THAT(fates_, IsEmpty());
  sent_.on_leader_change(GroupId{1}, NodeId{3});
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kUnknown));
}

TEST_F(SentRequestsTest, ARequestEndsWhenItsSilentLeaderIsReplaced) {
  add(NodeId{2}, false, GroupId{1});
  sent_.on_leader_silent(GroupId{1}, NodeId{2});
  sent_.on_leader_change(GroupId{1}, kNoNode);
  EXPECT_THAT(fates_, IsEmpty());
  sent_.on_leader_change(GroupId{1}, NodeId{3});
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kUnknown));
}

TEST_F(SentRequestsTest, ARequestToALeaderThatHasHandedOverWaitsWhileItsConnectionLasts) {
  add(NodeId{2}, false, GroupId{1});
  add(NodeId{2}, false);
  sent_.on_leader_change(GroupId{1}, NodeId{3});
  EXPECT_THAT(fates_, IsEmpty());
  sent_.on_connection_lost(NodeId{2});
  EXPECT_THAT(fates_, ElementsAre(OutcomeStatus::kUnknown));
}

}  // namespace
}  // namespace quorate
