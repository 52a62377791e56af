// RaftDriver: the actor that owns all groups of a node. It receives tasks from other actors and
// messages from other nodes, and passes them to the cores of the groups. Then it sends the results
// to the other actors. It never waits for a disk, a socket or a state machine.
//
// It also passes messages about snapshots and lost entries to the actors that handle them.
//
// Each turn handles everything that has arrived, for all groups, before it sends any result. So the
// results of one turn share writes, frames and batches.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "runtime/actor_tasks.h"
#include "runtime/log_repairs.h"
#include "runtime/peer_requests.h"
#include "runtime/peer_transport.h"
#include "runtime/replica.h"

namespace quorate {

class LogWriter;
class Applier;
class DiskReader;
class Snapshotter;

class RaftDriver final : public DriverMailbox, public PeerTransportEvents {
 public:
  struct DriverActors {
    LogWriter* log = nullptr;
    Applier* machine = nullptr;
    DiskReader* reader = nullptr;
    Snapshotter* snapshots = nullptr;
  };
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
  using Send = Outbox::Send;
  struct MembershipCallbacks {
    // Receives the members of a group when its configuration changes. Their addresses may be new.
    std::function<void(const Members&)> members_changed;
    // Receives a node that is no longer a member of any group on this node.
    std::function<void(NodeId)> departed;
  };

  // A node that is unreachable for `election_timeout` counts as lost, and the quiescent groups that
  // it leads wake up.
  RaftDriver(env::Env& env, NodeId self, DriverLimits limits, Duration election_timeout,
             RuntimeObserver* observer);

  // Sets the receivers of the results. Requires: work() was not called yet.
  void connect(DriverActors actors, Send send, MembershipCallbacks membership_callbacks);
  void run_on(env::Actor* actor) { actor_ = actor; }
  // Makes this node a witness (witness.h). Requires: work() was not called yet.
  void become_witness() { is_witness_ = true; }

  // ---- Thread-safe

  void post(DriverTask task) override { mailbox_.put(std::move(task), *actor_); }
  void post_all(std::vector<DriverTask>& tasks) override { mailbox_.put_all(tasks, *actor_); }
  // Accepts a proposal or a read, and calls its callback later, but never within this call. A
  // request from the event loop bypasses the mailbox, unless a turn is running. If too many
  // requests wait, returns false and does not change the request.
  template <class Ask>
  bool accept(Ask& request, bool is_on_event_loop) {
    if (mailbox_.size() >= limits_.max_requests ||
        queued_command_bytes_ >= limits_.max_command_bytes) {
      return false;
    }
    const bool is_direct = is_on_event_loop && !in_turn_;
    if constexpr (requires { request.payload; }) {
      queued_command_bytes_ += request.payload.size();
      if (is_direct) {  // other threads must not access direct_bytes_
        direct_bytes_ += request.payload.size();
      }
    }
    if (is_direct) {
      now_ = env_.now();
      if constexpr (requires { request.payload; }) {
        on_propose(request);
      } else {
        on_read(request);
      }
      actor_->wake();
    } else {
      post(std::move(request));
    }
    return true;
  }

  // ---- Only on the event loop

  // Runs one turn. Returns the time by which the next turn must follow.
  Instant work();
  // Changes the timeouts and intervals of a group's core (Raft::set_durations).
  Outcome set_durations(GroupId group, const Options& options);
  // Pauses or resumes a state machine. Calls `done` when the applier has finished its earlier work.
  void set_paused(GroupId group, bool paused, Done done);
  void handle_kind(std::uint64_t kind, PeerRequests::RequestHandler handler);
  void received(NodeId from, const Bytes& body) override;
  void connected(NodeId peer) override;
  void disconnected(NodeId peer, const std::string& why) override;
  void on_traffic(NodeId peer, const Traffic& traffic) override;
  void on_messages_lost(NodeId peer) override;

  [[nodiscard]] Replica* find(GroupId group);

 private:
  struct GroupTimer {
    Instant at;
    GroupId group;
    friend bool operator<(const GroupTimer& a, const GroupTimer& b) {
      return a.at != b.at ? a.at > b.at : a.group > b.group;
    }
  };

  // Calls the handler of this type of task.
  void run_task(DriverTask& task);
  void on_propose(ProposeTask& ask);
  void on_read(ReadTask& ask);
  void on_peer_request(PeerRequestTask& ask);
  void on_peer_response(PeerResponseTask& response);
  void on_call_function(CallFunction& call) { call.function(); }
  void on_change_membership(ChangeMembershipTask& ask);
  void on_transfer_leadership(TransferLeadershipTask& ask);
  void on_skip_command(SkipCommandTask& ask);
  void on_status(StatusTask& ask);
  void on_all_statuses(AllStatusesTask& ask);
  void on_request_snapshot(RequestSnapshotTask& ask);
  void on_core_event(CoreEvent& task);
  void on_add_replica(AddReplica& adopt);
  void on_create_replica(CreateReplica& begin);
  void on_disk_status(DiskStatus& disk);
  void on_machine_failed(MachineFailed& failed);
  void on_machine_replaced(MachineReplaced& replaced);
  void on_fence_replica(FenceReplica& fence);
  void on_corrupt_entry_found(CorruptEntryFound& rot);
  void on_corrupt_snapshot_found(CorruptSnapshotFound& rotten);
  void on_repair_completed(RepairCompleted& completed);
  void on_answer_missing_entry(AnswerMissingEntry& judge);
  void on_send_to_peer(SendToPeer& post);
  void hand_over(Replica* group);
  void on_stop_driver(StopDriver& stop);
  void on_remove_group(RemoveGroupTask& remove);
  void on_set_command_timer(SetCommandTimer& timer);

