// The subcommands of `quorate`. Each function adds one subcommand with its options and its help.
#pragma once

#include "server/cli/command_line.h"

namespace quorate::cli {

void add_log_command(CLI::App& app, int& exit_code);
void add_snapshot_command(CLI::App& app, int& exit_code);
void add_migrate_command(CLI::App& app, int& exit_code);
void add_members_command(CLI::App& app, int& exit_code);
void add_cert_command(CLI::App& app, int& exit_code);

const Program& quorate_program();

}  // namespace quorate::cli
