// Checks NodeOptions, and converts them to the options of the runtime.
#pragma once

#include <chrono>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "quorate/options.h"
#include "runtime/common/members.h"
#include "runtime/runtime.h"

namespace quorate {

// The maximum of all configurable durations. Adding it to a time never causes an overflow.
inline constexpr std::chrono::milliseconds kMaxConfigurableTime = std::chrono::hours{24};

// Adds a member. Returns an error if another member has the same address.
Result<void> add_member(Members& members, Location location);

// Returns the addresses of the members. The error names the invalid member.
Result<Members> locations_of(const std::vector<Member>& members);

// Returns the options of the runtime. The error names the field and suggests a correction. On the
// first start, this function queries the other members.
Result<RuntimeOptions> runtime_options_of(const NodeOptions& options, env::Env& env,
                                          env::StreamLayer peer_layer);

// Returns an error if a duration is outside of its range.
Result<void> check_group_options(const GroupOptions& options);

}  // namespace quorate
