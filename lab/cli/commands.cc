#include "lab/cli/commands.h"

#include <unistd.h>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>

namespace quorate::cli {
namespace {

struct ServerCommand {
  std::string_view name;
  std::string_view about;  // empty if the help hides the command
};
constexpr std::array<ServerCommand, 5> kServerCommands{{
    {"play", "Open the playground, which runs the Raft core in a browser"},
    {"sim", "Simulate clusters with faults and check the responses to their clients"},
    {"store-trial", "Run clients of a real cluster, and check their results"},
    {"bench", "Measure the runtime on this machine, or compare the server with etcd"},
    {"bench-member", ""},
}};

void list_server_commands(CLI::App& app, int& /*exit_code*/) {
  for (const auto& [name, about] : kServerCommands) {
    if (!about.empty()) {
      app.add_subcommand(std::string{name}, std::string{about});
    }
  }
}

}  // namespace

const Program& lab_program() {
  static const Program kProgram{
      .name = "quorate-lab",
      .about = "Simulates, tests and measures Quorate.",
      .examples =
          R"(  quorate-lab demo                            show how a cluster survives the crash of its leader
  quorate-lab course ReElection --trace       run a test of MIT's course, and print every message
  quorate-lab play                            crash nodes and cut links yourself, in a browser
  quorate-lab sim --seed 4                    simulate a cluster with failures
  quorate-lab sim --seeds 1..500 --jobs 2     simulate 500 of them; show how to reproduce a failure
  quorate-lab bench node                      measure the runtime on this machine
)",
      .commands = {add_demo_command, add_course_command, add_check_command, add_timeline_command,
                   list_server_commands},
  };
  return kProgram;
}

int run_lab(int argc, char** argv) {
  const int position = argc > 2 && std::string_view{argv[1]} == "help" ? 2 : 1;
  const std::string_view name = position < argc ? argv[position] : "";
  if (!std::ranges::contains(kServerCommands, name, &ServerCommand::name)) {
    return main_with(lab_program(), argc, argv);
  }
  std::error_code ignored;
  const std::string program = std::filesystem::read_symlink("/proc/self/exe", ignored)
                                  .replace_filename("quorate-lab-server");
  ::execv(program.c_str(), argv);
  fmt::print(stderr, "quorate-lab {}: this command needs {} ({}); {}\n", name, program,
             std::generic_category().message(errno),
             name == "play" ? "`make play` works without it" : "`make build` compiles it");
  return 1;
}

}  // namespace quorate::cli
