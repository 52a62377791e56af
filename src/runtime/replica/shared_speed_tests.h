// SharedSpeedTests: lets the groups of a node share their speed tests (raft/slow_leader.h).
//
// A slow node delays all groups that it leads, and each of them requests speed tests. A test
// measures nodes, so its result holds for all groups with the same voters. The node therefore sends
// only one of their requests at a time, and passes the result to all of them.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <tuple>
#include <vector>

#include "base/time.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"

namespace quorate {

class SharedSpeedTests {
 public:
  // The limit of running tests, for nodes whose groups have many different voters.
  static constexpr std::size_t kMaxRunning = 32;

  // Records that a group requests a test from `tester`, and returns whether to send the request. A
  // test that has not passed after `timeout` counts as failed.
  [[nodiscard]] bool admit(GroupId group, NodeId tester, const raft::Configuration& configuration,
                           Instant now, Duration timeout);
  // Ends a test that has passed, and returns all groups that have requested it.
  std::set<GroupId> take_groups(NodeId tester, const raft::Configuration& configuration);

 private:
  using Key = std::tuple<NodeId, std::vector<NodeId>, std::vector<NodeId>>;  // tester and voters
  struct Test {
    Instant runs_until = Instant::min();
    std::set<GroupId> groups;
    // The groups take turns, because the tests of one group may always fail, for example if it has
    // a paused replica. A group in `had_turn` is refused as long as another one waits.
    std::set<GroupId> had_turn;
    Instant other_waits_until = Instant::min();
  };

  std::map<Key, Test> tests_;
};

}  // namespace quorate
