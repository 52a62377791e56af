// Wraps the functions of the C library that change files. The linker prefers these definitions in
// the whole test program, also for its shared libraries. Without an observer, they only forward.
#include "conformance/file_calls.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "env/mutex.h"
#include "quorate/export.h"

namespace quorate::conformance {
namespace {

constexpr int kNoDescriptor = -1;

constinit Mutex one_observer;  // locked while an observer exists
constinit Mutex observing;
constinit const FileCallObserver::Function* observer QUORATE_GUARDED_BY(observing) = nullptr;
// The process that has the observer, or 0. A forked child must not use the locks of its parent.
constinit std::atomic<pid_t> observed_process{0};
constinit thread_local bool is_observing = false;

bool is_file_or_folder(int descriptor) {
  struct stat status{};
  return ::fstat(descriptor, &status) == 0 && (S_ISREG(status.st_mode) || S_ISDIR(status.st_mode));
}

// Calls the observer, unless the call only writes to a socket, a pipe or a terminal.
void report(const char* moment, int descriptor) {
  const pid_t process = observed_process.load(std::memory_order_relaxed);
  if (process == 0 || process != ::getpid() || is_observing) {
    return;
  }
  const int error = errno;
  if (descriptor == kNoDescriptor || is_file_or_folder(descriptor)) {
    const MutexLock lock{observing};
    is_observing = true;
    if (observer != nullptr) {
      (*observer)(moment);
    }
    is_observing = false;
  }
  errno = error;
}

// Returns the function that the program would call without the wrapper: that of a sanitizer, or
// that of the C library. Returns null in a static program.
void* wrapped_function(const char* of_sanitizer, const char* name) {
  void* const function = ::dlsym(RTLD_DEFAULT, of_sanitizer);
  return function != nullptr ? function : ::dlsym(RTLD_NEXT, name);
}

long remove_file_or_folder(const char* path) {
  const long result = ::syscall(SYS_unlinkat, AT_FDCWD, path, 0);
  return result != 0 && errno == EISDIR ? ::syscall(SYS_unlinkat, AT_FDCWD, path, AT_REMOVEDIR)
                                        : result;
}

}  // namespace

FileCallObserver::FileCallObserver(Function function)
    QUORATE_THREAD_ANNOTATION(no_thread_safety_analysis)
    : function_(std::move(function)) {
  one_observer.lock();
  const MutexLock lock{observing};
  observer = &function_;
  observed_process = ::getpid();
}

FileCallObserver::~FileCallObserver() QUORATE_THREAD_ANNOTATION(no_thread_safety_analysis) {
  const MutexLock lock{observing};
  observer = nullptr;
  observed_process = 0;
  one_observer.unlock();
}

void FileCallObserver::exclusively(const std::function<void()>& action) {
  const MutexLock lock{observing};
  action();
}

// Defines the symbol `name`, with the parameters at the end of the list. The wrapper evaluates
// `call`, or `fallback` in a static program. It has another name in C++, so that it need not match
// the declaration in the C library's headers.
// NOLINTBEGIN(bugprone-macro-parentheses, bugprone-reserved-identifier): types and glibc's names
#define QUORATE_WRAP(Type, name, descriptor, call, fallback, ...)                                  \
  QUORATE_API Type wrap_##name(__VA_ARGS__) __asm__(#name);                                        \
  Type wrap_##name(__VA_ARGS__) {                                                                  \
    static const auto wrapped =                                                                    \
        reinterpret_cast<decltype(&wrap_##name)>(wrapped_function("__interceptor_" #name, #name)); \
    report("before " #name "()", descriptor);                                                      \
    const Type result = wrapped != nullptr ? call : static_cast<Type>(fallback);                   \
    report("after " #name "()", descriptor);                                                       \
    return result;                                                                                 \
  }

QUORATE_WRAP(ssize_t, write, file, wrapped(file, bytes, size),
             ::syscall(SYS_write, file, bytes, size), int file, const void* bytes, size_t size)
QUORATE_WRAP(ssize_t, writev, file, wrapped(file, parts, count),
             ::syscall(SYS_writev, file, parts, count), int file, const void* parts, int count)
QUORATE_WRAP(ssize_t, pwrite, file, wrapped(file, bytes, size, at),
             ::syscall(SYS_pwrite64, file, bytes, size, at), int file, const void* bytes,
             size_t size, long at)
QUORATE_WRAP(ssize_t, pwrite64, file, wrapped(file, bytes, size, at),
             ::syscall(SYS_pwrite64, file, bytes, size, at), int file, const void* bytes,
             size_t size, std::int64_t at)
QUORATE_WRAP(int, fsync, file, wrapped(file), ::syscall(SYS_fsync, file), int file)
QUORATE_WRAP(int, fdatasync, file, wrapped(file), ::syscall(SYS_fdatasync, file), int file)
QUORATE_WRAP(int, msync, kNoDescriptor, wrapped(address, size, flags),
             ::syscall(SYS_msync, address, size, flags), void* address, size_t size, int flags)
QUORATE_WRAP(int, rename, kNoDescriptor, wrapped(from, to),
             ::syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0), const char* from,
             const char* to)
QUORATE_WRAP(int, renameat, kNoDescriptor, wrapped(source, from, target, to),
             ::syscall(SYS_renameat2, source, from, target, to, 0), int source, const char* from,
             int target, const char* to)
QUORATE_WRAP(int, unlink, kNoDescriptor, wrapped(path), ::syscall(SYS_unlinkat, AT_FDCWD, path, 0),
             const char* path)
QUORATE_WRAP(int, unlinkat, kNoDescriptor, wrapped(folder, path, flags),
             ::syscall(SYS_unlinkat, folder, path, flags), int folder, const char* path, int flags)
QUORATE_WRAP(int, remove, kNoDescriptor, wrapped(path), remove_file_or_folder(path),
             const char* path)

// The streams of glibc do not call write() through its symbol.
#ifdef __GLIBC__
extern "C" int _IO_fflush(FILE* stream);
extern "C" int _IO_fclose(FILE* stream);
QUORATE_WRAP(int, fflush, kNoDescriptor, wrapped(stream), _IO_fflush(stream), FILE* stream)
QUORATE_WRAP(int, fclose, kNoDescriptor, wrapped(stream), _IO_fclose(stream), FILE* stream)
#endif
// NOLINTEND(bugprone-macro-parentheses, bugprone-reserved-identifier)

}  // namespace quorate::conformance
