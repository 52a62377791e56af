// Runs scenarios with many seeds on several threads. A run depends only on the scenario, the seed
// and the settings.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "lab/course/scenario.h"
#include "lab/course/virtual_cluster.h"

namespace quorate::lab {

struct Plan {
  std::vector<Scenario> scenarios{};
  std::uint64_t runs = 1;  // runs of each scenario, with the seeds seed, seed + 1, ...
  std::uint64_t seed = 1;
  std::size_t jobs = 1;
  Settings settings{};
  VirtualCluster::Trace trace{};  // if set, only one thread is used

  [[nodiscard]] std::uint64_t total() const { return runs * scenarios.size(); }
};

// Runs a scenario in virtual time. The seed determines the whole run.
Outcome run_once(const Scenario& scenario, const Settings& settings, std::uint64_t seed,
                 VirtualCluster::Trace trace = {});

// The results of one scenario, in the order of the seeds.
struct Runs {
  Scenario scenario;
  std::uint64_t first_seed = 0;
  std::vector<Outcome> outcomes;

  [[nodiscard]] std::uint64_t passed() const;
  [[nodiscard]] std::uint64_t failed() const { return outcomes.size() - passed(); }
  [[nodiscard]] std::uint64_t seed_of(std::size_t run) const { return first_seed + run; }
};

// Callbacks of run_all(). Several threads call them, but never at the same time.
struct Watch {
  // Called after each run, with the number of runs so far.
  std::function<void(std::uint64_t done)> progress;
  // Called once for each scenario, in the order of the plan.
  std::function<void(const Runs&)> finished;
};

void run_all(const Plan& plan, const Watch& watch);

}  // namespace quorate::lab
