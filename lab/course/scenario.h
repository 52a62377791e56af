// The list of the 28 scenarios of the MIT labs, and a function that runs one of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lab/course/cluster.h"
#include "lab/course/tester.h"

namespace quorate::lab {

struct Scenario {
  std::string_view name;  // the course's name without "Test"
  Shape shape;
  Task<> (*play)(Tester&);
};

std::vector<Scenario> election_scenarios();     // part A
std::vector<Scenario> agreement_scenarios();    // part B
std::vector<Scenario> persistence_scenarios();  // part C
std::vector<Scenario> snapshot_scenarios();     // part D

std::vector<Scenario> all_scenarios();
// Returns the scenario with this name, or, if there is none, all scenarios whose names contain this
// text. Ignores upper and lower case.
std::vector<Scenario> select_scenarios(std::string_view filter);

// The result of one run.
struct Outcome {
  bool passed = false;
  std::string reason;  // why the run has failed
  Duration time{};
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
  std::uint64_t commands = 0;  // the highest index applied
};

// Runs a scenario on a new cluster. `cluster` must have the shape that the scenario needs. The seed
// determines the commands and pauses of the scenario.
Outcome play(const Scenario& scenario, Cluster& cluster, std::uint64_t seed);

}  // namespace quorate::lab
