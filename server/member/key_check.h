// KeyCheck: decides whether a starting member may serve after it has compared its keys with those
// of the other members (the feature gate InitialCorruptCheck).
#pragma once

#include <string>
#include <utility>

#include "base/result.h"
#include "server/log/logger.h"
#include "server/maintenance/corruption_checker.h"

namespace quorate::server {

class KeyCheck {
 public:
  KeyCheck(Logger& log, std::string data_dir) : log_(log), data_dir_(std::move(data_dir)) {}

  // Returns an error if more members report different keys than the same keys.
  Result<void> evaluate(const KeyComparison& comparison);
  // Returns true once if the last comparison has reached no other member, and should be repeated.
  bool take_retry() { return std::exchange(should_retry_, false); }

 private:
  Logger& log_;
  const std::string data_dir_;
  int failed_attempts_ = 0;
  bool should_retry_ = false;
};

}  // namespace quorate::server
