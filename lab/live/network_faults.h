// NetworkFaults: decides which messages of a LabMember are lost or delayed, and counts them. Its
// rules are those of labrpc in the MIT labs (virtual_cluster.h). All functions are thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/random.h"
#include "env/actor.h"
#include "env/env.h"
#include "lab/course/applied.h"
#include "quorate/time.h"
#include "runtime/peers/peer_messages.h"
#include "runtime/peers/peer_transport.h"

namespace quorate::lab {

class NetworkFaults {
 public:
  // At first, no peer is connected, and the network is reliable.
  NetworkFaults(std::size_t peers, std::uint64_t seed);

  // Connects or disconnects a peer. Two peers can communicate only if both are connected.
  void connect(Peer peer, bool connected);
  void set_reliable(bool reliable);
  void set_long_reordering(bool on);
  [[nodiscard]] bool connected(Peer peer) const;

  // ---- Functions for FaultyCarrier

  struct Fate {
    bool arrives = true;
    Duration after{};  // the delay
  };
  // Decides what happens to a request, and counts it.
  Fate of_request(Peer from, Peer to, std::size_t bytes);
  Fate of_answer(Peer from, Peer to, std::size_t bytes);
  // Counts a request that has arrived at this peer.
  void handled(Peer by);

  // ---- The addresses of the peers

  void place(Peer peer, const env::Address& address);
  // Returns the addresses of all peers. An unknown address has the port 0.
  [[nodiscard]] std::vector<env::Address> addresses() const;
  // Sets a function that place() calls after each change. An empty function disables this.
  void on_address_change(std::function<void()> call);

  // ---- Counters

  struct Counts {
    std::uint64_t requests = 0;  // including lost ones
    std::uint64_t bytes = 0;     // the size of all requests, and of the answers that arrive
  };
  [[nodiscard]] Counts counts() const;
  [[nodiscard]] std::uint64_t handled_by(Peer peer) const;

 private:
  struct Place {
    bool connected = false;
    std::uint64_t handled = 0;
    env::Address address;
  };
  Fate fate(Peer from, Peer to);

  mutable std::mutex mutex_;
  Random random_;
  std::vector<Place> peers_;
  bool reliable_ = true;
  bool long_reordering_ = false;
  Counts counts_;
  std::function<void()> placed_;
};

// FaultyCarrier: a transport that loses and delays the messages of another transport, as
// NetworkFaults decides. It decides separately for each message in a frame.
class FaultyCarrier final : public PeerTransport, private PeerTransportEvents {
 public:
  using Inner =
      std::function<Result<std::unique_ptr<PeerTransport>>(env::Actor&, PeerTransportEvents&)>;
  struct Around {
    env::Env& env;
    NetworkFaults& network;
    Peer self = 0;
  };

  static Result<std::unique_ptr<PeerTransport>> open(Around around, env::Actor& actor,
                                                     PeerTransportEvents& events,
                                                     const Inner& inner);

  // Does nothing, because NetworkFaults has the addresses of the peers.
  void set_address(NodeId /*node*/, const env::Address& /*address*/) override {}
  bool send(NodeId to, Channel channel, Bytes body) override;
  Instant turn() override;
  [[nodiscard]] env::Address address() const override { return inner_->address(); }

 private:
  struct Late {
    NodeId to;
    Channel channel = Channel::kControl;
    Bytes body;
  };

  FaultyCarrier(Around around, PeerTransportEvents& events);

  void received(NodeId from, const Bytes& body) override;
  void connected(NodeId peer) override { events_.connected(peer); }
  void disconnected(NodeId peer, const std::string& why) override {
    events_.disconnected(peer, why);
  }
  void on_messages_lost(NodeId peer) override { events_.on_messages_lost(peer); }

  [[nodiscard]] NetworkFaults::Fate fate_of(const Message& message) const;

  Around around_;
  PeerTransportEvents& events_;
  std::unique_ptr<PeerTransport> inner_;
  std::multimap<Instant, Late> late_;
  std::vector<PeerMessage> said_;
  std::vector<env::Address> addresses_;  // the addresses that the inner transport has
};

}  // namespace quorate::lab
