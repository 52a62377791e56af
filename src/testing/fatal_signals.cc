#include "testing/fatal_signals.h"

#include <unistd.h>

#include <array>
#include <csignal>
#include <string_view>
#include <utility>

#include "env/mutex.h"

namespace quorate::testing {
namespace {

// The handler has its own stack, so that it also reports a stack overflow.
constexpr std::size_t kHandlerStackBytes = std::size_t{256} << 10U;
constexpr unsigned kSecondsForDetails = 10;

struct FatalSignal {
  int number = 0;
  const char* name = "";
  struct sigaction previous = {};
};
constinit std::array<FatalSignal, 5> fatal_signals{{{SIGABRT, "SIGABRT"},
                                                    {SIGSEGV, "SIGSEGV"},
                                                    {SIGBUS, "SIGBUS"},
                                                    {SIGFPE, "SIGFPE"},
                                                    {SIGILL, "SIGILL"}}};

constinit Mutex reports_mutex;
constinit int existing_reports QUORATE_GUARDED_BY(reports_mutex) = 0;
constinit thread_local const FatalSignalReport* active_report = nullptr;

void print_in_handler(std::string_view text) {
  ssize_t written = 0;
  while (!text.empty() && (written = ::write(STDERR_FILENO, text.data(), text.size())) > 0) {
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

void restore_handlers() {
  for (const FatalSignal& signal : fatal_signals) {
    ::sigaction(signal.number, &signal.previous, nullptr);
  }
}

void on_fatal_signal(int number, siginfo_t* info, void* /*context*/) {
  restore_handlers();
  for (const FatalSignal& signal : fatal_signals) {
    if (signal.number == number && active_report != nullptr) {
      active_report->print(signal.name);
    }
  }
  // After the return, a faulty instruction runs again, and causes its signal again.
  if (const bool was_sent = info->si_code <= 0; was_sent) {
    ::raise(number);
  }
}

}  // namespace

FatalSignalReport::FatalSignalReport(std::uint64_t seed, std::function<std::string()> details)
    : seed_(std::to_string(seed)), details_(std::move(details)) {
  activate();
  if (stack_t stack{}; ::sigaltstack(nullptr, &stack) == 0 && (stack.ss_flags & SS_DISABLE) != 0) {
    stack_ = std::make_unique_for_overwrite<char[]>(kHandlerStackBytes);
    stack.ss_sp = stack_.get();
    stack.ss_size = kHandlerStackBytes;
    stack.ss_flags = 0;
    ::sigaltstack(&stack, nullptr);
  }
  const MutexLock lock{reports_mutex};
  if (existing_reports++ == 0) {
    struct sigaction action = {};
    action.sa_sigaction = on_fatal_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (FatalSignal& signal : fatal_signals) {
      ::sigaction(signal.number, &action, &signal.previous);
    }
  }
}

FatalSignalReport::~FatalSignalReport() {
  if (active_report == this) {
    active_report = nullptr;
  }
  if (stack_ != nullptr) {
    stack_t none{};
    none.ss_flags = SS_DISABLE;
    ::sigaltstack(&none, nullptr);
  }
  const MutexLock lock{reports_mutex};
  if (--existing_reports == 0) {
    restore_handlers();
  }
}

void FatalSignalReport::activate() const { active_report = this; }

// The details need the heap, which may be damaged or locked. So the seed comes first, and an alarm
// ends the program if the details hang.
void FatalSignalReport::print(const char* signal) const {
  print_in_handler("Seed ");
  print_in_handler(seed_);
  print_in_handler(" terminates the process with ");
  print_in_handler(signal);
  print_in_handler(".\n");
  ::alarm(kSecondsForDetails);
  print_in_handler(details_());
  ::alarm(0);
}

}  // namespace quorate::testing
