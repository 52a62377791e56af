#include "runtime/common/request_outcome.h"

#include <utility>

namespace quorate {

const char* describe(OutcomeStatus status) {
  switch (status) {
    case OutcomeStatus::kDone:
      return "done";
    case OutcomeStatus::kRefused:
      return "refused";
    case OutcomeStatus::kUnknown:
      return "unknown";
  }
  return "?";
}

std::string describe(const Outcome& outcome) {
  std::string text = describe(outcome.status);
  if (outcome.refusal) {
    text += std::string{": "} + describe(*outcome.refusal);
    if (outcome.leader != kNoNode) {
      text += ", n" + std::to_string(outcome.leader.value()) + " leads";
    }
  }
  if (outcome.position.index > Index{}) {
    text += " at " + describe(outcome.position);
  }
  return outcome.detail.empty() ? text : text + " (" + outcome.detail + ")";
}

Outcome done_at(LogPosition position, std::string result) {
  Outcome outcome;
  outcome.status = OutcomeStatus::kDone;
  outcome.position = position;
  outcome.result = std::move(result);
  return outcome;
}

Outcome refused(Refusal why, std::string detail, NodeId leader) {
  Outcome outcome;
  outcome.status = OutcomeStatus::kRefused;
  outcome.refusal = why;
  outcome.leader = leader;
  outcome.detail = std::move(detail);
  return outcome;
}

Outcome rejected_at(LogPosition position, const Error& rejection) {
  Outcome outcome = refused(Refusal::kRejected, rejection.message);
  outcome.position = position;
  outcome.reason = rejection.reason;
  return outcome;
}

Outcome refusal_of(const Error& error) {
  const bool is_io = error.code == ErrorCode::kIo || error.code == ErrorCode::kExhausted;
  return refused(is_io ? Refusal::kIo : Refusal::kInvalid, error.message);
}

Outcome unknown(std::string detail, LogPosition position) {
  Outcome outcome;
  outcome.status = OutcomeStatus::kUnknown;
  outcome.position = position;
  outcome.detail = std::move(detail);
  return outcome;
}

}  // namespace quorate
