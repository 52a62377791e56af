// ApplierQueue: the tasks that wait for the applier, in one queue for each group. It ensures that
// a group has at most one turn at a time, so that the calls of its state machine never overlap.
// All functions are thread-safe.
//
// A turn begins when a task arrives for a group without a turn. It lasts until end_turn() finds no
// waiting task. Meanwhile, it can move from one thread to another.
#pragma once

#include <cstddef>
#include <span>
#include <unordered_map>
#include <vector>

#include "env/mutex.h"
#include "runtime/workers/actor_tasks.h"

namespace quorate {

class ApplierQueue {
 public:
  // A group may have this many waiting tasks, however many tasks of other groups wait.
  static constexpr std::size_t kReservedTasks = 1024;

  // Moves the tasks into the queues. Returns the groups whose turn the caller must start.
  [[nodiscard]] std::vector<GroupId> put(std::span<ApplierTask> tasks);
  // Returns the number of tasks that count against the limit when the group adds another one: all
  // waiting tasks, or only its own ones if they are fewer than kReservedTasks. So a stuck group
  // cannot cause the refusal of all other groups' reads.
  [[nodiscard]] std::size_t backlog(GroupId group) const;

  // ---- Only in the turn of the group

  // Removes and returns all waiting tasks of the group.
  [[nodiscard]] std::vector<ApplierTask> take(GroupId group);
  // Destroys the first `handled` tasks, and returns the others to the front of the queue.
  void put_back(GroupId group, std::vector<ApplierTask> tasks, std::size_t handled);
  // Ends the turn and returns true, unless a task of the group waits.
  [[nodiscard]] bool end_turn(GroupId group);

 private:
  std::vector<ApplierTask>& queue_of(GroupId group) QUORATE_REQUIRES(mutex_);

  mutable Mutex mutex_;
  // Contains exactly the groups that have a turn, so an idle group needs no memory.
  std::unordered_map<GroupId, std::vector<ApplierTask>> queues_ QUORATE_GUARDED_BY(mutex_);
  std::size_t waiting_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::vector<ApplierTask> spare_ QUORATE_GUARDED_BY(mutex_);  // empty; its memory is reused
};

}  // namespace quorate
