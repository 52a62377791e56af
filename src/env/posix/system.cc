#include "env/posix/system.h"

#include <malloc.h>
#include <pthread.h>

#include <array>
#include <csignal>
#include <cstddef>
#include <system_error>
#include <utility>

// jemalloc's control function. It is null in a program that is not linked with jemalloc.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace quorate::env {
namespace {

// Signals that no thread blocks: faults of the thread itself, and SIGPROF for profilers. If a fault
// were blocked, the process would end without calling the program's signal handler.
constexpr std::array kUnblockedSignals = {SIGSEGV, SIGBUS, SIGFPE,  SIGILL,
                                          SIGTRAP, SIGSYS, SIGABRT, SIGPROF};

// Blocks signals while a thread is started, because a new thread inherits the mask of its creator.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t blocked_signals;
    ::sigfillset(&blocked_signals);
    for (const int signal : kUnblockedSignals) {
      ::sigdelset(&blocked_signals, signal);
    }
    ::pthread_sigmask(SIG_BLOCK, &blocked_signals, &before_);
  }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;
  ~SignalsBlocked() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

 private:
  sigset_t before_{};
};

}  // namespace

std::thread start_thread(const std::string& name, std::function<void()> body) {
  const SignalsBlocked blocked;
  try {
    std::thread thread{std::move(body)};
    ::pthread_setname_np(thread.native_handle(), name.substr(0, 15).c_str());
    return thread;
  } catch (const std::system_error& refusal) {
    throw std::system_error{refusal.code(), "cannot start a thread"};
  }
}

namespace {

constexpr const char* kFlushThread = "thread.tcache.flush";
constexpr const char* kPurgeAll = "arena.4096.purge";  // MALLCTL_ARENAS_ALL

}  // namespace

// Does nothing with glibc, which caches little memory in each thread and has no such function.
void flush_thread_cache() {
  if (mallctl != nullptr) {
    mallctl(kFlushThread, nullptr, nullptr, nullptr, 0);
  }
}

void release_freed_memory() {
  flush_thread_cache();
  if (mallctl != nullptr) {
    mallctl(kPurgeAll, nullptr, nullptr, nullptr, 0);
  } else {
    ::malloc_trim(0);
  }
}

}  // namespace quorate::env
