// The configurations that the membership changes of Group lead to. `now` is the current one.
//
// If the goal of a change already holds, the result equals `now`. The leader appends it like any
// other configuration. So a repeated request is done only when a majority has confirmed its goal.
#pragma once

#include "base/result.h"
#include "quorate/group.h"
#include "quorate/raft/configuration.h"
#include "raft/using_raft.h"

namespace quorate {

// Adds `member` as a learner, which later becomes a voter if `promote` is set.
Result<Configuration> with_learner(const Configuration& now, const Member& member, bool promote);
Result<Configuration> with_voter(const Configuration& now, NodeId learner);
Result<Configuration> without_member(const Configuration& now, NodeId member);
Result<Configuration> with_update(const Configuration& now, NodeId member,
                                  const MemberUpdate& changes);
Result<Configuration> with_members(const Configuration& now, const MembershipTarget& wanted);

}  // namespace quorate
