#include "runtime/driver/request_forwarder.h"

#include <utility>

#include "raft/text_of.h"

namespace quorate {

// The peer may not notice that a response is lost, and would then wait until its deadline. For
// example, after a power failure of its host, it sends requests on a new connection, while this
// node still responds on the old one. The peer ignores a second response to the same request.
void RequestForwarder::on_connection_lost(NodeId peer) {
  sent_.on_connection_lost(peer);
  for (auto& [kind, response] : last_responses_[peer]) {
    if (context_.env.now() < response.deadline) {
      retries_.add(std::move(response));
    }
  }
  last_responses_.erase(peer);
}

// ---- Requests of this node

void RequestForwarder::on_request_task(PeerRequestTask& task) {
  if (state_.is_stopping()) {
    task.done(refused(Refusal::kShutDown, "the node is stopping"));
    return;
  }
  if (task.deadline <= turn_.now) {
    task.done(no_leader());
    return;
  }
  const Replica* replica = groups_.find(task.group);
  const NodeId leader = replica != nullptr ? replica->leader() : kNoNode;
  const NodeId to = task.member != kNoNode ? task.member : leader;
  if (to == kNoNode) {
    retries_.add(std::move(task));
    return;
  }
  PeerRequest request{0, task.kind, task.group, task.body};
  const Instant deadline = task.deadline;
  const bool repeatable = task.repeatable;
  send_request(to, std::move(request), deadline, repeatable,
               [this, task = std::move(task)](Outcome outcome) mutable {
                 if (task.member == kNoNode && is_temporary_there(outcome)) {
                   retries_.add(std::move(task));
                 } else {
                   task.done(std::move(outcome));
                 }
               });
}

// Sends a request once. Requests are small, and must not wait behind entries for a member that is
// catching up.
void RequestForwarder::send_request(NodeId to, PeerRequest request, Instant deadline,
                                    bool repeatable, Done done) {
  request.number = sent_.add(to, request.group, deadline, repeatable, std::move(done));
  if (to == context_.self) {
    on_peer_request(context_.self, request);
    return;
  }
  const Bytes body = encode(request);
  if (!context_.peers.send(to, Channel::kControl, body) &&
      !context_.peers.send(to, Channel::kLog, body)) {
    sent_.end(to, request.number,
              refused(Refusal::kNotReady, raft::text_of(to) + " is not connected"));
  }
}

// Commands use only the channel of the log, so that they arrive in order.
bool RequestForwarder::send_commands(NodeId leader, ForwardedCommands message, Instant deadline,
                                     Done done) {
  const GroupId group = message.group;
  message.number = sent_.next_number();
  if (!context_.peers.send(leader, Channel::kLog, encode(std::move(message)))) {
    return false;
  }
  sent_.add(leader, group, deadline, /*repeatable=*/false, std::move(done));
  return true;
}

void RequestForwarder::on_peer_response(NodeId from, PeerResponse& response) {
  sent_.end(from, response.number, std::move(response.outcome));
}

// ---- Requests of other nodes

void RequestForwarder::handle_kind(std::uint64_t kind, PeerRequests::RequestHandler handler) {
  handlers_[kind] = std::move(handler);
}

void RequestForwarder::on_peer_request(NodeId from, PeerRequest& request) {
  const auto respond = [this, from, number = request.number, kind = request.kind](Outcome outcome) {
    context_.inbox.post(PeerResponseTask{from, number, std::move(outcome),
                                         context_.env.now() + kResponseLifetime, kind});
  };
  const auto handler = handlers_.find(request.kind);
  if (handler != handlers_.end()) {
    handler->second(from, request.body, respond);
  } else {
    respond(refused(Refusal::kNotReady, "this member does not handle such requests yet"));
  }
}

void RequestForwarder::on_response_task(PeerResponseTask& response) {
  if (respond_on(Channel::kControl, response) || respond_on(Channel::kLog, response)) {
    PeerResponseTask& last = last_responses_[response.to][response.kind];
    last = std::move(response);
  } else if (!state_.is_stopping() && turn_.now < response.deadline) {
    retries_.add(std::move(response));
  }
}

void RequestForwarder::send_command_responses() {
  for (PeerResponseTask& response : std::exchange(turn_.responses, {})) {
    if (!respond_on(Channel::kLog, response)) {
      // Tries the other channel, and tries again later if there is no connection.
      on_response_task(response);
    }
  }
}

bool RequestForwarder::respond_on(Channel channel, const PeerResponseTask& response) {
  if (response.to == context_.self) {
    sent_.end(context_.self, response.number, response.outcome);
    return true;
  }
  return context_.peers.send(response.to, channel,
                             encode(PeerResponse{response.number, response.outcome}));
}

}  // namespace quorate
