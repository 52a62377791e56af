// CallEventQueue: a queue for the responses of gRPC calls, on which a thread can wait. Several
// calls and the signals of the process can share a queue.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/time.h"
#include "env/mutex.h"
#include "server/grpc/status.h"

namespace quorate::client {

using CallId = std::uint64_t;

struct CallEvent {
  enum class CallEventKind : std::uint8_t { kMessage, kEnded, kWakeUp };
  CallEventKind kind = CallEventKind::kWakeUp;
  CallId call = 0;
  std::string bytes;   // for kMessage
  rpc::Status status;  // for kEnded
  int value = 0;       // for kWakeUp: the argument of wake_up()
};

class CallEventQueue {
 public:
  // Returns the next element, or nullopt after `timeout`. Waits forever if `timeout` is not set.
  std::optional<CallEvent> next(std::optional<Duration> timeout = std::nullopt);
  // Adds an element that wakes up the waiting thread. Any thread may call this.
  void wake_up(int what);

  // ---- For ClusterClient

  // Adds an element. Returns the number of queued message bytes of the call. Any thread may call
  // this.
  std::size_t put(CallEvent event);
  // Removes all elements of the call.
  void forget(CallId call);
  // Sets a function that next() calls when it has removed the last queued message of a call. Null
  // removes the function.
  void on_empty(std::function<void(CallId)> callback);

 private:
  Mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<CallEvent> events_ QUORATE_GUARDED_BY(mutex_);
  std::map<CallId, std::size_t> waiting_ QUORATE_GUARDED_BY(mutex_);  // queued message bytes
  std::function<void(CallId)> on_empty_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::client
