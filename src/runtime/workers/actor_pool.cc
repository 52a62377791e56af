#include "runtime/workers/actor_pool.h"

#include <utility>

#include "base/assert.h"

namespace quorate {

ActorPool::ActorPool(env::Env& env, const std::string& name, std::size_t size, Kind kind) {
  QUORATE_ASSERT(size > 0);
  for (std::size_t i = 0; i < size; ++i) {
    const auto turn = [this, i] { work(*actors_[i]); };
    actors_.push_back(kind == Kind::kLong ? env.start_long_actor(name, turn)
                                          : env.start_blocking_actor(name, turn));
    idle_.push_back(actors_.back().get());
  }
}

void ActorPool::run(Job job) {
  MutexLock lock{mutex_};
  jobs_.push_back(std::move(job));
  if (idle_.empty()) {
    return;
  }
  env::Actor& actor = *idle_.back();
  idle_.pop_back();
  lock.unlock();
  actor.wake();
}

void ActorPool::end() {
  {
    const MutexLock lock{mutex_};
    has_ended_ = true;
  }
  for (const auto& actor : actors_) {
    actor->end();
  }
}

// Leaves jobs that arrive meanwhile to the next call, because this one may occupy the event loop.
void ActorPool::work(env::Actor& actor) {
  MutexLock lock{mutex_};
  for (std::size_t left = jobs_.size(); left > 0 && !jobs_.empty() && !has_ended_; --left) {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    std::exchange(job, nullptr)();  // also destroys the job without the lock
    lock.lock();
  }
  if (jobs_.empty() || has_ended_) {
    idle_.push_back(&actor);
    return;
  }
  lock.unlock();
  actor.wake();
}

}  // namespace quorate
