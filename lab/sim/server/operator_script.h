// A script of the requests that would stop the other clients, such as alarms, and of requests that
// must be refused. It runs after the last fault. Each request goes to a random member, and all
// members restart in between, so the script checks that the effects are replicated and durable.
#pragma once

#include <vector>

#include "env/sim/world.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {

struct ScriptTarget {
  simenv::World& world;
  Shared& shared;  // receives the first wrong answer
  std::vector<simenv::Machine*> machines;
  bool quota_follows_disk = false;
  bool uses_tls = false;
};

// Returns false if a wrong answer or an unplanned election has ended the script. Requires: all
// members are healthy, and there are no users.
bool run_operator_script(const ScriptTarget& target);

}  // namespace quorate::storesim
