#include "server/tools/ctl/arguments.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace quorate::ctl {
namespace {

const std::vector<Flag> kFlags{{"prefix", 0, FlagKind::kBool, "false", ""},
                               {"limit", 0, FlagKind::kNumber, "0", ""},
                               {"write-out", 'w', FlagKind::kText, "simple", ""},
                               {"once", 'o', FlagKind::kBool, "false", ""},
                               {"command-timeout", 0, FlagKind::kDuration, "5s", ""}};

class FlagsTest : public ::testing::Test {
 protected:
  Result<Arguments> parse(const std::vector<std::string>& words) {
    warnings_.clear();
    return parse_arguments(
        words, kFlags, kFlags,
        [this](const std::string& name) {
          const auto found = environment_.find(name);
          return found == environment_.end() ? std::nullopt : std::optional{found->second};
        },
        warnings_);
  }
  std::string error(const std::vector<std::string>& words) { return parse(words).error().message; }

  std::map<std::string, std::string> environment_;
  std::vector<std::string> warnings_;
};

TEST_F(FlagsTest, MayStandAnywhereAndInAnyForm) {
  const auto got = parse({"a", "--limit=3", "b", "--prefix", "-w", "json", "c"}).value();
  EXPECT_EQ(got.words(), (std::vector<std::string>{"a", "b", "c"}));
  EXPECT_EQ(got.number("limit"), 3);
  EXPECT_TRUE(got.on("prefix"));
  EXPECT_EQ(got.text("write-out"), "json");
  EXPECT_FALSE(got.given("once"));
  EXPECT_EQ(got.duration("command-timeout"), Duration{std::chrono::seconds{5}});
  EXPECT_EQ(parse({"-wjson"}).value().text("write-out"), "json");
  EXPECT_EQ(parse({"-ow=json"}).value().text("write-out"), "json");
  EXPECT_TRUE(parse({"-ow", "json"}).value().on("once"));
  EXPECT_FALSE(parse({"--prefix=false"}).value().on("prefix"));
  EXPECT_EQ(parse({"--limit", "-1"}).value().number("limit"), -1);
}

TEST_F(FlagsTest, AreArgumentsAfterTheDoubleDash) {
  const auto got = parse({"a", "--", "--prefix", "-b"}).value();
  EXPECT_EQ(got.words(), (std::vector<std::string>{"a", "--prefix", "-b"}));
  EXPECT_EQ(got.after_dashes(), (std::vector<std::string>{"--prefix", "-b"}));
  EXPECT_FALSE(got.on("prefix"));
  EXPECT_EQ(parse({"a"}).value().after_dashes(), std::nullopt);
  EXPECT_EQ(parse({"-"}).value().words(), std::vector<std::string>{"-"});
}

TEST_F(FlagsTest, ErrorsNameTheInvalidFlag) {
  EXPECT_EQ(error({"--limti"}), "there is no flag --limti; the nearest is --limit");
  EXPECT_EQ(error({"--limti=1"}), "there is no flag --limti; the nearest is --limit");
  EXPECT_EQ(error({"-x"}), "unknown shorthand flag: 'x' in -x");
  EXPECT_EQ(error({"--limit"}), "flag needs an argument: --limit");
  EXPECT_EQ(error({"-w"}), "flag needs an argument: 'w' in -w");
  EXPECT_EQ(error({"--limit", "x"}),
            "invalid argument \"x\" for \"--limit\" flag: strconv.ParseInt: parsing \"x\": "
            "invalid syntax");
  EXPECT_FALSE(parse({"--prefix=maybe"}));
  EXPECT_FALSE(parse({"--command-timeout=5"}));
}

TEST_F(FlagsTest, UnknownOnesAreFoundAmongOtherWords) {
  EXPECT_TRUE(expect_flags({"a", "--limit", "3", "-x", "--prefix=true"}, kFlags));
  EXPECT_EQ(expect_flags({"a", "--limit", "3", "--prefx=true"}, kFlags).error().message,
            "there is no flag --prefx; the nearest is --prefix");
}

TEST_F(FlagsTest, CanBeVariablesButTheCommandLineWins) {
  environment_["ETCDCTL_WRITE_OUT"] = "fields";
  EXPECT_EQ(parse({}).value().text("write-out"), "fields");
  environment_["QUORATE_CTL_WRITE_OUT"] = "table";
  EXPECT_EQ(parse({}).value().text("write-out"), "table");
  EXPECT_TRUE(warnings_.empty());
  EXPECT_EQ(parse({"-wjson"}).value().text("write-out"), "json");
  EXPECT_EQ(warnings_.size(), 1U);
  environment_["ETCDCTL_LIMIT"] = "x";
  EXPECT_NE(error({}).find("ETCDCTL_LIMIT"), std::string::npos);
}

TEST_F(FlagsTest, OnlyThoseWithAValueTakeTheNextWord) {
  EXPECT_TRUE(takes_next_word("--limit", kFlags));
  EXPECT_TRUE(takes_next_word("-w", kFlags));
  EXPECT_FALSE(takes_next_word("--limit=3", kFlags));
  EXPECT_FALSE(takes_next_word("-wjson", kFlags));
  EXPECT_FALSE(takes_next_word("--prefix", kFlags));
  EXPECT_FALSE(takes_next_word("limit", kFlags));
}

}  // namespace
}  // namespace quorate::ctl
