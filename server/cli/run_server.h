// The command `quorate serve`: a server for etcd's clients, with etcd's flags.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::server {

// Sends a state such as "READY=1" to systemd (sd_notify(3)). `socket` is the value of the variable
// NOTIFY_SOCKET. If it is empty, systemd expects no notification, and nothing is sent.
Result<void> notify(std::string_view socket, std::string_view state);

// Runs the server until the process receives SIGINT or SIGTERM. `words` are the arguments after
// `quorate serve`. Returns the exit code of the process.
int run_server(const std::vector<std::string>& words);

}  // namespace quorate::server
