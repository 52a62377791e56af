#include "runtime/driver/command_router.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "raft/slow_leader.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate {
namespace {

// How often the router looks at commands that wait. A new leader receives them immediately.
constexpr Duration kBetweenChecks = std::chrono::milliseconds{25};

// Returns whether a leader that refuses commands for this reason may accept them later in its term.
bool is_passing(Refusal why) { return why == Refusal::kTransferring || why == Refusal::kNotReady; }

std::size_t excess_of(std::size_t count, std::size_t limit) {
  return count - std::min(count, limit);
}

Outcome response_of(const Appended& appended) {
  std::string count;
  wire::append(count, appended.count);
  return done_at(appended.position, std::move(count));
}

// Returns how many of `sent` commands the leader has appended, or 0 if its response is invalid.
std::size_t count_in(const Outcome& response, std::size_t sent) {
  wire::Decoder decoder{std::string_view{response.result}, "response"};
  const std::uint64_t count = decoder.number();
  return count <= sent && response.position.index > Index{} ? count : 0;
}

}  // namespace

// ---- Commands of this node

// Returns why this node does not even queue commands with this key, or nullopt.
std::optional<Outcome> CommandRouter::rejection_for(const BatchKey& key) const {
  if (context_.is_witness) {
    return gate_.witness_rejection_for(key.group);
  }
  if (auto rejection = gate_.write_rejection_for(key.group)) {
    const bool waits_for_repair =
        key.route == RequestRoute::kThroughLeader && is_temporary(*rejection);
    return waits_for_repair ? std::nullopt : rejection;
  }
  Replica& replica = *groups_.find(key.group);
  if (replica.is_paused() && !replica.has_ended() && key.route == RequestRoute::kThroughLeader) {
    return refused(Refusal::kBusy,
                   "this replica is too far behind to learn the result; use another member",
                   replica.leader());
  }
  if (replica.waiting() >= context_.limits.max_requests) {
    return refused(Refusal::kBusy, "too many commands wait to be committed and executed");
  }
  return std::nullopt;
}

void CommandRouter::on_commands(CommandBatch& batch) {
  const BatchKey key = batch.key();
  const std::optional<Outcome> refusal = rejection_for(key);
  count_waiting(batch);
  if (refusal) {
    end_waiting(batch, *refusal);
    return;
  }
  std::list<CommandBatch>& waiting = queues_[key.group].waiting;
  if (!waiting.empty() &&
      waiting.back().has_room(key, batch.size(), batch.bytes(), context_.limits)) {
    waiting.back().add_all(batch);
  } else {
    waiting.push_back(std::move(batch));
  }
  if (Replica* replica = groups_.find(key.group)) {
    groups_.schedule(*replica);
  } else {
    refuse_excess(queues_[key.group]);
    check_soon();
  }
}

void CommandRouter::submit(Replica& replica) {
  const auto found = queues_.find(replica.id());
  if (found == queues_.end()) {
    return;
  }
  Queue& queue = found->second;
  append_received(replica, queue);
  std::optional<Outcome> obstacle;
  while (!queue.waiting.empty() && !obstacle) {
    obstacle = submit_first(replica, queue);
  }
  if (replica.raft().basic_status().term == queue.term) {
    // No other member campaigns before this time, so a failover is not delayed.
    queue.responses_until = replica.heard_from_leader() + replica.raft().options().election_timeout;
  }
  // A command for this member alone may neither wait nor overtake the others.
  std::erase_if(queue.waiting, [&](CommandBatch& batch) {
    if (batch.key().route == RequestRoute::kThisMember) {
      end_waiting(batch, *obstacle);
    }
    return batch.empty();
  });
  refuse_excess(queue);
  if (queue.empty()) {
    queues_.erase(found);
  } else {
    check_soon();
  }
}

// Refuses the newest commands of the group while too many commands wait on this node, and this
// group has more than an equal part of the room.
void CommandRouter::refuse_excess(Queue& queue) {
  const DriverLimits& limits = context_.limits;
  if (waiting_ <= limits.max_requests && waiting_bytes_ <= limits.max_command_bytes) {
    return;
  }
  std::size_t count = 0;
  std::uint64_t bytes = 0;
  for (const CommandBatch& batch : queue.waiting) {
    count += batch.size();
    bytes += batch.bytes();
  }
  while (!queue.waiting.empty()) {
    CommandBatch& newest = queue.waiting.back();
    // The batch that fills the room may exceed it, so that no command is too large to wait.
    const bool has_too_many_bytes = waiting_bytes_ - newest.bytes() >= limits.max_command_bytes &&
                                    bytes > limits.max_command_bytes / queues_.size();
    const std::size_t excess =
        has_too_many_bytes ? newest.size()
                           : std::min({newest.size(), excess_of(waiting_, limits.max_requests),
                                       excess_of(count, limits.max_requests / queues_.size())});
    if (excess == 0) {
      return;
    }
    CommandBatch kept = newest.take_first(newest.size() - excess);
    count -= newest.size();
    bytes -= newest.bytes();
    end_waiting(newest, refused(Refusal::kBusy, "too many commands wait for a leader"));
    newest = std::move(kept);
    if (newest.empty()) {
      queue.waiting.pop_back();
    }
  }
}

