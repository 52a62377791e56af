// TestOptions: the options of a core that runs without PreVote. Elections without it are unreliable
// on slow or partly broken networks, so the public headers do not offer this choice. The test suite
// of MIT's course needs it, and so do the tests that examine the protocol of the Raft paper.
#pragma once

#include "quorate/raft/raft.h"

namespace quorate::raft {

struct TestOptions : Options {
  bool pre_vote = true;

  // Works like Raft::create().
  [[nodiscard]] Result<Raft> create_core(InitialState initial, Instant now) const;
};

}  // namespace quorate::raft
