// DriverContext: the settings of the Raft driver, and its interfaces to other nodes and other
// actors. It never changes. Unit tests implement the interfaces without disks and sockets.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "env/env.h"
#include "runtime/common/actor_limits.h"
#include "runtime/common/members.h"
#include "runtime/driver/driver_inbox.h"
#include "runtime/replica/replica.h"
#include "runtime/workers/actor_tasks.h"

namespace quorate {

// The other nodes (peer_network.h).
class DriverPeers {
 public:
  DriverPeers() = default;
  DriverPeers(const DriverPeers&) = delete;
  DriverPeers& operator=(const DriverPeers&) = delete;
  virtual ~DriverPeers() = default;

  // Sends a frame body, and returns false if it was dropped (TcpPeerTransport::send).
  virtual bool send(NodeId to, Channel channel, FrameBody body) = 0;
  // Receives the members of a group when its configuration changes. Their addresses may be new.
  virtual void set_addresses(const Members& members) = 0;
  // Receives a node that is no longer a member of any group on this node.
  virtual void retire_peer(NodeId node) = 0;
};

// The actors that work for the driver (worker_actors.h).
class DriverWorkers {
 public:
  DriverWorkers() = default;
  DriverWorkers(const DriverWorkers&) = delete;
  DriverWorkers& operator=(const DriverWorkers&) = delete;
  virtual ~DriverWorkers() = default;

  // Moves the writes and the tasks of a turn to their actors.
  virtual void post_all(DriverTurn& turn) = 0;
  // These functions post a task immediately, and not at the end of the turn.
  virtual void post_to_reader(DiskReaderTask task) = 0;
  virtual void post_to_snapshotter(SnapshotterTask task) = 0;
  // Reports that `peer` may lack the latest offer of a snapshot (DiskReader::interrupted).
  virtual void interrupt_transfers(NodeId peer) = 0;
  // Returns the number of tasks that wait for the applier (ApplierQueue::backlog).
  [[nodiscard]] virtual std::size_t applier_backlog(GroupId group) const = 0;
};

struct DriverContext {
  env::Env& env;
  DriverInbox& inbox;
  DriverPeers& peers;
  DriverWorkers& workers;
  RuntimeObserver* observer = nullptr;
  NodeId self;
  bool is_witness = false;  // see witness.h
  Duration election_timeout;
  DriverLimits limits;
  bool campaigns_early = false;     // see RuntimeOptions
  bool keeps_command_order = true;  // see RuntimeOptions
};

}  // namespace quorate
