#include "transport/transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "tests/simulated/transport/simulated_node.h"
#include "transport/frame_stream.h"

namespace quorate::net {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

class Net : public ::testing::Test {
 protected:
  static bool both_reach(const Node& a, const Node& b) { return a.reaches(b) && b.reaches(a); }
  bool run_until(const std::function<bool()>& condition) {
    return world_.run_until(condition, 1min);
  }
  simenv::Link& link(const Node& from, const Node& to) {
    return world_.network().link(from.machine(), to.machine());
  }
  void introduce(Node& a, Node& b) {
    a.knows(b);
    b.knows(a);
    ASSERT_TRUE(run_until([&] { return both_reach(a, b); }));
  }
  // Sends frames over a slow link. Expects that they arrive, and that their connection stays open.
  void expect_to_arrive_slowly(std::size_t frames, std::size_t size) {
    Node a{world_, 1};
    Node b{world_, 2};
    introduce(a, b);
    link(a, b).bytes_per_us = 0.1;
    for (std::size_t i = 0; i < frames; ++i) {
      ASSERT_EQ(a.send(b, std::string(size, 'x')), SendResult::kQueued);
    }
    ASSERT_TRUE(run_until([&] { return b.received_frames.size() == frames; }));
    EXPECT_THAT(a.events, Not(Contains(HasSubstr("down 2/log"))));
  }

  simenv::World world_{1};
  Host host_{world_, "caller"};
};

// ---- Frames and pings

TEST_F(Net, TwoNodesConnectOnAllChannelsAndExchangeTheirIncarnations) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  EXPECT_THAT(a.events, UnorderedElementsAre("up 2/control 200", "up 2/log 200", "up 2/bulk 200"));
  EXPECT_THAT(b.events, UnorderedElementsAre("up 1/control 100", "up 1/log 100", "up 1/bulk 100"));
}

TEST_F(Net, FramesOfOneChannelArriveInOrder) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  for (const char* text : {"one", "two", "three"}) {
    EXPECT_EQ(a.send(b, text), SendResult::kQueued);
  }
  world_.run_for(50ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log one", "1/log two", "1/log three"));
}

TEST_F(Net, PingsMeasureTheRoundTrip) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.run_for(100ms);
  a.round_trips.clear();
  world_.run_for(2s);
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
  b.on_test_frame = [&](NodeId) { b.send_now(a, "answer", Channel::kControl); };
  a.send(b, "question");
  ASSERT_TRUE(run_until([&] { return !a.received_frames.empty(); }));
  EXPECT_THAT(a.received_frames, ElementsAre("2/control answer"));
}

TEST_F(Net, FramesSentInATurnLeaveWithoutAnotherTurn) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.run_for(50ms);
  const int before = a.turns;
  a.in_turn = [&] { a.send_now(b, "now"); };
  a.run([](env::Actor& /*actor*/) {});
  world_.run_for(50ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log now"));
  EXPECT_EQ(a.turns, before + 1);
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
  ASSERT_TRUE(run_until([&] { return got > 0; }));
  EXPECT_THAT(b.received_frames.back(), HasSubstr("head xxxx"));
}

// ---- Refused connections

TEST_F(Net, AnotherClusterIsRefusedAndBothSidesReportTheReason) {
  Node a{world_, 1};
  Node b{world_, 2, {}, kThisBuild, ClusterId{78}};
  a.knows(b);
  ASSERT_TRUE(run_until([&] { return a.refusals.size() == 3; }));
  EXPECT_THAT(a.refusals[0], HasSubstr("different clusters"));
  EXPECT_THAT(b.notices, Contains(HasSubstr("n1 of cluster 4d and n2 of cluster 4e")));
  EXPECT_FALSE(a.reaches(b));
}

TEST_F(Net, ConnectingToTheWrongNodeIsRefused) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.knows(NodeId{3}, {b.address});
  ASSERT_TRUE(run_until([&] { return !a.refusals.empty(); }));
  EXPECT_THAT(a.refusals[0], HasSubstr("n1 tried to reach n3, but this is n2"));
}

