// The followers' side of a speed test, which shows a leader how fast the group could commit without
// it (slow_leader.h).
//
// The tester sends padding to the other voters, one test write after another. A write is complete
// when the tester and a majority that excludes the leader have synced their disks. So the test
// covers their links, disks and processors. It changes no term, vote, log or lease. The test ends
// without a result at the first write that is too slow, so a failed test costs little.
#pragma once

#include <cstdint>
#include <vector>

#include "base/time.h"
#include "quorate/raft/message.h"
#include "quorate/raft/output.h"
#include "quorate/types.h"

namespace quorate::raft {

struct Core;
struct Follower;
struct MessageContext;

// The limits of SpeedTest::bytes. Even the smallest write does not fit into a jumbo frame.
inline constexpr std::uint64_t kMinTestBytes = 10'000;
inline constexpr std::uint64_t kMaxTestBytes = std::uint64_t{1} << 20U;

// The state of a follower that runs a speed test.
struct RunningSpeedTest {
  SpeedTest request;
  Instant began;
  int writes = 0;          // the number of complete writes
  SpeedTestPassed result;  // so far; `bytes` is the size of the current write

  // The current write. Its time counts from `due`, so a tester that lacks CPU time fails.
  Instant due;
  Instant sent = kNever;
  WriteNumber own_write = {};
  std::vector<NodeId> synced_by = {};

  // Returns when the tester needs its next Tick.
  [[nodiscard]] Instant wake_at() const { return sent == kNever ? due : kNever; }
};

void on_speed_test(const MessageContext& context, Follower& follower, const SpeedTest& request);
// Sends the next write, or ends the test. Requires: the follower runs a speed test.
void continue_speed_test(Core& core, Follower& follower, Output& output);
void on_test_write(const MessageContext& context, const TestWrite& write);
void on_test_write_done(const MessageContext& context, Follower& follower,
                        const TestWriteDone& done);

}  // namespace quorate::raft
