#include "server/grpc/response_memory.h"

#include <algorithm>
#include <vector>

namespace quorate::rpc {

void GrantedMemory::resize(std::size_t bytes) {
  {
    const MutexLock lock{memory_->mutex_};
    memory_->granted_ -= memory_->cost_of(bytes_.exchange(bytes));
    memory_->granted_ += memory_->cost_of(bytes);
  }
  memory_->grant_waiting();
}

bool GrantedMemory::is_wanted() const { return memory_->grant_waiting(); }

std::size_t ResponseMemory::max_response_bytes() const {
  const std::uint64_t index = std::min(index_bytes_.load(), limits_.memory_with_index);
  return std::max<std::uint64_t>(limits_.memory_with_index - index, limits_.small_bytes);
}

// A response counts as at most three quarters of the memory. So one response of any size fits, and
// smaller ones need not wait for its client.
std::size_t ResponseMemory::cost_of(std::size_t bytes) const {
  return std::min(bytes, limits_.large_memory - limits_.large_memory / 4);
}

Permit ResponseMemory::grant_if_it_fits(std::size_t bytes) {
  if (granted_ + cost_of(bytes) > limits_.large_memory) {
    return nullptr;
  }
  granted_ += cost_of(bytes);
  return Permit{new GrantedMemory{shared_from_this(), bytes}};
}

Permit ResponseMemory::try_acquire(std::size_t bytes) {
  const MutexLock lock{mutex_};
  return queues_.empty() ? grant_if_it_fits(bytes) : nullptr;
}

void ResponseMemory::acquire(std::string_view method, Waiter waiter) {
  std::vector<Waiter> left;  // are destroyed without the lock
  {
    const MutexLock lock{mutex_};
    std::deque<Waiter>& queue = queues_[method];
    for (Waiter& each : std::exchange(queue, {})) {
      if (each.has_left()) {
        left.push_back(std::move(each));
      } else {
        queue.push_back(std::move(each));
      }
    }
    queue.push_back(std::move(waiter));
  }
  grant_waiting();
}

std::size_t ResponseMemory::waiting(std::string_view method) const {
  const MutexLock lock{mutex_};
  const auto queue = queues_.find(method);
  if (queue == queues_.end()) {
    return 0;
  }
  return static_cast<std::size_t>(
      std::ranges::count_if(queue->second, [](const Waiter& each) { return !each.has_left(); }));
}

// Calls and destroys the waiters without the lock, because they may release permits.
bool ResponseMemory::grant_waiting() {
  std::vector<std::pair<Waiter, Permit>> removed;
  MutexLock lock{mutex_};
  while (!queues_.empty()) {
    auto next = queues_.upper_bound(last_method_);
    next = next == queues_.end() ? queues_.begin() : next;
    auto& [method, queue] = *next;
    Permit permit;
    if (!queue.front().has_left()) {
      permit = grant_if_it_fits(queue.front().bytes);
      if (!permit) {
        break;
      }
      last_method_ = method;
    }
    removed.emplace_back(std::move(queue.front()), std::move(permit));
    queue.pop_front();
    if (queue.empty()) {
      queues_.erase(next);
    }
  }
  const bool has_waiters = !queues_.empty();
  lock.unlock();
  for (auto& [waiter, permit] : removed) {
    if (permit) {
      waiter.on_granted(std::move(permit));
    }
  }
  return has_waiters;
}

}  // namespace quorate::rpc
