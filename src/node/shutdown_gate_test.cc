#include "node/shutdown_gate.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "env/posix/env.h"

namespace quorate {
namespace {

TEST(ShutdownGate, RefusesThreadsAfterItWasClosed) {
  env::PosixEnv env;
  ShutdownGate gate{env};
  EXPECT_TRUE(ShutdownGate::Pass{gate});
  gate.close();
  EXPECT_FALSE(ShutdownGate::Pass{gate});
}

TEST(ShutdownGate, CloseWaitsUntilAllThreadsHaveLeft) {
  env::PosixEnv env;
  ShutdownGate gate{env};
  std::atomic<bool> gone{false};
  std::atomic<std::uint64_t> entered{0};
  std::vector<std::thread> callers;
  for (int i = 0; i < 4; ++i) {
    callers.emplace_back([&] {
      for (;;) {
        const ShutdownGate::Pass pass{gate};
        if (!pass) {
          return;
        }
        EXPECT_FALSE(gone);
        ++entered;
      }
    });
  }
  while (entered < 10'000) {
    std::this_thread::yield();
  }
  gate.close();
  gone = true;
  for (std::thread& caller : callers) {
    caller.join();
  }
}

}  // namespace
}  // namespace quorate
