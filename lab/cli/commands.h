// The subcommands of `quorate-lab`. Each function adds one subcommand, with its options and its
// help.
#pragma once

#include "server/cli/command_line.h"

namespace quorate::cli {

void add_demo_command(CLI::App& app, int& exit_code);
void add_play_command(CLI::App& app, int& exit_code);
void add_sim_command(CLI::App& app, int& exit_code);
void add_lab_command(CLI::App& app, int& exit_code);
void add_store_trial_command(CLI::App& app, int& exit_code);
void add_check_command(CLI::App& app, int& exit_code);
void add_timeline_command(CLI::App& app, int& exit_code);
void add_bench_command(CLI::App& app, int& exit_code);
void add_bench_member_command(CLI::App& app, int& exit_code);

const Program& lab_program();

}  // namespace quorate::cli
