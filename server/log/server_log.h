// The server's log: one line for each event, as JSON with etcd's field names or as text. It goes to
// standard error, standard output or files.
#pragma once

#include <atomic>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/log/logger.h"

namespace quorate::server {

// Parses `debug`, `info`, `warn` or `error`. etcd's `panic` and `fatal` count as errors.
std::optional<Severity> severity_of(std::string_view name);
const char* name_of(Severity severity);

struct LogSettings {
  Severity level = Severity::kInfo;
  bool as_json = true;
  // `stderr` (or `default`), `stdout`, or the path of a file. New lines are appended to the file.
  std::vector<std::string> outputs{"stderr"};
};

class ServeLog final : public Logger {
 public:
  static Result<std::unique_ptr<ServeLog>> open(const LogSettings& settings);
  ServeLog(const ServeLog&) = delete;
  ServeLog& operator=(const ServeLog&) = delete;
  ~ServeLog() override;

  // ---- Thread-safe functions

  [[nodiscard]] bool is_enabled(Severity severity) const override { return severity >= least_; }
  void write(Severity severity, std::string_view text, std::span<const LogField> fields) override;
  // Returns a line, regardless of the log level.
  [[nodiscard]] std::string format(Severity severity, std::string_view text,
                                   std::span<const LogField> fields) const;
  // Writes the lines with one system call, so that they do not mix with lines of other threads and
  // processes. Returns false if a write has failed or was incomplete.
  bool write_lines(std::string_view lines) const;
  // Changes the lowest logged severity by one level, and returns it. Errors are always logged.
  Severity increase_verbosity();
  Severity reduce_verbosity();

 private:
  ServeLog(Severity least, bool as_json) : least_(least), as_json_(as_json) {}
  Result<void> add_output(const std::string& name);

  std::atomic<Severity> least_;
  const bool as_json_;
  std::vector<int> outputs_;  // file descriptors; the destructor closes those above standard error
};

}  // namespace quorate::server
