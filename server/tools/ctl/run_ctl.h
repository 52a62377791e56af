// The command `quorate ctl`, which has the same subcommands and output as etcdctl.
#pragma once

#include <string>
#include <vector>

#include "server/tools/ctl/arguments.h"

namespace quorate::ctl {

// Returns the flags that all commands have. They can also be set as environment variables.
const std::vector<Flag>& common_flags();

// Runs the command, and returns the exit code of the process.
int run(const std::vector<std::string>& words, const Environment& environment);

}  // namespace quorate::ctl
