#include "server/tools/ctl/text_helpers.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <chrono>
#include <string>

namespace quorate::ctl {
namespace {

using std::chrono::milliseconds;

TEST(InQuotes, IsReversedByOutOfQuotes) {
  EXPECT_TRUE(rc::check([] {
    const auto text = *rc::gen::container<std::string>(rc::gen::inRange<char>(0, 127));
    const std::string written = in_quotes(text);
    RC_ASSERT(out_of_quotes(std::string_view{written}.substr(1, written.size() - 2)) == text);
  }));
}

TEST(OutOfQuotes, RefusesMalformedText) {
  EXPECT_EQ(out_of_quotes("a\\"), std::nullopt);
  EXPECT_EQ(out_of_quotes("a\"b"), std::nullopt);
  EXPECT_EQ(out_of_quotes("\\x4"), std::nullopt);
  EXPECT_EQ(out_of_quotes("\\q"), std::nullopt);
  EXPECT_EQ(out_of_quotes("\\x41\\n"), "A\n");
}

TEST(Durations, AreShownWithTheLargestUnit) {
  EXPECT_EQ(human_duration(milliseconds{1500}), "1.5s");
  EXPECT_EQ(human_duration(Duration{2250}), "2.25ms");
  EXPECT_EQ(human_duration(Duration{17}), "17µs");
}

}  // namespace
}  // namespace quorate::ctl
