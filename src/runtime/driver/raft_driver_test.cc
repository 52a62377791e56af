#include "runtime/driver/raft_driver.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;

using RaftDriverTest = DriverFixture;

TEST_F(RaftDriverTest, WaitingCommandsCountAgainstTheLimitUntilAStopRefusesThem) {
  limits_.max_command_bytes = context_.limits.max_command_bytes = 6;
  context_.limits.max_batch_commands = 1;
  RaftDriver driver{context_, 0};
  inbox_.post(AddReplica{make_replica(kOne)});
  EXPECT_TRUE(post_command("put", record()));
  EXPECT_TRUE(post_command("put", record()));
  EXPECT_FALSE(post_command("put", record()));
  EXPECT_FALSE(inbox_.is_full()) << "reads need no room for commands";
  driver.work();
  EXPECT_TRUE(post_command("put", record()));
  driver.work();
  EXPECT_THAT(std::exchange(outcomes_, {}), ElementsAre(IsRefused(Refusal::kBusy)));

  bool has_stopped = false;
  inbox_.post(StopDriver{[&] { has_stopped = true; }});
  driver.work();
  EXPECT_TRUE(has_stopped);
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kShutDown), IsRefused(Refusal::kShutDown)));
  EXPECT_EQ(driver.command_bytes(), 0U);
}

TEST_F(RaftDriverTest, AFailedDiskStopsAllGroupsAndEndsTheirCreation) {
  RaftDriver driver{context_, 0};
  inbox_.post(AddReplica{make_replica(kOne)});
  inbox_.post(CreateReplica{kTwo, three_voters(), {}, record()});
  inbox_.post(DiskStatus{DiskStatus::DiskState::kBroken, "EIO"});
  driver.work();
  EXPECT_TRUE(driver.find(kOne)->raft().basic_status().stopped);
  EXPECT_THAT(outcomes_, ElementsAre(HasStatus(OutcomeStatus::kUnknown)));
}

}  // namespace
}  // namespace quorate::driver_test
