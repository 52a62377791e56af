// LogSettings: the values of the flags for the log and the audit log.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/logging/logger.h"

namespace quorate::server {

enum class LogFormat : unsigned char { kJson, kText, kColoredText };

// The value of --log-rotation-config-json. A backup is a file that rotation has renamed.
struct LogRotation {
  std::size_t max_bytes = std::size_t{100} << 20U;
  std::chrono::days max_age{0};  // older backups are deleted; 0 keeps them
  std::size_t max_backups = 0;   // 0 keeps all
  bool uses_local_time = false;  // in the names of backups, instead of UTC
  bool compresses = false;       // with gzip
};

struct LogSettings {
  Severity level = Severity::kInfo;
  // Without a value, terminals get text, and all other outputs get JSON.
  std::optional<LogFormat> format = {};
  // `stderr`, `stdout`, or the paths of files. New lines are appended to a file.
  std::vector<std::string> outputs{"stderr"};
  std::string audit_output = {};  // if empty, audit records go to `outputs`
  bool rotates = false;
  LogRotation rotation = {};
};

// Parses `debug`, `info`, `warn` or `error`. etcd's `panic` and `fatal` count as errors.
std::optional<Severity> severity_of(std::string_view name);
const char* name_of(Severity severity);

// Parses a JSON object with etcd's keys `maxsize`, `maxage`, `maxbackups`, `localtime` and
// `compress`. Like etcd, ignores other keys and the case of letters.
Result<LogRotation> parse_log_rotation(std::string_view json);

}  // namespace quorate::server
