#include "runtime/driver/raft_driver.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;

using RaftDriverTest = DriverFixture;

TEST_F(RaftDriverTest, WaitingCommandsCountAgainstTheLimitUntilAStopRefusesThem) {
  context_.limits.max_command_bytes = 6;
  RaftDriver driver{context_, 0};
  inbox_.post(AddReplica{make_replica(kOne)});
  driver.work();
  for (const bool is_on_event_loop : {true, false}) {
    ProposeTask task = proposal();
    EXPECT_TRUE(driver.accept(task, is_on_event_loop));
    EXPECT_EQ(inbox_.size(), is_on_event_loop ? 0U : 1U);
    driver.work();
  }
  ProposeTask third = proposal();
  EXPECT_FALSE(driver.accept(third, true));

  bool has_stopped = false;
  inbox_.post(StopDriver{[&] { has_stopped = true; }});
  driver.work();
  EXPECT_TRUE(has_stopped);
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kShutDown), IsRefused(Refusal::kShutDown)));
  EXPECT_EQ(inbox_.command_bytes(), 0U);
}

TEST_F(RaftDriverTest, AFailedDiskStopsAllGroupsAndEndsTheirCreation) {
  RaftDriver driver{context_, 0};
  inbox_.post(AddReplica{make_replica(kOne)});
  inbox_.post(CreateReplica{kTwo, three_voters(), {}, record()});
  inbox_.post(DiskStatus{DiskStatus::DiskState::kBroken, "EIO"});
  driver.work();
  EXPECT_TRUE(driver.find(kOne)->raft().basic_status().stopped);
  EXPECT_THAT(outcomes_, ElementsAre(HasFate(Fate::kUnknown)));
}

}  // namespace
}  // namespace quorate::driver_test