// Appends, forwards or refuses commands of the first waiting batch. If they must wait instead,
// returns the reason. A follower also offers them to its core, which wakes a quiescent group.
std::optional<Outcome> CommandRouter::submit_first(Replica& replica, Queue& queue) {
  CommandBatch& batch = queue.waiting.front();
  drop_abandoned(batch);
  if (batch.empty()) {
    queue.waiting.pop_front();
    return std::nullopt;
  }
  // A state machine fails at a command that it can't decode, and does so on every member.
  if (!replica.accepts_handle(batch.key().handle_type)) {
    end_waiting(
        batch,
        refused(Refusal::kInvalid,
                describe(replica.id()) +
                    " has another type of state machine than this handle; use a "
                    "Replicated<Machine> for a typed state machine, and a Group for any other"));
    queue.waiting.pop_front();
    return std::nullopt;
  }
  const BasicStatus at = replica.raft().basic_status();
  if (awaits_old_leader(queue, at.term)) {
    return at.leader == at.id
               ? refused(Refusal::kNotReady, "earlier commands wait for the previous leader")
               : refused(Refusal::kNotLeader, {}, at.leader);
  }
  const auto answer = replica.append(batch.commands(), batch.key(), kNoNode, turn_);
  if (const auto* appended = std::get_if<Appended>(&answer)) {
    CommandBatch taken = take_waiting(queue, appended->count);
    taken.set_position(appended->position);
    replica.await(std::move(taken));
    queue.leader = at.id;
    queue.term = at.term;
    return std::nullopt;
  }
  const auto& why = std::get<Refused>(answer);
  Outcome refusal = refused(why.refusal, why.detail, why.leader);
  if (batch.key().route == RequestRoute::kThroughLeader && is_temporary(refusal)) {
    if (auto rejection = gate_.write_rejection_for(replica.id())) {
      refusal = std::move(*rejection);
    } else if (at.removed) {
      refusal = removed_from(replica.id());
    } else if (at.leader != kNoNode && at.leader != at.id &&
               forward_first(queue, at.leader, at.term)) {
      return std::nullopt;
    } else {
      return refusal;
    }
  }
  end_waiting(batch, refusal);
  queue.waiting.pop_front();
  return std::nullopt;
}

// Returns whether the leader of an earlier term may still pass back a batch that has its place.
bool CommandRouter::awaits_old_leader(const Queue& queue, Term term) const {
  return context_.keeps_command_order && queue.term < term && !queue.sent.empty() &&
         queue.sent.back().term == queue.term && turn_.now < queue.responses_until;
}

// Sends the first waiting batch to the leader. Returns false if it must continue to wait.
bool CommandRouter::forward_first(Queue& queue, NodeId leader, Term term) {
  if (term == queue.refused_in || term == queue.paused_in) {
    return false;
  }
  const CommandBatch& batch = queue.waiting.front();
  const BatchKey& key = batch.key();
  const std::span<const Bytes> commands = batch.commands();
  const std::uint64_t id = forwarder_.next_number();
  const bool has_room = sent_bytes_[leader] < context_.limits.max_command_bytes;
  const bool is_sent =
      has_room && forwarder_.send_commands(leader,
                                           {0,
                                            key.group,
                                            term,
                                            key.is_timed,
                                            key.min_version,
                                            {commands.begin(), commands.end()},
                                            context_.keeps_command_order},
                                           batch.latest_deadline(),
                                           [this, group = key.group, id](const Outcome& outcome) {
                                             on_response(group, id, outcome);
                                           });
  if (!is_sent) {
    queue.paused_in = term;
    queue.unsent_since = std::min(queue.unsent_since, turn_.now);
    return false;
  }
  queue.unsent_since = kNever;
  sent_bytes_[leader] += batch.bytes();
  queue.sent.push_back({take_waiting(queue, batch.size()), leader, term, id, turn_.now});
  queue.leader = leader;
  queue.term = term;
  return true;
}

