// Checks a running member before a migration, and lists the steps. It finds the flags of etcd in
// /proc, so it needs neither endpoints nor credentials.
#pragma once

#include <string>

#include "base/result.h"
#include "env/env.h"
#include "server/tools/migrate/directory.h"

namespace quorate::migrate {

struct PreflightReport {
  std::string text;
  bool has_problems = false;
};

// Changes no file, but may change the working directory to that of etcd. Requires: the paths are
// absolute.
Result<PreflightReport> run_preflight(env::Env& env, Program from, MemberPaths paths);

}  // namespace quorate::migrate
