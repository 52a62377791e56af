// Requests from one member to another, outside of the log. Each request type has a handler:
//
//     struct GetTime {
//       using Response = Time;
//       static constexpr std::uint64_t kKind = kGetTime;    // a PeerRequestKind
//       static constexpr bool kRepeatable = true;           // may be carried out several times
//       static constexpr Duration kTimeout = 2s;            // optional
//       std::int64_t lease = 0;
//     };
//     void layout(auto& io, Is<GetTime> auto& v) { io("lease", v.lease); }    // wire/encoder.h
//
//     requests.handle<GetTime>([](NodeId from, const GetTime& request, auto respond) { ... });
//     requests.ask_leader(group, GetTime{42}, [](const Outcome&, const Time&) { ... });
//
// The outcome of a request is one of these:
//
//     done      the response has arrived
//     refused   the request had no effect
//     unknown   the request was sent, and no response has arrived in time
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/time.h"
#include "quorate/outcome.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"
#include "runtime/common/request_outcome.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate {

// The kinds of all requests of the library and the server.
enum PeerRequestKind : std::uint64_t {
  kForwardedCommands = 0,  // has a message of its own (ForwardedCommands), and no handler
  kCompareHash = 1,
  kLeaseRequest = 2,
  kMemberChange = 3,
  kKeyHashRequest = 4,
  kMemberReportRequest = 6,
  kMoveLeaderRequest = 7,
  kSpaceLimitRequest = 8,
  kStoreReportRequest = 9,
  kScanResult = 10,
  kConfirmRemoval = 11,
};

struct PeerRequestTask {
  NodeId member;  // kNoNode: the leader of the group
  GroupId group;
  std::uint64_t kind = 0;
  Bytes body;
  bool repeatable = false;  // the request may be carried out several times
  Duration timeout{0};      // the time until the outcome is unknown; 0: RuntimeOptions::deadline
  Done done;
  Instant deadline{};  // set by the runtime
};

class PeerRequests {
 public:
  // Sends the response. Thread-safe.
  using Respond = std::function<void(Outcome)>;
  using RequestHandler = std::function<void(NodeId from, const Bytes& body, Respond respond)>;

  PeerRequests() = default;
  PeerRequests(const PeerRequests&) = delete;
  PeerRequests& operator=(const PeerRequests&) = delete;
  virtual ~PeerRequests() = default;

  // ---- For encoded requests

  virtual void ask_peer(PeerRequestTask request) = 0;
  virtual void handle_kind(std::uint64_t kind, RequestHandler handler) = 0;

  // ---- For request types. `done` receives the outcome and the response, on any thread.

  template <class Request, class Answered>
  void ask(NodeId member, const Request& request, Answered done) {
    send_typed(member, {}, request, std::move(done));
  }
  // Sends the request to the leader of the group, which can be this member. If no leader accepts
  // the request, repeats it until the deadline. A repeatable request is also sent again if the
  // leader changes or a connection is lost.
  template <class Request, class Answered>
  void ask_leader(GroupId group, const Request& request, Answered done) {
    send_typed(kNoNode, group, request, std::move(done));
  }
  // Sets the handler of a request type. The handler receives the sender, the request, and a
  // function that sends the response. An empty response means that the request had no effect and
  // can be repeated. The handler is called on the event loop.
  template <class Request, class TypedHandler>
  void handle(TypedHandler handler) {
    using Response = Request::Response;
    handle_kind(Request::kKind, [handler = std::move(handler)](NodeId from, const Bytes& body,
                                                               Respond respond) {
      Request request;
      if (const auto read = unpack(body.text(), request); !read) {
        respond(refused(Refusal::kInvalid, read.error().message));
        return;
      }
      handler(from, request,
              [respond = std::move(respond)](const std::optional<Response>& response) {
                respond(response ? done_at({}, pack(*response)) : refused(Refusal::kNotLeader, {}));
              });
    });
  }

 private:
  template <class T>
  static std::string pack(const T& value) {
    std::string out;
    wire::append(out, value);
    return out;
  }
  template <class T>
  static Result<void> unpack(std::string_view in, T& value) {
    wire::Decoder decoder{in, "message"};
    decoder("body", value);
    decoder.expect_end();
    if (decoder.failed()) {
      return decoder.error();
    }
    return {};
  }
  template <class Request, class Answered>
  void send_typed(NodeId member, GroupId group, const Request& request, Answered done) {
    PeerRequestTask task;
    task.member = member;
    task.group = group;
    task.kind = Request::kKind;
    task.body = Bytes::copy_of(std::string_view{pack(request)});
    task.repeatable = Request::kRepeatable;
    if constexpr (requires { Request::kTimeout; }) {
      task.timeout = Request::kTimeout;
    }
    task.done = [done = std::move(done)](Outcome outcome) {
      typename Request::Response response{};
      if (outcome.done()) {
        if (const auto read = unpack(outcome.result, response); !read) {
          outcome = unknown(read.error().message);
        }
      }
      done(outcome, response);
    };
    ask_peer(std::move(task));
  }
};

// The requests of this node that have no response yet. Belongs to the Raft driver.
class SentRequests {
 public:
  // `first` is random, so that a late response from before a restart does not end a new request.
  explicit SentRequests(std::uint64_t first) : last_(first) {}

  // Returns the number of the request, which the response repeats. `group` is the group whose
  // leader receives the request, or 0 if the request is for a certain member.
  std::uint64_t add(NodeId to, GroupId group, Instant deadline, bool repeatable, Done done);
  // Returns the number that the next call of add() will return.
  [[nodiscard]] std::uint64_t next_number() const { return last_ + 1; }
  // Ends the request with this number, if it is still waiting for a response from `from`.
  void end(NodeId from, std::uint64_t number, Outcome outcome);
  // These functions end repeatable requests as refused: those to the node `to`, or those to the
  // leader of `group`. If a request was meant for a leader, the Raft driver then sends it again.
  //
  // Other requests keep waiting, because a leader that hands over still responds. But a leader that
  // is both replaced and out of contact has probably failed, so their outcome is then unknown. The
  // contact is lost if the connection breaks, or if the leader is silent until an election.
  void on_connection_lost(NodeId to);
  void on_leader_change(GroupId group, NodeId leader);
  void on_leader_silent(GroupId group, NodeId leader);
  // Ends all requests whose deadline has passed.
  void expire(Instant now);
  // Ends all requests, because this node stops.
  void abandon(const std::string& why);
  // Returns the time by which expire() must be called.
  [[nodiscard]] Instant deadline() const { return requests_.empty() ? kNever : deadline_; }

 private:
  struct SentRequest {
    NodeId to;
    GroupId group;
    Instant deadline;
    bool repeatable = false;
    Done done;
    bool has_lost_contact = false;
    bool is_leader_replaced = false;
  };
  // Removes the requests that match, and then calls their callbacks.
  template <class Matches>
  void end_all(const Outcome& outcome, Matches matches);
  void end_requests_to_failed_leaders();

  std::uint64_t last_;
  std::map<std::uint64_t, SentRequest> requests_;
  Instant deadline_ = kNever;  // no request has an earlier deadline
};

}  // namespace quorate
