// Tests that `quorate-lab` refuses invalid options, and names them in the error message.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <initializer_list>
#include <string>
#include <utility>

#include "command_line/command_line_test.h"
#include "lab/cli/commands.h"

namespace quorate::cli {
namespace {

using testing::HasSubstr;

CapturedRun lab(std::initializer_list<const char*> words) {
  return run_quietly(lab_program(), words);
}

TEST(LabWords, AnErrorForATooLargeNumberNamesItsOption) {
  for (const char* number : {"99999999999999999999", "9223372036854775808"}) {
    for (const auto& [command, option] :
         {std::pair{"course", "--seed"}, std::pair{"check", "--states"}}) {
      const CapturedRun said = lab({command, option, number});
      EXPECT_EQ(said.code, 2) << command;
      EXPECT_THAT(said.error, HasSubstr(std::string{option} + ": Value " + number)) << command;
    }
  }
}

TEST(LabWords, ADirectoryCannotBeReplayed) {
  for (const char* path : {"/", "/nowhere"}) {
    EXPECT_THAT(lab({"check", "--replay", path}).error,
                HasSubstr(std::string{path} + " cannot be read; --replay needs the transcript"));
  }
}

}  // namespace
}  // namespace quorate::cli
