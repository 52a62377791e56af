// RequestForwarder: carries out the requests between members (peer_requests.h). It sends the
// requests of this node and matches their responses. It passes the requests of other nodes to their
// handlers, and sends the responses.
#pragma once

#include <cstdint>
#include <map>

#include "runtime/driver/driver_context.h"
#include "runtime/driver/driver_state.h"
#include "runtime/driver/group_table.h"
#include "runtime/driver/retry_queue.h"
#include "runtime/peers/peer_requests.h"

namespace quorate {

// Returns whether this node repeats a request that another member has refused, because another
// leader may accept it. A final refusal, or one as busy, goes to the caller.
inline bool is_temporary_there(const Outcome& outcome) {
  return outcome.status == OutcomeStatus::kRefused && outcome.refusal != Refusal::kBusy &&
         !is_final_refusal(outcome);
}

class RequestForwarder {
 public:
  RequestForwarder(const DriverContext& context, DriverTurn& turn, const DriverState& state,
                   GroupTable& groups, RetryQueue& retries, std::uint64_t first_request_number)
      : context_(context),
        turn_(turn),
        state_(state),
        groups_(groups),
        retries_(retries),
        sent_(first_request_number) {}

  // Ends the repeatable requests to `peer`, and sends the last responses to it again.
  void on_connection_lost(NodeId peer);

  // ---- Requests of this node

  void on_request_task(PeerRequestTask& task);
  // Sends commands once. `done` receives the response, or the reason why there is none. If the
  // connection cannot take the commands now, returns false, and does not call `done`.
  bool send_commands(NodeId leader, ForwardedCommands message, Instant deadline, Done done);
  // Returns the number that the next request will have.
  [[nodiscard]] std::uint64_t next_number() const { return sent_.next_number(); }
  void on_peer_response(NodeId from, PeerResponse& response);
  // SentRequests describes these functions.
  void on_leader_change(GroupId group, NodeId leader) { sent_.on_leader_change(group, leader); }
  void on_leader_silent(GroupId group, NodeId leader) { sent_.on_leader_silent(group, leader); }
  void expire(Instant now) { sent_.expire(now); }
  void abandon(const std::string& why) { sent_.abandon(why); }
  [[nodiscard]] Instant deadline() const { return sent_.deadline(); }

  // ---- Requests of other nodes

  void handle_kind(std::uint64_t kind, PeerRequests::RequestHandler handler);
  void on_peer_request(NodeId from, PeerRequest& request);
  // Sends a response. If there is no connection, tries again until the response's deadline.
  void on_response_task(PeerResponseTask& response);
  // Sends the responses to the forwarded commands of this turn, if possible on the channel of the
  // log.
  void send_command_responses();

 private:
  void send_request(NodeId to, PeerRequest request, Instant deadline, bool repeatable, Done done);
  bool respond_on(Channel channel, const PeerResponseTask& response);

  const DriverContext& context_;
  DriverTurn& turn_;
  const DriverState& state_;
  GroupTable& groups_;
  RetryQueue& retries_;

  SentRequests sent_;
  std::map<std::uint64_t, PeerRequests::RequestHandler> handlers_;  // by the kind of the request
  // The last response of each kind that on_response_task() has sent to each member.
  std::map<NodeId, std::map<std::uint64_t, PeerResponseTask>> last_responses_;
};

}  // namespace quorate
