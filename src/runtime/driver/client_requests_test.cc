#include "runtime/driver/client_requests.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ClientRequestsTest : public DriverFixture {
 protected:
  void propose(ProposeTask task) {
    clients_.on_propose(task);
    run_replicas();
  }
  void respond(Outcome outcome) {
    PeerResponse response{network_.last<PeerRequest>().number, std::move(outcome)};
    forwarder_.on_peer_response(kOther, response);
  }

  ClientRequests clients_{context_, turn_, groups_, gate_, retries_, forwarder_};
  Replica& follower_ = add_follower(kOne);
};

TEST_F(ClientRequestsTest, AFollowerForwardsACommandAndThenWaitsForItsEntry) {
  propose(proposal());
  EXPECT_EQ(network_.last<PeerRequest>().body.text(), "put");
  EXPECT_EQ(inbox_.command_bytes(), 3U);
  respond(done_at({Index{1}, Term{1}}));
  EXPECT_EQ(inbox_.command_bytes(), 0U);
  EXPECT_EQ(follower_.waiting(), 1U);
  EXPECT_THAT(outcomes_, IsEmpty());
}

TEST_F(ClientRequestsTest, ACommandIsRepeatedOnlyIfItWasCertainlyNotAppended) {
  propose(proposal());
  respond(refused(Refusal::kNotLeader, {}));
  propose(std::get<ProposeTask>(retries_.take_batch().at(0)));
  forwarder_.on_connection_lost(kOther);
  forwarder_.expire(forwarder_.deadline());
  EXPECT_THAT(outcomes_, ElementsAre(HasFate(Fate::kUnknown)));
  EXPECT_THAT(retries_.take_batch(), IsEmpty());
}

TEST_F(ClientRequestsTest, ACommandForThisMemberIsNotForwarded) {
  propose(proposal(RequestRoute::kThisMember));
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kNotLeader)));
  EXPECT_THAT(network_.sent, IsEmpty());
}

TEST_F(ClientRequestsTest, ARefusalBetweenTurnsWaitsForTheNextTurn) {
  turn_.is_running = false;
  workers_.backlog = context_.limits.max_requests;
  ReadTask read{kOne, ReadKind::kLocal, RequestRoute::kThisMember, without_machine(record()),
                kNever};
  clients_.on_read(read);
  EXPECT_THAT(outcomes_, IsEmpty());
  take_posted<CallFunction>().function();
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kBusy)));
}

}  // namespace
}  // namespace quorate::driver_test
