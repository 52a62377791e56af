#include "lab/course/virtual_time.h"

#include "base/assert.h"

namespace quorate::lab {

void VirtualTimeCluster::resume_at(Instant at, std::coroutine_handle<> who) {
  timeline_.at(at, [who] { who.resume(); });
}

void VirtualTimeCluster::run(const Task<>& scenario) {
  // A cluster with more events than this at the same time has an endless loop.
  constexpr std::uint64_t kMaxAtOnce = 100'000;
  std::uint64_t at_once = 0;
  while (!scenario.done()) {
    QUORATE_ASSERT(!timeline_.empty());
    if (timeline_.next() > Instant{} + kTimeLimit) {
      throw Failed{"the test took longer than 120 s"};
    }
    at_once = timeline_.next() == now() ? at_once + 1 : 0;
    if (at_once > kMaxAtOnce) {
      throw Failed{"the cluster has an endless loop of events at the same time"};
    }
    timeline_.step();
  }
}

}  // namespace quorate::lab
