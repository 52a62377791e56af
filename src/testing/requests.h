// The requests that a test has sent, and the check of their outcomes against the applied log.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "base/time.h"
#include "testing/machine_checker.h"

namespace quorate::testing {

struct SentRequest {
  detail::TestedCommand command;
  NodeId member;
  Instant sent;
  Index acknowledged_before;  // the last entry that any request had seen when this one was sent
  std::optional<Outcome> outcome = {};

  // Returns whether the outcome reports that the state machine has received the request.
  [[nodiscard]] bool is_acknowledged() const {
    return outcome && (outcome->done() || (outcome->refusal == Refusal::kRejected));
  }
};

// Checks that each acknowledged command was applied once and has returned the result of this
// execution, that no refused command was applied, and that each request has seen all earlier
// acknowledged ones. Returns the first violation, or an empty string.
std::string check_requests(const TestedMachine& tested, const std::deque<SentRequest>& requests,
                           const std::map<Index, MachineChecker::AppliedEntry>& log);

}  // namespace quorate::testing
