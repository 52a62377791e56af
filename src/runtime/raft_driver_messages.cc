// The part of the Raft driver that receives messages from other nodes, and notices broken
// connections.
#include <algorithm>
#include <utility>
#include <variant>

#include "base/overloaded.h"
#include "raft/text_of.h"
#include "runtime/disk_reader.h"
#include "runtime/raft_driver.h"
#include "runtime/snapshotter.h"
#include "runtime/witness.h"

namespace quorate {

// ---- Messages

void RaftDriver::received(NodeId from, const Bytes& body) {
  actor_->wake();
  received_.clear();
  if (const auto decoded = decode(body, received_); !decoded) {
    return report_invalid(from, decoded.error().message);
  }
  for (PeerMessage& received : received_) {
    std::visit(Overloaded{[&](GroupMessage& it) { on_group_message(from, it); },
                          [&](SnapshotOffer& it) { on_snapshot_offer(from, it); },
                          [&](SnapshotPieceRequest& it) { on_snapshot_piece_request(from, it); },
                          [&](SnapshotPiece& it) { on_snapshot_piece(from, it); },
                          [&](SnapshotGone& it) { on_snapshot_gone(from, it); },
                          [&](LostEntryRequest& it) { on_lost_entry_request(from, it); },
                          [&](SnapshotOfferRequest& it) { on_snapshot_offer_request(from, it); },
                          [&](EntryFound& it) { on_entry_found(from, it); },
                          [&](EntryMissing& it) { on_entry_missing(from, it); },
                          [&](LogEndRequest& it) { on_log_end_request(from, it); },
                          [&](LeaderLogEnd& it) { on_leader_log_end(from, it); },
                          [&](PeerRequest& it) { on_peer_request(from, it); },
                          [&](PeerResponse& it) { on_peer_response(from, it); }},
               received);
  }
  received_.clear();
}

void RaftDriver::report_invalid(NodeId from, const std::string& why) {
  log_note(observer_, text_of(from) + " has sent an invalid message, which is ignored: " + why +
                          "; check which program runs there, and its version");
}

void RaftDriver::on_group_message(NodeId from, GroupMessage& received) {
  if (received.message.from != from || received.message.to != self_) {
    return report_invalid(from, "it has sent a message from " + text_of(received.message.from) +
                                    " to " + text_of(received.message.to));
  }
  Replica* group = find(received.group);
  if (group == nullptr) {
    return repairs_.add_member(received.group, from);
  }
  if (auto* append = is_witness_ ? std::get_if<Append>(&received.message.body) : nullptr) {
    std::ranges::for_each(append->entries, remove_command);
    received.entries = {};
  }
  if (std::holds_alternative<VoteAnswer>(received.message.body)) {
    // If this vote elects this node, the waiting commands share the first write and the first
    // messages of its term. This saves a sync and a round trip.
    retry_at_ = Instant::min();
  }
  if (std::holds_alternative<StaleTerm>(received.message.body)) {
    // The peer may have rejected a snapshot that this node offered in an earlier term. The disk
    // reader must not wait until the peer has installed that snapshot.
    actors_.reader->interrupted(from);
  }
  if (!stopped_) {
    group->add_event(Received{std::move(received.message)}, {}, {}, std::move(received.entries));
    schedule(*group);
  }
}

void RaftDriver::on_snapshot_offer(NodeId from, SnapshotOffer& offer) {
  if (offer.install.from != from || offer.install.to != self_) {
    return report_invalid(from, "it has offered a snapshot in the name of another node");
  }
  const GroupId group = offer.group;
  actors_.snapshots->put({group, SnapshotOffered{from, std::move(offer)}});
}

void RaftDriver::on_snapshot_piece_request(NodeId from, SnapshotPieceRequest& request) {
  actors_.reader->put({request.snapshot.group, SendSnapshotPiece{from, request}});
}

void RaftDriver::on_snapshot_piece(NodeId from, SnapshotPiece& piece) {
  const GroupId group = piece.snapshot.group;
  actors_.snapshots->put({group, SnapshotPieceReceived{from, std::move(piece)}});
}

void RaftDriver::on_snapshot_gone(NodeId from, SnapshotGone& gone) {
  actors_.snapshots->put({gone.snapshot.group, OfferedSnapshotGone{from, gone.snapshot}});
}

void RaftDriver::on_lost_entry_request(NodeId from, LostEntryRequest& request) {
  if (is_witness_) {
    return post(AnswerMissingEntry{
        from, request.term, {request.group, request.position, EntryMissing::Why::kNotNow}});
  }
  actors_.reader->put({request.group, SendLostEntry{from, request}});
}

// Passes the request for a snapshot to the disk reader. Also notifies the core if the entry at
// `reaching` is committed. Without a leader, the core may not know this, and no snapshot would ever
// cover the entry.
void RaftDriver::on_snapshot_offer_request(NodeId from, SnapshotOfferRequest& request) {
  if (is_witness_) {
    return;  // the snapshots of a witness contain no state
  }
  if (request.committed != Term{}) {
    post(CoreEvent{request.group, CommittedElsewhere{{request.reaching, request.committed}}});
  }
  actors_.reader->put({request.group, OfferNewestSnapshot{from, request.reaching}});
}

void RaftDriver::on_entry_found(NodeId /*from*/, EntryFound& found) {
  if (is_witness_) {
    remove_command(found.entry);
  }
  repairs_.on_entry_found(found, actions_);
}

void RaftDriver::on_entry_missing(NodeId from, EntryMissing& missing) {
  repairs_.on_entry_missing(from, missing, actions_);
}

void RaftDriver::on_leader_log_end(NodeId /*from*/, LeaderLogEnd& end) { repairs_.on_log_end(end); }

// Sends the last index of the log if this member leads. Otherwise, helps the sender to find a
// leader.
void RaftDriver::on_log_end_request(NodeId from, LogEndRequest& request) {
  Replica* group = find(request.group);
  if (group == nullptr || group->poisoned()) {
    return;
  }
  const BasicStatus at = group->raft().basic_status();
  if (at.role == Role::kLeader && at.term >= request.term) {
    send_(from, Channel::kBulk, encode(LeaderLogEnd{request.group, at.term, at.last.index}));
  } else {
    help_to_find_leader(*group, from, request.term);
  }
}

// Helps the replica `asker`, which is under repair in term `term`, to find a leader of this term or
// a later one. Wakes the group if it is quiescent, because it needs a new leader if `asker` was the
// old one. Adopts `term` if it is higher than this member's term, as Raft does with every message.
void RaftDriver::help_to_find_leader(Replica& group, NodeId asker, Term term) {
  const BasicStatus at = group.raft().basic_status();
  if (at.asleep) {
    group.add_event(WakeUp{});
  }
  if (at.term < term) {
    group.add_event(Received{{asker, self_, term, StaleTerm{}}});
  }
  schedule(group);
}

// ---- Connections

// If the peer was unreachable and leads a group, the core sends its unanswered reads again, because
// the old connection may have lost them. Also wakes the quiescent groups that this node leads.
// Perhaps it was this node that was unreachable, and the other members have elected another leader
// or removed this node.
void RaftDriver::connected(NodeId peer) {
  report_event(observer_, NodeEvent::Kind::kPeerUp, {}, text_of(peer) + " is connected", peer);
  if (unreachable_.erase(peer) == 0) {
    return;
  }
  // Even a short interruption counts. If this process was suspended, it was longer than it seems.
  for (Replica* group : replicas_) {
    const BasicStatus at = group->raft().basic_status();
    if (!at.asleep && at.leader == peer && at.role == Role::kFollower) {
      group->add_event(Unreachable{peer});
      schedule(*group);
    }
    if (at.asleep && at.role == Role::kLeader && group->raft().configuration().contains(peer)) {
      group->add_event(WakeUp{});
      schedule(*group);
    }
  }
  actor_->wake();
}

// Starts no election, because a broken connection does not prove that the node has failed. If the
// node stays away too long, find_lost_peers() calls on_peer_lost().
void RaftDriver::disconnected(NodeId peer, const std::string& why) {
  unreachable_.try_emplace(peer, env_.now() + election_timeout_);
  actor_->wake();
  report_event(observer_, NodeEvent::Kind::kPeerDown, {},
               text_of(peer) + " cannot be reached: " + why, peer);
}

// Calls on_peer_lost() for each node that has been unreachable for an election timeout. Returns the
// time of the next necessary call.
Instant RaftDriver::find_lost_peers() {
  Instant next = kNever;
  for (auto& [peer, lost_at] : unreachable_) {
    if (lost_at <= now_) {
      lost_at = kNever;
      on_peer_lost(peer);
    }
    next = std::min(next, lost_at);
  }
  return next;
}

// Wakes the quiescent groups (they have stopped their heartbeats) whose leader is unreachable.
void RaftDriver::on_peer_lost(NodeId peer) {
  for (Replica* group : replicas_) {
    const BasicStatus at = group->raft().basic_status();
    if (at.asleep && at.leader == peer) {
      group->add_event(WakeUp{});
      schedule(*group);
    }
  }
}

void RaftDriver::on_messages_lost(NodeId peer) {
  actors_.reader->interrupted(peer);
  sent_.on_connection_lost(peer);
  for (Replica* group : replicas_) {
    const BasicStatus at = group->raft().basic_status();
    if (at.role == Role::kLeader ? group->raft().configuration().contains(peer)
                                 : at.leader == peer && !at.asleep) {
      group->add_event(Unreachable{peer});
      schedule(*group);
    }
  }
  actor_->wake();
}

void RaftDriver::on_traffic(NodeId peer, const Traffic& traffic) {
  if (observer_ != nullptr) {
    observer_->on_traffic(peer, traffic);
  }
  const Duration longest = election_timeout_ / 2;
  if (traffic.round_trip > longest && slow_peers_.insert(peer).second) {
    log_long_delay(observer_, "the round trip to " + text_of(peer), traffic.round_trip,
                   election_timeout_);
  } else if (traffic.round_trip < longest / 2) {
    slow_peers_.erase(peer);
  }
}

}  // namespace quorate
