#include "runtime/driver/request_forwarder.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RequestForwarderTest : public DriverFixture {
 protected:
  // Sends a repeatable request to `member`, or to the leader if it is kNoNode.
  void request(NodeId member) {
    PeerRequestTask task{member, kOne, kLeaseRequest, {}, true, {}, record(), turn_.now + 5s};
    forwarder_.on_request_task(task);
  }
};

TEST_F(RequestForwarderTest, ARequestForTheLeaderWaitsUntilALeaderIsKnown) {
  request(kNoNode);
  EXPECT_THAT(network_.sent, IsEmpty());
  add_follower(kOne);
  forwarder_.on_request_task(std::get<PeerRequestTask>(retries_.take_batch().at(0)));
  EXPECT_EQ(network_.sent.at(0).to, kOther);
  EXPECT_EQ(network_.sent.at(0).channel, Channel::kControl);
  PeerResponse response{network_.last<PeerRequest>().number, done_at({})};
  forwarder_.on_peer_response(kOther, response);
  EXPECT_THAT(outcomes_, ElementsAre(HasStatus(OutcomeStatus::kDone)));
}

TEST_F(RequestForwarderTest, ALostConnectionRepeatsOnlyTheRequestsForTheLeader) {
  add_follower(kOne);
  request(kNoNode);
  request(kOther);
  forwarder_.on_connection_lost(kOther);
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kNotReady)));
  EXPECT_EQ(std::get<PeerRequestTask>(retries_.take_batch().at(0)).member, kNoNode);
}

TEST_F(RequestForwarderTest, ARequestToThisNodeReachesItsHandlerWithoutTheNetwork) {
  forwarder_.handle_kind(kLeaseRequest, [](NodeId, const Bytes&, const auto& respond) {
    respond(done_at({}, "renewed"));
  });
  request(kMe);
  auto response = take_posted<PeerResponseTask>();
  forwarder_.on_response_task(response);
  EXPECT_EQ(outcomes_.at(0).result, "renewed");
  EXPECT_THAT(network_.sent, IsEmpty());
}

TEST_F(RequestForwarderTest, AResponseWaitsForAConnectionUntilItsDeadline) {
  network_.is_connected = false;
  turn_.responses.push_back({kOther, 7, done_at({}), turn_.now + 1s});
  forwarder_.send_command_responses();
  turn_.now += 1s;
  forwarder_.on_response_task(std::get<PeerResponseTask>(retries_.take_batch().at(0)));
  EXPECT_THAT(retries_.take_batch(), IsEmpty());
}

TEST_F(RequestForwarderTest, TheLastResponseOfEachKindIsRepeatedAfterALostConnection) {
  for (const PeerRequestKind kind : {kKeyHashRequest, kLeaseRequest, kLeaseRequest}) {
    PeerRequest request{network_.sent.size() + 1, kind, {}, {}};
    forwarder_.on_peer_request(kOther, request);
    auto response = take_posted<PeerResponseTask>();
    forwarder_.on_response_task(response);
  }
  forwarder_.on_connection_lost(kAnother);
  EXPECT_THAT(retries_.take_batch(), IsEmpty());
  forwarder_.on_connection_lost(kOther);
  std::vector<std::uint64_t> repeated;
  for (const DriverTask& task : retries_.take_batch()) {
    repeated.push_back(std::get<PeerResponseTask>(task).number);
  }
  EXPECT_THAT(repeated, ::testing::UnorderedElementsAre(1, 3));
}

}  // namespace
}  // namespace quorate::driver_test
