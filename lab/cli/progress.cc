#include "lab/cli/progress.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

namespace quorate::cli {

namespace {

constexpr std::chrono::milliseconds kBetweenLines{100};

std::string rounded(double number) { return std::to_string(static_cast<std::uint64_t>(number)); }

// Returns the width of the terminal. A longer line would wrap, and clear() would not remove all of
// it.
std::size_t width() {
  constexpr std::size_t kUsual = 80;
  winsize size{};
  return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col : kUsual;
}

}  // namespace

Progress::Progress(std::string_view unit) : unit_(unit), terminal_(isatty(STDERR_FILENO) != 0) {}

void Progress::show(std::uint64_t done, std::uint64_t all, std::string_view detail) {
  if (!is_time()) {
    return;
  }
  std::string line = std::to_string(done) + " of " + std::to_string(all) + " " + unit_;
  const double rate = static_cast<double>(done) / std::max(seconds(), 1e-3);
  if (done > 0) {
    line += ", " + (rate >= 1 ? rounded(rate) + " a second" : rounded(60 * rate) + " a minute");
  }
  if (done > 0 && all > done) {
    line += ", " + rounded(static_cast<double>(all - done) / rate) + " s left";
  }
  if (!detail.empty()) {
    line += ", ";
    line += detail;
  }
  write(line);
}

void Progress::say(std::string_view line) {
  if (is_time()) {
    write(line);
  }
}

void Progress::clear() {
  if (shown_) {
    std::fputs("\r\033[K", stderr);
    shown_ = false;
  }
}

double Progress::seconds() const {
  return std::chrono::duration<double>(Clock::now() - began_).count();
}

bool Progress::is_time() const { return terminal_ && Clock::now() - written_ >= kBetweenLines; }

void Progress::write(std::string_view line) {
  const std::size_t shown = std::min(line.size(), width() - 1);
  std::fprintf(stderr, "\r\033[K%.*s", static_cast<int>(shown), line.data());
  written_ = Clock::now();
  shown_ = true;
}

}  // namespace quorate::cli
