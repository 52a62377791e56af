#include "env/sim/fiber.h"

#include <csetjmp>

#include <cxxabi.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstring>
#include <new>

#include "base/assert.h"

#if __has_feature(address_sanitizer)
#include <sanitizer/common_interface_defs.h>
#elif __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#endif

#ifdef _LIBCPPABI_VERSION
// libc++abi exports this function of the Itanium C++ ABI, but its header does not declare it.
namespace __cxxabiv1 {
struct __cxa_eh_globals;
extern "C" __cxa_eh_globals* __cxa_get_globals();
}  // namespace __cxxabiv1
#endif

namespace quorate::simenv {

namespace {

constexpr std::size_t kStack = std::size_t{1} << 20U;

}  // namespace

// The stack, and the information that the sanitizers need at each change of the stack.
struct Fiber::Implementation {
  // The exceptions that the function is throwing or handling. The C++ runtime stores them for each
  // real thread, and not for each fiber. So every switch between fibers must exchange them.
  struct Exceptions {
    std::array<char, 16> state{};

    void exchange() {
      std::array<char, 16> mine{};
      void* globals = abi::__cxa_get_globals();
      std::memcpy(mine.data(), globals, mine.size());
      std::memcpy(globals, state.data(), state.size());
      state = mine;
    }
  };

  // A place in the code to which another fiber can return. longjmp() is used instead of
  // swapcontext(), because it needs no system call to restore the signal mask. This doubles the
  // speed of small simulations. Only the first switch to a stack, and the sanitizers, require
  // swapcontext().
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
  class ExecutionPoint {
   public:
    static void leave_for(ExecutionPoint& from, ExecutionPoint& to) {
      ::swapcontext(&from.context_, &to.context_);
    }
    ucontext_t& context() { return context_; }

   private:
    ucontext_t context_{};
  };
#else
  class ExecutionPoint {
   public:
    [[gnu::noinline]] static void leave_for(ExecutionPoint& from, ExecutionPoint& to) {
      from.entered_ = true;
      if (_setjmp(from.registers_) == 0) {
        if (to.entered_) {
          _longjmp(to.registers_, 1);
        }
        ::setcontext(&to.context_);
      }
    }
    ucontext_t& context() { return context_; }

   private:
    ucontext_t context_{};
    std::jmp_buf registers_{};
    bool entered_ = false;
  };
#endif

  char* memory = nullptr;
  std::size_t guard = 0;
  ExecutionPoint inside;
  ExecutionPoint outside;
  Exceptions exceptions;
#if __has_feature(address_sanitizer)
  void* fake_inside = nullptr;
  void* fake_outside = nullptr;
  const void* outside_bottom = nullptr;
  std::size_t outside_size = 0;
#endif
#if __has_feature(thread_sanitizer)
  void* tsan_inside = __tsan_create_fiber(0);
  void* tsan_outside = nullptr;
#endif

  void into() {
    exceptions.exchange();
#if __has_feature(thread_sanitizer)
    tsan_outside = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(tsan_inside, 0);
#endif
#if __has_feature(address_sanitizer)
    __sanitizer_start_switch_fiber(&fake_outside, memory + guard, kStack);
#endif
    ExecutionPoint::leave_for(outside, inside);
#if __has_feature(address_sanitizer)
    __sanitizer_finish_switch_fiber(fake_outside, nullptr, nullptr);
#endif
  }
  void arrived_inside() {
#if __has_feature(address_sanitizer)
    __sanitizer_finish_switch_fiber(fake_inside, &outside_bottom, &outside_size);
#endif
  }
  void out() {
    exceptions.exchange();
#if __has_feature(thread_sanitizer)
    __tsan_switch_to_fiber(tsan_outside, 0);
#endif
#if __has_feature(address_sanitizer)
    __sanitizer_start_switch_fiber(&fake_inside, outside_bottom, outside_size);
#endif
    ExecutionPoint::leave_for(inside, outside);
    arrived_inside();
  }
#if __has_feature(address_sanitizer)
  // AddressSanitizer keeps the local variables of each fiber in a fake stack of several megabytes,
  // and frees it only when it is told of the last switch out of the fiber.
  void free_fake_stack() {
    __sanitizer_start_switch_fiber(&fake_outside, memory + guard, kStack);
    __sanitizer_finish_switch_fiber(fake_inside, &outside_bottom, &outside_size);
    __sanitizer_start_switch_fiber(nullptr, outside_bottom, outside_size);
    __sanitizer_finish_switch_fiber(fake_outside, nullptr, nullptr);
  }
#endif
};

Fiber::Fiber() : implementation_(std::make_unique<Implementation>()) {
  implementation_->guard = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  void* memory = ::mmap(nullptr, kStack + implementation_->guard, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) {
    throw std::bad_alloc{};
  }
  implementation_->memory = static_cast<char*>(memory);
  // Protects the memory below the stack, so that a stack overflow causes a segmentation fault.
  ::mprotect(memory, implementation_->guard, PROT_NONE);
  ucontext_t& context = implementation_->inside.context();
  ::getcontext(&context);
  context.uc_stack.ss_sp = implementation_->memory + implementation_->guard;
  context.uc_stack.ss_size = kStack;
  context.uc_link = nullptr;
  const auto self = reinterpret_cast<std::uintptr_t>(this);
  ::makecontext(&context, reinterpret_cast<void (*)()>(&Fiber::enter), 2,
                static_cast<unsigned>(self >> 32U), static_cast<unsigned>(self));
}

Fiber::~Fiber() {
#if __has_feature(address_sanitizer)
  implementation_->free_fake_stack();
#endif
#if __has_feature(thread_sanitizer)
  __tsan_destroy_fiber(implementation_->tsan_inside);
#endif
  ::munmap(implementation_->memory, kStack + implementation_->guard);
}

void Fiber::enter(unsigned high, unsigned low) {
  const std::uintptr_t self = (static_cast<std::uintptr_t>(high) << 32U) | low;
  reinterpret_cast<Fiber*>(self)->run();  // NOLINT(performance-no-int-to-ptr): makecontext
}

void Fiber::run() {
  implementation_->arrived_inside();
  while (true) {
    body_();
    body_ = nullptr;
    implementation_->out();
  }
}

void Fiber::start(std::function<void()> body) {
  QUORATE_ASSERT(idle());
  body_ = std::move(body);
}

void Fiber::resume() {
  QUORATE_ASSERT(!idle());
  implementation_->into();
}

void Fiber::pause() { implementation_->out(); }

}  // namespace quorate::simenv
