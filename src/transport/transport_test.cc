#include "transport/transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "base/assert.h"
#include "transport/frame_stream.h"
#include "transport/simulated_network_test.h"

namespace quorate::net {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

constexpr FrameType kTestFrame = FrameType{16};
constexpr ClusterId kCluster{77};

// A node that records its events as text.
class Node : public TransportEvents {
 public:
  Node(testing::World& world, std::uint64_t id, TransportOptions options = {},
       Versions versions = kThisBuild, ClusterId cluster = kCluster)
      : env_(world),
        actor_(env_.start_actor("node",
                                [this] {
                                  ++turns;
                                  transport->begin_turn();
                                  in_turn();
                                  actor_->alarm(transport->turn());
                                })),
        address{"host", static_cast<std::uint16_t>(1000 + id)},
        transport(std::make_unique<Transport>(env_, *actor_,
                                              Hello{.cluster = cluster,
                                                    .from = NodeId{id},
                                                    .incarnation = Incarnation{id * 100},
                                                    .to = {},
                                                    .versions = versions,
                                                    .channel = {},
                                                    .features = 0,
                                                    .address = env::describe(address)},
                                              options, Random{id}, *this)) {
    QUORATE_ASSERT(transport->listen(address).has_value());
  }

  void knows(const Node& other) { transport->set_peer(other.id(), other.address); }
  [[nodiscard]] NodeId id() const { return NodeId{address.port - 1000U}; }
  SendResult send(const Node& to, std::string_view text, Channel channel = Channel::kLog) {
    return transport->send(to.id(), channel, kTestFrame, Bytes::copy_of(text));
  }
  void wake() { actor_->wake(); }
  [[nodiscard]] bool reaches(const Node& other) const {
    return std::ranges::all_of(kAllChannels, [&](Channel channel) {
      return transport->is_connected(other.id(), channel);
    });
  }

  Result<void> admit(const Hello& peer) override {
    return refuses.empty() ? Result<void>{} : Result<void>{invalid(refuses + describe(peer))};
  }
  Result<std::string> on_discovery_request(const Bytes& question) override {
    questions.emplace_back(question.text());
    return std::string{"somebody"};
  }
  void connected(NodeId peer, Channel channel, Incarnation incarnation) override {
    events.push_back("up " + at(peer, channel) + " " + std::to_string(incarnation.value()));
  }
  void disconnected(NodeId peer, Channel channel, const Error& why) override {
    events.push_back("down " + at(peer, channel) + ": " + why.message);
  }
  void received(NodeId peer, Channel channel, Frame frame) override {
    received_frames.push_back(at(peer, channel) + " " +
                              std::string{frame.body.text().substr(0, 40)});
    on_test_frame(peer);
  }
  void refused(NodeId peer, Channel channel, const HandshakeRefusal& why) override {
    refusals.push_back(at(peer, channel) + " " + why.text);
  }
  void on_problem(Problem /*problem*/, NodeId /*peer*/, const std::string& what) override {
    notices.push_back(what);
  }
  void answered(NodeId /*peer*/, Channel channel, Duration round_trip) override {
    if (channel == Channel::kControl) {
      round_trips.push_back(round_trip);
    }
  }

  std::string refuses;
  std::vector<std::string> events, received_frames, refusals, notices, questions;
  std::vector<Duration> round_trips;
  std::function<void(NodeId)> on_test_frame = [](NodeId) {};
  std::function<void()> in_turn = [] {};
  int turns = 0;

 private:
  static std::string at(NodeId peer, Channel channel) {
    return std::to_string(peer.value()) + "/" + std::string{name_of(channel)};
  }
  testing::WorldEnv env_;
  std::unique_ptr<env::Actor> actor_;

