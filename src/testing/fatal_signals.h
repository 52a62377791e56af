// FatalSignalReport: prints the seed and the steps of a simulation if the program aborts or
// crashes. The signal then takes its usual course, so core dumps, debuggers and sanitizers still
// work.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace quorate::testing {

// The signal handlers are installed while any report exists. Requires: one thread creates, uses and
// destroys a report.
class FatalSignalReport {
 public:
  // `details` returns the lines that follow the seed. The new report is active.
  FatalSignalReport(std::uint64_t seed, std::function<std::string()> details);
  FatalSignalReport(const FatalSignalReport&) = delete;
  FatalSignalReport& operator=(const FatalSignalReport&) = delete;
  ~FatalSignalReport();

  // Makes this the report that a signal on this thread prints.
  void activate() const;
  // Only for the signal handler.
  void print(const char* signal) const;

 private:
  std::string seed_;
  std::function<std::string()> details_;
  std::unique_ptr<char[]> stack_;  // for the handler; null if the thread already has such a stack
};

}  // namespace quorate::testing
