// Tests that `quorate-lab` reaches these subcommands, and that their errors name the option.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <CLI/CLI.hpp>

#include "command_line/command_line_test.h"
#include "lab/cli/commands.h"
#include "lab/server_cli/commands.h"

namespace quorate::cli {
namespace {

TEST(LabWords, BothProgramsDescribeASubcommandAlike) {
  int exit_code = 0;
  CLI::App front;
  CLI::App server;
  for (const AddCommand add : lab_program().commands) {
    add(front, exit_code);
  }
  for (const AddCommand add : lab_server_program().commands) {
    add(server, exit_code);
  }
  const auto is_listed = [](const CLI::App* command) { return !command->get_group().empty(); };
  for (const CLI::App* command : server.get_subcommands(is_listed)) {
    EXPECT_EQ(front.get_subcommand(command->get_name())->get_description(),
              command->get_description());
  }
}

TEST(LabWords, AnErrorForATooLargeSeedNamesItsOption) {
  const CapturedRun said =
      run_quietly(lab_server_program(), {"sim", "--seed", "9223372036854775808"});
  EXPECT_EQ(said.code, 2);
  EXPECT_THAT(said.error, testing::HasSubstr("--seed: Value 9223372036854775808"));
}

TEST(LabWords, AnErrorForAnUnknownFlagNamesASimilarOne) {
  EXPECT_THAT(run_quietly(lab_server_program(), {"bench", "fleet", "--stps", "3"}).error,
              testing::StartsWith(
                  "quorate-lab bench fleet: there is no flag --stps; the nearest is --steps\n"));
}

}  // namespace
}  // namespace quorate::cli
