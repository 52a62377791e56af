// Actors: the units of concurrency. An actor runs one function at a time, and different actors may
// run at the same time. On a real machine, actors that never block share the thread of an event
// loop. Actors that may block can run on other threads (posix/event_loop.h). The simulator runs all
// actors in virtual time.
//
// Actors that may block share no state. They communicate through mailboxes (mailbox.h): the sender
// puts a task into the receiver's mailbox and wakes the receiver. So their state needs no lock.
#pragma once

#include <functional>
#include <memory>

#include "base/result.h"
#include "base/time.h"
#include "env/address.h"
#include "env/stream.h"

namespace quorate::env {

class Actor {
 public:
  // The function of an actor. The actor calls it after wake(), and at the time set by alarm().
  // Several calls of wake() can lead to one call of the function.
  using Work = std::function<void()>;
  using Accept = std::function<void(std::unique_ptr<Stream>)>;

  Actor() = default;
  Actor(const Actor&) = delete;
  Actor& operator=(const Actor&) = delete;
  // Ends the actor, as end() does.
  virtual ~Actor() = default;

  // Makes the actor call its function soon. A new actor does nothing before the first wake(). The
  // function sees all values that were put into the mailbox before wake(). Thread-safe.
  virtual void wake() = 0;
  // Ends the actor: waits until its function returns, runs `last` on the actor, if it is set, and
  // never calls the function again. Later calls of wake() have no effect. If actors wake each
  // other, end all of them before you destroy one. Requires: not called by the actor itself; the
  // actor's streams and listeners are destroyed before this call or by `last`. Thread-safe.
  virtual void end(const Work& last) = 0;
  void end() { end({}); }

  // ---- Only for the actor itself

  // Makes the actor call its function at the given time. Replaces the previous alarm. kNever
  // removes the alarm.
  virtual void alarm(Instant at) = 0;
  // Starts to connect. The stream reports success or failure as an event.
  virtual std::unique_ptr<Stream> connect(const Address& to) = 0;
  // Opens a port and calls `accept` for each incoming connection. Port 0 lets the system choose.
  virtual Result<std::unique_ptr<Listener>> listen(const Address& at, Accept accept) = 0;
};

}  // namespace quorate::env
