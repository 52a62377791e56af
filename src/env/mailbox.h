// Mailbox: passes values from any thread to one actor. The receiver takes all waiting values with
// one call, so that it can handle them together.
#pragma once

#include <cstddef>
#include <iterator>
#include <mutex>
#include <utility>
#include <vector>

#include "env/actor.h"

namespace quorate::env {

template <class Task>
class Mailbox {
 public:
  // Adds a task. Only the first put() after a take() wakes the receiver.
  void put(Task task, Actor& receiver) {
    std::unique_lock hold{mutex_};
    tasks_.push_back(std::move(task));
    wake(receiver, hold);
  }
  // Adds all values of `tasks` without values of other threads between them, and empties `tasks`.
  // Does nothing if there are none.
  void put_all(std::vector<Task>& tasks, Actor& receiver) {
    if (tasks.empty()) {
      return;
    }
    std::unique_lock hold{mutex_};
    if (tasks_.empty()) {
      tasks_.swap(tasks);
    } else {
      tasks_.insert(tasks_.end(), std::make_move_iterator(tasks.begin()),
                    std::make_move_iterator(tasks.end()));
    }
    tasks.clear();
    wake(receiver, hold);
  }
  // Moves all values into `into`, in the order in which they arrived. Requires: `into` is empty.
  // The mailbox then reuses the memory of `into`.
  void take(std::vector<Task>& into) {
    const std::lock_guard hold{mutex_};
    tasks_.swap(into);
    woken_ = false;
  }
  [[nodiscard]] std::size_t size() const {
    const std::lock_guard hold{mutex_};
    return tasks_.size();
  }

 private:
  void wake(Actor& receiver, std::unique_lock<std::mutex>& hold) {
    const bool was_woken = std::exchange(woken_, true);
    hold.unlock();
    if (!was_woken) {
      receiver.wake();
    }
  }

  mutable std::mutex mutex_;
  std::vector<Task> tasks_;
  bool woken_ = false;  // the receiver was woken and has not called take() since
};

}  // namespace quorate::env