// Handles the response of a leader, or the reason why there is none.
void CommandRouter::on_response(GroupId group, std::uint64_t id, const Outcome& outcome) {
  const auto found = queues_.find(group);
  if (found == queues_.end()) {
    return;
  }
  Queue& queue = found->second;
  const auto sent = std::ranges::find(queue.sent, id, &SentBatch::id);
  if (sent == queue.sent.end()) {
    return;  // the batch was taken back together with an earlier one
  }
  if (is_temporary_there(outcome)) {
    take_back(queue, sent);
    if (Replica* replica = groups_.find(group)) {
      groups_.schedule(*replica);
    }
    return;
  }
  uncount_sent(*sent);
  CommandBatch batch = std::move(sent->batch);
  queue.sent.erase(sent);
  if (outcome.done()) {
    await_forwarded(std::move(batch), outcome);
    return;
  }
  batch.end(outcome);
  if (!queue.waiting.empty()) {
    check_now();
  }
}

// Handles a batch that a leader has passed back. If the order counts, the later batches that this
// leader has received have no effect either. Otherwise, the leader may soon accept commands again.
void CommandRouter::take_back(Queue& queue, std::list<SentBatch>::iterator refused_batch) {
  const Term term = refused_batch->term;
  if (!context_.keeps_command_order) {
    uncount_sent(*refused_batch);
    count_waiting(refused_batch->batch);
    queue.waiting.push_back(std::move(refused_batch->batch));
    queue.sent.erase(refused_batch);
    queue.paused_in = std::max(queue.paused_in, term);
    return;
  }
  const bool has_lost_place = term < queue.term;
  queue.refused_in = std::max(queue.refused_in, term);
  const auto later = queue.waiting.begin();
  for (auto sent = refused_batch; sent != queue.sent.end() && sent->term == term;
       sent = queue.sent.erase(sent)) {
    uncount_sent(*sent);
    count_waiting(sent->batch);
    if (has_lost_place) {
      end_waiting(sent->batch,
                  refused(Refusal::kNotLeader,
                          "the previous leader has refused the command, and later commands have "
                          "already gone to the new one"));
    } else {
      queue.waiting.insert(later, std::move(sent->batch));
    }
  }
}

// Lets the commands that the leader has appended wait for their entries, and refuses the others.
void CommandRouter::await_forwarded(CommandBatch batch, const Outcome& response) {
  const std::size_t count = count_in(response, batch.size());
  Replica* replica = groups_.find(batch.key().group);
  if (count == 0 || replica == nullptr) {
    batch.end(unknown(count == 0 ? "the leader has sent an invalid response"
                                 : "the group is no longer on this node"));
    return;
  }
  CommandBatch appended = batch.take_first(count);
  appended.set_position(response.position);
  replica->await(std::move(appended));
  groups_.schedule(*replica);
  if (!batch.empty()) {
    batch.end(refused(Refusal::kBusy, "the leader has too many uncommitted commands"));
  }
}

// Stops waiting for the responses of a previous leader that can no longer send them.
void CommandRouter::on_connection_lost(NodeId peer) {
  for (auto& [group, queue] : queues_) {
    if (queue.leader == peer) {
      queue.responses_until = Instant::min();
      for (SentBatch& sent : queue.sent) {
        sent.sent_at = kNever;
      }
      check_now();
    }
  }
}

// ---- Commands of other members

// A leader with a full disk appends the commands, too, because the other members can commit them.
void CommandRouter::on_forwarded_commands(NodeId from, ForwardedCommands& message) {
  const GroupId group = message.group;
  last_received_[from] = message.number;
  if (auto refusal = gate_.rejection_for(group)) {
    respond(from, message.number, std::move(*refusal));
    return;
  }
  queues_[group].received.push_back(
      {from, std::move(message), context_.env.now() + kResponseLifetime});
  groups_.schedule(*groups_.find(group));
}

// If the commands have arrived, only the response is late, and their sender may be the slow member.
// A member begins its numbers at random after each start, so only nearby numbers are comparable.
void CommandRouter::on_delayed_commands(NodeId from, const DelayedCommands& message) {
  const auto last = last_received_.find(from);
  const bool have_arrived =
      last != last_received_.end() && last->second - message.number < UINT32_MAX;
  if (!have_arrived && !gate_.rejection_for(message.group)) {
    groups_.add_event(*groups_.find(message.group),
                      raft::ForwardingDelayed{from, message.delay, message.bytes});
  }
}

void CommandRouter::append_received(Replica& replica, Queue& queue) {
  for (; !queue.received.empty(); queue.received.pop_front()) {
    const auto& [from, message, deadline] = queue.received.front();
    const BatchKey key{message.group, RequestRoute::kThisMember, message.term, message.is_timed,
                       message.min_version};
    const auto answer = replica.append(message.commands, key, from, turn_);
    const auto* refusal = std::get_if<Refused>(&answer);
    if (refusal == nullptr) {
      respond(from, message.number, response_of(std::get<Appended>(answer)));
    } else if (!message.keeps_order || !is_passing(refusal->refusal)) {
      respond(from, message.number, refused(refusal->refusal, refusal->detail, refusal->leader));
    } else if (refusal->refusal == Refusal::kNotReady && deadline <= turn_.now) {
      // The core ends a transfer in time, but a membership change can last without a limit.
      respond(from, message.number,
              refused(Refusal::kBusy, "a membership change has not ended in time"));
    } else {
      return;  // this member may still append the batch in this term
    }
  }
}

