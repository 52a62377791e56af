// The subcommands of `quorate-lab` that need only the Raft core. Each function adds one subcommand,
// with its options and its help.
//
// The other subcommands are in a second program (lab/server_cli), to which `quorate-lab` passes its
// arguments. So a student can build this one without the server and its libraries.
#pragma once

#include "command_line/command_line.h"

namespace quorate::cli {

void add_demo_command(CLI::App& app, int& exit_code);
void add_course_command(CLI::App& app, int& exit_code);
void add_check_command(CLI::App& app, int& exit_code);
void add_timeline_command(CLI::App& app, int& exit_code);

const Program& lab_program();
// The body of main(). Replaces the process if the second program has the subcommand.
int run_lab(int argc, char** argv);

}  // namespace quorate::cli
