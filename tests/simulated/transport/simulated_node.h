// A transport on a simulated machine, for the tests of the transport.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/assert.h"
#include "base/identity.h"
#include "env/sim/test_program.h"
#include "transport/transport.h"

namespace quorate::net {

inline constexpr FrameType kTestFrame = FrameType{16};
inline constexpr ClusterId kCluster{77};

// A simulated machine, on whose actor a test can run functions.
class Host {
 public:
  Host(simenv::World& world, const std::string& name) : world_(world), box_(world, name) {}

  // Runs a function in a turn of the actor, and waits for it. An event handler must not call this.
  void run(const simenv::Worker::Task& task) {
    bool is_done = false;
    box_->first.post([&](env::Actor& actor) {
      task(actor);
      is_done = true;
    });
    QUORATE_ASSERT(world_.run_until([&] { return is_done; }, std::chrono::seconds{1}));
  }
  [[nodiscard]] simenv::Pair& program() const { return *box_; }
  [[nodiscard]] simenv::Machine& machine() const { return box_.machine; }

 private:
  simenv::World& world_;
  simenv::Box box_;
};

// A node that records its events as text.
class Node : public TransportEvents, public Host {
 public:
  Node(simenv::World& world, std::uint64_t id, TransportOptions options = {},
       Versions versions = kThisBuild, ClusterId cluster = kCluster)
      : Host(world, "n" + std::to_string(id)),
        address{machine().name(), static_cast<std::uint16_t>(1000 + id)} {
    const Hello hello{.cluster = cluster,
                      .from = NodeId{id},
                      .incarnation = Incarnation{id * 100},
                      .to = {},
                      .versions = versions,
                      .channel = {},
                      .features = 0,
                      .address = env::describe(address)};
    program().first.always = [this](env::Actor& actor) {
      ++turns;
      transport->begin_turn();
      in_turn();
      actor.alarm(transport->turn());
    };
    run([&](env::Actor& actor) {
      transport =
          std::make_unique<Transport>(program().env, actor, hello, options, Random{id}, *this);
      QUORATE_ASSERT(transport->listen(address).has_value());
    });
  }
  ~Node() override {
    if (machine().up()) {
      run([this](env::Actor& /*actor*/) {
        program().first.always = [](env::Actor& /*actor*/) {};
        transport = nullptr;
      });
    }
  }

  void knows(NodeId peer, const std::vector<env::Address>& addresses) {
    run([&](env::Actor& /*actor*/) { transport->set_peer(peer, addresses); });
  }
  void knows(const Node& other) { knows(other.id(), {other.address}); }
  [[nodiscard]] NodeId id() const { return NodeId{address.port - 1000U}; }
  // Requires: the actor calls this.
  SendResult send_now(const Node& to, std::string_view text, Channel channel = Channel::kLog) {
    return transport->send(to.id(), channel, kTestFrame, Bytes::copy_of(text));
  }
  SendResult send(const Node& to, std::string_view text, Channel channel = Channel::kLog) {
    SendResult result{};
    run([&](env::Actor& /*actor*/) { result = send_now(to, text, channel); });
    return result;
  }
  [[nodiscard]] bool reaches(const Node& other) const {
    return std::ranges::all_of(kAllChannels, [&](Channel channel) {
      return transport->is_connected(other.id(), channel);
    });
  }
  [[nodiscard]] std::uint64_t dials() const { return transport->counters().dials; }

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
  env::Address address;
  std::unique_ptr<Transport> transport;

 private:
  static std::string at(NodeId peer, Channel channel) {
    return std::to_string(peer.value()) + "/" + std::string{name_of(channel)};
  }
};

}  // namespace quorate::net
