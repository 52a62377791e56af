#include "runtime/peer_network.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;

struct RecordingTransport final : PeerTransport {
  void set_address(NodeId node, const env::Address& address) override {
    set_addresses(node, {address});
  }
  void set_addresses(NodeId node, const std::vector<env::Address>& addresses) override {
    hosts[node].clear();
    for (const env::Address& address : addresses) {
      hosts[node].push_back(address.host);
    }
  }
  bool send(NodeId /*to*/, Channel /*channel*/, FrameBody /*body*/) override { return true; }
  Instant turn() override { return kNever; }
  [[nodiscard]] env::Address address() const override { return {}; }

  std::map<NodeId, std::vector<std::string>> hosts;
};

using PeerNetworkTest = DriverFixture;

TEST_F(PeerNetworkTest, AContactIsTriedAfterTheAddressesOfTheConfiguration) {
  RuntimeOptions options;
  options.id = kMe;
  options.contacts = {{kMe, {"me", 1}}, {kOther, {"contact", 1}}};
  auto transport = std::make_unique<RecordingTransport>();
  const auto& hosts = transport->hosts;
  PeerNetwork network{options, [&] { return std::unique_ptr<PeerTransport>{std::move(transport)}; },
                      nullptr};
  network.begin_turn();
  EXPECT_THAT(hosts.at(kOther), ElementsAre("contact"));
  Members members;
  members.set({kMe, {"me", 1}});
  members.set({kOther, {"listed", 1}});
  network.set_addresses(members);
  EXPECT_THAT(hosts.at(kOther), ElementsAre("listed", "contact"));
  EXPECT_FALSE(hosts.contains(kMe));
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
