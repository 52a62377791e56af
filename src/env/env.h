// Env: everything that a node needs from the operating system. PosixEnv implements it for real
// machines. In the simulator, each node has an Env with its own clock, disk and network.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/time.h"
#include "env/actor.h"
#include "env/files.h"

namespace quorate::env {

class Notification;

class Env {
 public:
  Env() = default;
  Env(const Env&) = delete;
  Env& operator=(const Env&) = delete;
  virtual ~Env() = default;

  virtual Files& files() = 0;
  // Returns a monotonic time that also advances while the machine is suspended.
  [[nodiscard]] virtual Instant now() = 0;
  // Returns the date and the time of day. This clock can jump in both directions.
  [[nodiscard]] virtual Timestamp wall_clock() { return Timestamp{now().time_since_epoch()}; }
  // Returns an unpredictable number, for identities and seeds.
  [[nodiscard]] virtual std::uint64_t random() = 0;
  // Starts an actor that never blocks. On a real machine, all such actors of an environment share
  // the thread of the event loop. `name` has at most 15 characters. It appears in reports and in
  // tools such as top.
  virtual std::unique_ptr<Actor> start_actor(const std::string& name, Actor::Work work) = 0;
  // Returns whether the calling thread is running an actor of the event loop. Always true in an
  // environment without threads.
  [[nodiscard]] virtual bool is_on_loop() { return true; }
  // Starts an actor that may wait for a disk. It cannot have streams.
  virtual std::unique_ptr<Actor> start_blocking_actor(const std::string& name, Actor::Work work) {
    return start_actor(name, std::move(work));
  }
  // Starts an actor that may work for seconds, for example to read the whole store. It cannot have
  // streams.
  virtual std::unique_ptr<Actor> start_long_actor(const std::string& name, Actor::Work work) {
    return start_actor(name, std::move(work));
  }
  // Returns an object on which threads can wait (env/notification.h). By default, it blocks the
  // threads of the operating system.
  [[nodiscard]] virtual std::shared_ptr<Notification> make_notification();
  // Checks whether an actor can listen at the address now. Returns the error that Actor::listen()
  // would return, so that a program can report it before it changes anything.
  [[nodiscard]] virtual Result<void> can_listen(const Address& /*at*/) { return {}; }
  // Returns freed memory to the operating system. This can take a second, and it delays allocations
  // of other threads. Call it after freeing much memory that will not be needed again.
  virtual void release_memory() {}
};

}  // namespace quorate::env