 public:
  env::Address address;
  std::unique_ptr<Transport> transport;
};

class Net : public ::testing::Test {
 protected:
  static bool both_reach(const Node& a, const Node& b) { return a.reaches(b) && b.reaches(a); }
  // Sends frames over a slow connection. The kernel's buffer accepts all bytes immediately. Expects
  // that the frames arrive and that no node connects again.
  void expect_to_arrive_slowly(std::size_t frames, std::size_t size) {
    Node a{world_, 1};
    Node b{world_, 2};
    introduce(a, b);
    world_.bytes_per_second = 100'000;
    world_.kernel = 8U << 20U;
    for (std::size_t i = 0; i < frames; ++i) {
      ASSERT_EQ(a.send(b, std::string(size, 'x')), SendResult::kQueued);
    }
    ASSERT_TRUE(world_.run_until([&] { return b.received_frames.size() == frames; }));
    EXPECT_EQ(world_.connects, 6U);
  }
  void introduce(Node& a, Node& b) {
    a.knows(b);
    b.knows(a);
    ASSERT_TRUE(world_.run_until([&] { return both_reach(a, b); }));
  }

  testing::World world_;
};

// ---- Frames and pings

TEST_F(Net, TwoNodesConnectOnAllChannelsAndExchangeTheirIncarnations) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  EXPECT_THAT(a.events, ElementsAre("up 2/control 200", "up 2/log 200", "up 2/bulk 200"));
  EXPECT_THAT(b.events, ElementsAre("up 1/control 100", "up 1/log 100", "up 1/bulk 100"));
}

TEST_F(Net, FramesOfOneChannelArriveInOrder) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  for (const char* text : {"one", "two", "three"}) {
    EXPECT_EQ(a.send(b, text), SendResult::kQueued);
  }
  world_.run_for(10ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log one", "1/log two", "1/log three"));
}

TEST_F(Net, PingsMeasureTheRoundTrip) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.run_for(2200ms);
  ASSERT_THAT(a.round_trips, SizeIs(4));
  for (const Duration each : a.round_trips) {
    EXPECT_GT(each, 0ms);
    EXPECT_LT(each, 10ms);
  }
}

TEST_F(Net, AnEventHandlerMaySendFrames) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  b.on_test_frame = [&](NodeId) { b.send(a, "answer", Channel::kControl); };
  a.send(b, "question");
  ASSERT_TRUE(world_.run_until([&] { return !a.received_frames.empty(); }));
  EXPECT_THAT(a.received_frames, ElementsAre("2/control answer"));
}

TEST_F(Net, FramesSentInATurnLeaveWithoutAnotherTurn) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.run_for(10ms);
  const int before = a.turns;
  a.in_turn = [&] { a.send(b, "now"); };
  a.wake();
  world_.run_for(10ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log now"));
  EXPECT_EQ(a.turns, before + 1);
}

TEST_F(Net, FramesMayArriveByteByByte) {
  world_.piece = 1;
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  a.send(b, "whole");
  world_.run_for(100ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log whole"));
}

TEST_F(Net, SendingWithoutAConnectionIsRefused) {
  Node a{world_, 1};
  Node b{world_, 2};
  EXPECT_EQ(a.send(b, "x"), SendResult::kNotConnected);
  a.knows(b);
  EXPECT_EQ(a.send(b, "x"), SendResult::kNotConnected);
}

TEST_F(Net, ALargeBodyArrivesAsOneFrame) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  std::size_t got = 0;
  b.on_test_frame = [&](NodeId) { got = b.received_frames.back().size(); };
  EXPECT_EQ(a.send(b, "head " + std::string(3 << 20, 'x')), SendResult::kQueued);
  ASSERT_TRUE(world_.run_until([&] { return got > 0; }));
  EXPECT_THAT(b.received_frames.back(), HasSubstr("head xxxx"));
}

// ---- Corruption

// Flips each byte of a short exchange once, beginning with the handshake. This may break a
// connection, which is then established again. But a frame that arrives is never damaged.
TEST_F(Net, ACorruptByteAtMostBreaksAConnection) {
  std::size_t bytes = 1;
  for (std::size_t flip = 0; flip < bytes; ++flip) {
    testing::World world;
    Node a{world, 1};
    Node b{world, 2};
    world.flip_at = flip;
    a.knows(b);
    ASSERT_TRUE(world.run_until([&] { return a.reaches(b); })) << flip;
    a.send(b, "payload");
    world.run_for(50ms);
    bytes = std::max(bytes, std::min<std::size_t>(world.delivered, 600));
    EXPECT_LE(b.received_frames.size(), 1U);
    for (const std::string& letter : b.received_frames) {
      EXPECT_EQ(letter, "1/log payload") << flip;
    }
    EXPECT_TRUE(world.run_until([&] { return a.reaches(b); })) << flip;
  }
  EXPECT_GT(bytes, 200U);
}

