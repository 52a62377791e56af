// LogLine: an event that waits for an output, and its form as JSON or text.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "server/logging/log_settings.h"

namespace quorate::server {

struct LogLine {
  using Clock = std::chrono::system_clock;
  struct Field {
    std::string name;
    std::string value;
    bool is_number = false;
    std::string member_name = {};  // set if `value` is the id of a member whose name is known
  };

  // Returns roughly how much memory the line needs.
  [[nodiscard]] std::size_t bytes() const;
  // Returns the line with a final newline. Control characters in values are escaped, so a client
  // can neither forge a line nor send commands to a terminal.
  [[nodiscard]] std::string text(LogFormat format) const;

  Severity severity = Severity::kInfo;
  std::string message;
  std::vector<Field> fields = {};
  Clock::time_point time = Clock::now();
};

// Returns a time such as 2026-11-21T21:37:54.123Z.
std::string log_timestamp(LogLine::Clock::time_point time);

}  // namespace quorate::server
