// Short functions of the operating system: the clock, threads and the allocator.
#pragma once

#include <ctime>
#include <functional>
#include <string>
#include <thread>

#include "base/time.h"

namespace quorate::env {

// Returns the time since the machine was started, including the time that it was suspended.
inline Instant read_clock() {
  timespec time{};
  ::clock_gettime(CLOCK_BOOTTIME, &time);
  return instant(static_cast<std::int64_t>(time.tv_sec) * 1'000'000 + time.tv_nsec / 1000);
}

// Starts a thread with this name (at most 15 characters). The thread blocks all signals except
// SIGPROF and those of its own faults, so that the main thread receives the others. Throws
// std::system_error if the system cannot create a thread.
std::thread start_thread(const std::string& name, std::function<void()> body);

// ---- The allocator, which keeps freed memory for later allocations

// Makes the memory that the allocator caches for this thread available to all threads.
void flush_thread_cache();
// Returns memory to the operating system: this thread's cache, and the freed memory that is
// available to all threads.
void release_freed_memory();

}  // namespace quorate::env
