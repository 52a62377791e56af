// Shrinks a failing run of cores (random_walk.h) to a short list of steps, and writes it as a
// transcript that can be replayed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "diagnosis/shrink.h"
#include "lab/explorer/core_cluster.h"
#include "lab/explorer/step.h"

namespace quorate::sim {

struct Script {
  CoreCluster::Setup setup;
  std::vector<Step> steps;
  // The nodes that must agree after the last step (scheduler.h). Empty: there is no such check.
  std::vector<NodeId> core = {};
};

struct Replayed {
  std::optional<std::string> violation;
  std::size_t taken = 0;           // steps until the violation, or all of them
  std::size_t without_effect = 0;  // steps that were impossible
  std::string node_states;         // a line for each node, which describes its last state
};

Replayed replay(const Script& script, const CoreCluster::Sink& trace = {},
                TraceFormat format = TraceFormat::kText);

struct Shrunk {
  Script script;
  // The violation at the end of the short script. It is of the same kind as the original one.
  std::string violation;
  std::size_t from = 0;  // the number of steps of the long script
  std::uint64_t replays = 0;
  bool minimal = false;  // no single step can be left out; false if time ran out before
};

// Removes steps that the violation does not need. Requires: `script` ends in a violation.
Shrunk shrink(Script script, const ShrinkLimits& limits = {});

// ---- Scripts as text: one line for the cluster, one for each step, and `agree 1 2 3` if these
// nodes must agree in the end. Comments begin with `#`.

std::string to_text(const Script& script, std::string_view comment = {});
Result<Script> parse_script(std::string_view text);

}  // namespace quorate::sim