// ---- Refused connections

TEST_F(Net, AnotherClusterIsRefusedAndBothSidesReportTheReason) {
  Node a{world_, 1};
  Node b{world_, 2, {}, kThisBuild, ClusterId{78}};
  a.knows(b);
  ASSERT_TRUE(world_.run_until([&] { return a.refusals.size() == 3; }));
  EXPECT_THAT(a.refusals[0], HasSubstr("different clusters"));
  EXPECT_THAT(b.notices, Contains(HasSubstr("n1 of cluster 4d and n2 of cluster 4e")));
  EXPECT_FALSE(a.reaches(b));
}

TEST_F(Net, ConnectingToTheWrongNodeIsRefused) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.transport->set_peer(NodeId{3}, b.address);
  ASSERT_TRUE(world_.run_until([&] { return !a.refusals.empty(); }));
  EXPECT_THAT(a.refusals[0], HasSubstr("n1 tried to reach n3, but this is n2"));
}

TEST_F(Net, APeerIsReplacedIfOthersAreConnectedAtAllItsAddresses) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.transport->set_peer(NodeId{3}, b.address);
  ASSERT_TRUE(world_.run_until([&] { return !a.refusals.empty(); }));
  EXPECT_FALSE(a.transport->is_replaced(NodeId{3})) << "the address may be wrong";
  introduce(a, b);
  EXPECT_TRUE(a.transport->is_replaced(NodeId{3}));
  EXPECT_FALSE(a.transport->is_replaced(b.id()));
  a.transport->set_peer(NodeId{3}, {b.address, {b.address.host, 1}});
  ASSERT_TRUE(world_.run_until([&] { return a.refusals.size() > 5; }));
  EXPECT_FALSE(a.transport->is_replaced(NodeId{3})) << "it may be at the other";
}

TEST_F(Net, AConnectionThatTheOwnerDoesNotAdmitIsRefusedWithItsReason) {
  Node a{world_, 1};
  Node b{world_, 2};
  b.refuses = "a wiped disk: ";
  a.knows(b);
  ASSERT_TRUE(world_.run_until([&] { return !a.refusals.empty(); }));
  EXPECT_THAT(a.refusals[0], HasSubstr("a wiped disk: n1 of cluster 4d"));
}

TEST_F(Net, TheConnectingNodeAlsoAsksItsOwnerToAdmitThePeer) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.refuses = "not this one: ";
  a.knows(b);
  ASSERT_TRUE(world_.run_until([&] { return !a.refusals.empty(); }));
  EXPECT_THAT(a.refusals[0], HasSubstr("not this one: n2"));
  EXPECT_FALSE(a.reaches(b));
}

TEST_F(Net, ARefusedConnectionIsRetriedSlowlyAndReportedOnce) {
  Node a{world_, 1};
  Node b{world_, 2, {}, kThisBuild, ClusterId{78}};
  a.knows(b);
  world_.run_for(30s);
  EXPECT_LE(a.transport->counters().dials, 3 * 7U);
  EXPECT_THAT(a.notices, SizeIs(1));
  EXPECT_THAT(b.notices, SizeIs(1));
}

TEST_F(Net, NodesWithACommonVersionConnect) {
  Node older{world_, 1, {}, Versions{1, 2}};
  Node newer{world_, 2, {}, Versions{2, 4}};
  introduce(older, newer);
}

TEST_F(Net, NodesWithoutACommonVersionAreRefused) {
  Node old{world_, 1, {}, Versions{1, 1}};
  Node young{world_, 2, {}, Versions{2, 4}};
  old.knows(young);
  ASSERT_TRUE(world_.run_until([&] { return !old.refusals.empty(); }));
  EXPECT_THAT(old.refusals[0],
              HasSubstr("n1 supports version 1 of the protocol, n2 versions 2 to 4"));
}

// ---- Clients that are not nodes

