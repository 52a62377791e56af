// A sweep: runs a simulation with many seeds on several threads, and reports the seeds that fail.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace quorate::cli {

using Counts = std::map<std::string, std::size_t>;

struct SeedResult {
  std::string wrong;       // empty if the run passed
  std::uint64_t hash = 0;  // of all events in the run
  Counts counts = {};      // how often each fault and each rare event happened
};

struct Sweep {
  std::uint64_t first = 1;
  std::uint64_t last = 1;
  unsigned jobs = 1;
  // With at least this number of seeds, the sweep fails if an event never happened. 0 disables
  // this.
  std::uint64_t enough_seeds = 0;
  std::function<SeedResult(std::uint64_t seed)> run;       // called on several threads
  std::function<std::string(std::uint64_t seed)> command;  // returns the command that repeats a run
  std::function<void(std::uint64_t seed)> explain;         // called for the lowest seed that failed
};

// Prints the failures, all counts, and in the end `400 passed, 0 failed`. Ends early after ten
// failures. One seed in a hundred is run twice, and must have the same hash. Returns the exit code.
int run_sweep(const Sweep& sweep);

// Prints the counts in two columns.
void print_counts(const Counts& counts);

}  // namespace quorate::cli
