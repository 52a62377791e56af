// ActorPool: runs jobs on a fixed number of actors. The jobs begin in the order of their arrival,
// each on the first actor that is free. So a long job delays no other one while an actor is free.
// An idle actor has no thread. All functions are thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "env/mutex.h"

namespace quorate {

class ActorPool {
 public:
  using Job = std::function<void()>;
  // Selects Env::start_blocking_actor() or Env::start_long_actor().
  enum class Kind : std::uint8_t { kBlocking, kLong };

  ActorPool(env::Env& env, const std::string& name, std::size_t size, Kind kind = Kind::kLong);
  ActorPool(const ActorPool&) = delete;
  ActorPool& operator=(const ActorPool&) = delete;
  ~ActorPool() { end(); }

  void run(Job job);
  // Waits for the running jobs. No other job begins any more.
  void end();

 private:
  void work(env::Actor& actor);

  Mutex mutex_;
  std::deque<Job> jobs_ QUORATE_GUARDED_BY(mutex_);
  std::vector<env::Actor*> idle_ QUORATE_GUARDED_BY(mutex_);  // neither working nor woken
  bool has_ended_ QUORATE_GUARDED_BY(mutex_) = false;
  std::vector<std::unique_ptr<env::Actor>> actors_;
};

}  // namespace quorate
