// EventLoop: the threads that run the actors of one environment.
//
// One thread at a time owns the loop. It waits in epoll, and runs all actors that never block:
//
//     wait -> read sockets -> run the actors that were woken or have a due alarm -> send
//          -> run the actors that may block -> again, until no actor has anything to do
//
// The same thread also runs the actors that may block, because passing them to another thread would
// cost two wake-ups. If such an actor blocks the thread for kTakeoverDelay, a helper thread takes
// the loop over, and the blocked thread later becomes a helper. docs/internals/adr/0023 has the
// measurements.
//
// Why two threads never run the loop at the same time: `loop_thread_` is the owner of the loop.
// Only take_over() changes the owner, and only while the owner runs an actor that may block. Such
// an actor does not access the loop. After its call, the thread checks under the mutex whether it
// still owns the loop. So the loop's data (`actors_`, the reactor and its streams, and the state of
// all actors that never block) has one owner at a time, and the mutex orders the accesses of
// successive owners.
//
// Why no wake-up is lost: wake() sets the actor's `woken_` and the loop's `woken_`, and then reads
// `asleep_`. The loop sets `asleep_`, and then reads `woken_`. So at least one of the two threads
// sees the other's write. A helper that runs an actor checks the actor's `woken_` once more, under
// the mutex, before it releases the actor.
#pragma once

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/time.h"
#include "env/actor.h"
#include "env/mutex.h"
#include "env/posix/reactor.h"

namespace quorate::env {

class EventLoop {
 public:
  enum class ActorKind : std::uint8_t {
    kPrompt,    // never blocks, and may have streams
    kBlocking,  // may wait for a disk
    kLong,      // may take seconds: always runs on a helper thread
  };

  // The state of one actor.
  class ActorState {
   public:
    ActorState(std::string name, ActorKind kind, Actor::Work work)
        : name_(std::move(name)), kind_(kind), work_(std::move(work)) {}

    // Requires: called by the actor itself.
    void set_alarm(Instant at) { alarm_ = micros(at); }
    [[nodiscard]] bool may_have_streams() const { return kind_ == ActorKind::kPrompt; }

   private:
    friend class EventLoop;

    [[nodiscard]] bool wants_call(Instant now) const { return woken_ || alarm_ <= micros(now); }
    // Calls the actor's function.
    void call(Instant now);

    const std::string name_;
    const ActorKind kind_;
    const Actor::Work work_;
    std::atomic<bool> woken_{false};
    std::atomic<std::int64_t> alarm_{micros(kNever)};
    // ---- Guarded by the mutex. The loop's thread may read `ended_` of a prompt actor without it.
    bool ended_ = false;
    bool busy_ = false;  // a thread is running the actor, or the actor waits for a helper
    Duration average_duration_{0};  // average duration of its recent calls
  };

  EventLoop() = default;
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;
  // Requires: all actors have ended, and the caller is not on a thread of the loop.
  ~EventLoop();

  // ---- Thread-safe

  // Starts an actor. Throws std::system_error if the system cannot create a thread.
  std::shared_ptr<ActorState> start(std::string name, ActorKind kind, Actor::Work work);
  // Makes the loop call the actor soon.
  void wake(ActorState& actor);
  // Ends an actor: waits until its current call returns, and then calls `last`, if it is set. For
  // an actor that never blocks, `last` runs on the loop's thread. Requires: not called by the actor
  // itself.
  void end(const std::shared_ptr<ActorState>& actor, const Actor::Work& last);

  // Returns whether the calling thread runs the loop, and is not running an actor that may block.
  [[nodiscard]] bool is_on_loop_thread() const;
  // Returns the reactor, which the streams of all actors use.
  [[nodiscard]] const std::shared_ptr<Reactor>& reactor() const { return reactor_; }

 private:
  struct Ending {
    std::shared_ptr<ActorState> actor;
    const Actor::Work* last;
  };

  void wake_loop();

  // ---- For the thread that owns the loop

  void turn();
  void wait_for_events();
  void add_and_remove_actors();
  void run_prompt_actors(Instant until);
  bool run_blocking_actors();
  bool run(std::shared_ptr<ActorState> actor);

  // ---- For all threads of the loop. These functions unlock the mutex while they run an actor or
  // wait.

  void run_thread();
  [[nodiscard]] bool owns_loop() const QUORATE_REQUIRES(mutex_);
  void call(ActorState& actor) QUORATE_REQUIRES(mutex_);
  void run_until_idle(ActorState& actor) QUORATE_REQUIRES(mutex_);
  void release_actor(ActorState& actor) QUORATE_REQUIRES(mutex_);
  bool run_helper_step(MutexLock& lock) QUORATE_REQUIRES(mutex_);
  void take_over() QUORATE_REQUIRES(mutex_);
  void start_missing_helpers() QUORATE_REQUIRES(mutex_);
  void start_thread() QUORATE_REQUIRES(mutex_);

  const std::shared_ptr<Reactor> reactor_ = std::make_shared<Reactor>();
  std::atomic<bool> woken_{false};   // an actor was woken since the loop last checked
  std::atomic<bool> asleep_{false};  // the loop waits for events, or is about to
  std::vector<std::shared_ptr<ActorState>> actors_;  // belongs to the loop's owner

  Mutex mutex_;
  // Notified when an actor waits for a helper, or a helper must check whether the loop is blocked.
  std::condition_variable helpers_;
  // Notified when an actor has ended or its last call has returned.
  std::condition_variable actor_released_;
  std::vector<std::shared_ptr<ActorState>> new_actors_
      QUORATE_GUARDED_BY(mutex_);  // new actors that are not in `actors_` yet
  std::vector<Ending> ending_ QUORATE_GUARDED_BY(mutex_);  // prompt actors that the loop must end
  std::deque<std::shared_ptr<ActorState>> waiting_
      QUORATE_GUARDED_BY(mutex_);  // actors that wait for a helper
  std::vector<std::thread> threads_ QUORATE_GUARDED_BY(mutex_);
  std::vector<std::thread> ended_threads_
      QUORATE_GUARDED_BY(mutex_);                    // ended threads that must be joined
  std::size_t idle_ QUORATE_GUARDED_BY(mutex_) = 0;  // helpers that wait or have just been started
  bool watched_ QUORATE_GUARDED_BY(mutex_) =
      false;  // a helper checks the loop every few milliseconds
  bool stopping_ QUORATE_GUARDED_BY(mutex_) = false;
  pthread_t loop_thread_ QUORATE_GUARDED_BY(mutex_){};
  const ActorState* blocking_actor_ QUORATE_GUARDED_BY(mutex_) =
      nullptr;  // runs on the loop's thread, and may block
  Instant blocking_since_
      QUORATE_GUARDED_BY(mutex_);  // when the loop's thread last called an actor that may block
};

}  // namespace quorate::env