TEST_F(Net, APeerIsReplacedIfOthersAreConnectedAtAllItsAddresses) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.knows(NodeId{3}, {b.address});
  ASSERT_TRUE(run_until([&] { return !a.refusals.empty(); }));
  EXPECT_FALSE(a.transport->is_replaced(NodeId{3})) << "the address may be wrong";
  introduce(a, b);
  EXPECT_TRUE(a.transport->is_replaced(NodeId{3}));
  EXPECT_FALSE(a.transport->is_replaced(b.id()));
  a.knows(NodeId{3}, {b.address, {b.address.host, 1}});
  ASSERT_TRUE(run_until([&] { return a.refusals.size() > 5; }));
  EXPECT_FALSE(a.transport->is_replaced(NodeId{3})) << "it may be at the other";
}

TEST_F(Net, AConnectionThatTheOwnerDoesNotAdmitIsRefusedWithItsReason) {
  Node a{world_, 1};
  Node b{world_, 2};
  b.refuses = "a wiped disk: ";
  a.knows(b);
  ASSERT_TRUE(run_until([&] { return !a.refusals.empty(); }));
  EXPECT_THAT(a.refusals[0], HasSubstr("a wiped disk: n1 of cluster 4d"));
}

TEST_F(Net, TheConnectingNodeAlsoAsksItsOwnerToAdmitThePeer) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.refuses = "not this one: ";
  a.knows(b);
  ASSERT_TRUE(run_until([&] { return !a.refusals.empty(); }));
  EXPECT_THAT(a.refusals[0], HasSubstr("not this one: n2"));
  EXPECT_FALSE(a.reaches(b));
}

TEST_F(Net, ARefusedConnectionIsRetriedSlowlyAndReportedOnce) {
  Node a{world_, 1};
  Node b{world_, 2, {}, kThisBuild, ClusterId{78}};
  a.knows(b);
  world_.run_for(30s);
  EXPECT_LE(a.dials(), 3 * 7U);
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
  ASSERT_TRUE(run_until([&] { return !old.refusals.empty(); }));
  EXPECT_THAT(old.refusals[0],
              HasSubstr("n1 supports version 1 of the protocol, n2 versions 2 to 4"));
}

// ---- Clients that are not nodes

std::string frame_of(FrameType type, bool skippable, std::string_view body) {
  const auto head = frame_head(type, skippable, Bytes::copy_of(body));
  return std::string{head.begin(), head.end()}.append(body);
}

std::string greeting(std::uint64_t from, std::uint64_t to) {
  return frame_of(FrameType::kHello, false,
                  encode(Hello{.cluster = kCluster,
                               .from = NodeId{from},
                               .incarnation = Incarnation{1},
                               .to = NodeId{to},
                               .versions = kThisBuild,
                               .channel = Channel::kLog,
                               .features = 0,
                               .address = {}}));
}

// Opens a connection, and sends any bytes.
class Caller : public FrameStream::Owner {
 public:
  Caller(Host& host, const env::Address& to) : host_(host) {
    host_.run([&](env::Actor& actor) { line_.begin(actor.connect(to)); });
  }
  void line_opened() override { opened = true; }
  void line_received(Frame frame) override { types.push_back(static_cast<int>(frame.type)); }
  void line_drained() override {}
  void line_lost(const Error& why) override { lost = why.message; }
  void line_corrupt(const Error& why) override { lost = why.message; }
  void say(std::string_view raw) {
    const Bytes bytes = Bytes::copy_of(raw);
    host_.run([&](env::Actor& /*actor*/) { line_.send({&bytes, 1}); });
  }
  void say(FrameType type, bool skippable, std::string_view body) {
    say(frame_of(type, skippable, body));
  }
  void greet(std::uint64_t from, std::uint64_t to) { say(greeting(from, to)); }
  bool opened = false;
  std::vector<int> types;
  std::string lost;

