// ServerLog: the log and the audit log of `quorate serve`. Each output has its own thread, so a
// blocked output delays neither the member nor the other outputs (ADR 26).
//
//     any thread:  ServerLog -> LogQueue
//     LogOutput:                LogQueue -> LogLine::text() -> LogSink -> LogBackups
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/mutex.h"
#include "server/logging/log_output.h"
#include "server/logging/log_settings.h"
#include "server/logging/logger.h"

namespace quorate::server {

class ServerLog final : public Logger {
 public:
  static Result<std::unique_ptr<ServerLog>> open(const LogSettings& settings);

  // ---- Thread-safe functions

  [[nodiscard]] bool is_enabled(Severity severity) const override {
    return severity >= level_.load(std::memory_order_relaxed);
  }
  void write(Severity severity, std::string_view message,
             std::span<const LogField> fields) override;
  void set_member_name(NodeId member, std::string_view name) override;
  [[nodiscard]] DroppedLines dropped() const override;

  // Adds a record to the audit log, regardless of the log level.
  void audit(Fields fields);
  // Writes the waiting lines, and closes the outputs. Returns false if the timeout passes first.
  bool close(Duration timeout);

  // ---- Only for one thread

  // Changes the lowest logged severity by one level, and returns it. Errors are always logged.
  Severity increase_verbosity();
  Severity reduce_verbosity();
  // Reports each output that has dropped more lines to the other outputs, at most once a minute.
  void report_drops(Instant now);
  // Ends a separate audit log with a line which shows that no crash has lost its last records.
  void mark_end_of_audit();

 private:
  struct Destination {
    std::unique_ptr<LogOutput> output;
    bool has_events = false;
    bool has_audit = false;
    std::uint64_t reported_drops = 0;
    Instant next_report = Instant::min();
  };

  explicit ServerLog(const LogSettings& settings) : settings_(settings), level_(settings.level) {}
  Result<void> add_destination(const std::string& name, LogChannel channel);
  std::shared_ptr<const LogLine> make_line(Severity severity, std::string_view message,
                                           std::span<const LogField> fields);
  LogLine::Field copy_of(const LogField& field);
  void add(LogChannel channel, const std::shared_ptr<const LogLine>& line,
           const Destination* except = nullptr);

  const LogSettings settings_;
  std::atomic<Severity> level_;
  std::map<std::string, Destination> destinations_;  // by name; only open() adds to it
  Mutex mutex_;
  std::map<NodeId, std::string> member_names_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::server
