// ClusterClient: sends gRPC calls to a cluster, for programs that can block.
//
//     ClusterClient client{env, options};
//     std::string response;
//     const rpc::Status status = client.call({.path = "/etcdserverpb.KV/Range", ...}, response);
//
// The client uses one endpoint at a time. It changes to the next one if the current one is
// unreachable, shuts down or has no leader. Then it repeats calls that have `may_repeat`, until
// their timeout. It repeats other calls only if the server has certainly not executed them.
//
// An actor of the client owns all connections. Any thread may call the public functions.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "env/mutex.h"
#include "env/timer_wheel.h"
#include "server/http/session.h"
#include "server/tools/grpc_client/call_event_queue.h"
#include "server/tools/grpc_client/endpoint_connection.h"

namespace quorate::client {

struct CallRequest {
  std::string path;
  std::string message;     // the first message; a stream can start without one
  bool is_stream = false;  // send() may add messages; otherwise `message` is the only one
  // Time limit for the whole call. No limit by default.
  std::optional<Duration> timeout;
  // Time limit until an endpoint accepts the call. Only for calls without `timeout`.
  std::optional<Duration> start_within;
  bool may_repeat = false;
  bool needs_leader = false;  // the server ends the stream when it has no leader
  bool no_token = false;      // for a login, which etcd refuses if it contains an expired token
};

class ClusterClient final : private EndpointConnectionOwner {
 public:
  ClusterClient(env::Env& env, ClientOptions options);
  ~ClusterClient() override;

  // All calls that begin later send this token. An empty string means no token.
  void set_token(std::string token);

  // ---- Asynchronous calls. `queue` receives the responses and the end of the call.

  CallId begin(CallRequest request, std::shared_ptr<CallEventQueue> queue);
  void send(CallId call, std::string message);
  void close_sending(CallId call);
  // Ends the call. After this function has returned, the queue receives nothing more from the call.
  void cancel(CallId call);
  // Makes new calls use the next endpoint, because this call's response is overdue. This call
  // continues.
  void use_next_endpoint(CallId call);

  // ---- Blocking calls

  rpc::Status call(CallRequest request, std::string& answer);

  // Returns why an endpoint failed most recently, for error messages. Empty after a successful
  // call.
  [[nodiscard]] std::string last_error() const;

 private:
  struct Call;

  void connection_changed() override { actor_->wake(); }
  [[nodiscard]] Instant now() override { return env_.now(); }

  void post(std::function<void()> task);
  void work();
  void update_connection();
  void start_waiting();
  void start(Call& call);
  void next_endpoint(const std::string& why);
  void report(Call& call, rpc::Status status);
  void on_timeout(Call& call);
  void on_message(Call& call, std::string_view bytes);
  void on_end(Call& call, const CallEnd& end);
  Call* find(CallId call);

  env::Env& env_;
  const ClientOptions options_;
  env::TimerWheel wheel_;
  std::map<CallId, std::unique_ptr<Call>> calls_;
  std::vector<std::unique_ptr<Call>> ended_calls_;  // ended calls; destroyed at the end of the turn
  std::unique_ptr<EndpointConnection> connection_;
  std::vector<std::unique_ptr<EndpointConnection>> old_connections_;  // accept no new calls
  std::size_t endpoint_ = 0;
  int failures_ = 0;  // since the last successful call
  bool pausing_ = false;
  env::CallbackTimer pause_alarm_;
  env::Mailbox<std::function<void()>> tasks_;

  mutable Mutex mutex_;
  CallId last_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::vector<std::weak_ptr<CallEventQueue>> queues_ QUORATE_GUARDED_BY(mutex_);
  std::string token_ QUORATE_GUARDED_BY(mutex_);
  std::string last_error_ QUORATE_GUARDED_BY(mutex_);

  // Declared last, so that the actor ends before the other members are destroyed.
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate::client
