// TraceFile: the file of --trace-file, to which a member appends the JSON trace of its core.
//
// A helper thread writes the file, so a slow disk never blocks the event loop. If the disk cannot
// keep up, lines are dropped, and the file gets a note with their number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/mutex.h"
#include "quorate/types.h"
#include "server/logging/server_log.h"

namespace quorate::server {

class TraceFile {
 public:
  // If this many bytes wait for the helper thread, add() drops further lines.
  static constexpr std::size_t kMaxWaiting = std::size_t{8} << 20U;

  // Opens the file, and appends the record that names the member. `env` and `log` must outlive the
  // result.
  static Result<std::unique_ptr<TraceFile>> open(env::Env& env, Logger& log,
                                                 const std::string& path, NodeId member,
                                                 const std::string& name);
  TraceFile(const TraceFile&) = delete;
  TraceFile& operator=(const TraceFile&) = delete;
  // Writes the remaining lines.
  ~TraceFile();

  // Appends lines. Thread-safe, and does not wait for the disk.
  void add(const std::vector<std::string>& lines);

 private:
  TraceFile(env::Env& env, Logger& log, int file, NodeId member);
  void write_waiting();

  env::Env& env_;
  Logger& log_;
  const int file_;
  const NodeId member_;
  bool has_failed_ = false;  // used only by write_waiting()
  Mutex mutex_;
  std::string waiting_ QUORATE_GUARDED_BY(mutex_);
  std::uint64_t dropped_ QUORATE_GUARDED_BY(mutex_) = 0;  // lines after those in waiting_
  std::unique_ptr<env::Actor> writer_;
};

}  // namespace quorate::server
