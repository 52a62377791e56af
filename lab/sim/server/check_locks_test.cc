// Tests the checker of locks with correct and incorrect histories.
#include "lab/sim/server/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::storesim {
namespace {

// In these tests, the key L/7 exists from revision 2 to 4, and L/1 from revision 3 on. Revision 5
// changes the value of L/1.
class LocksTest : public testing::Test {
 protected:
  using Kind = LockEvent::Kind;

  LocksTest() {
    did(2, {false, {"L/7", "a", 2, 2, 1, 7}});
    did(3, {false, second});
    did(4, {true, {"L/7", {}, 0, 4, 0, 0}});
    did(5, {false, proclaimed});
  }
  void did(std::int64_t revision, const Change& change) {
    EXPECT_EQ(ledger.note(revision, {change}, instant(revision), "n1"), "");
  }
  [[nodiscard]] std::string check(Kind kind, const Pair& pair, std::int64_t revision) const {
    const LockEvent event{kind, pair, revision};
    return check_locks({&event, 1}, ledger);
  }
  static Pair key(const std::string& name, std::int64_t created = 0) {
    return {name, {}, created, 0, 0, 0};
  }

  const Pair second{"L/1", "b", 3, 3, 1, 1};
  const Pair proclaimed{"L/1", "c", 3, 5, 2, 1};
  Ledger ledger;
};

TEST_F(LocksTest, TheOldestKeyHasTheLockUntilItIsDeleted) {
  EXPECT_EQ(check(Kind::kFirst, key("L/7"), 2), "");
  EXPECT_EQ(check(Kind::kFirst, key("L/7", 2), 3), "");
  EXPECT_EQ(check(Kind::kFirst, key("L/1", 3), 4), "");
}

TEST_F(LocksTest, TwoOwnersAtTheSameTimeAreFound) {
  EXPECT_THAT(check(Kind::kFirst, key("L/1"), 3), testing::HasSubstr("the owner was L/7"));
}

TEST_F(LocksTest, ALockWithoutAKeyIsFound) {
  EXPECT_THAT(check(Kind::kFirst, key("L/7"), 4), testing::HasSubstr("the owner was L/1"));
  EXPECT_THAT(check(Kind::kFirst, key("M/7"), 4), testing::HasSubstr("nobody"));
}

TEST_F(LocksTest, AKeyThatWasCreatedAgainIsAnotherKey) {
  EXPECT_NE(check(Kind::kFirst, key("L/1", 2), 4), "");
}

TEST_F(LocksTest, AReleasedLockHasNoKey) {
  EXPECT_EQ(check(Kind::kGivenBack, key("L/7"), 4), "");
  EXPECT_NE(check(Kind::kGivenBack, key("L/7"), 3), "");
}

TEST_F(LocksTest, AProclamationMustMatchItsRevision) {
  EXPECT_EQ(check(Kind::kProclaimed, proclaimed, 5), "");
  EXPECT_NE(check(Kind::kProclaimed, second, 5), "");
  EXPECT_NE(check(Kind::kProclaimed, second, 4), "");
}

TEST_F(LocksTest, AnObserverMustReceiveTheElectedClient) {
  EXPECT_EQ(check(Kind::kObserved, second, 4), "");
  EXPECT_EQ(check(Kind::kObserved, proclaimed, 5), "");
  EXPECT_NE(check(Kind::kObserved, second, 3), "");
  EXPECT_NE(check(Kind::kObserved, proclaimed, 4), "");
}

}  // namespace
}  // namespace quorate::storesim
