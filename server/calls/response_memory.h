// ResponseMemory: the memory that large ranges and the large revisions of watches share.
//
// A sender reserves memory before it builds a large response, and keeps the reservation until the
// client has received the response. Reservations are granted in the order of their creation.
//
// A client keeps its memory while it makes progress. With a fixed deadline, two slow clients would
// overlap and exceed the clients' share. The client port would then close their connections in
// turn, and neither would ever finish. A stalled client delays no others, but its response stays in
// memory, and so limits the size of further ones.
#pragma once

#include <cstddef>
#include <list>

#include "env/mutex.h"
#include "quorate/time.h"
#include "server/api/settings.h"

namespace quorate::server {

class ResponseMemory {
 public:
  // `limits` must outlive this object.
  explicit ResponseMemory(const LongReadLimits& limits) : limits_(limits) {}

 private:
  friend class Reservation;

  struct Entry {
    std::size_t bytes = 0;
    bool is_granted = false;
    Instant stalls_at = kNever;  // the client's time starts when the response is built
    std::size_t unsent = 0;      // the call's unsent bytes when `stalls_at` was set

    [[nodiscard]] bool is_stalled(Instant now) const { return now >= stalls_at; }
  };

  const LongReadLimits& limits_;
  Mutex mutex_;
  std::list<Entry> entries_ QUORATE_GUARDED_BY(mutex_);  // the granted ones come first
};

// Reservation: the memory of one response, or a place in the queue for it. Thread-safe.
class Reservation {
 public:
  // Joins the queue. Later reservations wait behind this one, so the caller must repeat
  // try_acquire() until it succeeds, or destroy this object.
  Reservation(ResponseMemory& memory, std::size_t bytes);
  ~Reservation();
  Reservation(const Reservation&) = delete;
  Reservation& operator=(const Reservation&) = delete;

  // Returns whether the reservation is granted.
  [[nodiscard]] bool try_acquire(Instant now);

  // ---- These functions require that the reservation is granted

  // Returns the size of the largest response that fits beside those of stalled clients.
  [[nodiscard]] std::size_t max_bytes(Instant now) const;
  // Records the real size of the response, and starts the client's time to receive it.
  void begin_sending(std::size_t bytes, Instant now);
  // Gives the client more time if it has received another tenth of the response.
  void record_unsent(std::size_t unsent, Instant now);
  [[nodiscard]] bool is_stalled(Instant now) const;

 private:
  ResponseMemory& memory_;
  std::list<ResponseMemory::Entry>::iterator entry_;
};

}  // namespace quorate::server
