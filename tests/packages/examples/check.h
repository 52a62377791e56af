// Helps the programs *_check.cc, which include the source of an example.
#pragma once

#include <quorate/conformance.h>

#include <iostream>

// Runs the conformance suite, and prints its failures. Returns the exit code of the program.
inline int run_suite(const quorate::conformance::MachineUnderTest& tested) {
  const auto failures = quorate::conformance::check_state_machine(tested);
  for (const auto& failure : failures) {
    std::cerr << describe(failure) << '\n';
  }
  return failures.empty() ? 0 : 1;
}
