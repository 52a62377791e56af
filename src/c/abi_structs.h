// Converts the structs of the C ABI to those of the C++ API, and back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "c/abi_helpers.h"
#include "quorate/c.h"
#include "quorate/event.h"
#include "quorate/group_status.h"
#include "quorate/options.h"
#include "quorate/outcome.h"
#include "quorate/result.h"

namespace quorate::abi {

// ---- The configuration of a node

AbiOutcome check_node_config_version(std::uint32_t version, std::size_t size);
// Checks the version and the required functions of the struct. Errors name the argument `field`.
AbiOutcome check_machine(const char* field, const quorate_machine* machine);
// Checks the version of the configuration, and its state machine.
AbiOutcome check_node_config(const quorate_node_config& config);

// Convert C structs to those of the C++ API. An error names the invalid field.
Result<NodeOptions> node_options(const quorate_node_config& config);
Result<Member> member_of(const char* field, const quorate_member* member);

// ---- Results of a node

// Returns the status for the outcome of a request. The status shows whether the request may still
// take effect.
AbiOutcome outcome_of_request(const Outcome& outcome);
AbiOutcome outcome_of_error(const Error& error);

// Returns the C struct for an outcome. It points to `outcome.result`.
quorate_outcome outcome_in_c(const Outcome& outcome);

// The status of a group, which the caller of the C ABI owns, and the data to which it points.
struct OwnedStatus : quorate_group_status {
  std::vector<std::uint64_t> voter_ids;
  std::vector<std::uint64_t> learner_ids;
  std::string text;
};
std::unique_ptr<OwnedStatus> owned_status(const GroupStatus& status);

quorate_event event_of(const NodeEvent& event);

}  // namespace quorate::abi
