#include "runtime/driver/driver_state.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using DriverStateTest = DriverFixture;

TEST_F(DriverStateTest, ASecondStopKeepsTheDeadlineAndEachCallerIsNotifiedOnce) {
  int notified = 0;
  const auto done = [&] { ++notified; };
  EXPECT_TRUE(state_.request_stop(instant(10), done));
  EXPECT_FALSE(state_.request_stop(instant(20), done));
  EXPECT_EQ(state_.stop_deadline(), instant(10));
  state_.set_stopped();
  EXPECT_EQ(state_.stop_deadline(), kNever);
  EXPECT_EQ(notified, 0);
  state_.notify_stopped();
  EXPECT_EQ(notified, 2);
  EXPECT_FALSE(state_.request_stop(instant(30), done));
  EXPECT_EQ(notified, 3);
}

}  // namespace
}  // namespace quorate::driver_test
