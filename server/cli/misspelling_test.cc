// Tests how `quorate` answers misspelled commands and flags.
#include "command_line/command_helpers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <initializer_list>

#include "command_line/command_line_test.h"
#include "server/cli/commands.h"

namespace quorate::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

CapturedRun quorate(std::initializer_list<const char*> words) {
  return run_quietly(quorate_program(), words);
}

TEST(CommandLine, AnUnknownFlagSuggestsTheNearest) {
  EXPECT_THAT(quorate({"snapshot", "restore", "a.snap", "--dta-dir=x"}).error,
              StartsWith("quorate snapshot restore: there is no flag --dta-dir; the nearest is "
                         "--data-dir\n"));
  EXPECT_THAT(quorate({"ctl", "get", "--prefx", "a"}).error,
              StartsWith("Error: there is no flag --prefx; the nearest is --prefix\n"));
}

TEST(CommandLine, FlagsOfACommandMayStandBeforeItsName) {
  EXPECT_THAT(quorate({"ctl", "--limit", "2", "get"}).error, Not(HasSubstr("unknown command")));
}

TEST(CommandLine, TheValueOfAnUnknownFlagIsNotReportedAsAnUnknownCommand) {
  EXPECT_THAT(quorate({"ctl", "--endpoint", "x", "get", "y"}).error,
              StartsWith("Error: there is no flag --endpoint; the nearest is --endpoints\n"));
  EXPECT_THAT(quorate({"ctl", "--prefix", "gte", "y"}).error,
              StartsWith("Error: unknown command \"gte\" for \"quorate ctl\"\n"));
}

TEST(CommandLine, AnUnknownCommandSuggestsTheNearestOrListsAll) {
  EXPECT_THAT(quorate({"snapshot", "restroe"}).error, HasSubstr("did you mean 'restore'?"));
  EXPECT_THAT(quorate({"snapshot", "x"}).error,
              HasSubstr("the subcommands are status, restore, extract\n"));
}

TEST(CommandLine, InvalidRangesOfSeedsAreRefused) {
  EXPECT_EQ(parse_range("3..20"), (std::pair{std::uint64_t{3}, std::uint64_t{20}}));
  for (const char* text :
       {"", "3", "3..", "..3", "4..3", "3...4", "-1..3", "3..9223372036854775808",
        "18446744073709551610..18446744073709551615"}) {
    EXPECT_EQ(parse_range(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace quorate::cli
