// Random walks: long random runs of real cores. Any message can be lost, delayed or duplicated, any
// node can crash, and any timer can fire.
//
// The explorer (bounded_cluster.h) visits all states within a small bound. A random walk takes
// thousands of the same steps with random options, but sees few of the possible states. The checker
// runs after each step. In the end, the faults stop, and a random majority of the nodes must agree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "lab/explorer/core_cluster.h"
#include "lab/explorer/shrink.h"
#include "quorate/raft/options.h"
#include "raft/using_raft.h"

namespace quorate::sim {

// Returns random valid options for the cores of a cluster. Half of the results have other timeouts
// than the defaults. Each limit is very small in one of four results. This runs code that is rarely
// used: for example, entries are loaded from the disk, or proposals are refused.
TestOptions draw_options(Random& random);

struct WalkOptions {
  std::uint64_t seed = 1;
  std::size_t steps = 3000;
  // Changes the cluster before the walk. Tests use it to prove that a violation is found.
  std::function<void(CoreCluster::Setup&)> plant = {};
  CoreCluster::Sink trace = {};  // receives a line for each event
  TraceFormat trace_format = TraceFormat::kText;
};

struct Walk {
  std::optional<std::string> violation;
  Script script;                  // replays the violation; empty if there is none
  std::uint64_t fingerprint = 0;  // fingerprint of the last state
  // How often each kind of step and each rare event occurred, always in the same order.
  std::vector<std::pair<std::string_view, std::uint64_t>> counts;
};

Walk walk_randomly(const WalkOptions& options);

}  // namespace quorate::sim
