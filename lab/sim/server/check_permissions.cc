#include "lab/sim/server/checks.h"

#include <vector>

#include "lab/sim/linearizable.h"

namespace quorate::storesim {
namespace {

using Kind = PermissionEvent::Kind;

constexpr const char* kHasIt = "may";

sim::Operation operation_of(const PermissionEvent& event, const Ledger* ledger) {
  sim::Operation operation;
  operation.key = event.user;
  operation.call = event.call;
  operation.back = event.back;
  if (event.kind == Kind::kGiven || event.kind == Kind::kTaken) {
    operation.act = sim::Act::kPut;
    operation.argument = event.kind == Kind::kGiven ? kHasIt : "";
    return operation;
  }
  operation.act = sim::Act::kGet;
  operation.result = event.kind == Kind::kDenied ? "" : kHasIt;
  if (event.kind == Kind::kShown) {
    const Ledger::Revision* change = ledger->find(event.revision);
    operation.call = change != nullptr ? change->seen : event.call;
  }
  return operation;
}

}  // namespace

std::string check_permissions(std::span<const PermissionEvent> events, const Ledger* ledger) {
  std::vector<sim::Operation> history;
  history.reserve(events.size());
  for (const PermissionEvent& event : events) {
    if (event.kind != Kind::kShown || ledger != nullptr) {
      history.push_back(operation_of(event, ledger));
    }
  }
  const sim::Linearizability found = sim::check_linearizable(history);
  return found.verdict == sim::Linearizability::Verdict::kYes
             ? std::string{}
             : "permissions of user " + found.key + ": " + found.why;
}

}  // namespace quorate::storesim
