// CallChecks: checks each call of the client port before its method handles it. Also keeps a list
// of the long-running calls: streams, and calls that wait for a lock or an election.
//
// The checks, in this order:
//   1. A call with the header `hasleader: true` is refused while this member knows no leader, so
//      that the client uses another member. But if this member has just started and has not known a
//      leader yet, the call first waits for one, at most as long as a linearizable read.
//   2. If the token is unknown, another member may have issued it a moment ago, because logins are
//      replicated through the log. The call waits until this member has applied everything that was
//      committed when the call arrived. A token that is still unknown then is invalid, and the
//      member remembers this. A call that lacks a required login waits in the same way.
//   3. A learner serves only the methods that method_table.cc permits.
//   4. A call that lacks a required login is refused before its request is checked or proposed.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/executor.h"
#include "server/calls/service_context.h"
#include "server/grpc/router.h"

namespace quorate::server {

class SharedConfirmation;

class CallChecks {
 public:
  // The number of calls, by type (`unary` or `stream`) and by the client's version.
  using CallCounts = std::map<std::pair<std::string, std::string>, std::uint64_t>;

  // Streams with `hasleader: true` end when this member has known no leader for `leader_timeout`.
  // Requires: `loop` and `context` outlive this object.
  CallChecks(env::Executor& loop, ServiceContext& context, Duration leader_timeout);

  // Adds check 4 to the methods of the router. Requires: guard() is called afterwards.
  void require_logins(rpc::Router& router);
  // Adds the other checks to every method of the router. Requires: this object outlives the router.
  void guard(rpc::Router& router);
  [[nodiscard]] const CallCounts& versions() const { return versions_; }
  // Ends all long-running calls.
  void end_all(const rpc::Status& why);

 private:
  struct LongCall {
    rpc::Reply reply;
    bool needs_leader = false;
  };

  std::unique_ptr<rpc::Handler> begin(const rpc::Method& method, rpc::Call& call);
  void count(const rpc::Method& method, const std::string& version);
  void add_long_call(const LongCall& open);
  // Ends the streams with `hasleader: true` if no leader has been known for `leader_timeout_`.
  void check_leader(Instant now);

  env::Executor& loop_;
  ServiceContext& context_;
  const std::shared_ptr<SharedConfirmation> confirmation_;
  const Duration leader_timeout_;
  CallCounts versions_;
  std::vector<LongCall> long_calls_;  // long-running calls, and some that have ended
  std::size_t clean_at_ = 0;          // ended calls are removed when the list is this long
  Instant without_leader_ = kNever;   // since when no leader is known
  env::CallbackTimer leader_timer_;   // set while a stream requires a leader
};

}  // namespace quorate::server
