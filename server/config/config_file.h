// The configuration file of `quorate serve`. It has etcd's YAML format, in which the keys are the
// names of the flags. The sections `client-transport-security`, `peer-transport-security` and
// `socket-options` contain the flags of TLS and of sockets.
//
//     name: a
//     listen-client-urls: http://10.0.0.1:2379
//     log-outputs: [stderr]
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace quorate::server {

// Returns the names of flags and their values, in the order of the file. Keys without a value are
// left out. The error names the file, and the line or the key.
Result<std::vector<std::pair<std::string, std::string>>> read_config(const std::string& path);

}  // namespace quorate::server
