// Mutex and MutexLock: std::mutex and std::unique_lock with annotations. With them, clang's
// -Wthread-safety reports each access to a guarded field without its lock.
#pragma once

#include <condition_variable>
#include <mutex>

#ifdef __clang__
#define QUORATE_THREAD_ANNOTATION(annotation) __attribute__((annotation))
#else
#define QUORATE_THREAD_ANNOTATION(annotation)
#endif

// Marks a field that may be used only while `mutex` is locked.
#define QUORATE_GUARDED_BY(mutex) QUORATE_THREAD_ANNOTATION(guarded_by(mutex))
// Marks a function that may be called only while `mutex` is locked.
#define QUORATE_REQUIRES(mutex) QUORATE_THREAD_ANNOTATION(requires_capability(mutex))

namespace quorate {

class QUORATE_THREAD_ANNOTATION(capability("mutex")) Mutex {
 public:
  void lock() QUORATE_THREAD_ANNOTATION(acquire_capability()) { mutex_.lock(); }
  void unlock() QUORATE_THREAD_ANNOTATION(release_capability()) { mutex_.unlock(); }

 private:
  friend class MutexLock;
  std::mutex mutex_;
};

// Locks a mutex until the end of the scope, or until unlock().
class QUORATE_THREAD_ANNOTATION(scoped_lockable) MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) QUORATE_THREAD_ANNOTATION(acquire_capability(mutex))
      : lock_(mutex.mutex_) {}
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;
  ~MutexLock() QUORATE_THREAD_ANNOTATION(release_capability()) = default;

  void lock() QUORATE_THREAD_ANNOTATION(acquire_capability()) { lock_.lock(); }
  void unlock() QUORATE_THREAD_ANNOTATION(release_capability()) { lock_.unlock(); }

  // Unlocks the mutex, waits for a notification, and locks the mutex again. The wait can also end
  // without a notification, so the caller checks its condition in a loop.
  void wait(std::condition_variable& changed) { changed.wait(lock_); }
  // Waits like wait(). Returns false if the deadline has passed.
  bool wait_until(std::condition_variable& changed, const auto& deadline) {
    return changed.wait_until(lock_, deadline) == std::cv_status::no_timeout;
  }
  bool wait_for(std::condition_variable& changed, const auto& timeout) {
    return changed.wait_for(lock_, timeout) == std::cv_status::no_timeout;
  }

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace quorate