class Caller : public FrameStream::Owner {
 public:
  Caller(testing::World& world, const env::Address& to) { line_.begin(world.connect(to)); }
  void line_opened() override { opened = true; }
  void line_received(Frame frame) override { types.push_back(static_cast<int>(frame.type)); }
  void line_drained() override {}
  void line_lost(const Error& why) override { lost = why.message; }
  void line_corrupt(const Error& why) override { lost = why.message; }
  void say(std::string_view raw) {
    const Bytes bytes = Bytes::copy_of(raw);
    line_.send({&bytes, 1});
  }
  void say(FrameType type, bool skippable, std::string_view body) {
    line_.send_frame(type, skippable, body);
  }
  void greet(std::uint64_t from, std::uint64_t to) {
    say(FrameType::kHello, false,
        encode(Hello{.cluster = kCluster,
                     .from = NodeId{from},
                     .incarnation = Incarnation{1},
                     .to = NodeId{to},
                     .versions = kThisBuild,
                     .channel = Channel::kLog,
                     .features = 0,
                     .address = {}}));
  }
  bool opened = false;
  std::vector<int> types;
  std::string lost;

 private:
  FrameStream line_{*this};
};

TEST_F(Net, InvalidDataClosesTheConnectionAndIsReportedOnce) {
  Node a{world_, 1};
  for (int i = 0; i < 20; ++i) {
    Caller caller{world_, a.address};
    world_.run_until([&] { return caller.opened; });
    caller.say("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    world_.run_for(10ms);
    EXPECT_THAT(caller.lost, HasSubstr("closed"));
  }
  EXPECT_EQ(a.transport->counters().malformed, 20U);
  ASSERT_THAT(a.notices, SizeIs(1));
  EXPECT_THAT(a.notices[0], HasSubstr("is the peer a Quorate node?"));
}

TEST_F(Net, ASecondNodeWithTheSameIdIsRefused) {
  Node a{world_, 1};
  Caller twin{world_, a.address};
  world_.run_until([&] { return twin.opened; });
  twin.greet(1, 2);
  world_.run_for(10ms);
  EXPECT_THAT(twin.types, ElementsAre(static_cast<int>(FrameType::kRefusal)));
  ASSERT_THAT(a.notices, SizeIs(1));
  EXPECT_THAT(a.notices[0], HasSubstr("have the same node id"));
}

TEST_F(Net, ADiscoveryRequestIsAnsweredWithoutAHandshake) {
  Node a{world_, 1};
  Caller stranger{world_, a.address};
  world_.run_until([&] { return stranger.opened; });
  stranger.say(FrameType::kEnquiry, false, "who are you?");
  world_.run_for(10ms);
  EXPECT_THAT(stranger.types, ElementsAre(static_cast<int>(FrameType::kReport)));
  EXPECT_THAT(a.questions, ElementsAre("who are you?"));
  // The transport closes the connection after a timeout. The client never becomes a peer.
  world_.run_for(3s);
  EXPECT_THAT(stranger.lost, HasSubstr("closed"));
  EXPECT_THAT(a.events, IsEmpty());
}

TEST_F(Net, TheAddressesOfAPeerAreTriedInTurn) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.transport->set_peer(b.id(), std::vector<env::Address>{{"host", 9}, {"host", 8}, b.address});
  b.knows(a);
  ASSERT_TRUE(world_.run_until([&] { return both_reach(a, b); }));
  EXPECT_THAT(a.transport->addresses_of(b.id()), SizeIs(3));
  EXPECT_EQ(a.send(b, "found"), SendResult::kQueued);
  world_.run_for(10ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log found"));
}

// While a peer is down, another node may use its former address. A log line would tempt the
// operator to correct a configuration that is right.
TEST_F(Net, AnotherNodeAtAFormerAddressIsNotReported) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.transport->set_peer(NodeId{3}, std::vector<env::Address>{{"host", 9}, b.address});
  ASSERT_TRUE(world_.run_until([&] { return a.refusals.size() > 5; }));
  EXPECT_THAT(a.notices, Not(Contains(HasSubstr("tried to reach"))));
  EXPECT_THAT(b.notices, IsEmpty());
}

TEST_F(Net, AConnectionStaysOpenIfItsAddressRemainsInTheList) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  const auto dials = a.transport->counters().dials;
  a.transport->set_peer(b.id(), std::vector<env::Address>{{"host", 9}, b.address});
  EXPECT_TRUE(a.reaches(b));
  world_.run_for(1s);
  EXPECT_EQ(a.transport->counters().dials, dials);
}