 private:
  Host& host_;
  FrameStream line_{*this};
};

TEST_F(Net, FramesMayArriveByteByByte) {
  Node a{world_, 1};
  Caller caller{host_, a.address};
  ASSERT_TRUE(run_until([&] { return caller.opened; }));
  for (const char byte : greeting(2, 1) + frame_of(kTestFrame, false, "whole")) {
    caller.say({&byte, 1});
    world_.run_for(2ms);
  }
  EXPECT_THAT(a.received_frames, ElementsAre("2/log whole"));
}

TEST_F(Net, NoFrameArrivesAfterACorruptByte) {
  Node a{world_, 1};
  const std::string intact = greeting(2, 1) + frame_of(kTestFrame, false, "payload");
  for (std::size_t flip = 0; flip <= intact.size(); ++flip) {
    std::string bytes = intact;
    if (flip < bytes.size()) {
      bytes[flip] = static_cast<char>(bytes[flip] ^ 0x20);
    }
    Caller caller{host_, a.address};
    ASSERT_TRUE(run_until([&] { return caller.opened; }));
    caller.say(bytes);
    world_.run_for(50ms);
    EXPECT_THAT(a.received_frames, SizeIs(bytes == intact ? 1 : 0)) << flip;
  }
}

TEST_F(Net, InvalidDataClosesTheConnectionAndIsReportedOnce) {
  Node a{world_, 1};
  for (int i = 0; i < 20; ++i) {
    Caller caller{host_, a.address};
    run_until([&] { return caller.opened; });
    caller.say("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    world_.run_for(50ms);
    EXPECT_THAT(caller.lost, HasSubstr("closed"));
  }
  EXPECT_EQ(a.transport->counters().malformed, 20U);
  ASSERT_THAT(a.notices, SizeIs(1));
  EXPECT_THAT(a.notices[0], HasSubstr("is the peer a Quorate node?"));
}

TEST_F(Net, ASecondNodeWithTheSameIdIsRefused) {
  Node a{world_, 1};
  Caller twin{host_, a.address};
  run_until([&] { return twin.opened; });
  twin.greet(1, 2);
  world_.run_for(50ms);
  EXPECT_THAT(twin.types, ElementsAre(static_cast<int>(FrameType::kRefusal)));
  ASSERT_THAT(a.notices, SizeIs(1));
  EXPECT_THAT(a.notices[0], HasSubstr("have the same node id"));
}

TEST_F(Net, ADiscoveryRequestIsAnsweredWithoutAHandshake) {
  Node a{world_, 1};
  Caller stranger{host_, a.address};
  run_until([&] { return stranger.opened; });
  stranger.say(FrameType::kEnquiry, false, "who are you?");
  world_.run_for(50ms);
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
  a.knows(b.id(), {{"caller", 9}, {"caller", 8}, b.address});
  b.knows(a);
  ASSERT_TRUE(run_until([&] { return both_reach(a, b); }));
  EXPECT_THAT(a.transport->addresses_of(b.id()), SizeIs(3));
  EXPECT_EQ(a.send(b, "found"), SendResult::kQueued);
  world_.run_for(50ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log found"));
}

// While a peer is down, another node may use its former address. A log line would tempt the
// operator to correct a configuration that is right.
TEST_F(Net, AnotherNodeAtAFormerAddressIsNotReported) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.knows(NodeId{3}, {{"caller", 9}, b.address});
  ASSERT_TRUE(run_until([&] { return a.refusals.size() > 5; }));
  EXPECT_THAT(a.notices, Not(Contains(HasSubstr("tried to reach"))));
  EXPECT_THAT(b.notices, IsEmpty());
}

TEST_F(Net, AConnectionStaysOpenIfItsAddressRemainsInTheList) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  const auto dials = a.dials();
  a.knows(b.id(), {{"caller", 9}, b.address});
  EXPECT_TRUE(a.reaches(b));
  world_.run_for(1s);
  EXPECT_EQ(a.dials(), dials);
}

