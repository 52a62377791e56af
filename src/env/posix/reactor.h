// Reactor: the epoll set of an event loop. It calls the objects that wait for file descriptors.
//
// It is level-triggered: a descriptor that was not read or written completely in one turn is
// reported again in the next. So a stream can leave data for the next turn to let others proceed.
//
// Only the thread that owns the loop may call it, except for interrupt().
#pragma once

#include <sys/epoll.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/time.h"
#include "env/posix/descriptor.h"
#include "env/posix/dns_lookup.h"

namespace quorate::env {

// An object that waits for events of a descriptor.
class EventHandler {
 public:
  EventHandler() = default;
  EventHandler(const EventHandler&) = delete;
  EventHandler& operator=(const EventHandler&) = delete;
  virtual ~EventHandler() = default;

  // Called when the descriptor is ready. `what` contains epoll's flags: EPOLLIN, EPOLLOUT,
  // EPOLLERR, EPOLLHUP. If the descriptor was closed earlier in the same turn, this function may
  // still be called once.
  virtual void ready(std::uint32_t what) = 0;
  // Called at the end of a turn of the loop, if at_turn_end() was called for this object.
  virtual void turn_ended() = 0;
};

class Reactor {
 public:
  static constexpr std::size_t kReceiveBuffer = std::size_t{128} << 10U;

  Reactor();
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;
  ~Reactor();

  // Makes wait() return. Thread-safe.
  void interrupt();

  // ---- For the event loop

  // Waits until a descriptor is ready, interrupt() is called, or the time `until` has come. May
  // return earlier. Does not wait if end_turn() has work. Returns true if dispatch() has work.
  bool wait(Instant until);
  // Calls ready() for each descriptor that wait() has found.
  void dispatch();
  // Calls turn_ended() for each object that requested it, then destroys the objects given to
  // destroy_later().
  void end_turn();

  // ---- For the objects that wait for events

  // Calls by.ready() whenever one of the events in `what` occurs.
  void watch(int descriptor, std::uint32_t what, EventHandler& by);
  // Replaces the events that the object waits for.
  void change(int descriptor, std::uint32_t what, EventHandler& by);
  // Stops watching the descriptor. Must be called before the descriptor is closed: a child process
  // may have a copy of it until it calls exec(), and epoll reports events while any copy is open.
  void unwatch(int descriptor);
  // Calls by.turn_ended() once, at the end of this turn. A call from within turn_ended() counts for
  // the next turn.
  void at_turn_end(EventHandler& by);
  // Destroys the object when no event of this turn can refer to it any more.
  void destroy_later(std::unique_ptr<EventHandler> dead);
  // Returns a buffer that the caller may use until its ready() returns.
  [[nodiscard]] std::span<char> receive_buffer() { return {receive_buffer_.get(), kReceiveBuffer}; }
  [[nodiscard]] AddressCache& address_cache() { return address_cache_; }

 private:
  static constexpr std::size_t kMaxEvents = 64;

  void set_timer(Instant at);

  Descriptor epoll_;
  Descriptor wake_event_;  // an eventfd that is never read: with EPOLLET, each write is a new event
  // Ends wait() in time. A limit of epoll_wait() would make the system start and stop a timer in
  // each wait. This timer stays set, and it counts the time while the machine is suspended.
  Descriptor timer_;
  Instant timer_at_ = kNever;
  std::array<epoll_event, kMaxEvents> events_;
  std::size_t found_ = 0;  // events that have not been dispatched yet
  std::vector<EventHandler*> ending_;
  std::vector<EventHandler*> ended_;
  std::vector<std::unique_ptr<EventHandler>> to_destroy_;
  std::unique_ptr<char[]> receive_buffer_;
  AddressCache address_cache_;
};

}  // namespace quorate::env
