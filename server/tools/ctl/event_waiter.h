// Waits for several kinds of events at the same time: responses of a watch, the expiry of a lease,
// signals, and the end of a child process. All of them arrive in one client::CallEventQueue. The
// commands `watch`, `lock`, `elect` and `lease keep-alive` use it.
#pragma once

#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "server/proto/watch.pb.h"
#include "server/tools/ctl/command_context.h"
#include "server/tools/grpc_client/call_event_queue.h"

namespace quorate::ctl {

// Forwards SIGINT, SIGTERM and SIGCHLD to the event queue. Must be created before the client.
// Otherwise, the client's thread would not block these signals, and could receive them itself.
class SignalForwarder {
 public:
  explicit SignalForwarder(std::shared_ptr<client::CallEventQueue> queue);
  ~SignalForwarder();
  SignalForwarder(const SignalForwarder&) = delete;
  SignalForwarder& operator=(const SignalForwarder&) = delete;

 private:
  sigset_t before_{};
  struct sigaction child_before_{};  // the previous handling of SIGCHLD
  std::thread thread_;
};

// Keeps a lease alive as long as this object exists. If the stream that renews the lease fails, the
// next tick() opens another stream.
class LeaseKeeper {
 public:
  // Grants a new lease with a TTL of `seconds`.
  LeaseKeeper(Context& context, std::shared_ptr<client::CallEventQueue> queue,
              std::int64_t seconds);
  // Keeps an existing lease alive, and calls `on_renewed` after each renewal.
  LeaseKeeper(
      Context& context, std::shared_ptr<client::CallEventQueue> queue, std::int64_t lease,
      std::function<void(const etcdserverpb::ResponseHeader&, std::int64_t ttl)> on_renewed);

  [[nodiscard]] std::int64_t lease() const { return lease_; }
  [[nodiscard]] bool is_lost() const { return lost_; }
  // Returns the time until tick() must be called.
  [[nodiscard]] Duration time_until_tick() const;
  // Renews the lease if this is due.
  void tick();
  // Handles an event of the stream that renews the lease: a response, or the end of the stream.
  // Returns false if `news` belongs to another call.
  bool handle_event(const client::CallEvent& news);

 private:
  void open();
  void on_stream_lost(const rpc::Status& why);

  Context& context_;
  const std::shared_ptr<client::CallEventQueue> queue_;
  std::int64_t lease_ = 0;
  Duration length_{};
  std::function<void(const etcdserverpb::ResponseHeader&, std::int64_t)> on_renewed_;
  std::optional<client::CallId> call_;
  std::optional<client::CallId> previous_call_;  // the previous stream, which may still respond
  Instant next_;                                 // when the next renewal is due
  Instant expires_;                              // when the lease counts as lost
  bool awaits_response_ = false;                 // the latest renewal has no response yet
  bool confirmed_ = false;                       // a server has confirmed that the lease exists
  std::string last_error_;                       // the latest error since the last renewal
  bool lost_ = false;
};

class EventWaiter {
 public:
  enum class WaitResult : std::uint8_t { kCallEvent, kSignal, kChild, kExpired };

  EventWaiter() : queue_(std::make_shared<client::CallEventQueue>()), signals_(queue_) {}

  [[nodiscard]] const std::shared_ptr<client::CallEventQueue>& queue() const { return queue_; }
  // Returns the last signal, which the caller forwards to its child. Returns 0 if the terminal has
  // already sent the signal to the child.
  [[nodiscard]] int signal() const { return signal_; }
  // Waits for the next event, and renews `lease` in the meantime. If the result is kCallEvent, the
  // event is in `news`.
  WaitResult next(client::CallEvent& news, LeaseKeeper* lease = nullptr);

 private:
  std::shared_ptr<client::CallEventQueue> queue_;
  SignalForwarder signals_;
  int signal_ = 0;
};

// A watch. If its stream is lost, it continues on a new stream at the next revision.
class ResumingWatch {
 public:
  ResumingWatch(Context& context, std::shared_ptr<client::CallEventQueue> queue,
                etcdserverpb::WatchCreateRequest what);
  ~ResumingWatch();
  ResumingWatch(const ResumingWatch&) = delete;
  ResumingWatch& operator=(const ResumingWatch&) = delete;

  // Returns the response in `news` if it belongs to this watch, and contains events or a
  // cancellation. Throws CommandError if the watch cannot continue.
  std::optional<etcdserverpb::WatchResponse> response_in(const client::CallEvent& news);

 private:
  void open();
  bool restart_with_new_token(const etcdserverpb::WatchResponse& answer);

  Context& context_;
  const std::shared_ptr<client::CallEventQueue> queue_;
  etcdserverpb::WatchCreateRequest what_;
  client::CallId call_ = 0;
  bool has_new_token_ = false;  // has logged in again since the last valid response
};

// ---- Children

// Starts a command, and adds `variables` to its environment.
pid_t start_child(const std::vector<std::string>& words, const std::vector<std::string>& variables);
// Returns the exit code of the child, or nullopt if it is still running. With `wait`, waits for its
// end.
std::optional<int> child_exit_code(pid_t child, bool wait);

}  // namespace quorate::ctl
