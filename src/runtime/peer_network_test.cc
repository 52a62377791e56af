#include "runtime/peer_network.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;

using PeerNetworkTest = DriverFixture;

TEST_F(PeerNetworkTest, AContactIsTriedAfterTheAddressesOfTheConfiguration) {
  RuntimeOptions options;
  const env::Address listed{"listed", 1};
  const env::Address contact{"contact", 1};
  options.contacts = {{kOther, contact}};
  EXPECT_THAT(addresses_to_dial({kOther, listed}, options), ElementsAre(listed, contact));
  EXPECT_THAT(addresses_to_dial({kOther, contact}, options), ElementsAre(contact));
  EXPECT_THAT(addresses_to_dial({kAnother, listed}, options), ElementsAre(listed));
}

TEST_F(PeerNetworkTest, AFailureToOpenTheTransportIsReportedOnce) {
  std::vector<std::string> errors;
  RuntimeOptions options;
  options.listening = [&](const Result<env::Address>& address) {
    errors.push_back(address.error().message);
  };
  PeerNetwork network{options, [] { return invalid("in use"); }, nullptr};
  network.begin_turn();
  EXPECT_FALSE(network.send(kOther, Channel::kLog, Bytes{}));
  EXPECT_EQ(network.end_turn(), kNever);
  network.begin_turn();
  EXPECT_THAT(errors, ElementsAre("in use"));
}

}  // namespace
}  // namespace quorate::driver_test
