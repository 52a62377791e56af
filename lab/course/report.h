// The output of `quorate-lab course`: a line for each scenario, the failures, and the table in
// docs/learning/lab-suite.md.
#pragma once

#include <string>
#include <vector>

#include "lab/course/runner.h"

namespace quorate::lab {

// The medians over all runs of one scenario: for an even number, the higher one of two values.
struct Medians {
  double seconds = 0;
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;
  std::uint64_t commands = 0;
};
Medians medians(const std::vector<Outcome>& outcomes);

// Returns a line such as `ReElection2A ... passed  4.6s 3 peers 68 messages 13176 bytes 0
// commands`. After several runs, the line has the number of passed runs, and medians.
std::string summary(const Runs& runs);
// Returns the command that repeats one of the runs.
std::string replay_command(const Runs& runs, std::size_t run, const Settings& settings);
// For each of the first failed runs, returns the seed, the reason, and the command that repeats the
// run.
std::vector<std::string> failures(const Runs& runs, const Settings& settings);
// Returns a Markdown table that compares the medians with the figures of other solutions.
std::string table(const std::vector<Runs>& all);

// The results of other programs in one test, as `seconds / messages / bytes`: those on the course's
// page, and those of a good solution in Go.
struct Reference {
  std::string_view test;  // the name without the part of the course
  std::string_view course;
  std::string_view go;
  std::uint64_t max_messages;  // the higher number of messages
};
// Returns the results of other programs, or nullopt if there are none for this scenario.
std::optional<Reference> reference_for(std::string_view scenario);

}  // namespace quorate::lab