// The new address may be mistyped. Then the members need the old connection to correct it.
TEST_F(Net, AConnectionStaysOpenIfTheAddressChanges) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  a.transport->set_peer(b.id(), env::Address{"host", 9});
  world_.run_for(10s);
  EXPECT_TRUE(a.reaches(b));
  a.transport->set_peer(b.id(), b.address);
  EXPECT_TRUE(a.reaches(b));
}

TEST_F(Net, ANodeMayListenAtSeveralAddresses) {
  Node a{world_, 1};
  Node b{world_, 2};
  const env::Address another{"host", 77};
  ASSERT_TRUE(b.transport->listen(another).has_value());
  a.transport->set_peer(b.id(), another);
  b.knows(a);
  EXPECT_TRUE(world_.run_until([&] { return both_reach(a, b); }));
}

TEST_F(Net, UnknownFramesAreIgnoredOnlyIfTheyAreSkippable) {
  Node a{world_, 1};
  Caller caller{world_, a.address};
  world_.run_until([&] { return caller.opened; });
  caller.greet(2, 1);
  caller.say(FrameType{9}, true, "from the future");
  caller.say(kTestFrame, false, "hello");
  world_.run_for(10ms);
  EXPECT_THAT(a.received_frames, ElementsAre("2/log hello"));
  EXPECT_EQ(a.transport->counters().frames_skipped, 1U);
  caller.say(FrameType{9}, false, "that matters");
  world_.run_for(10ms);
  EXPECT_THAT(caller.lost, HasSubstr("closed"));
}

TEST_F(Net, AConnectionWithoutAHandshakeIsClosedAfterATimeout) {
  Node a{world_, 1};
  Caller caller{world_, a.address};
  world_.run_for(1s);
  EXPECT_EQ(caller.lost, "");
  world_.run_for(2s);
  EXPECT_THAT(caller.lost, HasSubstr("closed"));
}

TEST_F(Net, FramesBeforeTheHandshakeAreRejected) {
  Node a{world_, 1};
  Caller caller{world_, a.address};
  world_.run_until([&] { return caller.opened; });
  caller.say(kTestFrame, true, "let me in");
  world_.run_for(10ms);
  EXPECT_THAT(a.received_frames, IsEmpty());
  EXPECT_THAT(caller.lost, HasSubstr("closed"));
}

TEST_F(Net, ConnectionsBeyondTheLimitsAreClosedAndPeersStillConnect) {
  TransportOptions options;
  options.max_ungreeted = 5;
  Node a{world_, 1, options};
  std::deque<Caller> callers;
  for (int i = 0; i < 50; ++i) {
    callers.emplace_back(world_, a.address);
  }
  world_.run_for(10ms);
  EXPECT_EQ(a.transport->counters().over_cap, 45U);
  EXPECT_THAT(a.notices, SizeIs(1));
  Node b{world_, 2};
  introduce(a, b);
}

TEST_F(Net, AStrangerCannotPushOutTheConnectionOfAPeer) {
  TransportOptions options;
  options.max_ungreeted = 5;
  Node a{world_, 1, options};
  Caller peer{world_, a.address};
  world_.calling_host = "stranger";
  std::deque<Caller> strangers;
  for (int i = 0; i < 50; ++i) {
    strangers.emplace_back(world_, a.address);
  }
  world_.run_for(10ms);
  EXPECT_EQ(peer.lost, "");
  EXPECT_THAT(strangers.front().lost, HasSubstr("closed"));
}

TEST_F(Net, ANewConnectionReplacesThePreviousOne) {
  Node a{world_, 1};
  Caller first{world_, a.address};
  Caller second{world_, a.address};
  world_.run_until([&] { return first.opened && second.opened; });
  first.greet(2, 1);
  world_.run_for(10ms);
  second.greet(2, 1);
  world_.run_for(10ms);
  EXPECT_THAT(first.lost, HasSubstr("closed"));
  EXPECT_EQ(second.lost, "");
}

// ---- Broken connections

