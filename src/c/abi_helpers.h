// Helpers for the functions of the C ABI: they report errors and check arguments.
#pragma once

#include <pthread.h>

#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/result.h"
#include "env/mutex.h"
#include "quorate/c.h"
#include "quorate/event.h"

namespace quorate::abi {

// The outcome of a call of the C ABI: its status and, after a failure, a message.
struct [[nodiscard]] AbiOutcome {
  quorate_status status = QUORATE_OK;
  std::string message;
  std::uint64_t leader = 0;  // as in quorate_error
  std::uint64_t index = 0;

  [[nodiscard]] bool ok() const { return status == QUORATE_OK; }
};

inline AbiOutcome refused(quorate_status why, std::string message) {
  return {why, std::move(message)};
}

// Converts an error of the Raft core. The core does no I/O, so kExhausted means that memory, and
// not the disk, is exhausted.
inline AbiOutcome refused(const Error& error) {
  switch (error.code) {
    case ErrorCode::kCorrupt:
      return {QUORATE_CORRUPT, error.message};
    case ErrorCode::kExhausted:
      return {QUORATE_NO_MEMORY, error.message};
    default:
      return {QUORATE_INVALID, error.message};
  }
}

// Fills the caller's struct, if there is one. Cuts off a message that is too long. Allocates no
// memory.
void fill(quorate_error* error, std::string_view message, std::uint64_t leader = 0,
          std::uint64_t index = 0);

// While this object exists, pthread_cancel() does not end this thread. A cancellation unwinds the
// stack like an exception, but glibc aborts the process if `catch (...)` stops it.
class NotCancelled {
 public:
  NotCancelled() { ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  NotCancelled(const NotCancelled&) = delete;
  NotCancelled& operator=(const NotCancelled&) = delete;
  ~NotCancelled() { ::pthread_setcancelstate(before_, nullptr); }

 private:
  int before_ = PTHREAD_CANCEL_ENABLE;
};

// Calls a function of the library, and converts its outcome or its exception to a status. An
// exception means that memory is exhausted, or that the library has a bug.
template <class Call>
quorate_status guarded(quorate_error* error, Call call) {
  const NotCancelled whole;
  try {
    const AbiOutcome outcome = call();
    fill(error, outcome.message, outcome.leader, outcome.index);
    return outcome.status;
  } catch (const std::bad_alloc&) {
    fill(error, "there is not enough memory");
    return QUORATE_NO_MEMORY;
  } catch (const std::exception& bug) {
    fill(error, bug.what());
    return QUORATE_INTERNAL_ERROR;
  } catch (...) {
    fill(error, "an unknown exception");
    return QUORATE_INTERNAL_ERROR;
  }
}

inline AbiOutcome missing(const char* argument) {
  return refused(QUORATE_INVALID, std::string{argument} + ": NULL");
}

// Sets an optional output parameter.
template <class T>
void set_output(T* where, T value) {
  if (where != nullptr) {
    *where = value;
  }
}

// Checks a buffer that the caller has passed. `name` is the name of the argument.
Result<void> check_bytes(const char* name, const void* bytes, std::size_t size);
// Checks an array of `count` elements with `size` bytes each.
Result<void> check_list(const char* name, const void* list, std::size_t count, std::size_t size);

// Checks the version and the size that the caller has set in a struct of the C type `struct_name`.
AbiOutcome check_layout(const char* field, const char* struct_name, std::uint32_t version,
                        std::size_t size, std::size_t expected_size);

static_assert(static_cast<std::uint32_t>(Role::kLeader) + 1 == QUORATE_LEADER);
inline std::uint32_t role_of(Role role) { return static_cast<std::uint32_t>(role) + 1; }

// Handles: finds the object that belongs to a handle of the C ABI.
//
// A handle is a number and not an address, so the library recognizes a handle that was destroyed or
// that never existed. If one thread destroys a handle while another thread uses it in a call, the
// object exists until this call ends.
//
// `Handle` is the C type of the handle. `Held` is the type of the object.
template <class Handle, class Held>
class Handles {
 public:
  // Returns the table of all handles. It is never destroyed, because a thread may still be inside a
  // call when main() ends.
  static Handles& instance() {
    static auto* const kHandles = new Handles;
    return *kHandles;
  }

  Handle add(std::shared_ptr<Held> held) {
    const MutexLock lock{mutex_};
    held_.emplace(++last_, std::move(held));
    return {last_};
  }

  // Returns the object of the handle, or null if the handle does not exist.
  [[nodiscard]] std::shared_ptr<Held> find(Handle handle) const {
    const MutexLock lock{mutex_};
    const auto found = held_.find(handle.handle);
    return found == held_.end() ? nullptr : found->second;
  }

  // Removes the handle. Returns its object, or null if the handle does not exist.
  std::shared_ptr<Held> remove(Handle handle) {
    const MutexLock lock{mutex_};
    const auto found = held_.find(handle.handle);
    if (found == held_.end()) {
      return nullptr;
    }
    std::shared_ptr<Held> last = std::move(found->second);
    held_.erase(found);
    return last;  // the caller destroys the object without holding the lock
  }

 private:
  mutable Mutex mutex_;
  std::unordered_map<std::uint64_t, std::shared_ptr<Held>> held_ QUORATE_GUARDED_BY(mutex_);
  std::uint64_t last_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::abi
