// Command-line handling that the programs `quorate` and `quorate-lab` share.
#pragma once

#include <string>
#include <vector>

namespace CLI {  // NOLINT(readability-identifier-naming): CLI11's name
class App;
}  // namespace CLI

namespace quorate::cli {

// Adds a subcommand. When the subcommand runs, it sets `exit_code`, the exit code of the process: 0
// for success, 1 if the command has failed, and 2 if the command line is invalid.
using AddCommand = void (*)(CLI::App& app, int& exit_code);

struct Program {
  std::string name;
  std::string about;
  std::string examples;  // shown at the end of the help
  std::vector<AddCommand> commands;
};

// Runs the subcommand that `argv` names, and returns the exit code of the process.
int run_command_line(const Program& program, int argc, char** argv);

// The body of main(): configures the allocator, calls run_command_line(), and prints any exception
// that it throws.
int main_with(const Program& program, int argc, char** argv);

}  // namespace quorate::cli
