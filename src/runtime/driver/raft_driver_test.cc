#include "runtime/driver/raft_driver.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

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
  inbox_.post(AddReplica{make_replica(kTwo)});
  inbox_.post(CreateReplica{GroupId{3}, three_voters(), {}, record()});
  inbox_.post(DiskStatus{DiskStatus::DiskState::kBroken, "EIO"});
  driver.work();
  EXPECT_TRUE(driver.find(kOne)->raft().basic_status().stopped);
  EXPECT_TRUE(driver.find(kTwo)->raft().basic_status().stopped);
  EXPECT_THAT(outcomes_, ElementsAre(HasStatus(OutcomeStatus::kUnknown)));
}

// A driver with two groups, to which the test sends messages in the name of any node.
class DriverWithLyingPeers : public DriverFixture {
 protected:
  DriverWithLyingPeers() {
    inbox_.post(AddReplica{make_replica(kOne)});
    inbox_.post(AddReplica{make_replica(kTwo)});
    driver_.work();
  }
  // Delivers a heartbeat from `sender`, which says that `leader` leads in this term.
  void heartbeat(GroupId group, NodeId sender, NodeId leader, Term term) {
    FrameBodyBuilder body;
    body.add(group, {leader, kMe, term, Heartbeat{}});
    driver_.received(sender, FrameBody{body.take()}.joined());
    driver_.work();
  }

  RaftDriver driver_{context_, 0};
};

TEST_F(DriverWithLyingPeers, Rule15AFailedAssertionStopsOnlyTheReplicaOfOneGroup) {
  heartbeat(kOne, kOther, kOther, Term{50});
  heartbeat(kOne, kAnother, kAnother, Term{50});
  EXPECT_TRUE(post_command("put", record(), RequestRoute::kThisMember));
  heartbeat(kTwo, kOther, kOther, Term{50});
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kInternalError)));
  EXPECT_THAT(driver_.find(kOne)->report(), HasSubstr("two leaders in one term: 2 and 3"));
  EXPECT_EQ(driver_.find(kTwo)->leader(), kOther);
}

TEST_F(DriverWithLyingPeers, Rule13AMessageInTheNameOfAnotherNodeIsIgnored) {
  heartbeat(kOne, kOther, kOther, Term{50});
  heartbeat(kOne, kAnother, kOther, Term{60});
  EXPECT_EQ(driver_.find(kOne)->raft().basic_status().term, Term{50});
}

}  // namespace
}  // namespace quorate::driver_test