// The new address may be mistyped. Then the members need the old connection to correct it.
TEST_F(Net, AConnectionStaysOpenIfTheAddressChanges) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  a.knows(b.id(), {{"caller", 9}});
  world_.run_for(10s);
  EXPECT_TRUE(a.reaches(b));
  a.knows(b.id(), {b.address});
  EXPECT_TRUE(a.reaches(b));
}

TEST_F(Net, ANodeMayListenAtSeveralAddresses) {
  Node a{world_, 1};
  Node b{world_, 2};
  const env::Address another{"n2", 77};
  b.run([&](env::Actor& /*actor*/) { ASSERT_TRUE(b.transport->listen(another).has_value()); });
  a.knows(b.id(), {another});
  b.knows(a);
  EXPECT_TRUE(run_until([&] { return both_reach(a, b); }));
}

TEST_F(Net, UnknownFramesAreIgnoredOnlyIfTheyAreSkippable) {
  Node a{world_, 1};
  Caller caller{host_, a.address};
  run_until([&] { return caller.opened; });
  caller.greet(2, 1);
  caller.say(FrameType{9}, true, "from the future");
  caller.say(kTestFrame, false, "hello");
  world_.run_for(50ms);
  EXPECT_THAT(a.received_frames, ElementsAre("2/log hello"));
  EXPECT_EQ(a.transport->counters().frames_skipped, 1U);
  caller.say(FrameType{9}, false, "that matters");
  world_.run_for(50ms);
  EXPECT_THAT(caller.lost, HasSubstr("closed"));
}

TEST_F(Net, AConnectionWithoutAHandshakeIsClosedAfterATimeout) {
  Node a{world_, 1};
  Caller caller{host_, a.address};
  world_.run_for(1s);
  EXPECT_EQ(caller.lost, "");
  world_.run_for(2s);
  EXPECT_THAT(caller.lost, HasSubstr("closed"));
}

TEST_F(Net, FramesBeforeTheHandshakeAreRejected) {
  Node a{world_, 1};
  Caller caller{host_, a.address};
  run_until([&] { return caller.opened; });
  caller.say(kTestFrame, true, "let me in");
  world_.run_for(50ms);
  EXPECT_THAT(a.received_frames, IsEmpty());
  EXPECT_THAT(caller.lost, HasSubstr("closed"));
}

TEST_F(Net, ConnectionsBeyondTheLimitsAreClosedAndPeersStillConnect) {
  TransportOptions options;
  options.max_ungreeted = 5;
  Node a{world_, 1, options};
  std::deque<Caller> callers;
  for (int i = 0; i < 50; ++i) {
    callers.emplace_back(host_, a.address);
  }
  world_.run_for(50ms);
  EXPECT_EQ(a.transport->counters().over_cap, 45U);
  EXPECT_THAT(a.notices, SizeIs(1));
  Node b{world_, 2};
  introduce(a, b);
}

TEST_F(Net, AStrangerCannotPushOutTheConnectionOfAPeer) {
  TransportOptions options;
  options.max_ungreeted = 5;
  Node a{world_, 1, options};
  Caller peer{host_, a.address};
  Host stranger{world_, "stranger"};
  std::deque<Caller> strangers;
  for (int i = 0; i < 50; ++i) {
    strangers.emplace_back(stranger, a.address);
  }
  world_.run_for(50ms);
  EXPECT_EQ(peer.lost, "");
  EXPECT_THAT(strangers.front().lost, HasSubstr("closed"));
}

TEST_F(Net, ANewConnectionReplacesThePreviousOne) {
  Node a{world_, 1};
  Caller first{host_, a.address};
  Caller second{host_, a.address};
  run_until([&] { return first.opened && second.opened; });
  first.greet(2, 1);
  world_.run_for(50ms);
  second.greet(2, 1);
  world_.run_for(50ms);
  EXPECT_THAT(first.lost, HasSubstr("closed"));
  EXPECT_EQ(second.lost, "");
}

