// Ensures that the log is written before the process ends, and that it cannot prevent this end.
#pragma once

#include <functional>

#include "server/logging/server_log.h"

namespace quorate::server {

// Runs `program`, closes the log, and returns the program's exit code. Logs the uncaught exception
// of any thread. If an output stays blocked, ends the process instead of returning.
int run_with_log(ServerLog& log, const std::function<int()>& program);
// Closes the log, and ends the process without waiting for its other threads.
[[noreturn]] void exit_at_once(ServerLog& log, int exit_code);

}  // namespace quorate::server
