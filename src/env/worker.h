// Worker: an actor for long computations that must not delay other work, such as hashing passwords
// or reading the whole store. Each turn runs only one function, so that other actors can process
// its result before the next function begins.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"

namespace quorate::env {

class Worker {
 public:
  using Work = std::function<void()>;

  explicit Worker(Env& env, const std::string& name = "worker")
      : env_(env), actor_(env.start_long_actor(name, [this] { turn(); })) {}
  ~Worker() { end_actor(); }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  void end_actor() {
    ending_.store(true);
    actor_->end();
  }
  // Becomes true when the worker is about to end. Long functions should check it and return early.
  [[nodiscard]] const std::atomic<bool>& ending() const { return ending_; }
  [[nodiscard]] Instant now() const { return env_.now(); }

  // Adds a function to the queue of `client`. The queues take turns, so a client with many
  // functions hardly delays the others. Thread-safe.
  void run(Work work, std::string client = {}) {
    mailbox_.put({std::move(client), std::move(work)}, *actor_);
  }

 private:
  void turn() {
    mailbox_.take(incoming_);
    for (auto& [client, work] : incoming_) {
      queues_[client].push_back(std::move(work));
    }
    incoming_.clear();
    if (queues_.empty()) {
      return;
    }
    auto next = queues_.upper_bound(last_client_);
    next = next == queues_.end() ? queues_.begin() : next;
    last_client_ = next->first;
    const Work work = std::move(next->second.front());
    next->second.pop_front();
    if (next->second.empty()) {
      queues_.erase(next);
    }
    if (!queues_.empty()) {
      actor_->wake();
    }
    work();
  }

  std::atomic<bool> ending_{false};
  Env& env_;
  Mailbox<std::pair<std::string, Work>> mailbox_;
  std::vector<std::pair<std::string, Work>> incoming_;
  std::map<std::string, std::deque<Work>> queues_;  // by client; none is empty
  std::string last_client_;
  std::unique_ptr<Actor> actor_;
};

}  // namespace quorate::env
