// PeerTransport: sends frame bodies to other nodes. tcp_peer_transport.h implements it over TCP.
// Tests and embedding programs can provide another one. All functions are called on the event loop,
// in the turns of the Raft driver.
//
// Bodies that are sent to one node on one channel arrive in order, or not at all, also if a
// connection is replaced. The order of forwarded commands relies on this. Bodies on different
// channels can overtake each other. It is safe to lose a body.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/assert.h"
#include "env/actor.h"
#include "quorate/raft/bytes.h"
#include "quorate/time.h"
#include "quorate/types.h"
#include "runtime/common/members.h"
#include "runtime/common/runtime_observer.h"
#include "runtime/peers/peer_messages.h"

namespace quorate {

class PeerTransportEvents {
 public:
  PeerTransportEvents() = default;
  PeerTransportEvents(const PeerTransportEvents&) = delete;
  PeerTransportEvents& operator=(const PeerTransportEvents&) = delete;
  virtual ~PeerTransportEvents() = default;

  virtual void received(NodeId from, const Bytes& body) = 0;
  // Reports that the node can be reached, for the first time or again.
  virtual void connected(NodeId peer) = 0;
  // Reports that the node cannot be reached. `why` is a text for operators.
  virtual void disconnected(NodeId peer, const std::string& why) = 0;
  // Reports that an attempt to connect to the node has failed.
  virtual void on_connect_failed(NodeId /*peer*/) {}
  // Reports the traffic with a node after a ping. Transports without pings never call this.
  virtual void on_traffic(NodeId /*peer*/, const Traffic& /*traffic*/) {}
  // Reports that a connection to `peer` has broken. Messages to `peer` may be lost.
  virtual void on_messages_lost(NodeId peer) = 0;
};

class PeerTransport {
 public:
  PeerTransport() = default;
  PeerTransport(const PeerTransport&) = delete;
  PeerTransport& operator=(const PeerTransport&) = delete;
  virtual ~PeerTransport() = default;

  // Sets the address of a node.
  virtual void set_address(NodeId node, const env::Address& address) = 0;
  // Sets the addresses of a node that has several. Requires: there is at least one. A transport
  // that uses only one address takes the first.
  virtual void set_addresses(NodeId node, const std::vector<env::Address>& addresses) {
    QUORATE_ASSERT(!addresses.empty());
    set_address(node, addresses.front());
  }
  // Sets the address of this node, which it sends to other nodes when it connects.
  virtual void advertise(const env::Address& /*address*/) {}
  // Closes the connections to and from a node. Both sides may connect again.
  virtual void disconnect(NodeId /*node*/) {}
  // Notifies the transport that no group on this node contains `node` any more. The transport still
  // answers that node, but does not try to connect to it forever.
  virtual void retire_peer(NodeId /*node*/) {}
  // Sends the body as soon as possible. Returns false if the body was dropped, because the node
  // cannot be reached or too much data waits for it. A body can also be lost after the function has
  // returned true.
  virtual bool send(NodeId to, Channel channel, FrameBody body) = 0;
  // Called at the beginning of each turn.
  virtual void begin_turn() {}
  // Called at the end of each turn, to send the queued bodies. Returns the time by which the next
  // turn must follow.
  virtual Instant turn() = 0;
  // Returns the address at which other nodes reach this node.
  [[nodiscard]] virtual env::Address address() const = 0;
};

}  // namespace quorate
