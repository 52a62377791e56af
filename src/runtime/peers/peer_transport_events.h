// PeerTransportEvents: what the transport (tcp_peer_transport.h) reports to the Raft driver.
#pragma once

#include <string>

#include "base/time.h"
#include "quorate/raft/bytes.h"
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
  // Reports the traffic with a node after a ping.
  virtual void on_traffic(NodeId /*peer*/, const Traffic& /*traffic*/) {}
  // Reports that a connection to `peer` has broken. Messages to `peer` may be lost.
  virtual void on_messages_lost(NodeId peer) = 0;
};

}  // namespace quorate
