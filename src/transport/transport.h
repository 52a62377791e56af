// Transport: sends frames to other nodes, and receives frames from them.
//
// Two nodes have a connection for each channel and each direction. A node connects to its peers to
// send frames, and listens to receive them. If a connection breaks, undelivered frames are lost. No
// frame is sent twice, and the frames of one channel arrive in order.
//
// Only one actor may call the transport. The actor's function looks like this:
//
//     transport.begin_turn();
//     ...                                // calls send() and set_peer(), for example
//     actor->alarm(transport.turn());    // sends the frames; always the last step
//
// The transport wakes the actor if an event requires a turn. Event handlers may send frames and
// change peers, but must not destroy the transport. If a peer sends invalid data, only its own
// connection is closed.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/identity.h"
#include "base/random.h"
#include "base/result.h"
#include "base/time.h"
#include "env/env.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"
#include "transport/channel_kind.h"
#include "transport/frame.h"
#include "transport/handshake.h"

namespace quorate::net {

struct TransportOptions {
  // The maximum size of a frame's body, for sending and receiving.
  std::size_t max_frame = std::size_t{64} << 20U;
  // The maximum size of each channel's queue in bytes. If it is full, the control channel drops its
  // oldest frames, and the other channels refuse the new frame.
  std::array<std::size_t, kChannels> queue{std::size_t{1} << 20U, std::size_t{32} << 20U,
                                           std::size_t{8} << 20U};
  // The maximum number of unsent bytes in the stream. Further frames stay in the queue, where the
  // control channel can still drop them.
  std::size_t window = std::size_t{512} << 10U;

  // The delay before the next attempt to connect. It begins with first_retry and doubles after each
  // failure, up to max_retry_delay. Up to half of the delay is random. After a refusal, the delay
  // is retry_after_refusal.
  Duration first_retry = std::chrono::milliseconds{20};
  Duration max_retry_delay = std::chrono::milliseconds{1000};
  Duration retry_after_refusal = std::chrono::milliseconds{5000};
  // Timeouts for establishing the TCP connection, and for the handshake after it. Both are longer
  // for slow connections: dial_timeout doubles after each failure, up to four times its value, and
  // the handshake may take one more round trip.
  Duration dial_timeout = std::chrono::milliseconds{1000};
  Duration greeting_timeout = std::chrono::milliseconds{2000};

  // The interval between pings. A connection is closed if max_unanswered consecutive pings have no
  // response. On a slow connection, this limit grows by the number of pings that are sent during
  // one round trip.
  Duration ping_interval = std::chrono::milliseconds{500};
  int max_unanswered = 3;

  env::StreamLayer layer = {};  // adds TLS to the connections

  // The maximum number of incoming connections, and of those without a completed handshake.
  std::size_t max_accepted = 1024;
  std::size_t max_ungreeted = 64;
};

enum class SendResult : std::uint8_t {
  kQueued,        // queued; it may still be lost if the connection breaks
  kQueueFull,     // refused, because the queue is full
  kNotConnected,  // refused, because there is no connection
};

// Why a connection could not be established, or was closed.
enum class Problem : std::uint8_t { kUnreachable, kRefused, kMalformed, kOverLimit };

// Implemented by the owner of the transport.
class TransportEvents {
 public:
  TransportEvents() = default;
  TransportEvents(const TransportEvents&) = delete;
  TransportEvents& operator=(const TransportEvents&) = delete;
  virtual ~TransportEvents() = default;

