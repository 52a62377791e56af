#include "server/store/watch_history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "server/store/apply_listener.h"
#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Returns a text such as `3.0 put a=1`. Adds the previous value if the event contains it.
std::string line_of(const ChangeEvent& event) {
  std::string line = describe(event.revision);
  line += event.kind == EventKind::kPut ? " put " : " delete ";
  line += std::string{event.kv.key.text()} + "=" + std::string{event.kv.value.text()};
  return event.previous ? line + " was " + std::string{event.previous->value.text()} : line;
}

std::vector<std::string> lines_of(const std::vector<ChangeEvent>& events) {
  std::vector<std::string> lines;
  for (const ChangeEvent& event : events) {
    lines.push_back(line_of(event));
  }
  return lines;
}

HistoryRequest all_from(std::int64_t revision) {
  HistoryRequest request;
  request.key = std::string(1, '\0');
  request.range_end = std::string(1, '\0');
  request.from = {revision, 0};
  return request;
}

// Puts three keys at revisions 2, 3 and 4, and deletes them together at revision 5.
class HistoryTest : public ::testing::Test, public ApplyListener {
 protected:
  HistoryTest() {
    for (const char* key : {"a", "b", "c"}) {
      fixture_.put(key, "1");
    }
    fixture_.erase("a", "z");
  }
  void applied(AppliedBatch& applied) override {
    for (const ChangeEvent& event : applied.events) {
      reported_.push_back(line_of(event));
    }
    last_ = std::move(applied);
  }
  HistoryChunk read(const HistoryRequest& request) {
    return read_history(fixture_.store().view().value(), request).value();
  }

  std::vector<std::string> reported_;
  AppliedBatch last_;
  StoreFixture fixture_{this};
};

TEST_F(HistoryTest, AChunkNeverEndsWithinARevision) {
  HistoryRequest request = all_from(4);
  request.max_changes = 2;
  const HistoryChunk chunk = read(request);
  EXPECT_THAT(lines_of(chunk.events),
              ElementsAre("4.0 put c=1", "5.0 delete a=", "5.1 delete b=", "5.2 delete c="));
  EXPECT_TRUE(chunk.done);
}

// If only changes of the requested key counted, a watch for one key among many others would
// read for seconds.
TEST_F(HistoryTest, ChangesOfOtherKeysCountForTheLimitsOfAChunk) {
  HistoryRequest request = all_from(2);
  request.key = "c";
  request.range_end = "";
  request.max_changes = 1;
  const HistoryChunk chunk = read(request);
  EXPECT_THAT(chunk.events, IsEmpty());
  EXPECT_EQ(chunk.next, (Revision{3, 0}));
  EXPECT_FALSE(chunk.done);
}

TEST_F(HistoryTest, EventsContainThePreviousPairUnlessItIsCompacted) {
  HistoryRequest request = all_from(5);
  request.prev_kv = true;
  EXPECT_THAT(lines_of(read(request).events),
              ElementsAre("5.0 delete a= was 1", "5.1 delete b= was 1", "5.2 delete c= was 1"));
  fixture_.apply(CompactRequest{5});
  EXPECT_THAT(lines_of(read(request).events),
              ElementsAre("5.0 delete a=", "5.1 delete b=", "5.2 delete c="));
}

TEST_F(HistoryTest, LargePreviousValuesEndAChunkAfterAWholeRevision) {
  const std::string large(PreviousBudget{}.bytes / 32, 'v');
  for (int i = 0; i < 35; ++i) {
    fixture_.put("k" + std::to_string(i), large);
  }
  fixture_.put("x", "1");
  fixture_.erase("k", "l");
  fixture_.erase("x", "y");
  HistoryRequest request = all_from(42);
  request.prev_kv = true;
  const HistoryChunk chunk = read(request);
  ASSERT_EQ(chunk.events.size(), 32U);
  EXPECT_THAT(chunk.unread, ElementsAre(Revision{42, 32}, Revision{42, 33}, Revision{42, 34}));
  EXPECT_TRUE(chunk.events.back().previous.has_value());
  EXPECT_FALSE(chunk.done);
  request.from = chunk.next;
  EXPECT_THAT(lines_of(read(request).events), ElementsAre("43.0 delete x= was 1"));
}

TEST_F(HistoryTest, PreviousValuesEndAChunkOfSmallDeletions) {
  constexpr int kKeys = 9;
  for (int i = 0; i < kKeys; ++i) {
    fixture_.put("k" + std::to_string(i), std::string(10'000, 'v'));
  }
  HistoryRequest request = all_from(fixture_.store().keys().revision() + 1);
  request.prev_kv = true;
  request.max_bytes = 25'000;
  for (int i = 0; i < kKeys; ++i) {
    fixture_.erase("k" + std::to_string(i), "");
  }
  for (int first = 0; first < kKeys; first += 3) {
    const HistoryChunk chunk = read(request);
    ASSERT_EQ(chunk.events.size(), 3U);
    EXPECT_EQ(chunk.events[0].kv.key.text(), "k" + std::to_string(first));
    EXPECT_TRUE(chunk.unread.empty());
    EXPECT_EQ(chunk.done, first + 3 == kKeys);
    request.from = chunk.next;
  }
}

TEST_F(HistoryTest, ACompactedStartRevisionIsReported) {
  fixture_.apply(CompactRequest{4});
  EXPECT_TRUE(read(all_from(3)).compacted);
  EXPECT_FALSE(read(all_from(4)).compacted);
}

TEST_F(HistoryTest, ASnapshotDoesNotShowLaterChanges) {
  const StoreView before = fixture_.store().view().value();
  fixture_.put("d", "1");
  fixture_.apply(CompactRequest{6});
  while (fixture_.store().clean(1).value()) {
  }
  const auto chunk = read_history(before, all_from(2)).value();
  EXPECT_EQ(chunk.events.size(), 6U);
  EXPECT_EQ(chunk.next, (Revision{6, 0}));
}

TEST_F(HistoryTest, FiltersRemoveEvents) {
  HistoryRequest request = all_from(2);
  request.no_delete = true;
  EXPECT_EQ(read(request).events.size(), 3U);
  request.no_put = true;
  EXPECT_THAT(read(request).events, IsEmpty());
}

TEST_F(HistoryTest, TheFeedReceivesEachChangeOnceAndInOrder) {
  EXPECT_THAT(reported_, ElementsAre("2.0 put a=1", "3.0 put b=1", "4.0 put c=1",
                                     "5.0 delete a=", "5.1 delete b=", "5.2 delete c="));
  EXPECT_EQ(last_.revision, 5);
  fixture_.apply(LeaseGrantRequest{7, 60});
  ASSERT_EQ(last_.leases.size(), 1U);
  EXPECT_EQ(last_.leases[0].id, 7);
  EXPECT_THAT(last_.events, IsEmpty());
}

}  // namespace
}  // namespace quorate::kv
