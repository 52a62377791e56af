#include "runtime/driver/peer_tracker.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

using PeerTrackerTest = DriverFixture;

TEST_F(PeerTrackerTest, APeerIsLostOneElectionTimeoutAfterItsFirstDisconnection) {
  const Instant lost_at = env_.now() + context_.election_timeout;
  peers_.disconnected(kOther, "reset");
  env_.pass(300ms);
  peers_.disconnected(kOther, "refused");
  EXPECT_EQ(peers_.find_lost_peers(env_.now()), lost_at);
  EXPECT_EQ(peers_.find_lost_peers(lost_at), kNever);
}

TEST_F(PeerTrackerTest, AFollowerIsNotifiedOnlyOfInterruptionsOfItsLeader) {
  add_follower(kOne);
  peers_.connected(kOther);
  peers_.on_messages_lost(kAnother);
  EXPECT_THAT(run_replicas(), IsEmpty());
  peers_.on_messages_lost(kOther);
  EXPECT_THAT(run_replicas(), ElementsAre(kOne));
  peers_.disconnected(kOther, "reset");
  peers_.connected(kOther);
  EXPECT_THAT(run_replicas(), ElementsAre(kOne));
}

TEST_F(PeerTrackerTest, AFollowerCampaignsEarlyWhileItsLeaderRefusesConnections) {
  context_.campaigns_early = true;
  const Replica& replica = add_follower(kOne);
  peers_.disconnected(kAnother, "reset");
  peers_.on_connect_failed(kAnother);
  peers_.disconnected(kOther, "reset");
  EXPECT_THAT(run_replicas(), IsEmpty());
  peers_.on_connect_failed(kOther);
  run_replicas();
  EXPECT_EQ(replica.raft().basic_status().role, Role::kPreCandidate);
  EXPECT_EQ(replica.raft().basic_status().term, Term{1});

  peers_.on_connect_failed(kAnother);
  EXPECT_THAT(run_replicas(), IsEmpty());
  peers_.on_connect_failed(kOther);
  EXPECT_THAT(run_replicas(), ElementsAre(kOne));
  peers_.find_lost_peers(env_.now() + context_.election_timeout);
  peers_.on_connect_failed(kOther);
  EXPECT_THAT(run_replicas(), IsEmpty());
}

TEST_F(PeerTrackerTest, ByDefaultARefusedConnectionStartsNoElection) {
  add_follower(kOne);
  peers_.disconnected(kOther, "reset");
  peers_.on_connect_failed(kOther);
  EXPECT_THAT(run_replicas(), IsEmpty());
}

TEST_F(PeerTrackerTest, ANodeOutsideAllGroupsIsRetiredOnce) {
  add_follower(kOne);
  Members members;
  members.set({kOther, {"two", 1}});
  members.set({NodeId{9}, {"nine", 1}});
  peers_.add_members(members);
  peers_.retire_departed_nodes();
  peers_.retire_departed_nodes();
  EXPECT_THAT(network_.retired, ElementsAre(NodeId{9}));
}

}  // namespace
}  // namespace quorate::driver_test
