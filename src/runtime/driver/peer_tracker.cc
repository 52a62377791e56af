#include "runtime/driver/peer_tracker.h"

#include <algorithm>

namespace quorate {

void PeerTracker::add_members(const Members& members) {
  for (const Location& member : members.all()) {
    known_nodes_.insert(member.id);
  }
  context_.peers.set_addresses(members);
}

void PeerTracker::add_members_of(const Configuration& configuration) {
  if (const auto members = Members::decode(configuration.context)) {
    add_members(*members);
  }
}

void PeerTracker::retire_departed_nodes() {
  std::erase_if(known_nodes_, [this](NodeId node) {
    const bool departed = std::ranges::none_of(groups_.all(), [node](const Replica* replica) {
      return replica->raft().configuration().contains(node);
    });
    if (departed) {
      context_.peers.retire_peer(node);
    }
    return departed;
  });
}

// If the peer was unreachable and leads a group, the core sends its unanswered reads again, because
// the old connection may have lost them. Also wakes the quiescent groups that this node leads.
// Perhaps it was this node that was unreachable, and the other members have elected another leader
// or removed this node.
void PeerTracker::connected(NodeId peer) {
  report_event(context_.observer, NodeEvent::Kind::kPeerUp, {}, "a peer is connected",
               {{"peer", peer}}, peer);
  connected_.insert(peer);
  VersionReport report{{}, true};
  for (const Replica* replica : groups_.all()) {
    if (replica->versions().own() > 0) {
      report.groups.push_back({replica->id(), replica->versions().own()});
    }
  }
  send_versions(peer, report);
  if (unreachable_.erase(peer) == 0) {
    return;
  }
  // Even a short interruption counts. If this process was suspended, it was longer than it seems.
  for (Replica* replica : groups_.all()) {
    const BasicStatus status = replica->raft().basic_status();
    if (!status.quiescent && status.leader == peer && status.role == Role::kFollower) {
      groups_.add_event(*replica, Unreachable{peer});
    }
    if (status.quiescent && status.role == Role::kLeader &&
        replica->raft().configuration().contains(peer)) {
      groups_.add_event(*replica, WakeUp{});
    }
  }
  context_.inbox.wake();
}

// Starts no election, because a broken connection does not prove that the node has failed. If the
// node stays away too long, find_lost_peers() calls on_peer_lost().
void PeerTracker::disconnected(NodeId peer, const std::string& why) {
  connected_.erase(peer);
  for (Replica* replica : groups_.all()) {
    replica->versions().forget(peer);
  }
  unreachable_.try_emplace(peer, context_.env.now() + context_.election_timeout);
  context_.inbox.wake();
  report_event(context_.observer, NodeEvent::Kind::kPeerDown, {}, "a peer cannot be reached",
               {{"peer", peer}, {"error", why}}, peer);
}

// Requests PreVotes if the connection to a leader has just broken and cannot be established again,
// because the leader's process has probably ended. Members that still follow the leader refuse, so
// only a majority with the same experience replaces it. They may notice the failure a moment later,
// so each further failed attempt repeats the request, for up to one election timeout.
void PeerTracker::on_connect_failed(NodeId peer) {
  const auto lost_at = unreachable_.find(peer);
  if (!context_.campaigns_early || lost_at == unreachable_.end() || lost_at->second == kNever) {
    return;
  }
  std::erase_if(suspected_leaders_, [this](const auto& it) { return !groups_.contains(it.first); });
  for (Replica* replica : groups_.all()) {
    const BasicStatus at = replica->raft().basic_status();
    const std::pair leadership{peer, at.term};
    auto& suspected = suspected_leaders_[replica->id()];
    if (at.leader == peer || (at.role == Role::kPreCandidate && suspected == leadership)) {
      suspected = leadership;
      groups_.add_event(*replica, Campaign{});
    }
  }
  context_.inbox.wake();
}

Instant PeerTracker::find_lost_peers(Instant now) {
  Instant next = kNever;
  for (auto& [peer, lost_at] : unreachable_) {
    if (lost_at <= now) {
      lost_at = kNever;
      on_peer_lost(peer);
    }
    next = std::min(next, lost_at);
  }
  return next;
}

// Wakes the quiescent groups (they have stopped their heartbeats) whose leader is unreachable.
void PeerTracker::on_peer_lost(NodeId peer) {
  for (Replica* replica : groups_.all()) {
    const BasicStatus status = replica->raft().basic_status();
    if (status.quiescent && status.leader == peer) {
      groups_.add_event(*replica, WakeUp{});
    }
  }
}

void PeerTracker::on_messages_lost(NodeId peer) {
  for (Replica* replica : groups_.all()) {
    const BasicStatus status = replica->raft().basic_status();
    if (status.role == Role::kLeader ? replica->raft().configuration().contains(peer)
                                     : status.leader == peer && !status.quiescent) {
      groups_.add_event(*replica, Unreachable{peer});
    }
  }
  context_.inbox.wake();
}

void PeerTracker::on_traffic(NodeId peer, const Traffic& traffic) {
  if (context_.observer != nullptr) {
    context_.observer->on_traffic(peer, traffic);
  }
  const Duration longest = context_.election_timeout / 2;
  if (traffic.round_trip > longest && slow_peers_.insert(peer).second) {
    log_long_delay(context_.observer, {{"operation", "round trip"}, {"peer", peer}},
                   traffic.round_trip, context_.election_timeout);
  } else if (traffic.round_trip < longest / 2) {
    slow_peers_.erase(peer);
  }
}

void PeerTracker::exchange_versions(const Replica& replica) {
  for (const NodeId peer : connected_) {
    send_versions(peer, {{{replica.id(), replica.versions().own()}}, true});
  }
}

// Ignores the report while this node has no connection to the peer, because it would not notice a
// restart of the peer. It requests a new report when it connects, or when it starts a group.
void PeerTracker::on_version_report(NodeId peer, const VersionReport& report) {
  if (!connected_.contains(peer)) {
    return;
  }
  VersionReport reply;
  for (const auto& [group, version] : report.groups) {
    if (Replica* replica = groups_.find(group)) {
      replica->versions().on_report(peer, version);
      reply.groups.push_back({group, replica->versions().own()});
    }
  }
  if (report.wants_reply) {
    send_versions(peer, reply);
  }
}

void PeerTracker::send_versions(NodeId peer, const VersionReport& report) {
  if (!report.groups.empty()) {
    context_.peers.send(peer, Channel::kControl, encode(report));
  }
}

}  // namespace quorate
