// Checks the operations that the clients of a simulated cluster have seen.
#pragma once

#include <cstddef>
#include <vector>

#include "env/sim/faults.h"
#include "lab/sim/linearizable.h"

namespace quorate::simenv {

// Notes in the report if the operations are not linearizable. Ignores the operations for which
// `is_checked` is false.
inline void check_history(const std::vector<sim::Operation>& operations,
                          const std::vector<bool>& is_checked, RunReport& report) {
  std::vector<sim::Operation> history;
  for (std::size_t i = 0; i < operations.size(); ++i) {
    if (is_checked[i]) {
      history.push_back(operations[i]);
    }
  }
  const auto verdict = sim::check_linearizable(history);
  if (verdict.verdict == sim::Linearizability::Verdict::kNo) {
    report.note("not linearizable, key " + verdict.key + ": " + verdict.why);
  } else if (verdict.verdict == sim::Linearizability::Verdict::kOpen) {
    report.note("the search for a linearizable order took too long, key " + verdict.key);
  }
}

}  // namespace quorate::simenv
