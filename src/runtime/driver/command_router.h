// CommandRouter: takes batches of commands to the leader of their group, which can be this member.
//
//     waiting --+--> appended here ---------------------------+--> Replica::await()
//        ^      +--> forwarded --+--> appended by the leader -+
//        '-----------------------+ passed back, for another leader
//
// The commands that this node proposes to a group take effect in their order (ADR 43):
//
// 1. Batches leave the queue of their group in order, and a connection keeps this order.
// 2. Only the leader of the term in which a batch was sent may append it. So a delayed batch cannot
//    follow a batch of a later term in the log.
// 3. A leader that may accept commands again, for example after a failed transfer, holds a batch
//    instead of passing it back. So if it passes a batch back, it also appends no later batch in
//    this term. The sender returns all of them to its queue, and waits for the next leader.
// 4. A batch that is passed back after a later one has gone to another leader is not sent again. To
//    make this rare, the sender waits for the responses of the old leader while that one is alive.
//
// Other refusals, such as Refusal::kBusy, go to the callers, and only leave a gap in the order.
// Without RuntimeOptions::keeps_command_order, the rules 3 and 4 do not apply.
//
// All groups share the room for waiting commands. When it is used up, a group may keep only an
// equal part. So groups that cannot commit never displace the others, and a single group can use it
// all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/request_forwarder.h"
#include "runtime/driver/request_gate.h"

namespace quorate {

class CommandRouter {
 public:
  CommandRouter(const DriverContext& context, DriverTurn& turn, GroupTable& groups,
                const RequestGate& gate, RequestForwarder& forwarder)
      : context_(context), turn_(turn), groups_(groups), gate_(gate), forwarder_(forwarder) {}

  // These functions queue the commands of this node and of another member, or refuse them.
  void on_commands(CommandBatch& batch);
  void on_forwarded_commands(NodeId from, ForwardedCommands& message);
  // Tells the core that the commands of another member do not reach this leader.
  void on_delayed_commands(NodeId from, const DelayedCommands& message);
  // Appends or forwards the queued commands of a group, as far as possible. Requires: called within
  // Replica::turn().
  void submit(Replica& replica);
  void on_connection_lost(NodeId peer);

  // Ends the commands that cannot wait any longer, and schedules the replicas of the others.
  void check_queues();
  // Returns the time by which check_queues() must be called.
  [[nodiscard]] Instant next_check() const { return next_check_; }
  // Returns the size of the commands that wait for a leader, or for its response.
  [[nodiscard]] std::uint64_t command_bytes() const;

 private:
  struct SentBatch {
    CommandBatch batch;
    NodeId leader;
    Term term;
    std::uint64_t id = 0;  // ForwardedCommands::number
    Instant sent_at;       // kNever if the connection has broken since then
  };
  struct ReceivedBatch {
    NodeId from;
    ForwardedCommands message;
    Instant deadline;
  };
  // The commands of a group that are not known to be in a log. All lists begin with the oldest.
  struct Queue {
    [[nodiscard]] bool empty() const { return sent.empty() && waiting.empty() && received.empty(); }

    std::list<SentBatch> sent;  // forwarded to a leader, which has not responded yet
    std::list<CommandBatch> waiting;
    std::list<ReceivedBatch> received;  // forwarded by other members
    // The leader that has received the last batch, and its term.
    NodeId leader;
    Term term;
    Instant responses_until;  // how long the leader of a later term waits for its responses
    Term refused_in;          // the leader of this term appends no more commands
    Term paused_in;           // the leader of this term is not tried again before the next check
    Instant unsent_since = kNever;  // since when the connection to the leader has taken no batch
    Instant next_report = Instant::min();  // see report_delay()
  };

  [[nodiscard]] std::optional<Outcome> rejection_for(const BatchKey& key) const;
  void append_received(Replica& replica, Queue& queue);
  void respond(NodeId to, std::uint64_t number, Outcome outcome);
  void refuse_excess(Queue& queue);
  std::optional<Outcome> submit_first(Replica& replica, Queue& queue);
  [[nodiscard]] bool awaits_old_leader(const Queue& queue, Term term) const;
  bool forward_first(Queue& queue, NodeId leader, Term term);
  void on_response(GroupId group, std::uint64_t id, const Outcome& outcome);
  void take_back(Queue& queue, std::list<SentBatch>::iterator refused_batch);
  void await_forwarded(CommandBatch batch, const Outcome& response);

  void report_delay(const Replica& replica, Queue& queue);
  void count_waiting(const CommandBatch& batch);
  void uncount_sent(const SentBatch& sent);
  CommandBatch take_waiting(Queue& queue, std::size_t count);
  void end_waiting(CommandBatch& batch, const Outcome& outcome);
  void drop_abandoned(CommandBatch& batch);
  void check_soon();
  void check_now();

  const DriverContext& context_;
  DriverTurn& turn_;
  GroupTable& groups_;
  const RequestGate& gate_;
  RequestForwarder& forwarder_;

  std::map<GroupId, Queue> queues_;
  // The number and the size of the commands in Queue::waiting, in all groups.
  std::size_t waiting_ = 0;
  std::uint64_t waiting_bytes_ = 0;
  // The size of the commands in Queue::sent, by leader, so that a silent one blocks no other.
  std::map<NodeId, std::uint64_t> sent_bytes_;
  std::map<NodeId, std::uint64_t>
      last_received_;  // the last ForwardedCommands::number of each peer
  Instant next_check_ = kNever;
};

}  // namespace quorate
