// The conformance suite for state machines in the C ABI.
#include <filesystem>
#include <memory>
#include <string>

#include "c/abi_helpers.h"
#include "c/abi_structs.h"
#include "c/foreign_machine.h"
#include "quorate/c.h"
#include "quorate/conformance.h"

namespace quorate::abi {
namespace {

// Prepares a C state machine for the conformance suite. The suite gives each instance its own
// folder, but the C functions receive a group id. So the number in the folder's name is the group
// id.
conformance::MachineUnderTest tested(const quorate_machine& functions, const char* scratch) {
  conformance::MachineUnderTest tested;
  tested.make = [functions](const std::string& folder) -> std::unique_ptr<StateMachine> {
    const GroupId group{std::stoull(std::filesystem::path{folder}.filename().string())};
    return std::make_unique<ForeignMachine>(functions, group);
  };
  tested.scratch = scratch;
  return tested;
}

AbiOutcome try_machine(const conformance::MachineUnderTest& tested, quorate_failure failed,
                       void* context) {
  const auto failures = conformance::check_state_machine(tested);
  for (const conformance::Failure& failure : failures) {
    if (failed != nullptr) {
      failed(context, failure.check.c_str(), failure.seen.c_str());
    }
  }
  return failures.empty() ? AbiOutcome{}
                          : refused(QUORATE_INVALID, "machine: " + describe(failures.front()));
}

}  // namespace
}  // namespace quorate::abi

quorate_status quorate_check_machine(const quorate_machine* machine,
                                     const quorate_command* commands, size_t count,
                                     const char* scratch, quorate_failure failed, void* context,
                                     quorate_error* error) {
  using namespace quorate::abi;  // NOLINT(google-build-using-namespace): C has no namespaces
  return guarded(error, [&] {
    if (AbiOutcome known = check_machine("machine", machine); !known.ok()) {
      return known;
    }
    if (commands == nullptr || scratch == nullptr) {
      return missing(commands == nullptr ? "commands" : "scratch");
    }
    if (auto right = check_list("commands", commands, count, sizeof(quorate_command)); !right) {
      return refused(right.error());
    }
    auto suite = tested(*machine, scratch);
    for (std::size_t i = 0; i < count; ++i) {
      if (auto checked = check_bytes("commands[].bytes", commands[i].bytes, commands[i].size);
          !checked) {
        return refused(checked.error());
      }
      suite.commands.emplace_back(reinterpret_cast<const char*>(commands[i].bytes),
                                  commands[i].size);
    }
    return try_machine(suite, failed, context);
  });
}
