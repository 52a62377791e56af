// LogOutput: a thread that formats lines and writes them to one sink. Events and audit records wait
// in separate queues, so that neither can displace the other. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <thread>

#include "server/logging/log_line.h"
#include "server/logging/log_sink.h"

namespace quorate::server {

enum class LogChannel : unsigned char { kEvents, kAudit };

class LogOutput {
 public:
  using Deadline = std::chrono::steady_clock::time_point;
  static constexpr std::size_t kMaxEventBytes = std::size_t{4} << 20U;
  static constexpr std::size_t kMaxAuditBytes = std::size_t{32} << 20U;

  LogOutput(std::unique_ptr<LogSink> sink, LogFormat format);
  LogOutput(const LogOutput&) = delete;
  LogOutput& operator=(const LogOutput&) = delete;
  // Never waits for the sink. Unless close() has succeeded, the thread continues alone.
  ~LogOutput();

  // Queues or drops the line. Never waits for the sink.
  void add(LogChannel channel, std::shared_ptr<const LogLine> line);
  // Writes the waiting lines, and closes the sink. Returns false if the deadline passes first.
  bool close(Deadline deadline);

  [[nodiscard]] DroppedLines dropped() const;
  // Returns the error of the last write, or an empty text if it has succeeded.
  [[nodiscard]] std::string error() const;

 private:
  struct Writer;

  const std::shared_ptr<Writer> writer_;  // shared with the thread, which may outlive this object
  std::thread thread_;
};

}  // namespace quorate::server
