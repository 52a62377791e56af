// GroupCalls: the pending calls of a Client to one group, its session, and its search for the
// leader.
//
// The group uses one node at a time. If a request fails there, a new attempt begins at the next
// node: at the leader if its address is known, and otherwise at the next address in the list. Until
// a node accepts a request, the group sends only one at a time, so that it costs the other groups
// almost nothing. Then it repeats all unanswered requests. If no node accepts a request for a
// second, the leader may be out of the client's reach. The group then asks the node that it can
// reach to forward the requests to the leader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>

#include "client/port_connection.h"
#include "quorate/session.h"

namespace quorate::detail {

// If a node answers nothing for this time, a group tries the next one, and doubles the time.
inline constexpr Duration kFirstResponseTimeout = std::chrono::seconds{1};
static_assert(2 * kMaxWaitAtPort <= kFirstResponseTimeout);

struct RemoteCall {
  GroupId group = {};
  ClientRequestKind kind = ClientRequestKind::kCommand;
  std::string bytes = {};
  std::uint64_t known = 0;  // ClientRequest::known; not 0 for a call of wait_for_change()
  // Returns whether a wait's new result differs only in fields that this client doesn't have.
  std::function<bool(std::string_view result)> looks_unchanged = {};
  bool closes_session = false;
  Instant deadline = kNever;
  // If this is set, each renewal of a wait moves `deadline` this far into the future.
  std::optional<Duration> renewed_deadline = {};
  std::function<void(Outcome)> done = {};
  std::shared_ptr<std::stop_callback<std::function<void()>>> on_cancel = {};
  std::stop_token cancel = {};
  // A command with its number in the session. `sequence` is 0 until the command has a number.
  Session::NumberedCommand numbered = {};
  bool is_sent = false;          // sent in the current attempt, and not answered
  bool may_have_effect = false;  // an earlier copy of the command may be in the log
  bool is_paused = false;        // a wait that was answered, and is sent again at `renew_at`
  Instant renew_at = {};
};

// The nodes of a client, which all its groups share.
struct ClientNodes {
  std::deque<PortConnection> ports;     // in the order of the addresses
  std::map<NodeId, std::size_t> by_id;  // the position of each node that has answered
  std::size_t last_useful = 0;          // the position of the last node that accepted a request
};

// All functions must run on the client's actor. The caller must call work() soon after any other
// function.
class GroupCalls {
 public:
  GroupCalls(GroupId group, ClientNodes& nodes)
      : group_(group), nodes_(nodes), current_(nodes.last_useful), last_in_turn_(current_) {}

  void add(RemoteCall call);
  // Ends the calls that are cancelled, or whose deadline has passed.
  void end_late_calls(Instant now);
  void end_all_calls(const std::string& why);
  // Handles timeouts, and sends requests. Returns the time at which it must be called again.
  Instant work(Instant now);

  // Returns whether the group waits for a response of this node, or for its connection.
  [[nodiscard]] bool waits_for(std::size_t port) const {
    return port == current_ && (unanswered_ > 0 || is_blocked_);
  }
  // Returns whether this object can be destroyed, because no call has used it for so long that its
  // session has expired.
  [[nodiscard]] bool is_obsolete(Instant now) const {
    return idle_since_ <= now - kSessionLifetime;
  }
  void on_response(std::size_t port, const RequestOrigin& origin, Outcome outcome, Instant now);
  // Begins a new attempt. `leader` is the hint of the current node.
  void use_next_node(const std::string& why, Instant now, NodeId leader = kNoNode);

 private:
  using Calls = std::map<std::uint64_t, RemoteCall>;

  void give_up(Calls::iterator at, Outcome refusal);
  void finish(Calls::iterator at, Outcome outcome);

  void send_calls(Instant now);
  bool can_send(Instant now);
  void send_call(std::uint64_t number, RemoteCall& call, Instant now);
  void send(std::uint64_t number, ClientRequestKind kind, std::string_view bytes,
            std::uint64_t known = 0);

  void on_session_opened(const Outcome& outcome, Instant now);
  void on_result(Calls::iterator at, Outcome outcome);
  void pause_wait(Calls::iterator at, Instant now);
  void renew_waits(Instant now);
  void replace_session();

  [[nodiscard]] PortConnection& port() const { return nodes_.ports[current_]; }
  [[nodiscard]] bool is_searching() const { return searching_since_ != kNever; }

  static constexpr std::uint64_t kOpening = 0;  // the number of the call that opens a session

  const GroupId group_;
  ClientNodes& nodes_;

  // ---- The calls
  Calls calls_;
  std::uint64_t last_number_ = 0;
  Instant next_deadline_ = kNever;  // no call has an earlier deadline
  std::set<std::pair<Instant, std::uint64_t>> paused_waits_;
  Instant idle_since_ = kNever;  // since when there is no call, and no response can arrive
  std::optional<Session> session_;
  bool has_session_ended_ = false;

  // ---- The current attempt
  std::uint64_t attempt_ = 0;
  std::size_t current_;             // the position of its node
  Instant begin_at_ = kNever;       // kNever if it has begun
  std::uint64_t next_to_send_ = 0;  // all earlier calls were sent, or are paused
  std::uint64_t unanswered_ = 0;
  bool is_blocked_ = false;  // the connection is not open yet, or has no room
  bool is_opening_ = false;
  bool has_no_timeout_ = false;
  bool may_forward_ = false;
  Instant silent_at_ = kNever;  // when its node counts as failed

  // ---- The search for the leader
  std::size_t last_in_turn_;          // the last position that the group has tried without a hint
  Instant searching_since_ = kNever;  // the time of the first failure since the last result
  Duration response_timeout_ = kFirstResponseTimeout;
  std::string last_error_;
};

}  // namespace quorate::detail
