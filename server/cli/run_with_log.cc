#include "server/cli/run_with_log.h"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <exception>

namespace quorate::server {
namespace {

constexpr Duration kCloseTimeout = std::chrono::seconds{3};

std::atomic<ServerLog*> log_of_process{nullptr};

void log_current_exception(Logger& log) {
  std::string reason;
  try {
    if (const std::exception_ptr current = std::current_exception()) {
      std::rethrow_exception(current);
    }
    reason = "std::terminate was called";
  } catch (const std::exception& error) {
    reason = error.what();
  } catch (...) {
    reason = "an exception of an unknown type";
  }
  log.error("fatal error; exiting", {{"error", reason}});
}

[[noreturn]] void log_and_abort() {
  if (ServerLog* const log = log_of_process.load()) {
    log_current_exception(*log);
    log->close(kCloseTimeout);
  }
  std::abort();
}

}  // namespace

void exit_at_once(ServerLog& log, int exit_code) {
  log.mark_end_of_audit();
  log.close(kCloseTimeout);
  std::_Exit(exit_code);
}

int run_with_log(ServerLog& log, const std::function<int()>& program) {
  log_of_process = &log;
  const std::terminate_handler previous = std::set_terminate(log_and_abort);
  int exit_code = 1;
  try {
    exit_code = program();
  } catch (...) {
    log_current_exception(log);
  }
  log.mark_end_of_audit();
  if (!log.close(kCloseTimeout)) {
    std::_Exit(exit_code);  // a normal exit can wait for the lock of the blocked file
  }
  pollfd standard_error{STDERR_FILENO, POLLOUT, 0};
  if (exit_code != 0 && log.dropped().events > 0 && ::poll(&standard_error, 1, 0) == 1 &&
      standard_error.revents == POLLOUT) {
    std::fputs(
        "quorate serve: the member failed, and some log lines were lost; free up space for the log "
        "file, or use --log-outputs stderr\n",
        stderr);
  }
  std::set_terminate(previous);
  log_of_process = nullptr;
  return exit_code;
}

}  // namespace quorate::server
