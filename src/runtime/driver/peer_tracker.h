// PeerTracker: knows which nodes are members of the groups on this node, and which of them are
// unreachable or slow. It notifies the replicas that a change of a connection affects.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/group_table.h"

namespace quorate {

class PeerTracker {
 public:
  PeerTracker(const DriverContext& context, GroupTable& groups)
      : context_(context), groups_(groups) {}

  // ---- Members

  // These functions pass the addresses of members to the transport.
  void add_members(const Members& members);
  void add_members_of(const Configuration& configuration);
  // Retires the nodes that are no longer members of any running group. Requires: no group is being
  // repaired, because its latest configuration may be lost.
  void retire_departed_nodes();

  // ---- Connections (PeerTransportEvents)

  [[nodiscard]] const std::set<NodeId>& connected_peers() const { return connected_; }
  void connected(NodeId peer);
  void disconnected(NodeId peer, const std::string& why);
  void on_connect_failed(NodeId peer);
  void on_messages_lost(NodeId peer);
  void on_traffic(NodeId peer, const Traffic& traffic);
  // Wakes the quiescent groups whose leader has been unreachable for an election timeout. Returns
  // the time of the next necessary call.
  Instant find_lost_peers(Instant now);

  // ---- Versions of state machines (machine_versions.h)

  // Reports the version of this replica to all connected nodes, and requests their versions.
  void exchange_versions(const Replica& replica);
  void on_version_report(NodeId peer, const VersionReport& report);

 private:
  void send_versions(NodeId peer, const VersionReport& report);
  void on_peer_lost(NodeId peer);

  const DriverContext& context_;
  GroupTable& groups_;

  std::set<NodeId> known_nodes_;  // the members of all groups on this node
  std::set<NodeId> connected_;
  // Nodes without a connection, and the time at which they count as lost. kNever: they do already.
  std::map<NodeId, Instant> unreachable_;
  // The leader and the term against which each group has last campaigned early.
  std::map<GroupId, std::pair<NodeId, Term>> suspected_leaders_;
  std::set<NodeId> slow_peers_;  // peers for which the warning about long round trips was logged
};

}  // namespace quorate
