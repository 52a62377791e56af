// LogSink: a standard stream or a file that receives the text of a log.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/logging/log_settings.h"

namespace quorate::server {

class LogSink {
 public:
  LogSink() = default;
  LogSink(const LogSink&) = delete;
  LogSink& operator=(const LogSink&) = delete;
  virtual ~LogSink() = default;

  // Passes whole lines to the operating system. May block forever. After an error, a part of the
  // text may have been written.
  virtual Result<void> write(std::string_view lines) = 0;
  [[nodiscard]] virtual bool is_terminal() const { return false; }
};

// Opens `stderr`, `stdout`, or the file with this path. If another program, such as logrotate,
// renames or deletes the file, the next write opens the path again.
Result<std::unique_ptr<LogSink>> open_log_sink(const std::string& name,
                                               const std::optional<LogRotation>& rotation);

}  // namespace quorate::server
