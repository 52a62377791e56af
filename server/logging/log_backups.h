// LogBackups: the rotated files of a log. As in etcd, a backup of `member.log` has a name such as
// `member-2026-11-21T21-37-54.123.log`, followed by `.gz` if it is compressed.
#pragma once

#include <chrono>
#include <filesystem>
#include <utility>

#include "server/logging/log_settings.h"

namespace quorate::server {

// The functions ignore errors of the file system. The next rotation tries again.
class LogBackups {
 public:
  using Time = std::chrono::system_clock::time_point;

  LogBackups(std::filesystem::path log, const LogRotation& rotation)
      : log_(std::move(log)), rotation_(rotation) {}

  // Renames `file` to a backup, if it exists.
  void add(const std::filesystem::path& file, Time now) const;
  // Deletes the backups that exceed the limits, and compresses the others if this is configured.
  void tidy(Time now) const;

 private:
  std::filesystem::path log_;
  LogRotation rotation_;
};

}  // namespace quorate::server
