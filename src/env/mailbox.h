// Mailbox: passes values from any thread to one actor. The receiver takes all waiting values with
// one call, so that it can handle them together.
#pragma once

#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "env/actor.h"
#include "env/mutex.h"

namespace quorate::env {

template <class Task>
class Mailbox {
 public:
  // Adds a task. Only the first put() after a take() wakes the receiver.
  void put(Task task, Actor& receiver) {
    MutexLock lock{mutex_};
    tasks_.push_back(std::move(task));
    if (!std::exchange(woken_, true)) {
      lock.unlock();
      receiver.wake();
    }
  }
  // Adds all values of `tasks` without values of other threads between them, and empties `tasks`.
  // Does nothing if there are none.
  void put_all(std::vector<Task>& tasks, Actor& receiver) {
    if (tasks.empty()) {
      return;
    }
    MutexLock lock{mutex_};
    if (tasks_.empty()) {
      tasks_.swap(tasks);
    } else {
      tasks_.insert(tasks_.end(), std::make_move_iterator(tasks.begin()),
                    std::make_move_iterator(tasks.end()));
    }
    tasks.clear();
    if (!std::exchange(woken_, true)) {
      lock.unlock();
      receiver.wake();
    }
  }
  // Moves all values into `into`, in the order in which they arrived. Requires: `into` is empty.
  // The mailbox then reuses the memory of `into`.
  void take(std::vector<Task>& into) {
    QUORATE_ASSERT(into.empty());
    const MutexLock lock{mutex_};
    tasks_.swap(into);
    woken_ = false;
  }
  [[nodiscard]] std::size_t size() const {
    const MutexLock lock{mutex_};
    return tasks_.size();
  }

 private:
  mutable Mutex mutex_;
  std::vector<Task> tasks_ QUORATE_GUARDED_BY(mutex_);
  // The receiver was woken, and has not called take() since.
  bool woken_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::env
