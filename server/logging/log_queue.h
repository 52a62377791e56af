// LogQueue: the lines that wait for one output. Its memory is limited. It remembers where it has
// dropped lines, so that the output shows each gap at the right place. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "server/logging/log_line.h"

namespace quorate::server {

class LogQueue {
 public:
  // The lines for one write, and the gap before them.
  struct Batch {
    std::uint64_t dropped = 0;
    LogLine::Clock::time_point dropped_since;  // the time of the first dropped line
    std::vector<std::shared_ptr<const LogLine>> lines;
    std::size_t bytes = 0;
  };

  explicit LogQueue(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  // Adds the line, or drops it if `max_bytes` are waiting. Errors may use twice as much memory, so
  // that a flood of other lines does not hide why the process ends.
  void push(std::shared_ptr<const LogLine> line);
  // Requires: the queue is not empty.
  Batch pop();
  // Turns the result of the last pop() into a gap, because it could not be written.
  void mark_lost(const Batch& batch);

  // Returns whether there are neither lines nor gaps.
  [[nodiscard]] bool empty() const { return batches_.empty(); }
  [[nodiscard]] bool has_lines() const { return bytes_ > 0; }
  // Returns the number of all lines that were ever dropped or lost.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

 private:
  std::size_t max_bytes_;
  std::deque<Batch> batches_;
  std::size_t bytes_ = 0;
  std::uint64_t dropped_ = 0;
};

}  // namespace quorate::server
