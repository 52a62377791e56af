// Under the names `etcd`, `etcdctl` and `etcdutl`, the program `quorate` acts as these programs.
#pragma once

#include <string>
#include <vector>

#include "command_line/command_line.h"

namespace quorate::cli {

struct Invocation {
  Program program;
  std::vector<std::string> arguments;
};

// Returns what to run if the program's file was started as `path`, with these arguments.
Invocation invocation_of(const std::string& path, std::vector<std::string> arguments);

}  // namespace quorate::cli