  // ---- Messages and connections of other nodes (raft_driver_messages.cc)

  void on_group_message(NodeId from, GroupMessage& received);
  void on_snapshot_offer(NodeId from, SnapshotOffer& offer);
  void on_snapshot_piece_request(NodeId from, SnapshotPieceRequest& request);
  void on_snapshot_piece(NodeId from, SnapshotPiece& piece);
  void on_snapshot_gone(NodeId from, SnapshotGone& gone);
  void on_lost_entry_request(NodeId from, LostEntryRequest& request);
  void on_snapshot_offer_request(NodeId from, SnapshotOfferRequest& request);
  void on_entry_found(NodeId from, EntryFound& found);
  void on_entry_missing(NodeId from, EntryMissing& missing);
  void on_log_end_request(NodeId from, LogEndRequest& request);
  void on_leader_log_end(NodeId from, LeaderLogEnd& end);
  void on_peer_request(NodeId from, PeerRequest& request);
  void on_peer_response(NodeId from, PeerResponse& response);
  void report_invalid(NodeId from, const std::string& why);
  void help_to_find_leader(Replica& group, NodeId asker, Term term);
  Instant find_lost_peers();
  void on_peer_lost(NodeId peer);

  // ---- Requests (raft_driver_requests.cc)

  bool may_retry(GroupId group, RequestRoute route, Outcome& refusal);
  void retry(ProposeTask ask, Outcome refusal);
  void retry(ReadTask ask, Outcome refusal);
  template <class Ask>
  void add_request(Replica& group, Event&& event, Ask&& ask);
  template <class Ask>
  ResultCallback retry_callback(Ask ask);
  void forward(NodeId leader, ProposeTask ask);
  void send_request(NodeId to, PeerRequest request, Instant deadline, bool repeatable, Done done);
  bool respond_on(Channel channel, const PeerResponseTask& response);
  void retry_later(DriverTask request);
  void retry_waiting();
  void end(ResultCallback callback, Outcome outcome);
  [[nodiscard]] std::optional<Outcome> rejection_for(GroupId group) const;
  [[nodiscard]] std::optional<Outcome> write_rejection_for(GroupId group) const;
  template <class Ask>
  [[nodiscard]] std::optional<Outcome> final_rejection_for(const Ask& ask);
  [[nodiscard]] Outcome missing_group(GroupId group) const;

  void adopt(std::shared_ptr<Replica> group);
  void drop_removed_replicas();
  void offer_leadership(GroupId id, std::vector<NodeId> tried);
  void report_member_addresses(const Configuration& configuration);
  void report_addresses(const Members& members);
  void report_departed_nodes();
  Instant repair();
  Instant release_memory_when_idle();
  void schedule(Replica& group);
  void run_due_timers();
  void set_timer(Replica& group);
  void run_scheduled_replicas();
  void send_output();
  [[nodiscard]] Instant next_turn() const;
  void continue_stop();
  void stop_all(const std::string& why);

  env::Env& env_;
  NodeId self_;
  DriverLimits limits_;
  Duration election_timeout_;
  RuntimeObserver* observer_;
  DriverActors actors_;
  Send send_;
  MembershipCallbacks membership_callbacks_;
  env::Actor* actor_ = nullptr;

  env::Mailbox<DriverTask> mailbox_;
  // The size of the commands that wait for a turn, for a leader, or for the leader's response.
  std::atomic<std::uint64_t> queued_command_bytes_{0};
  std::uint64_t direct_bytes_ = 0;  // of the commands that have bypassed the mailbox
  std::vector<DriverTask> tasks_;
  // True during a turn. Also true before the first turn, because no group exists yet.
  bool in_turn_ = true;
  std::unordered_map<GroupId, std::shared_ptr<Replica>> groups_;
  std::vector<Replica*> replicas_;  // all groups, in the order in which they were added
  std::map<GroupId, CreateReplica> creating_;
  // The removals that wait until the deletion of the group's log is durable.
  std::map<GroupId, RemoveGroupTask> removing_;
  std::set<NodeId> known_nodes_;  // the members of all groups on this node

  std::vector<PeerMessage> received_;
  // Nodes without a connection, and the time at which they count as lost. kNever: they do already.
  std::map<NodeId, Instant> unreachable_;
  std::set<NodeId> slow_peers_;  // peers for which the warning about long round trips was logged
  SentRequests sent_;
  std::map<std::uint64_t, PeerRequests::RequestHandler> handlers_;  // by the kind of the request
  // Requests that no leader has accepted, and unsent responses.
  std::vector<DriverTask> waiting_requests_;
  Instant retry_at_;  // the time at which the waiting requests are repeated

  Repairs repairs_;
  Repairs::RepairActions actions_;
  bool repairing_ = false;        // whether a repair was active in the last turn
  std::set<GroupId> restarting_;  // repaired groups that are not running yet
  std::vector<RepairTask> repair_tasks_;
  DriverTurn turn_;
  // Groups with events or an expired timer. Each of them must get its turn before the driver clears
  // the event queues.
  std::vector<Replica*> scheduled_;
  std::priority_queue<GroupTimer> timers_;
  Instant now_;
  // How many groups became quiescent since memory was last released, and when the last one did.
  std::size_t newly_quiescent_ = 0;
  Instant last_quiescent_;

  DiskStatus disk_;
  bool is_witness_ = false;
  bool stopping_ = false;
  bool stopped_ = false;
  Instant stop_by_ = kNever;
  std::vector<std::function<void()>> when_stopped_;
};

}  // namespace quorate
