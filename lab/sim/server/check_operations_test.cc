// Tests the checker of operations with correct and incorrect histories.
#include "lab/sim/server/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace quorate::storesim {
namespace {

Change put_of(const std::string& key, const std::string& value, std::int64_t created,
              std::int64_t modified, std::int64_t version, std::int64_t lease = 0) {
  return {false, {key, value, created, modified, version, lease}};
}
Change removal_of(const std::string& key, std::int64_t revision) {
  return {true, {key, {}, 0, revision, 0, 0}};
}

// In these tests, revision 2 sets a=1, and revision 3 sets a=2. They are reported at the time `at`.
class OperationsTest : public testing::Test {
 protected:
  OperationsTest() {
    did(2, {put_of("a", "1", 2, 2, 1)}, 15);
    did(3, {put_of("a", "2", 2, 3, 2)}, 35);
  }
  void did(std::int64_t revision, Changes changes, std::int64_t at) {
    EXPECT_EQ(ledger.note(revision, std::move(changes), instant(at), "n1"), "");
  }
  static Operation alone(Step::Kind kind, std::int64_t call, std::int64_t back,
                         std::int64_t revision) {
    Operation operation;
    operation.request.then.resize(1);
    operation.request.then[0].kind = kind;
    operation.request.then[0].key = "a";
    operation.call = instant(call);
    operation.back = instant(back);
    operation.result.revision = revision;
    operation.result.found.resize(1);
    return operation;
  }
  static Operation put(const std::string& value, std::int64_t call, std::int64_t back,
                       std::int64_t revision, std::vector<Pair> before = {}) {
    Operation operation = alone(Step::Kind::kPut, call, back, revision);
    operation.request.then[0].value = value;
    operation.result.found[0].pairs = std::move(before);
    return operation;
  }
  static Operation get(std::int64_t call, std::int64_t back, std::int64_t revision,
                       std::vector<Pair> pairs) {
    Operation operation = alone(Step::Kind::kGet, call, back, revision);
    operation.result.found[0].count = static_cast<std::int64_t>(pairs.size());
    operation.result.found[0].pairs = std::move(pairs);
    return operation;
  }
  static Operation unknown(Operation operation) {
    operation.back = kNever;
    operation.result = {};
    return operation;
  }
  [[nodiscard]] std::string check(const std::vector<Operation>& history) const {
    return check_operations(history, ledger).wrong;
  }

  const Pair first{"a", "1", 2, 2, 1, 0};
  const Pair second{"a", "2", 2, 3, 2, 0};
  Ledger ledger;
};

TEST_F(OperationsTest, OperationsInTheirOrderAreRight) {
  EXPECT_EQ(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), get(50, 60, 3, {second})}),
            "");
}

TEST_F(OperationsTest, AConcurrentReadMayReturnEitherValue) {
  EXPECT_EQ(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), get(30, 40, 2, {first}),
                   get(30, 40, 3, {second})}),
            "");
}

TEST_F(OperationsTest, AStaleReadIsFound) {
  EXPECT_THAT(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), get(50, 60, 2, {first})}),
              testing::HasSubstr("revision 3 was known before this request began"));
}

TEST_F(OperationsTest, ASerializableReadMayBeStaleButNotWrong) {
  Operation old = get(50, 60, 2, {first});
  old.request.then[0].serializable = true;
  EXPECT_EQ(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), old}), "");
  old.result.found[0].pairs[0].value = "2";
  EXPECT_THAT(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), old}),
              testing::HasSubstr("the right one is"));
}

TEST_F(OperationsTest, AReadOfAnOldRevisionIsComparedWithThatRevision) {
  Operation past = get(50, 60, 3, {first});
  past.request.then[0].revision = 2;
  EXPECT_EQ(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), past}), "");
  past.result.found[0].pairs = {second};
  EXPECT_NE(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), past}), "");
}

TEST_F(OperationsTest, ALostWriteIsFound) {
  EXPECT_THAT(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), put("3", 50, 60, 4)}),
              testing::HasSubstr("no member has the revision"));
}

TEST_F(OperationsTest, AWriteThatTookEffectTwiceIsFound) {
  did(4, {put_of("a", "2", 2, 4, 3)}, 45);
  EXPECT_THAT(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first})}),
              testing::HasSubstr("no request explains revision 4"));
  EXPECT_THAT(check({put("1", 10, 20, 2), unknown(put("2", 30, 0, 0))}),
              testing::HasSubstr("no request explains revision"));
}

TEST_F(OperationsTest, AnUnknownOutcomeExplainsAtMostOneRevision) {
  EXPECT_EQ(check({put("1", 10, 20, 2), unknown(put("2", 30, 0, 0))}), "");
  EXPECT_EQ(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), unknown(put("9", 5, 0, 0))}),
            "");
}

TEST_F(OperationsTest, ATerseAnswerDoesNotExplainALaterRevision) {
  Operation terse = put("2", 30, 40, 3);
  terse.terse = true;
  EXPECT_EQ(check({put("1", 10, 20, 2), terse}), "");
  terse.call = terse.back = instant(15);
  terse.result.revision = 2;
  EXPECT_THAT(check({put("1", 10, 20, 2), terse}),
              testing::HasSubstr("no request explains revision"));
  terse.call = terse.back = instant(50);
  EXPECT_THAT(check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), terse}),
              testing::HasSubstr("was known before this request began"));
}

