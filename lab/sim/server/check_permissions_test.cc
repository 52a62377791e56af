// Tests the checker of permissions with correct and incorrect histories.
#include "lab/sim/server/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::storesim {
namespace {

using Right = PermissionEvent::Kind;

PermissionEvent right_act(Right kind, std::int64_t call, std::int64_t back,
                          std::int64_t revision = 0) {
  return {kind, "ann", instant(call), instant(back), revision};
}

std::string rights_of(std::vector<PermissionEvent> events) {
  Ledger ledger;
  EXPECT_EQ(ledger.note(2, {{false, {"k", "a", 2, 2, 1, 0}}}, instant(25), "n1"), "");
  return check_permissions(events, &ledger);
}

const auto kWrong = testing::HasSubstr("does not fit into it");

TEST(CheckPermissions, AUserHasAPermissionFromItsGrantToItsRevocation) {
  EXPECT_EQ(rights_of({right_act(Right::kDenied, 1, 2), right_act(Right::kGiven, 3, 4),
                       right_act(Right::kUsed, 5, 6), right_act(Right::kTaken, 7, 8),
                       right_act(Right::kDenied, 9, 10)}),
            "");
  EXPECT_THAT(rights_of({right_act(Right::kUsed, 1, 2), right_act(Right::kGiven, 3, 4)}), kWrong);
  EXPECT_THAT(rights_of({right_act(Right::kGiven, 3, 4), right_act(Right::kDenied, 5, 6)}), kWrong);
}

TEST(CheckPermissions, DuringAGrantARequestMayBePermittedOrDenied) {
  EXPECT_EQ(rights_of({right_act(Right::kGiven, 1, 9), right_act(Right::kDenied, 2, 3),
                       right_act(Right::kUsed, 4, 5)}),
            "");
  EXPECT_THAT(rights_of({right_act(Right::kGiven, 1, 9), right_act(Right::kUsed, 2, 3),
                         right_act(Right::kDenied, 4, 5)}),
              kWrong);
}

// The change was made at time 25, with revision 2.
TEST(CheckPermissions, AWatchMustNotReceiveChangesAfterARevocation) {
  const PermissionEvent given = right_act(Right::kGiven, 1, 2);
  EXPECT_EQ(
      rights_of({given, right_act(Right::kTaken, 30, 31), right_act(Right::kShown, 40, 40, 2)}),
      "");
  EXPECT_THAT(
      rights_of({given, right_act(Right::kTaken, 10, 11), right_act(Right::kShown, 40, 40, 2)}),
      kWrong);
}

}  // namespace
}  // namespace quorate::storesim