  // Checks whether a peer may connect to this node, and whether its incarnation is the expected
  // one. Called for incoming and outgoing connections. The peer receives the text of the error.
  virtual Result<void> admit(const Hello& peer) = 0;
  // Returns Hello::proof for a hello or a welcome that this node is about to send.
  virtual LogPosition proof_for(const Hello& /*own*/) { return {}; }
  // Returns the response for a node that belongs to no cluster yet. If this function returns an
  // error, that node receives its text.
  virtual Result<std::string> on_discovery_request(const Bytes& /*question*/) {
    return invalid("this node does not answer discovery requests");
  }
  // The channel to the peer is established. send() can succeed from now on.
  virtual void connected(NodeId peer, Channel channel, Incarnation incarnation) = 0;
  // The channel is interrupted. The last frames may be lost. Called only after connected().
  virtual void disconnected(NodeId peer, Channel channel, const Error& why) = 0;
  // An attempt to establish the channel has failed. The transport tries again later.
  virtual void connect_failed(NodeId /*peer*/, Channel /*channel*/) {}
  // A frame of a type that belongs to the owner has arrived. The owner ignores unknown types if the
  // frame is skippable.
  virtual void received(NodeId peer, Channel channel, Frame frame) = 0;
  // This node or the peer has refused the handshake. The transport tries again later.
  virtual void refused(NodeId peer, Channel channel, const HandshakeRefusal& why) = 0;
  // This node has refused a connecting node, whose hello does not fit (check_connecting_node()).
  virtual void refused_caller(const Hello& /*caller*/) {}
  // The peer has answered a ping on this channel after `round_trip`. Not every ping is measured.
  virtual void answered(NodeId /*peer*/, Channel /*channel*/, Duration /*round_trip*/) {}
  // The peer has not answered the pings, the dial or the handshake of this channel in time.
  // disconnected() or connect_failed() follows.
  virtual void timed_out(NodeId /*peer*/, Channel /*channel*/) {}
  // Reports a problem and its solution as text for the log. Problems of the same kind are reported
  // at most once a minute. `peer` is kNoNode if it is unknown.
  virtual void on_problem(Problem problem, NodeId peer, const std::string& text) = 0;
};

struct TransportCounters {
  std::uint64_t frames_dropped = 0;  // control frames that were dropped for newer ones
  std::uint64_t frames_skipped = 0;  // frames of an unknown type, sent by a later version
  std::uint64_t dials = 0;
  std::uint64_t malformed = 0;  // connections that were closed because of invalid data
  std::uint64_t silent = 0;     // connections that were closed because the peer did not respond
  std::uint64_t over_cap = 0;   // incoming connections that were closed because there were too many
};

struct TransportContext;
class OutboundConnection;
class InboundConnection;

class Transport {
 public:
  // `self` contains the cluster, id, incarnation, versions, features and address of this node.
  Transport(env::Env& env, env::Actor& actor, Hello self, TransportOptions options, Random random,
            TransportEvents& events);
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;
  ~Transport();

  // Accepts connections at one more address. Returns this address with its port, which the system
  // chooses if `at` has port 0.
  Result<env::Address> listen(const env::Address& at);

  // Changes the address that this node reports to its peers. Connects to them without a delay,
  // because they may have refused the earlier address.
  void advertise(const std::string& address);
  // Adds a peer or changes its address. The transport keeps the peer connected until remove_peer().
  // An established connection stays open until it breaks, even if the address has changed.
  void set_peer(NodeId peer, const env::Address& address) {
    set_peer(peer, std::vector<env::Address>{address});
  }
  // Adds or changes a peer with several addresses, which are tried one after another. Requires:
  // there is at least one address.
  void set_peer(NodeId peer, const std::vector<env::Address>& addresses);
  // Closes all connections with the peer. No event follows.
  void remove_peer(NodeId peer);
  // Returns whether each address of this peer is now used by another connected peer.
  [[nodiscard]] bool is_replaced(NodeId peer) const;
  [[nodiscard]] std::vector<env::Address> addresses_of(NodeId peer) const;

  // Sends a frame. The memory of a large body is shared, not copied. Requires: the body has at most
  // max_frame bytes.
  SendResult send(NodeId to, Channel channel, FrameType type, FrameBody body,
                  bool skippable = false);
  [[nodiscard]] bool is_connected(NodeId peer, Channel channel) const;
  // Returns how many bytes for this peer and channel are unsent, in the queue or in the stream.
  [[nodiscard]] std::size_t queued(NodeId peer, Channel channel) const;

  // Sends queued frames and runs due timers. Returns the time at which it must be called again.
  Instant turn();
  // Must be called at the beginning of the actor's function. It tells the transport that turn()
  // will follow, so that sending a frame does not wake the actor.
  void begin_turn();

  [[nodiscard]] const TransportCounters& counters() const;

 private:
  struct Peer {
    std::vector<env::Address> addresses;
    std::array<std::unique_ptr<OutboundConnection>, kChannels> links;
  };

  void accept(std::unique_ptr<env::Stream> stream);
  void greeted(InboundConnection& inbound);
  void reap();
  void run_due();
  [[nodiscard]] OutboundConnection* link(NodeId peer, Channel channel) const;

  std::unique_ptr<TransportContext> context_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::map<NodeId, Peer> peers_;
  std::vector<std::unique_ptr<InboundConnection>> inbound_;
  // Removed connections. The next turn destroys them, when none of their event handlers is running.
  std::vector<std::unique_ptr<OutboundConnection>> removed_;
  Instant wake_at_ = kNever;
};

}  // namespace quorate::net
