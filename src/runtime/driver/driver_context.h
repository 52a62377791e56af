// DriverContext: the settings of the Raft driver, and its interfaces to other nodes and other
// actors. It never changes. Unit tests implement the interfaces without disks and sockets.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "env/env.h"
#include "runtime/common/members.h"
#include "runtime/driver/driver_inbox.h"
#include "runtime/replica/replica.h"
#include "runtime/workers/actor_tasks.h"

namespace quorate {

struct DriverLimits {
  // The highest number of waiting requests. Further requests are refused as busy. The limit
  // applies separately to the mailbox, to the reads that wait for the applier, and to the
  // commands of each group that the applier has not received.
  std::size_t max_requests = 65536;
  std::uint64_t max_command_bytes = 64U << 20U;  // the limit for all waiting commands together
  // Timers are rounded up to multiples of this, so that many groups send heartbeats together.
  Duration timer_precision = std::chrono::milliseconds{5};
  // The time that a stopping node has to hand leadership over.
  Duration transfer_timeout = std::chrono::milliseconds{500};
};

// The other nodes (peer_network.h).
class DriverPeers {
 public:
  DriverPeers() = default;
  DriverPeers(const DriverPeers&) = delete;
  DriverPeers& operator=(const DriverPeers&) = delete;
  virtual ~DriverPeers() = default;

  // Sends a frame body, and returns false if it was dropped (PeerTransport::send).
  virtual bool send(NodeId to, Channel channel, Bytes body) = 0;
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
  // Returns the number of tasks that wait for the applier.
  [[nodiscard]] virtual std::size_t applier_backlog() const = 0;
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
};

}  // namespace quorate
