// The subcommands of `quorate`. Each function adds one subcommand with its options and its help.
#pragma once

#include <string>

#include "base/result.h"
#include "command_line/command_line.h"
#include "env/files.h"

namespace quorate::cli {

// Fails if the node in this directory must not continue alone.
using ForceCheck = Result<void> (*)(env::Files& files, const std::string& node_directory);

void add_log_command(CLI::App& app, int& exit_code, ForceCheck check);
void add_snapshot_command(CLI::App& app, int& exit_code);
void add_migrate_command(CLI::App& app, int& exit_code);
void add_members_command(CLI::App& app, int& exit_code);
void add_cert_command(CLI::App& app, int& exit_code);

const Program& quorate_program();

}  // namespace quorate::cli