TEST_F(OperationsTest, ADeletionMayHaveTwoPossibleExplanations) {
  Operation attach = unknown(put("l", 41, 0, 0));
  attach.request.then[0].lease = 7;
  did(4, {put_of("a", "l", 2, 4, 3, 7)}, 45);
  did(5, {removal_of("a", 5)}, 55);
  did(6, {put_of("a", "l", 6, 6, 1, 7)}, 65);
  did(7, {removal_of("a", 7)}, 75);
  const OperationsVerdict verdict =
      check_operations(std::vector{put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), attach,
                                   attach, unknown(alone(Step::Kind::kDelete, 41, 0, 0))},
                       ledger);
  EXPECT_EQ(verdict.wrong, "");
  EXPECT_TRUE(verdict.lease_ends.empty());
}

TEST_F(OperationsTest, AnOperationDoesNotExplainAnEarlierRevision) {
  EXPECT_NE(check({put("1", 10, 20, 2), unknown(put("2", 36, 0, 0))}), "");
}

TEST_F(OperationsTest, UnknownDeletionsAreAssignedToTheRightRevisions) {
  did(4, {removal_of("a", 4)}, 45);
  did(5, {put_of("a", "3", 5, 5, 1)}, 55);
  did(6, {put_of("b", "4", 6, 6, 1)}, 65);
  did(7, {removal_of("a", 7), removal_of("b", 7)}, 75);
  Operation all = unknown(alone(Step::Kind::kDelete, 41, 0, 0));
  all.request.then[0].end = "z";
  Operation other = put("4", 60, 65, 6);
  other.request.then[0].key = "b";
  const std::vector<Operation> history{put("1", 10, 20, 2),
                                       put("2", 30, 40, 3, {first}),
                                       put("3", 50, 55, 5),
                                       other,
                                       all,
                                       unknown(alone(Step::Kind::kDelete, 41, 0, 0))};
  EXPECT_EQ(check(history), "");
  EXPECT_NE(check({history.begin(), history.end() - 1}), "");
}

TEST_F(OperationsTest, TwoOperationsThatClaimOneRevisionAreFound) {
  EXPECT_THAT(
      check({put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), put("2", 30, 40, 3, {first})}),
      testing::HasSubstr("two requests have created the same revision"));
}

TEST_F(OperationsTest, ATransactionThatIgnoredItsConditionIsFound) {
  Operation race = put("2", 30, 40, 3, {first});
  race.request.alone = false;
  race.request.conditions.push_back({"a", Condition::Of::kCreated, Condition::Is::kEqual, 0, {}});
  EXPECT_THAT(check({put("1", 10, 20, 2), race}), testing::HasSubstr("but it was created by"));
  race.request.conditions[0].is = Condition::Is::kGreater;
  EXPECT_EQ(check({put("1", 10, 20, 2), race}), "");
}

TEST_F(OperationsTest, TheEndOfALeaseExplainsARevisionThatDeletesAllItsKeys) {
  did(4, {put_of("x", "l", 4, 4, 1, 7), put_of("y", "l", 4, 4, 1, 7)}, 45);
  did(5, {removal_of("x", 5), removal_of("y", 5)}, 55);
  Operation attach = alone(Step::Kind::kPut, 41, 46, 4);
  attach.request.alone = false;
  attach.request.then[0] = {Step::Kind::kPut, "x", {}, "l", 7, 0, false};
  attach.request.then.push_back({Step::Kind::kPut, "y", {}, "l", 7, 0, false});
  attach.result.found.resize(2);
  const std::vector<Operation> history{put("1", 10, 20, 2), put("2", 30, 40, 3, {first}), attach};
  const OperationsVerdict verdict = check_operations(history, ledger);
  EXPECT_EQ(verdict.wrong, "");
  EXPECT_EQ(verdict.lease_ends.at(5), 7);

  Ledger torn;
  for (std::int64_t revision = 2; revision <= 4; ++revision) {
    EXPECT_EQ(torn.note(revision, ledger.find(revision)->changes, instant(10), "n1"), "");
  }
  EXPECT_EQ(torn.note(5, {removal_of("x", 5)}, instant(55), "n1"), "");
  EXPECT_EQ(torn.note(6, {removal_of("y", 6)}, instant(56), "n1"), "");
  EXPECT_THAT(check_operations(history, torn).wrong,
              testing::HasSubstr("no request explains revision 5"));
}

TEST_F(OperationsTest, DifferentReportsOfMembersAreFound) {
  EXPECT_EQ(ledger.note(3, {put_of("a", "2", 2, 3, 2)}, instant(90), "n2"), "");
  EXPECT_THAT(ledger.note(3, {put_of("a", "9", 2, 3, 2)}, instant(90), "n2"),
              testing::HasSubstr("not the same on all members"));
  EXPECT_EQ(ledger.note_hash(3, -1, 5, "n1"), "");
  EXPECT_EQ(ledger.note_hash(3, 1, 6, "n2"), "");
  EXPECT_EQ(ledger.note_hash(3, -1, 5, "n2"), "");
  EXPECT_EQ(ledger.compared(), 1U);
  EXPECT_THAT(ledger.note_hash(3, -1, 6, "n2"), testing::HasSubstr("differ between n1 and n2"));
}

TEST_F(OperationsTest, AMissingRevisionIsFound) {
  did(5, {removal_of("a", 5)}, 60);
  EXPECT_THAT(check({}), testing::HasSubstr("no member has reported revision 4"));
}

}  // namespace
}  // namespace quorate::storesim
