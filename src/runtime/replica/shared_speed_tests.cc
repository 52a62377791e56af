#include "runtime/replica/shared_speed_tests.h"

#include <algorithm>
#include <utility>

namespace quorate {

bool SharedSpeedTests::admit(GroupId group, NodeId tester, const raft::Configuration& configuration,
                             Instant now, Duration timeout) {
  // A leader that is still delayed repeats its request within this time.
  const Duration memory = 10 * timeout;
  std::erase_if(tests_, [&](const auto& each) {
    return std::max(each.second.runs_until, each.second.other_waits_until) + memory <= now;
  });
  const auto is_running = [now](const auto& each) { return now < each.second.runs_until; };
  const bool has_room = std::cmp_less(std::ranges::count_if(tests_, is_running), kMaxRunning);
  Test& test = tests_[{tester, configuration.voters, configuration.old_voters}];
  test.groups.insert(group);
  const bool had_turn = test.had_turn.contains(group);
  if (!has_room || now < test.runs_until || (had_turn && now < test.other_waits_until)) {
    if (!had_turn) {
      test.other_waits_until = now + 2 * timeout;
    }
    return false;
  }
  if (had_turn) {
    test.had_turn.clear();
  }
  test.had_turn.insert(group);
  test.runs_until = now + timeout;
  return true;
}

std::set<GroupId> SharedSpeedTests::take_groups(NodeId tester,
                                                const raft::Configuration& configuration) {
  auto test = tests_.extract({tester, configuration.voters, configuration.old_voters});
  return test ? std::move(test.mapped().groups) : std::set<GroupId>{};
}

}  // namespace quorate
