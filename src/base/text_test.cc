#include "base/text.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

TEST(Json, EscapesQuotesAndControlCharacters) {
  EXPECT_EQ(json_quoted("plain"), "\"plain\"");
  EXPECT_EQ(json_quoted("a\"b\\c"), R"("a\"b\\c")");
  EXPECT_EQ(json_quoted(std::string_view{"\n\x1f\0", 3}), R"("\u000a\u001f\u0000")");
}

using std::chrono::seconds;

TEST(ParseDuration, AcceptsNumbersWithUnits) {
  EXPECT_EQ(parse_duration("5s"), Duration{seconds{5}});
  EXPECT_EQ(parse_duration("1m30s"), Duration{seconds{90}});
  EXPECT_EQ(parse_duration("1.5ms"), Duration{1500});
  EXPECT_EQ(parse_duration("0"), Duration{0});
  for (const char* wrong : {"", "5", "s", "-1s", "5 s", "5x", "1s2", "1e99h", "nan", "nans"}) {
    EXPECT_FALSE(parse_duration(wrong)) << wrong;
  }
}

TEST(EditDistance, CountsInsertedDeletedAndReplacedCharacters) {
  EXPECT_EQ(edit_distance("", "abc"), 3U);
  EXPECT_EQ(edit_distance("nmae", "name"), 2U);
  EXPECT_EQ(edit_distance("endpoint", "endpoints"), 1U);
}

TEST(EditDistance, AnUnknownFlagIsReportedWithTheNearestOne) {
  EXPECT_EQ(no_such_flag("nmae", {"help", "name", "names"}),
            "there is no flag --nmae; the nearest is --name");
}

TEST(EndOfPrefix, FollowsAllKeysWithThePrefix) {
  EXPECT_EQ(end_of_prefix("a/"), "a0");
  EXPECT_EQ(end_of_prefix("a\xff"), "b");
  EXPECT_EQ(end_of_prefix("\xff"), std::string(1, '\0'));
}

TEST(ParseInteger, AcceptsOnlyAWholeNumberThatFits) {
  EXPECT_EQ(parse_integer<std::uint8_t>("255"), 255);
  EXPECT_EQ(parse_integer<int>("-ff", 16), -255);
  for (const char* text : {"", "256", "-1", "+1", " 1", "1 "}) {
    EXPECT_EQ(parse_integer<std::uint8_t>(text), std::nullopt) << text;
  }
}

TEST(ParseBool, AcceptsTheSpellingsOfGo) {
  EXPECT_EQ(parse_bool("True"), true);
  EXPECT_EQ(parse_bool("F"), false);
  EXPECT_EQ(parse_bool("yes"), std::nullopt);
}

}  // namespace

}  // namespace quorate