TEST_F(Net, ConnectionAttemptsAreRepeatedWithBackoff) {
  Node a{world_, 1};
  a.transport->set_peer(NodeId{2}, {"host", 1002});
  world_.run_for(1s);
  const std::uint64_t first = a.transport->counters().dials;
  EXPECT_GE(first, 3 * 5U);
  EXPECT_LE(first, 3 * 12U);
  world_.run_for(60s);
  const std::uint64_t rest = a.transport->counters().dials - first;
  EXPECT_GE(rest, 3 * 55U);
  EXPECT_LE(rest, 3 * 125U);
  EXPECT_THAT(a.notices, SizeIs(2)) << "once a minute";
}

TEST_F(Net, ARestartedPeerIsConnectedAgainAtOnce) {
  Node a{world_, 1};
  auto b = std::make_unique<Node>(world_, 2);
  introduce(a, *b);
  a.events.clear();
  b = nullptr;
  world_.run_for(5s);
  EXPECT_THAT(a.events, Contains("down 2/control: host:1002 closed the connection"));
  b = std::make_unique<Node>(world_, 2);
  b->knows(a);
  const Instant back = world_.now();
  ASSERT_TRUE(world_.run_until([&] { return a.reaches(*b); }));
  // `b` connected to `a`. Then `a` connected to `b` without waiting for the retry delay.
  EXPECT_LT(world_.now() - back, 10ms);
}

TEST_F(Net, AnAttemptFromBeforeTheLinkWorkedIsRepeatedWhenThePeerConnects) {
  Node a{world_, 1};
  Node b{world_, 2};
  world_.drops_data = true;
  a.knows(b);
  world_.run_for(5s);
  world_.drops_data = false;
  b.knows(a);
  const Instant works_since = world_.now();
  ASSERT_TRUE(world_.run_until([&] { return a.reaches(b); }));
  EXPECT_LT(world_.now() - works_since, 10ms);
}

TEST_F(Net, ASlowDialDoesNotDelayTheConnectionToARestartedPeer) {
  Node a{world_, 1};
  auto b = std::make_unique<Node>(world_, 2);
  const Duration usual_latency = std::exchange(world_.latency, 900ms);
  a.knows(*b);
  ASSERT_TRUE(world_.run_until([&] { return world_.connects == kChannels; }));
  world_.latency = usual_latency;
  world_.run_for(900ms);  // the dial succeeds
  world_.drops_data = true;
  b = nullptr;  // the peer loses power before it has answered the handshake
  world_.run_for(10ms);
  world_.drops_data = false;
  b = std::make_unique<Node>(world_, 2);
  b->knows(a);
  const Instant back = world_.now();
  ASSERT_TRUE(world_.run_until([&] { return a.reaches(*b); }));
  EXPECT_LT(world_.now() - back, TransportOptions{}.greeting_timeout + 100ms);
}

TEST_F(Net, UnansweredPingsCloseAHalfOpenConnection) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.drops_data = true;
  world_.run_for(1s);
  EXPECT_TRUE(a.reaches(b));
  world_.run_for(2s);
  EXPECT_FALSE(a.reaches(b));
  EXPECT_THAT(a.events, Contains(HasSubstr("down 2/log: n2 at host:1002 did not answer 3")));
  EXPECT_GE(b.transport->counters().silent, 3U);
  world_.drops_data = false;
  EXPECT_TRUE(world_.run_until([&] { return both_reach(a, b); }));
}

TEST_F(Net, ASuspensionDuringTheDialDoesNotDelayTheDetectionOfAHalfOpenConnection) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.knows(b);
  ASSERT_TRUE(world_.run_until([&] { return world_.connects == kChannels; }));
  world_.suspend(100s);
  ASSERT_TRUE(world_.run_until([&] { return a.reaches(b); }));
  world_.drops_data = true;
  world_.run_for(3s);
  EXPECT_FALSE(a.reaches(b));
}

TEST_F(Net, AnIdleConnectionStaysOpen) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  const std::size_t before = world_.delivered;
  world_.run_for(600s);
  EXPECT_TRUE(both_reach(a, b));
  EXPECT_EQ(world_.connects, 6U);
  EXPECT_LE(world_.delivered - before, 600 * 2 * 6 * 2 * kFrameHead);
}

