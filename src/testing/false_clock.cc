// Defines three functions of the C library. The linker prefers these definitions in the whole test
// program, also for the clocks of std::chrono.
#include "testing/false_clock.h"

#include <dlfcn.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <cstdint>
#include <ctime>

#include "quorate/export.h"

namespace {

constexpr std::int64_t kNanosPerSecond = 1'000'000'000;
// Each reading advances the false time, so that a loop that waits for the clock ends.
constexpr std::int64_t kNanosPerReading = 1'001'001;

thread_local std::int64_t false_nanos = 0;  // 0 if the thread has no FalseClock

// The function of the C library. It is null in a static program, and early in the program's start.
const auto kRealClock =
    reinterpret_cast<int (*)(clockid_t, timespec*)>(::dlsym(RTLD_NEXT, "clock_gettime"));

}  // namespace

quorate::testing::FalseClock::FalseClock() { false_nanos = kNanosPerSecond; }
quorate::testing::FalseClock::~FalseClock() { false_nanos = 0; }

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's are reserved
extern "C" QUORATE_API int clock_gettime(clockid_t clock, timespec* now) noexcept {
  if (false_nanos == 0) {
    return kRealClock != nullptr ? kRealClock(clock, now)
                                 : static_cast<int>(::syscall(SYS_clock_gettime, clock, now));
  }
  false_nanos += kNanosPerReading;
  *now = {false_nanos / kNanosPerSecond, false_nanos % kNanosPerSecond};
  return 0;
}

extern "C" QUORATE_API int gettimeofday(timeval* now, void* zone) noexcept {
  timespec exact{};
  const int result = clock_gettime(CLOCK_REALTIME, &exact);
  *now = {exact.tv_sec, exact.tv_nsec / 1000};
  return zone == nullptr ? result : static_cast<int>(::syscall(SYS_gettimeofday, nullptr, zone));
}

extern "C" QUORATE_API time_t time(time_t* now) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  if (now != nullptr) {
    *now = exact.tv_sec;
  }
  return exact.tv_sec;
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
