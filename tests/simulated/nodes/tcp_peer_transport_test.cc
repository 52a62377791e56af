#include "runtime/peers/tcp_peer_transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/sim/test_program.h"

namespace quorate {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct NobodyCares final : PeerTransportEvents {
  void received(NodeId /*from*/, const Bytes& /*body*/) override {}
  void connected(NodeId /*peer*/) override {}
  void disconnected(NodeId /*peer*/, const std::string& /*why*/) override {}
  void on_messages_lost(NodeId /*peer*/) override {}
};

// A node that connects to itself wrongly warns the operator that two nodes have the same id.
TEST(TcpPeerTransport, ANodeDoesNotConnectToItselfAtTheFormerAddressOfAPeer) {
  simenv::World world{1};
  const simenv::Box here{world, "here"};
  KnownPeers known_peers;
  NobodyCares events;
  std::vector<std::string> notes;
  std::unique_ptr<TcpPeerTransport> transport;
  here->first.post([&](env::Actor& actor) {
    TcpPeerTransport::TcpTransportSettings settings;
    settings.identity.node = NodeId{2};
    settings.listen = settings.advertised = {"here", 7000};
    settings.note = [&](const RuntimeEvent& event) { notes.push_back(event.text()); };
    transport =
        TcpPeerTransport::open(here->env, actor, std::move(settings), known_peers, events).value();
    transport->set_addresses(NodeId{3}, {{"there", 7001}, {"here", 7000}});
    transport->set_addresses(NodeId{4}, {{"here", 7000}});
  });
  here->first.always = [&](env::Actor& actor) {
    transport->begin_turn();
    actor.alarm(transport->turn());
  };
  world.run_for(10s);
  EXPECT_THAT(notes, ElementsAre(HasSubstr("unless this node has replaced n4"),
                                 HasSubstr("cannot connect to there:7001")));
}

}  // namespace
}  // namespace quorate
