#include "server/watch/recent_values.h"

#include <string>

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

class RecentValuesTest : public ::testing::Test {
 protected:
  // Passes a put that replaces revision `replaced`, and returns its previous value.
  std::string put(const Bytes& value, std::int64_t replaced) {
    kv::ChangeEvent event;
    event.revision = {++revision_, 0};
    event.previous_revision = {replaced, 0};
    event.kv.value = value;
    recent_.exchange({&event, 1}, compacted_, now_);
    return event.previous ? std::string{event.previous->value.text()} : "unknown";
  }
  std::string put(std::string_view value, std::int64_t replaced) {
    return put(Bytes::copy_of(value), replaced);
  }

  RecentValues recent_;
  std::int64_t revision_ = 0;
  std::int64_t compacted_ = kv::kNeverCompacted;
  Instant now_;
};

TEST_F(RecentValuesTest, AnEventGetsOnlyTheValueThatItReplaces) {
  EXPECT_EQ(put("a1", 0), "unknown");
  put(std::string(RecentValueLimits{}.value_bytes + 1, 'b'), 0);
  EXPECT_EQ(put("c3", 0), "unknown");
  EXPECT_EQ(put("b4", 2), "unknown");
  EXPECT_EQ(put("c5", 3), "c3");
  EXPECT_EQ(put("a6", 1), "a1");
}

TEST_F(RecentValuesTest, ACompactedValueIsNotReturned) {
  put("old", 0);
  compacted_ = 2;
  EXPECT_EQ(put("new", 1), "unknown");
}

TEST_F(RecentValuesTest, ReplacedAndOldValuesAreDropped) {
  put("a1", 0);
  const std::size_t one = recent_.bytes();
  put("a2", 1);
  EXPECT_EQ(recent_.bytes(), one);
  now_ += 2 * RecentValueLimits{}.age;
  put("b3", 0);
  EXPECT_EQ(recent_.bytes(), one);
}

TEST_F(RecentValuesTest, TheMemoryIsLimited) {
  const std::string text(RecentValueLimits{}.value_bytes, 'v');
  const Bytes value = Bytes::copy_of(std::string_view{text});
  for (std::size_t bytes = 0; bytes <= RecentValueLimits{}.bytes; bytes += text.size()) {
    put(value, 0);
  }
  EXPECT_LE(recent_.bytes(), RecentValueLimits{}.bytes);
  EXPECT_EQ(put("new", revision_), text);
}

}  // namespace
}  // namespace quorate::server
