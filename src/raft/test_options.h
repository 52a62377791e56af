// TestOptions: Options plus a switch for PreVote. Only tests and the settings of MIT's course in
// the C interface switch it off, because elections are then unreliable on slow or partly broken
// networks.
#pragma once

#include "quorate/raft/raft.h"

namespace quorate::raft {

struct TestOptions : Options {
  bool pre_vote = true;

  // Works like Raft::create(), which would ignore `pre_vote`.
  [[nodiscard]] Result<Raft> create_core(InitialState initial, Instant now) const;
};

}  // namespace quorate::raft
