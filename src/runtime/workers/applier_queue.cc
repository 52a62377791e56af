#include "runtime/workers/applier_queue.h"

#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/vector_reuse.h"

namespace quorate {

std::vector<GroupId> ApplierQueue::put(std::span<ApplierTask> tasks) {
  std::vector<GroupId> new_turns;
  const MutexLock lock{mutex_};
  for (ApplierTask& task : tasks) {
    const auto [entry, is_new] = queues_.try_emplace(task.group);
    if (is_new) {
      new_turns.push_back(task.group);
    }
    std::vector<ApplierTask>& queue = entry->second;
    if (queue.capacity() == 0) {
      queue.swap(spare_);
    }
    queue.push_back(std::move(task));
  }
  waiting_ += tasks.size();
  return new_turns;
}

std::size_t ApplierQueue::backlog(GroupId group) const {
  const MutexLock lock{mutex_};
  const auto entry = queues_.find(group);
  const std::size_t own = entry != queues_.end() ? entry->second.size() : 0;
  return own < kReservedTasks ? own : waiting_;
}

std::vector<ApplierTask> ApplierQueue::take(GroupId group) {
  const MutexLock lock{mutex_};
  std::vector<ApplierTask>& queue = queue_of(group);
  waiting_ -= queue.size();
  return std::exchange(queue, {});
}

// Destroys the tasks without the lock, because their callbacks can run the application's code.
void ApplierQueue::put_back(GroupId group, std::vector<ApplierTask> tasks, std::size_t handled) {
  if (handled == tasks.size()) {
    recycle(tasks);
    const MutexLock lock{mutex_};
    spare_.swap(tasks);
    return;
  }
  tasks.erase(tasks.begin(), tasks.begin() + static_cast<std::ptrdiff_t>(handled));
  const MutexLock lock{mutex_};
  std::vector<ApplierTask>& queue = queue_of(group);
  queue.insert(queue.begin(), std::make_move_iterator(tasks.begin()),
               std::make_move_iterator(tasks.end()));
  waiting_ += tasks.size();
}

bool ApplierQueue::end_turn(GroupId group) {
  const MutexLock lock{mutex_};
  if (!queue_of(group).empty()) {
    return false;
  }
  queues_.erase(group);
  return true;
}

std::vector<ApplierTask>& ApplierQueue::queue_of(GroupId group) {
  const auto entry = queues_.find(group);
  QUORATE_ASSERT(entry != queues_.end(), "the group has no turn");
  return entry->second;
}

}  // namespace quorate