TEST_F(Net, ARemovedPeerIsDisconnectedAndNotConnectedAgain) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  a.events.clear();
  b.send(a, "too late");
  a.transport->remove_peer(b.id());
  b.transport->remove_peer(a.id());
  world_.run_for(10s);
  EXPECT_THAT(a.events, IsEmpty());
  EXPECT_THAT(a.received_frames, IsEmpty());
  EXPECT_EQ(a.send(b, "x"), SendResult::kNotConnected);
  EXPECT_EQ(world_.connects, 6U);
}

TEST_F(Net, AnEventHandlerMayRemoveThePeer) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  b.on_test_frame = [&](NodeId peer) { b.transport->remove_peer(peer); };
  a.send(b, "one");
  a.send(b, "two");
  world_.run_for(10ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log one"));
}

TEST_F(Net, ANewAddressReplacesTheOldOne) {
  Node a{world_, 1};
  a.transport->set_peer(NodeId{2}, {"host", 999});
  world_.run_for(1s);
  Node b{world_, 2};
  a.knows(b);
  EXPECT_TRUE(world_.run_until([&] { return a.reaches(b); }));
}

// ---- Limits

TEST_F(Net, AFullLogChannelRefusesFramesUntilThereIsRoomAgain) {
  TransportOptions options;
  options.queue[place_of(Channel::kLog)] = 100'000;
  options.window = 10'000;
  Node a{world_, 1, options};
  Node b{world_, 2};
  introduce(a, b);
  world_.bytes_per_second = 1'000'000;
  const std::string text(1000, 'x');
  int sent = 0;
  while (a.send(b, text) == SendResult::kQueued) {
    ++sent;
    ASSERT_LT(sent, 1000);
  }
  EXPECT_LE(a.transport->queued(b.id(), Channel::kLog), 110'000U);
  ASSERT_TRUE(world_.run_until([&] { return a.send(b, text) == SendResult::kQueued; }));
  world_.run_for(1s);
  EXPECT_EQ(b.received_frames.size(), static_cast<std::size_t>(sent) + 1);
}

TEST_F(Net, AFullControlChannelDropsTheOldestFrames) {
  TransportOptions options;
  options.queue[place_of(Channel::kControl)] = 10'000;
  options.window = 1000;
  Node a{world_, 1, options};
  Node b{world_, 2};
  introduce(a, b);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(a.send(b, std::to_string(i) + std::string(1000, ' '), Channel::kControl),
              SendResult::kQueued);
  }
  world_.run_for(1s);
  EXPECT_EQ(a.transport->counters().frames_dropped, 91U);
  ASSERT_EQ(b.received_frames.size(), 9U);
  EXPECT_THAT(b.received_frames.back(), HasSubstr("1/control 99"));
}

// The stream transmits 1 MB/s, so 20 MB take 20 seconds.
TEST_F(Net, ALargeTransferDelaysNoHeartbeatAndKeepsTheConnectionOpen) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.bytes_per_second = 1'000'000;
  const std::string chunk(1 << 20, 'x');
  int chunks = 0;
  const auto fill = [&] {
    while (chunks < 20 && a.send(b, chunk, Channel::kBulk) == SendResult::kQueued) {
      ++chunks;
    }
  };
  Duration slowest{};
  for (int i = 0; i < 100; ++i) {
    fill();
    const std::size_t before = b.received_frames.size();
    const Instant start = world_.now();
    a.send(b, "heartbeat", Channel::kControl);
    ASSERT_TRUE(world_.run_until(
        [&] { return std::ranges::count(b.received_frames, "1/control heartbeat") == i + 1; }));
    slowest = std::max(slowest, world_.now() - start);
    world_.run_for(200ms);
    ASSERT_GE(b.received_frames.size(), before);
  }
  EXPECT_LT(slowest, 1ms);
  ASSERT_TRUE(world_.run_until([&] { return b.received_frames.size() == 120; }));
  EXPECT_EQ(world_.connects, 6U);
}

// 4 MB take 40 seconds. The pings wait behind the frame, and neither node sees a complete frame
// meanwhile.
TEST_F(Net, AFrameThatTakesLongIsNotTakenForSilence) { expect_to_arrive_slowly(1, 4U << 20U); }

// Each frame takes 0.4 seconds. So some frames are complete before the next ping.
TEST_F(Net, ManySlowFramesKeepTheConnectionOpen) { expect_to_arrive_slowly(100, 40'000); }

}  // namespace
}  // namespace quorate::net
