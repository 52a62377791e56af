// Tests the checker of watches with correct and incorrect histories.
#include "lab/sim/server/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace quorate::storesim {
namespace {

Change put_event(const std::string& key, std::int64_t created, std::int64_t modified,
                 std::int64_t version) {
  return {false, {key, "v" + std::to_string(modified), created, modified, version, 0}};
}

// In these tests, revision 2 puts a, 3 puts a and b, 4 deletes a, and 5 puts c.
class WatchesTest : public testing::Test {
 protected:
  WatchesTest() {
    const std::vector<Changes> all{{put_event("a", 2, 2, 1)},
                                   {put_event("a", 2, 3, 2), put_event("b", 3, 3, 1)},
                                   {{true, {"a", {}, 0, 4, 0, 0}}},
                                   {put_event("c", 5, 5, 1)}};
    for (std::size_t i = 0; i < all.size(); ++i) {
      const std::int64_t revision = static_cast<std::int64_t>(i) + 2;
      EXPECT_EQ(ledger.note(revision, all[i], instant(revision), "n1"), "");
    }
    watch.name = "w";
    watch.key = "a";
    watch.end = "c";
    watch.start = 2;
    watch.to_the_end = true;
    send_message({5, true, false, 0, {}});
  }
  void send_message(WatchAnswer answer) { watch.answers.push_back(std::move(answer)); }
  // Adds an answer of the member. Each element of `what` selects a revision, and one of its
  // changes.
  void send(const std::vector<std::pair<std::int64_t, int>>& what, std::int64_t revision = 5) {
    WatchAnswer answer{revision, false, false, 0, {}};
    for (const auto& [number, only] : what) {
      const Changes& changes = ledger.find(number)->changes;
      for (std::size_t i = 0; i < changes.size(); ++i) {
        if (only < 0 || only == static_cast<int>(i)) {
          answer.events.push_back({changes[i], {}});
        }
      }
    }
    send_message(std::move(answer));
  }
  [[nodiscard]] std::string check() const { return check_watch(watch, ledger); }

  static constexpr int kAll = -1;
  Ledger ledger;
  Watch watch;
};

TEST_F(WatchesTest, AllEventsInTheirOrderAreRight) {
  send({{2, kAll}});
  send({{3, kAll}, {4, kAll}});
  EXPECT_EQ(check(), "");
}

TEST_F(WatchesTest, AGapIsFound) {
  send({{2, kAll}, {4, kAll}});
  EXPECT_THAT(check(), testing::HasSubstr("instead of put a=v3"));
}

TEST_F(WatchesTest, ADuplicateEventIsFound) {
  send({{2, kAll}});
  send({{2, kAll}, {3, kAll}, {4, kAll}});
  EXPECT_THAT(check(), testing::HasSubstr("received put a=v2"));
}

TEST_F(WatchesTest, AWrongOrderIsFound) {
  send({{3, kAll}, {2, kAll}, {4, kAll}});
  EXPECT_NE(check(), "");
}

TEST_F(WatchesTest, ARevisionInTwoAnswersIsFound) {
  send({{2, kAll}, {3, 0}});
  send({{3, 1}, {4, kAll}});
  EXPECT_THAT(check(), testing::HasSubstr("revision 3 was split"));
}

TEST_F(WatchesTest, AChangeOfAnotherKeyIsFound) {
  send({{2, kAll}, {3, kAll}, {4, kAll}, {5, kAll}});
  EXPECT_THAT(check(), testing::HasSubstr("an event that never happened"));
}

TEST_F(WatchesTest, ProgressAheadOfTheEventsIsFound) {
  watch.answers[0].revision = 2;
  send({{2, kAll}}, 2);
  send_message({2, false, false, 0, {}});
  EXPECT_THAT(check(), testing::HasSubstr("did not receive revision 3"));
  send_message({3, false, false, 0, {}});
  EXPECT_THAT(check(), testing::HasSubstr("progress to revision 3 before revision 3"));
}

TEST_F(WatchesTest, ProgressBeforeTheStartIsFound) {
  send_message({5, false, false, 0, {}});
  watch.start = 6;
  EXPECT_EQ(check(), "");
  watch.start = 7;
  EXPECT_THAT(check(), testing::HasSubstr("progress to revision 5, but starts at revision 7"));
}

TEST_F(WatchesTest, ProgressThatGoesBackIsFound) {
  watch.answers[0].revision = 2;
  send({{2, kAll}, {3, kAll}, {4, kAll}});
  send_message({4, false, false, 0, {}});
  EXPECT_THAT(check(), testing::HasSubstr("revision 4 was received after revision 5"));
}

TEST_F(WatchesTest, AnAnswerThatIsOlderThanItsEventsIsFound) {
  watch.answers[0].revision = 2;
  send({{2, kAll}, {3, kAll}}, 2);
  EXPECT_THAT(check(), testing::HasSubstr("with an event of revision 3"));
}

TEST_F(WatchesTest, MissingEventsAreFoundOnlyAtTheEndOfTheRun) {
  send({{2, kAll}});
  EXPECT_THAT(check(), testing::HasSubstr("did not receive revision 3"));
  watch.to_the_end = false;
  EXPECT_EQ(check(), "");
}

TEST_F(WatchesTest, AWatchWithoutAFirstRevisionBeginsAfterThatOfItsFirstAnswer) {
  watch.start = 0;
  watch.answers[0].revision = 3;
  send({{4, kAll}});
  EXPECT_EQ(check(), "");
}

TEST_F(WatchesTest, FilteredEventsAreNotExpected) {
  watch.no_put = true;
  send({{4, kAll}});
  EXPECT_EQ(check(), "");
  watch.no_put = false;
  watch.no_delete = true;
  EXPECT_NE(check(), "");
}

TEST_F(WatchesTest, PreviousValuesAreCheckedIfTheClientRequestedThem) {
  watch.with_before = true;
  send({{2, kAll}, {3, kAll}, {4, kAll}});
  EXPECT_THAT(check(), testing::HasSubstr("but it received nothing"));
  watch.answers[1].events[1].before = ledger.find(2)->changes[0].pair;
  watch.answers[1].events[3].before = ledger.find(3)->changes[0].pair;
  EXPECT_EQ(check(), "");
  watch.answers[1].events[3].before = ledger.find(2)->changes[0].pair;
  EXPECT_THAT(check(), testing::HasSubstr("was a=v3"));
}

TEST_F(WatchesTest, ACompactionOfMissingEventsMayCancelAWatch) {
  send({{2, kAll}});
  send_message({0, false, true, 4, {}});
  EXPECT_THAT(check(), testing::HasSubstr("which does not exist"));
  ledger.note_compaction(4);
  EXPECT_EQ(check(), "");
}

TEST_F(WatchesTest, ACompactionOfReceivedEventsMustNotCancelAWatch) {
  ledger.note_compaction(4);
  send({{2, kAll}, {3, kAll}, {4, kAll}});
  send_message({0, false, true, 4, {}});
  EXPECT_THAT(check(), testing::HasSubstr("but had received all earlier events"));
}

TEST_F(WatchesTest, ARefusedWatchIsFound) {
  watch.answers[0].canceled = true;
  EXPECT_THAT(check(), testing::HasSubstr("was refused"));
}

}  // namespace
}  // namespace quorate::storesim
