#include "server/tools/grpc_client/call_event_queue.h"

#include <utility>

namespace quorate::client {

std::optional<CallEvent> CallEventQueue::next(std::optional<Duration> timeout) {
  MutexLock lock{mutex_};
  const auto has_events = [this]() QUORATE_REQUIRES(mutex_) { return !events_.empty(); };
  if (!timeout) {
    changed_.wait(lock, has_events);
  } else if (*timeout > Duration{0}) {  // even a wait of zero would give up the processor
    changed_.wait_for(lock, *timeout, has_events);
  }
  if (events_.empty()) {
    return std::nullopt;
  }
  CallEvent first = std::move(events_.front());
  events_.pop_front();
  if (first.kind != CallEvent::CallEventKind::kMessage) {
    return first;
  }
  const auto waiting = waiting_.find(first.call);
  waiting->second -= first.bytes.size();
  if (waiting->second == 0) {
    waiting_.erase(waiting);
    const auto callback = on_empty_;
    lock.unlock();
    if (callback) {
      callback(first.call);
    }
  }
  return first;
}

void CallEventQueue::wake_up(int what) {
  CallEvent event;
  event.value = what;
  put(std::move(event));
}

std::size_t CallEventQueue::put(CallEvent event) {
  std::size_t waiting = 0;
  {
    const MutexLock lock{mutex_};
    if (event.kind == CallEvent::CallEventKind::kMessage) {
      waiting = waiting_[event.call] += event.bytes.size();
    }
    events_.push_back(std::move(event));
  }
  changed_.notify_one();
  return waiting;
}

void CallEventQueue::forget(CallId call) {
  const MutexLock lock{mutex_};
  std::erase_if(events_, [call](const CallEvent& event) {
    return event.kind != CallEvent::CallEventKind::kWakeUp && event.call == call;
  });
  waiting_.erase(call);
}

void CallEventQueue::on_empty(std::function<void(CallId)> callback) {
  const MutexLock lock{mutex_};
  on_empty_ = std::move(callback);
}

}  // namespace quorate::client
