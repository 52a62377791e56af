// The command `quorate ctl`, which has the same subcommands and output as etcdctl.
#pragma once

#include <string>
#include <vector>

#include "server/tools/ctl/arguments.h"
#include "server/tools/ctl/ctl_commands.h"

namespace quorate::ctl {

// Returns the flags that all commands have. They can also be set as environment variables.
const std::vector<Flag>& common_flags();

// A program whose commands share the flags of `quorate ctl`.
struct CommandSet {
  std::string_view name;     // such as `quorate ctl`
  std::string_view purpose;  // continues a sentence that begins with the name
  std::vector<CtlCommand> commands;
};
const CommandSet& ctl_command_set();

// Runs the command, and returns the exit code of the process.
int run(const std::vector<std::string>& words, const Environment& environment,
        const CommandSet& program = ctl_command_set());

}  // namespace quorate::ctl
