#include "server/cli/run_with_log.h"

#include <gtest/gtest.h>

#include <stdexcept>
#include <thread>

namespace quorate::server {
namespace {

int throw_planted_error() { throw std::runtime_error{"planted"}; }

int throw_in_another_thread() {
  std::thread{throw_planted_error}.join();
  return 0;
}

TEST(RunWithLogDeathTest, AnUncaughtExceptionOfAnyThreadIsLogged) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const char* const line = R"("fatal error; exiting","error":"planted")";
  EXPECT_DEATH(run_with_log(**ServerLog::open({}), throw_in_another_thread), line);
  EXPECT_EXIT(std::_Exit(run_with_log(**ServerLog::open({}), throw_planted_error)),
              ::testing::ExitedWithCode(1), line);
}

}  // namespace
}  // namespace quorate::server