// ---- Broken connections

TEST_F(Net, ConnectionAttemptsAreRepeatedWithBackoff) {
  Node a{world_, 1};
  a.knows(NodeId{2}, {{"caller", 1002}});
  world_.run_for(1s);
  const std::uint64_t first = a.dials();
  EXPECT_GE(first, 3 * 5U);
  EXPECT_LE(first, 3 * 12U);
  world_.run_for(60s);
  const std::uint64_t rest = a.dials() - first;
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
  EXPECT_THAT(a.events, Contains("down 2/control: n2:1002 closed the connection"));
  b = std::make_unique<Node>(world_, 2);
  b->knows(a);
  const Instant back = world_.now();
  ASSERT_TRUE(run_until([&] { return a.reaches(*b); }));
  // `b` connected to `a`. Then `a` connected to `b` without waiting for the retry delay.
  EXPECT_LT(world_.now() - back, 10ms);
}

TEST_F(Net, AnAttemptFromBeforeTheLinkWorkedIsRepeatedWhenThePeerConnects) {
  Node a{world_, 1};
  Node b{world_, 2};
  world_.network().isolate(a.machine());
  a.knows(b);
  world_.run_for(5s);
  world_.network().heal();
  b.knows(a);
  const Instant works_since = world_.now();
  ASSERT_TRUE(run_until([&] { return a.reaches(b); }));
  EXPECT_LT(world_.now() - works_since, 10ms);
}

TEST_F(Net, ASlowDialDoesNotDelayTheConnectionToARestartedPeer) {
  Node a{world_, 1};
  auto b = std::make_unique<Node>(world_, 2);
  link(a, *b).latency = {900ms, 900ms};
  a.knows(*b);
  world_.run_for(950ms);  // the dial succeeds
  b->machine().crash();   // the peer loses power before it has answered the handshake
  b = std::make_unique<Node>(world_, 2);
  b->knows(a);
  const Instant back = world_.now();
  ASSERT_TRUE(run_until([&] { return a.reaches(*b); }));
  EXPECT_LT(world_.now() - back, TransportOptions{}.greeting_timeout + 100ms);
}

TEST_F(Net, UnansweredPingsCloseAHalfOpenConnection) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  world_.network().isolate(a.machine());
  world_.run_for(1s);
  EXPECT_TRUE(a.reaches(b));
  world_.run_for(2s);
  EXPECT_FALSE(a.reaches(b));
  EXPECT_THAT(a.events, Contains(HasSubstr("down 2/log: n2 at n2:1002 did not answer 3")));
  EXPECT_GE(b.transport->counters().silent, 3U);
  world_.network().heal();
  EXPECT_TRUE(run_until([&] { return both_reach(a, b); }));
}

TEST_F(Net, ASuspensionDuringTheDialDoesNotDelayTheDetectionOfAHalfOpenConnection) {
  Node a{world_, 1};
  Node b{world_, 2};
  a.knows(b);
  ASSERT_EQ(a.dials(), kChannels);
  a.machine().pause();
  b.machine().pause();  // a running peer would close the silent connections
  world_.run_for(100s);
  a.machine().resume();
  b.machine().resume();
  ASSERT_TRUE(run_until([&] { return a.reaches(b); }));
  ASSERT_EQ(a.dials(), kChannels);
  world_.network().isolate(a.machine());
  world_.run_for(3s);
  EXPECT_FALSE(a.reaches(b));
}

TEST_F(Net, AnIdleConnectionStaysOpen) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  const int turns = a.turns;
  world_.run_for(600s);
  EXPECT_TRUE(both_reach(a, b));
  EXPECT_EQ(a.dials() + b.dials(), 6U);
  EXPECT_LE(a.turns - turns, 600 * 2 * 6 * 2) << "each connection has two pings a second";
}

