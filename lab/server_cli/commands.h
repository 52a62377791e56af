// The subcommands of `quorate-lab` that need the runtime or the server. They are in the program
// `quorate-lab-server`, which `quorate-lab` starts for them (lab/cli/commands.h).
#pragma once

#include "command_line/command_line.h"

namespace quorate::cli {

void add_play_command(CLI::App& app, int& exit_code);
void add_sim_command(CLI::App& app, int& exit_code);
void add_store_trial_command(CLI::App& app, int& exit_code);
void add_bench_command(CLI::App& app, int& exit_code);
void add_bench_member_command(CLI::App& app, int& exit_code);

inline Program lab_server_program() {
  return {
      .name = "quorate-lab",
      .about = "Has the subcommands of quorate-lab that need the server. Run quorate-lab instead.",
      .examples = "  quorate-lab sim --seed 4\n",
      .commands = {add_play_command, add_sim_command, add_store_trial_command, add_bench_command,
                   add_bench_member_command}};
}

}  // namespace quorate::cli
