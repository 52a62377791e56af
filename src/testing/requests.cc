#include "testing/requests.h"

#include <set>

namespace quorate::testing {

std::string check_requests(const TestedMachine& tested, const std::deque<SentRequest>& requests,
                           const std::map<Index, MachineChecker::AppliedEntry>& log) {
  std::set<Index> acknowledged;
  std::multiset<std::string_view> uncertain;  // commands that may have been applied
  for (const SentRequest& request : requests) {
    const std::string& bytes = request.command.bytes;
    if (!request.outcome || request.outcome->status == OutcomeStatus::kUnknown) {
      uncertain.insert(bytes);
      continue;
    }
    if (!request.is_acknowledged()) {
      continue;
    }
    const Outcome& outcome = *request.outcome;
    if (outcome.position.index < request.acknowledged_before) {
      return tested.print_command(bytes) + " has missed a command that was acknowledged before";
    }
    if (request.command.is_query) {
      continue;
    }
    const auto entry = log.find(outcome.position.index);
    if (entry == log.end() || command_in(tested, entry->second.input) != bytes ||
        !acknowledged.insert(entry->first).second) {
      return tested.print_command(bytes) + " was acknowledged, but has not taken effect";
    }
    const Result<std::string>& result = entry->second.effect.result;
    if (result.has_value() != outcome.done() || (result && *result != outcome.result)) {
      return tested.print_command(bytes) + " was acknowledged with a wrong result";
    }
  }
  for (const auto& [index, entry] : log) {
    const std::string_view command = command_in(tested, entry.input);
    const bool is_time = tested.is_typed && command.empty();
    if (!is_time && !acknowledged.contains(index) && !uncertain.extract(command)) {
      return name_input(tested, entry.input, entry.effect) +
             " has taken effect twice, or although it was refused";
    }
  }
  return {};
}

}  // namespace quorate::testing