TEST_F(Net, ARemovedPeerIsDisconnectedAndNotConnectedAgain) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  a.events.clear();
  a.run([&](env::Actor& /*actor*/) { a.transport->remove_peer(b.id()); });
  b.run([&](env::Actor& /*actor*/) {
    b.send_now(a, "too late");
    b.transport->remove_peer(a.id());
  });
  world_.run_for(10s);
  EXPECT_THAT(a.events, IsEmpty());
  EXPECT_THAT(a.received_frames, IsEmpty());
  EXPECT_EQ(a.send(b, "x"), SendResult::kNotConnected);
  EXPECT_EQ(a.dials() + b.dials(), 6U);
}

TEST_F(Net, AnEventHandlerMayRemoveThePeer) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  b.on_test_frame = [&](NodeId peer) { b.transport->remove_peer(peer); };
  a.send(b, "one");
  a.send(b, "two");
  world_.run_for(50ms);
  EXPECT_THAT(b.received_frames, ElementsAre("1/log one"));
}

TEST_F(Net, ANewAddressReplacesTheOldOne) {
  Node a{world_, 1};
  a.knows(NodeId{2}, {{"caller", 999}});
  world_.run_for(1s);
  Node b{world_, 2};
  a.knows(b);
  EXPECT_TRUE(run_until([&] { return a.reaches(b); }));
}

// ---- Limits

TEST_F(Net, AFullLogChannelRefusesFramesUntilThereIsRoomAgain) {
  TransportOptions options;
  options.queue[place_of(Channel::kLog)] = 100'000;
  options.window = 10'000;
  Node a{world_, 1, options};
  Node b{world_, 2};
  introduce(a, b);
  link(a, b).bytes_per_us = 1;
  const std::string text(1000, 'x');
  int sent = 0;
  while (a.send(b, text) == SendResult::kQueued) {
    ++sent;
    ASSERT_LT(sent, 1000);
  }
  EXPECT_LE(a.transport->queued(b.id(), Channel::kLog), 110'000U);
  world_.run_for(1s);
  ASSERT_EQ(a.send(b, text), SendResult::kQueued);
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
  a.run([&](env::Actor& /*actor*/) {
    for (int i = 0; i < 100; ++i) {
      EXPECT_EQ(a.send_now(b, std::to_string(i) + std::string(1000, ' '), Channel::kControl),
                SendResult::kQueued);
    }
  });
  world_.run_for(1s);
  EXPECT_EQ(a.transport->counters().frames_dropped, 91U);
  ASSERT_EQ(b.received_frames.size(), 9U);
  EXPECT_THAT(b.received_frames.back(), HasSubstr("1/control 99"));
}

// The link transmits 1 MB/s, so 20 MB take 20 seconds. A heartbeat waits only for the bytes that
// are already on the link.
TEST_F(Net, AHeartbeatOvertakesALargeTransferAndKeepsTheConnectionOpen) {
  Node a{world_, 1};
  Node b{world_, 2};
  introduce(a, b);
  link(a, b).bytes_per_us = 1;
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
    ASSERT_TRUE(run_until(
        [&] { return std::ranges::count(b.received_frames, "1/control heartbeat") == i + 1; }));
    slowest = std::max(slowest, world_.now() - start);
    world_.run_for(200ms);
    ASSERT_GE(b.received_frames.size(), before);
  }
  EXPECT_LT(slowest, Duration{simenv::Network::kWindow} + 50ms);
  ASSERT_TRUE(run_until([&] { return b.received_frames.size() == 120; }));
  EXPECT_EQ(a.dials() + b.dials(), 6U);
}

// 4 MB take 40 seconds. The pings wait behind the frame, and neither node sees a complete frame
// meanwhile.
TEST_F(Net, AFrameThatTakesLongIsNotTakenForSilence) { expect_to_arrive_slowly(1, 4U << 20U); }

// Each frame takes 0.4 seconds. So some frames are complete before the next ping.
TEST_F(Net, ManySlowFramesKeepTheConnectionOpen) { expect_to_arrive_slowly(100, 40'000); }

}  // namespace
}  // namespace quorate::net