void CommandRouter::respond(NodeId to, std::uint64_t number, Outcome outcome) {
  turn_.responses.push_back(
      {to, number, std::move(outcome), context_.env.now() + kResponseLifetime});
}

// ---- Commands that wait

void CommandRouter::check_queues() {
  next_check_ = kNever;
  for (auto& [group, queue] : queues_) {
    for (SentBatch& sent : queue.sent) {
      sent.batch.expire(turn_.now, 0, "the leader has not responded in time");
    }
    const std::optional<Outcome> rejection = gate_.rejection_for(group);
    std::erase_if(queue.waiting, [&](CommandBatch& batch) {
      if (rejection && !is_temporary(*rejection)) {
        end_waiting(batch, *rejection);
      } else {
        drop_abandoned(batch);
      }
      return batch.empty();
    });
    for (; rejection && !queue.received.empty(); queue.received.pop_front()) {
      respond(queue.received.front().from, queue.received.front().message.number, *rejection);
    }
    if (!rejection && queue.next_report <= turn_.now) {
      report_delay(*groups_.find(group), queue);
    }
    queue.paused_in = {};
    if (!rejection && !(queue.waiting.empty() && queue.received.empty())) {
      groups_.schedule(*groups_.find(group));
    }
  }
  std::erase_if(queues_, [](const auto& each) { return each.second.empty(); });
  if (!queues_.empty()) {
    check_soon();
  }
}

// Tells the leader how long the forwarded commands have waited, because it cannot see commands that
// do not reach it. The report is small, and takes another connection than the commands. It has the
// size of the commands of all groups, which share that connection.
void CommandRouter::report_delay(const Replica& replica, Queue& queue) {
  const BasicStatus at = replica.raft().basic_status();
  if (queue.paused_in != at.term || queue.waiting.empty()) {
    queue.unsent_since = kNever;
  }
  const auto sent = std::ranges::find_if(queue.sent, [&](const SentBatch& each) {
    return each.term == at.term && each.sent_at != kNever;
  });
  const Instant oldest = sent != queue.sent.end() ? sent->sent_at : queue.unsent_since;
  const std::uint64_t number = sent != queue.sent.end() ? sent->id : forwarder_.next_number();
  const Duration tolerated = raft::tolerated_delay(replica.raft().options().heartbeat_interval);
  if (at.leader != kNoNode && oldest < turn_.now - tolerated) {
    queue.next_report = turn_.now + tolerated;
    context_.peers.send(
        at.leader, Channel::kControl,
        encode(DelayedCommands{replica.id(), number, turn_.now - oldest, command_bytes()}));
  }
}

void CommandRouter::check_soon() {
  next_check_ = std::min(next_check_, turn_.now + kBetweenChecks);
}

// Requests a check in the next turn.
void CommandRouter::check_now() {
  next_check_ = turn_.now;
  context_.inbox.wake();
}

std::uint64_t CommandRouter::command_bytes() const {
  std::uint64_t bytes = waiting_bytes_;
  for (const auto& [leader, sent] : sent_bytes_) {
    bytes += sent;
  }
  return bytes;
}

void CommandRouter::count_waiting(const CommandBatch& batch) {
  waiting_ += batch.size();
  waiting_bytes_ += batch.bytes();
}

void CommandRouter::uncount_sent(const SentBatch& sent) {
  std::uint64_t& bytes = sent_bytes_[sent.leader];
  QUORATE_ASSERT(bytes >= sent.batch.bytes());
  bytes -= sent.batch.bytes();
}

// Removes and returns the first `count` commands of the first waiting batch.
CommandBatch CommandRouter::take_waiting(Queue& queue, std::size_t count) {
  CommandBatch taken = queue.waiting.front().take_first(count);
  waiting_ -= count;
  waiting_bytes_ -= taken.bytes();
  if (queue.waiting.front().empty()) {
    queue.waiting.pop_front();
  }
  return taken;
}

void CommandRouter::end_waiting(CommandBatch& batch, const Outcome& outcome) {
  waiting_ -= batch.size();
  waiting_bytes_ -= batch.bytes();
  batch.end(outcome);
}

void CommandRouter::drop_abandoned(CommandBatch& batch) {
  const std::size_t size = batch.size();
  const std::uint64_t bytes = batch.bytes();
  batch.drop_abandoned(turn_.now);
  waiting_ -= size - batch.size();
  waiting_bytes_ -= bytes - batch.bytes();
}

}  // namespace quorate
